package sites

import (
	"fmt"
	"testing"
	"time"
)

// AlertResult compares the messages of an incident with what has happened.
type AlertResult struct {
	// Messages are the texts that have arrived since the incident began.
	Messages []string
	// Due counts the problems that had to be reported, and Lost names those that were not.
	Due  int
	Lost []string
	// FalseAllClears have announced the end of a problem that still existed.
	FalseAllClears []string
	// MissingEnds are problems that are over, although their last message says otherwise.
	MissingEnds []string
}

func nameAlertHost(index int) string { return fmt.Sprintf("hv%02d", index) }

// PlayAlerts plays an incident in mode advise, with a mock webhook as the target.
func PlayAlerts(t *testing.T, inc AlertIncident) (result AlertResult) {
	Run(t, "advise", func(s *Site) {
		in := s.openInbox()
		inc.startHosts(s, in)

		began := time.Now()
		for minute := range inc.countMinutes() {
			for i, h := range s.Hosts {
				inc.applyOutages(h, i, minute)
				in.setBlocked(h, inc.hasOutage(i, minute, HostCrash, LostLink, SwitchDown, TargetBlocked, TargetDown))
			}
			time.Sleep(time.Until(began.Add(time.Duration(minute+1) * time.Minute)))
		}
		result = inc.judgeMessages(in.listMessages(), began)
	})
	return result
}

func (inc *AlertIncident) startHosts(s *Site, in *inbox) {
	const checkInterval = 30 * time.Second
	specs := make([]HostSpec, inc.Hosts)
	for i := range specs {
		specs[i] = HostSpec{Name: nameAlertHost(i), Cores: 16, GiB: 64, VMs: []VMSpec{{Name: fmt.Sprint("vm", i), VCPUs: 2, GiB: 4, Cores: 0.5}}}
	}
	warmUp := 3 * time.Minute
	for _, i := range inc.LargeHosts {
		specs[i].GiB = 256
		specs[i].VMs[0].GiB = 160
		warmUp = 15 * time.Minute // until that is a problem
	}

	for i, spec := range specs {
		h := s.AddHostWithoutAgent(spec)
		if !inc.hasOutage(i, 0, NoTarget) {
			in.setAsTarget(h)
		}
		h.StartAgent()
		time.Sleep(checkInterval / time.Duration(inc.Hosts)) // real hosts do not check at the same moment
	}
	time.Sleep(warmUp)
}

func (inc *AlertIncident) applyOutages(h *Host, index, minute int) {
	h.node.SetPartition(inc.findSide(index, minute))
	h.site.World.SetDown(h.Name, inc.hasOutage(index, minute, LibvirtDown))

	isDown := inc.hasOutage(index, minute, HostCrash)
	switch {
	case isDown && h.stop != nil:
		h.KillAgent()
	case !isDown && h.stop == nil:
		h.StartAgent()
	}
}

// findSide returns the same name for hosts that reach each other.
func (inc *AlertIncident) findSide(host, minute int) string {
	switch {
	case inc.hasOutage(host, minute, HostCrash, LostLink, SwitchDown, MeshDown):
		return nameAlertHost(host)
	case inc.hasOutage(host, minute, Partition):
		return "other side"
	}
	return ""
}
