package simulate

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"headroom/agent/config"
	"headroom/agent/vms"
	"headroom/predict"
)

func TestForecastsAreThoseOfTheAgent(t *testing.T) {
	c := config.Default()
	agents, err := vms.NewModel(c.Sampling, c.Forecast)
	if err != nil {
		t.Fatal(err)
	}
	ours, err := predict.New(nearConfig(&Setup{Step: c.Sampling.Interval.Seconds()}))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(agents.Config(), ours.Config()); diff != "" || c.Planner.Round.Seconds() != roundInterval {
		t.Errorf("the agent plans every %v; its forecasts differ (-agent +simulator):\n%s", c.Planner.Round, diff)
	}
}
