package ui

import (
	"fmt"
	"math"
	"time"

	"headroom/agent/api"
	"headroom/internal/units"
	"headroom/planner/projection"
)

// stripSteps of the week's curves make one cell of a strip.
const stripSteps = 3

// strip shows the past and the coming week of a host, coloured by its scarcest resource.
type strip struct {
	Link  string
	About string
	Cells []stripCell
}

// stripCell is a run of one colour.
type stripCell struct {
	X, Width    float64
	Class, Text string
}

// scarcity is the highest share of any limit in some time. The share is NaN if none is known.
type scarcity struct {
	share    float64
	resource api.Resource
	at       time.Time
}

func (s scarcity) findClass() string {
	switch {
	case math.IsNaN(s.share):
		return "unknown"
	case s.share >= projection.FullShare:
		return "full"
	case s.share >= nearLimit:
		return "near"
	}
	return "calm"
}

func (s scarcity) describe() string {
	if math.IsNaN(s.share) {
		return "no data"
	}
	resource := resourceTabs[findChoice(resourceTabs, string(s.resource))].Text
	return fmt.Sprintf("%s %s on %s", resource, units.FormatPercent(s.share), s.at.Local().Format(readingTime))
}

func (s *scarcity) keepHigher(other scarcity) {
	if other.share > s.share || math.IsNaN(s.share) {
		*s = other
	}
}

// listScarcities returns one for each step of the past and the future.
func listScarcities(loads *api.Loads, host *api.Load) (steps []scarcity) {
	if len(host.Curves) == 0 {
		return nil
	}

	current := len(host.Curves[0].Past) - 1
	for step := range 2*current + 1 {
		at := loads.From.Add(time.Duration(float64(step) * loads.StepS * float64(time.Second)))
		highest := scarcity{share: math.NaN()}
		for _, c := range host.Curves {
			load := c.Expected.At(step - current)
			if step < current && !c.IsPastOfAllPools {
				load = c.Past[step]
			}
			if c.Limit > 0 && !math.IsNaN(load) && findChoice(resourceTabs, string(c.Resource)) >= 0 {
				highest.keepHigher(scarcity{load / c.Limit, c.Resource, at})
			}
		}
		steps = append(steps, highest)
	}
	return steps
}

func drawStrip(loads *api.Loads, host *api.Load) *strip {
	steps := listScarcities(loads, host)
	s := &strip{}
	peak, ofRun := scarcity{share: math.NaN()}, scarcity{}

	for first := 0; first < len(steps); first += stripSteps {
		ofCell := scarcity{share: math.NaN()}
		for _, step := range steps[first:min(len(steps), first+stripSteps)] {
			ofCell.keepHigher(step)
		}
		peak.keepHigher(ofCell)

		if len(s.Cells) == 0 || ofCell.findClass() != ofRun.findClass() {
			s.Cells, ofRun = append(s.Cells, stripCell{X: tenth(100 * float64(first) / float64(len(steps)))}), ofCell
		}
		ofRun.keepHigher(ofCell)

		cell := &s.Cells[len(s.Cells)-1]
		cell.Width = tenth(min(100, 100*float64(first+stripSteps)/float64(len(steps))) - cell.X)
		cell.Class, cell.Text = ofRun.findClass(), ofRun.describe()
	}

	s.About = "Highest load of both weeks: " + peak.describe()
	s.Link = linkToWeeks(host.Name, peak.resource)
	return s
}

// listRepeatedShortage returns the first overload beyond the forecasts, if the repeated week has one. The verdict tells of earlier ones.
func listRepeatedShortage(loads *api.Loads) []link {
	var first scarcity
	var host string
	for i := range loads.Items {
		item := &loads.Items[i]
		for _, s := range listScarcities(loads, item) {
			isRepeated := s.share >= projection.FullShare && s.at.After(loads.At) &&
				!s.at.Before(item.Curves[findChoice(resourceTabs, string(s.resource))].RepeatsFrom)
			if isRepeated && (host == "" || s.at.Before(first.at)) {
				first, host = s, item.Name
			}
		}
	}
	if host == "" {
		return nil
	}

	text := fmt.Sprintf("If recent weeks repeat, %s reaches its %s limit on %s.", host,
		api.RunwayTrend{Resource: first.resource}.Name(), first.at.Local().Format("Mon 2 Jan"))
	return []link{{text, linkToWeeks(host, first.resource)}}
}

func linkToWeeks(host string, resource api.Resource) string {
	return hostLink(host) + "?span=week&resource=" + string(resource) + "#forecast"
}
