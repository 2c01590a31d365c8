package sites

import (
	"fmt"
	"math"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/config"
)

// PlayHealthyDays returns the notifications of a site in mode auto on which nothing goes wrong. Each day has the
// operator's usual work, and its load follows the working day.
func PlayHealthyDays(t *testing.T, days int) (notifications []string) {
	Run(t, "auto", func(s *Site) {
		s.Config.Sampling.Interval = config.DurationOf(30 * time.Second)
		s.Config.Planner.QuietHours = []string{"22:00-06:00"}
		in := s.openInbox()

		for i := range 3 {
			h := s.AddHostWithoutAgent(HostSpec{Name: fmt.Sprint("hv", i+1), Cores: 16, GiB: 64,
				VMs: []VMSpec{{Name: fmt.Sprint("app", i+1), VCPUs: 4, GiB: 8, Demand: followWorkingDay}}})
			in.setAsTarget(h)
			h.StartAgent()
		}

		for day := range days {
			s.playHealthyDay(s.Hosts[day%len(s.Hosts)])
		}
		for _, m := range in.listMessages() {
			notifications = append(notifications, m.Text)
		}
	})
	return notifications
}

func followWorkingDay(age time.Duration) float64 { return 1.5 - math.Cos(2*math.Pi*age.Hours()/24) }

// playHealthyDay lets a guest run by day, and pauses, cordons and reboots a host.
func (s *Site) playHealthyDay(h *Host) {
	const hour = time.Hour
	midnight := time.Now()
	await := func(at time.Duration) { time.Sleep(time.Until(midnight.Add(at))) }

	await(7 * hour)
	h.AddVM(VMSpec{Name: "runner", VCPUs: 2, GiB: 4, Cores: 1})

	await(9 * hour)
	_, err := h.NewOperatorClient().SetPause(s.T.Context(), true, "change freeze", hour)
	if err != nil {
		s.T.Fatal(err)
	}

	await(11 * hour)
	Ask[api.Cordon](h, "PUT /cordon", api.CordonRequest{})
	await(14 * hour)
	Ask[api.Cordon](h, "DELETE /cordon", nil)

	await(18 * hour)
	s.World.DeleteVM("runner")
	await(19 * hour)
	h.Drain(api.DrainRequest{})
	h.StopAgent()
	time.Sleep(5 * time.Minute)
	h.StartAgent()
	time.Sleep(5 * time.Minute)
	h.BringBack()

	await(24 * hour)
}
