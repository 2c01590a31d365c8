package compat

import (
	"bytes"
	"encoding/json"
	"slices"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/compat/promised"
	"headroom/tests/sites"
)

const cordonReason = "failing fan"

// savedState is the journal of an overloaded host that was cordoned and set to mode approve.
type savedState struct {
	At         time.Time            `json:"at"`
	Journal    sites.JournalEntries `json:"journal"`
	Contention api.HealthProblem    `json:"contention"`
}

func addOverloadedHost(s *sites.Site) *sites.Host {
	first := sites.VMSpec{Name: "ci0", VCPUs: 16, GiB: 2, Cores: 12}
	second := sites.VMSpec{Name: "ci1", VCPUs: 16, GiB: 2, Cores: 12}
	return s.AddHost(newSiteHost("hv1", first, second))
}

func findContention(t *testing.T, h *sites.Host) api.HealthProblem {
	problems := sites.Ask[api.Health](h, "GET /health", nil).Problems
	i := slices.IndexFunc(problems, func(p api.HealthProblem) bool { return p.Code == "contention" })
	if i < 0 {
		t.Fatalf("contention is not among the problems: %+v", problems)
	}
	return problems[i]
}

// TestHostState starts an agent on the cordon, the mode and the problems that a release has stored.
func TestHostState(t *testing.T) {
	const file = "state.json"
	promised.Keep(t, file, func() []byte { return recordState(t) })
	promised.ForEach(t, file, func(t *testing.T, _ string, content []byte) {
		var saved savedState
		must(t, json.Unmarshal(content, &saved))
		sites.Run(t, "advise", func(s *sites.Site) {
			time.Sleep(time.Until(saved.At))
			hv1 := addOverloadedHost(s)
			hv1.RestartWithJournal(saved.Journal)
			time.Sleep(time.Minute)
			if sites.Ask[api.Mode](hv1, "GET /mode", nil).Mode != "approve" {
				promised.ReportBroken(s.T, "the mode that an operator has set")
			}
			if status := sites.Ask[json.RawMessage](hv1, "GET /status", nil); !bytes.Contains(status, []byte(cordonReason)) {
				promised.ReportBroken(s.T, "a cordon and its reason")
			}
			if !findContention(s.T, hv1).Since.Equal(saved.Contention.Since) {
				promised.ReportBroken(s.T, "the start time of a problem")
			}
		})
	})
}

func recordState(t *testing.T) []byte {
	var saved savedState
	sites.Run(t, "advise", func(s *sites.Site) {
		hv1 := addOverloadedHost(s)
		time.Sleep(20 * time.Minute)
		sites.Ask[api.Mode](hv1, "PUT /mode", api.ModeRequest{Mode: "approve"})
		sites.Ask[api.Cordon](hv1, "PUT /cordon", api.CordonRequest{Reason: cordonReason})
		saved.Contention = findContention(s.T, hv1)
		hv1.StopAgent()
		saved.At = time.Now()
		saved.Journal = hv1.ReadJournal()
	})
	return encodeJSON(t, saved)
}
