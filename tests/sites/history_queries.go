package sites

import (
	"time"

	"headroom/agent/api"
)

// AskDiagnosis asks why a VM was slow.
func (h *Host) AskDiagnosis(vm string, from, to time.Time) api.Diagnosis {
	h.site.T.Helper()
	return Ask[api.Diagnosis](h, "GET /history/vms/"+vm+"/diagnosis"+encodePeriod(from, to), nil)
}

// AskTimeline asks for the history of a VM until now.
func (h *Host) AskTimeline(vm string, from time.Time) api.Timeline {
	h.site.T.Helper()
	return Ask[api.Timeline](h, "GET /history/vms/"+vm+encodePeriod(from, time.Now()), nil)
}

// AskIncidents asks for those of a VM, or with "" of the cluster.
func (h *Host) AskIncidents(vm string, from, to time.Time) api.IncidentList {
	h.site.T.Helper()
	return Ask[api.IncidentList](h, "GET /history/incidents"+encodePeriod(from, to)+"&vm="+vm, nil)
}

func encodePeriod(from, to time.Time) string {
	return "?from=" + from.UTC().Format(time.RFC3339) + "&to=" + to.UTC().Format(time.RFC3339)
}
