package room

import (
	"strings"
	"testing"

	"headroom/internal/hamodel"
	"headroom/planner"
)

// newHACluster has db on a. HA prefers b, and then c. db cannot start on some nodes.
func newHACluster(lacking ...string) *Cluster {
	reports := reportsOf(hostOf("a", newVM("db", 1, 1)), hostOf("b"), hostOf("c"), hostOf("d"))
	for _, s := range reports {
		s.HA = &hamodel.Manager{Node: s.Name, Open: []string{"a", "b", "c", "d"}}
	}

	db := &hamodel.Resource{ID: "vm:100", StaysAway: true, Lacks: map[string]string{}}
	db.Rule = hamodel.Rule{Name: "r", Priorities: map[string]int{"b": 2, "c": 1}}
	for _, node := range lacking {
		db.Lacks[node] = "it has no replica there"
	}
	reports[0].VMs[0].HA = db
	return NewCluster(reports, 0, policy, now)
}

func TestOptionalMigrationKeepsHAsRecoverySafe(t *testing.T) {
	db := []planner.VMID{"id-db"}

	if why := newHACluster("c").NewMoveCheck().WhyBreaksFailover(db, "id-a", "id-b"); !strings.Contains(why, "failure of b, HA might leave db down") {
		t.Errorf("from b, HA would send db to c, but the check says %q", why)
	}
	if why := newHACluster("c").NewMoveCheck().WhyBreaksFailover(db, "id-a", "id-d"); why != "" {
		t.Errorf("from d, HA would send db to b, but: %s", why)
	}
	if why := newHACluster("b", "c").NewMoveCheck().WhyBreaksFailover(db, "id-a", "id-d"); why != "" {
		t.Errorf("the migration makes nothing worse, but: %s", why)
	}
}

func TestSleepKeepsHAsRecoverySafe(t *testing.T) {
	if why := newHACluster("c").CheckSleep("id-b", true).Why; !strings.Contains(why, "HA might leave db down") {
		t.Errorf("without b, HA would send db to c, but the check says %q", why)
	}
	if why := newHACluster("c").CheckSleep("id-d", true).Why; why != "" {
		t.Errorf("HA does not need d, but: %s", why)
	}
}
