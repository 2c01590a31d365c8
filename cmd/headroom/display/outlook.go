package display

import (
	"cmp"
	"fmt"
	"strings"

	"headroom/agent/api"
	"headroom/internal/units"
)

// DescribeDemand says how much CPU the VMs of a host need. CPU wait is not a part of that, since delayed work waits many times.
func DescribeDemand(h api.Host) string {
	text := fmt.Sprintf("%s of %s cores (CPU wait: %s)", units.FormatCores(h.DemandCores), units.FormatCores(h.CPUCores), units.FormatCores(h.WaitCores))
	if h.HidesDemand {
		return "at least " + text
	}
	return text
}

// DemandCell is the CPU demand of a host for a table. A full host hides some of it.
func DemandCell(v *api.Overview) string {
	if v.HidesDemand {
		return ">=" + units.FormatCores(v.DemandCores)
	}
	return units.FormatCores(v.DemandCores)
}

// DescribeOutlook says whether a host is or will soon be short of a resource.
func DescribeOutlook(h api.Host) string {
	const likely = 0.5
	text := "no contention expected"
	switch {
	case h.ShortOf != "":
		return fmt.Sprintf("contention now (%s)", h.ShortOf)
	case h.VMs+h.Containers > 0 && !h.Forecast.Ready:
		return "contention unknown"
	case h.ContentionInS != nil:
		text = fmt.Sprintf("contention expected in %.0f s (%s, %s)",
			*h.ContentionInS, cmp.Or(h.ContentionResource, "cpu"), units.FormatPercent(h.ContentionProbability))
	case h.ContentionProbability >= likely:
		text = "short peaks may exceed a limit, but no lasting contention is expected"
	}
	if h.Outgoing > 0 {
		text += ", not counting " + Count(h.Outgoing, "leaving VM")
	}
	return text
}

// ContentionCell is DescribeOutlook for a table. It also covers the next day, and what comes and goes.
func ContentionCell(v *api.Overview) string {
	var parts []string
	for _, shortage := range v.Shortages {
		switch shortage.State {
		case api.ShortagePresent:
			parts = append(parts, fmt.Sprintf("now (%s)", shortage.Resource))
		case api.ShortageRecurring:
			parts = append(parts, fmt.Sprintf("recurring (%s)", shortage.Resource))
		}
	}

	foreseen := selectShortages(v, api.ShortageForecast, api.ShortagePossible)
	switch c := v.Contention; {
	case len(parts) > 0:
		return strings.Join(parts, ", ")
	case c != nil && c.IsMeasured:
		return "now (" + c.Resource + ")"
	case c != nil:
		return fmt.Sprintf("%s (%s, %s)", Time(c.At), cmp.Or(c.Resource, "cpu"), units.FormatPercent(c.Probability))
	case len(foreseen) > 0 && foreseen[0].State == api.ShortageForecast:
		return fmt.Sprintf("%s (%s)", Time(foreseen[0].At), foreseen[0].Resource)
	case len(foreseen) > 0:
		return fmt.Sprintf("possible (%s)", foreseen[0].Resource)
	case lacksForecast(v):
		return "unknown"
	}
	return "none"
}

// lacksForecast reports whether a host cannot tell what its VMs will need.
func lacksForecast(v *api.Overview) bool {
	return v.CountGuests() > 0 && len(v.NotReady) > 0 && forecastEnd(v).IsZero()
}
