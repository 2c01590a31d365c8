package proxmox

import (
	"maps"
	"slices"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/history/historytest"
	"headroom/agent/platform"
	"headroom/tests/compat/promised"
)

func openReleasedPoolRules(t *testing.T, journal *historytest.Journal) *poolRules {
	t.Helper()

	m := &Manager{}
	if err := m.UseJournal(journal, time.Time{}); err != nil {
		t.Fatal(err)
	}

	return &m.poolRules
}

// The journal is the only source of these rules while the token may not read the pool.
func TestReleasedPoolMember(t *testing.T) {
	record := func(t *testing.T, journal *historytest.Journal) {
		comments := map[string]string{"prod": "headroom.mode.advise", "prod/db": "headroom.priority.low"}
		member := poolMember{Pool: "prod/db", Tags: listPoolTags("prod/db", comments), IsHidden: true}

		stored := openReleasedPoolRules(t, journal).stored
		if err := stored.Commit(func(all map[word]poolMember) { all["105"] = member }); err != nil {
			t.Fatal(err)
		}
	}

	want := map[string][]api.Rule{
		"tag headroom.mode.advise" + poolOrigin + "prod":     {{Kind: "mode", Value: "advise"}},
		"tag headroom.priority.low" + poolOrigin + "prod/db": {{Kind: "priority", Value: "low"}},
	}

	promised.ForEachJournal(t, "pool-member.json", record, func(t *testing.T, journal *historytest.Journal) {
		c := cluster{poolMembers: openReleasedPoolRules(t, journal).stored.Load()}
		if hidden := c.listHiddenPools(); !slices.Equal(hidden, []string{"prod/db"}) {
			t.Errorf("the hidden pools are %q, want prod/db", hidden)
		}

		got := map[string][]api.Rule{}
		c.applyPoolRules(&platform.Domain{Name: "db"}, &guest{VMID: "105", Name: "db"}, got)

		if !maps.EqualFunc(got, want, slices.Equal) {
			t.Errorf("the guest has the rules %+v, want %+v", got, want)
		}
	})
}
