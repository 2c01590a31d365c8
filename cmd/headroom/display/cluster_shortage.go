package display

import (
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/internal/names"
	"headroom/internal/units"
)

// FormatLoad formats an amount of a resource in the unit of its charts.
func FormatLoad(resource api.Resource, amount float64) string {
	switch resource {
	case api.ResourceCPU:
		return units.FormatRoughCores(amount) + " cores"
	case api.ResourceMemory:
		return units.FormatSize(amount)
	}

	return units.FormatRate(amount)
}

// describeShortages continues the name of a host, as in "is short of CPU and memory". Its words change only with
// the state, so that a headline stays as it is. The shortages all have the same state.
func describeShortages(shortages []api.Shortage, now time.Time) string {
	var resources []string
	for _, shortage := range shortages {
		resources = append(resources, shortage.Resource.Describe())
	}

	lacking, at := names.JoinWithAnd(resources), shortages[0].At

	switch shortages[0].State {
	case api.ShortagePresent:
		return "is short of " + lacking
	case api.ShortageRecurring:
		return "keeps running short of " + lacking
	case api.ShortageForecast:
		if !at.After(now.Add(5 * time.Second)) {
			return "is about to run short of " + lacking
		}

		return "would run short of " + lacking + " " + formatWhen(at, now)
	case api.ShortagePossible:
		return "may run short of " + lacking
	case api.ShortageSlowed:
		return "has guests that recently waited for " + lacking
	}

	return "was short of " + lacking + " until " + at.Local().Format("15:04")
}

// willBeShort says when a host runs short of a resource if nothing moves.
func willBeShort(host, resource string, at, now time.Time) string {
	contention := api.Contention{Resource: resource, At: at}

	return host + " " + describeShortages([]api.Shortage{contention.AsShortage()}, now) + "."
}

// FindMoment returns the time that a chart of a shortage must show.
func FindMoment(shortage api.Shortage, now time.Time) time.Time {
	if shortage.IsMeasured() {
		return now
	}

	return shortage.At
}

// selectShortages returns those in some states.
func selectShortages(v *api.Overview, states ...api.ShortageState) []api.Shortage {
	return slices.DeleteFunc(slices.Clone(v.Shortages), func(s api.Shortage) bool {
		return !slices.Contains(states, s.State)
	})
}

// describePresentLoad returns a sentence with the figure of the resource's gauge, or "" without a limit.
func describePresentLoad(v *api.Overview, resource api.Resource) string {
	load, _ := v.FindLoad(resource)
	if load.Limit == 0 {
		return ""
	}

	verb := "is"
	if resource == api.ResourceCPU && v.HidesDemand {
		verb = "is at least"
	}

	return fmt.Sprintf(
		"Demand for %s %s %s of the limit.",
		resource.Describe(),
		verb,
		units.FormatPercent(load.Share()),
	)
}

// describeReserved returns "" unless a forecast counts more than its chart shows.
func describeReserved(v *api.Overview, shortage api.Shortage) string {
	load, _ := v.FindLoad(shortage.Resource)
	if !shortage.IsForeseen() || load.Reserved == 0 {
		return ""
	}

	return "Reservations and arriving VMs add " + FormatLoad(shortage.Resource, load.Reserved) + "."
}

// listBursts returns the resources that are above their limit, but not yet for long enough to be a shortage.
func listBursts(v *api.Overview) (resources []api.Resource) {
	for _, load := range v.Loads {
		isKnown := slices.ContainsFunc(v.Shortages, func(s api.Shortage) bool { return s.Resource == load.Resource })
		if load.Share() > 1 && !isKnown && !slices.Contains(resources, load.Resource) {
			resources = append(resources, load.Resource)
		}
	}

	return resources
}

// noteShortages says in a host's row what its headline would.
func noteShortages(v *api.Overview, now time.Time) (notes []Note) {
	for _, shortage := range v.Shortages {
		concern, state := Short, ""

		switch shortage.State {
		case api.ShortagePresent:
			state = "at its limit"
		case api.ShortageRecurring:
			state = "often at its limit"
		case api.ShortageForecast:
			state = "reaches its limit " + formatWhen(shortage.At, now)
			if !shortage.At.After(now.Add(5 * time.Second)) {
				state = "about to reach its limit"
			}
		case api.ShortagePossible:
			state = "may reach its limit"
		case api.ShortageSlowed:
			concern, state = Noted, "has slowed guests"
		default:
			concern, state = Noted, "was at its limit"
		}

		notes = append(notes, Note{Concern: concern, Text: nameResource(shortage.Resource) + " " + state})
	}

	for _, resource := range listBursts(v) {
		notes = append(notes, Note{Concern: Noted, Text: nameResource(resource) + " peak"})
	}

	return notes
}

func nameResource(resource api.Resource) string {
	switch resource {
	case api.ResourceCPU:
		return "CPU"
	case api.ResourceDisk:
		return "disk I/O"
	}

	return string(resource)
}
