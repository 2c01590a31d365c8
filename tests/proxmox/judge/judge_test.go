package judge

import (
	"go/build"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestImportsNothingOfTheProduct(t *testing.T) {
	p, err := build.ImportDir(".", 0)
	if err != nil || slices.ContainsFunc(p.Imports, func(path string) bool { return strings.HasPrefix(path, "headroom/") }) {
		t.Errorf("imports %q: %v", p.Imports, err)
	}
}

func TestSitesBeginWithoutViolation(t *testing.T) {
	for seed := range uint64(500) {
		site := Draw(rand.New(rand.NewPCG(seed, 0)))
		l := site.newLayout(0)
		clear(l.guests)
		for _, g := range site.Guests {
			if err := l.checkArrival(g, g.Node); err != nil || !site.wouldStayOn(g, g.Node) {
				t.Errorf("seed %d: %+v: %v", seed, g, err)
			}
			l.guests[g.Node] = append(l.guests[g.Node], g)
		}
	}
}

// newPair returns a site on which the first guest may go from h0 to h1.
func newPair() *Site {
	return &Site{Storage: ZFS, Nodes: []Node{{"h0", 16 * gib}, {"h1", 16 * gib}}, Backups: []BackupJob{{}}, Guests: []*Guest{
		{ID: 100, Name: "vm100", Node: "h0", UsedMiB: 4 * gib, Apart: "db", Replicas: map[string]Replica{"h1": Current}},
		{ID: 101, Name: "ct101", Node: "h1", UsedMiB: 4 * gib, IsContainer: true},
	}}
}

func TestFindsEachFault(t *testing.T) {
	impossible := []Fault{WrongFailover, UnsafePlacement}
	for name, c := range map[string]struct {
		edit     func(*Site)
		want     []Fault
		canDrain bool
	}{
		"none":              {func(*Site) {}, nil, true},
		"memory":            {func(s *Site) { s.Guests[1].UsedMiB = 11 * gib }, impossible, false},
		"anti-affinity":     {func(s *Site) { s.Guests[1].Apart = "db" }, impossible, false},
		"a host rule":       {func(s *Site) { s.Guests[0].Banned = "h1" }, impossible, false},
		"a missing replica": {func(s *Site) { s.Guests[0].Replicas["h1"] = NeverSynced }, impossible, false},
		"a restart":         {func(s *Site) { s.Guests[0].IsContainer = true }, []Fault{UnsafePlacement}, false},
		"a job of one node": {func(s *Site) { s.Backups[0].Node = "h0" }, []Fault{BackupLost}, true},
	} {
		j := New(newPair())
		c.edit(j.Site)
		canDrain := j.CanDrain("h0", Consent{}, false)
		j.CheckFailover("h0", true)
		j.CheckMigration(100, "h1")
		if got := listFaults(j); !slices.Equal(got, c.want) || canDrain != c.canDrain {
			t.Errorf("%s: found %v, can drain: %t", name, got, canDrain)
		}
	}
}

func listFaults(j *Judge) (faults []Fault) {
	for _, f := range j.Findings {
		faults = append(faults, f.Fault)
	}
	return faults
}

func TestFindsWhatADrainKeepsQuiet(t *testing.T) {
	j := New(newPair())
	j.Backups[0].Node = "h0"
	j.Begin(Draining, Consent{})
	j.CheckMigration(100, "h1")
	j.CheckLossesNamed([]string{"vm100 leaves its backup job"}, nil)
	j.CheckDryRun("h0", nil)
	j.CheckReturns([]string{"ct101 stays"})
	if got := listFaults(j); !slices.Equal(got, []Fault{BackupLost, BrokenDryRun, LeftBehind}) {
		t.Errorf("found %v", j.Findings)
	}
}

func TestOnlyMaintenanceModeMovesAHeldGuest(t *testing.T) {
	s := newPair()
	s.Guests[0].HA = HA{IsOn: true, HasFailback: true, Priorities: map[string]int{"h0": 2}}
	if s.CanDrain("h0", Consent{}, false) || !s.CanDrain("h0", Consent{}, true) {
		t.Error("wrong with two nodes")
	}
	s.Nodes = append(s.Nodes, Node{"h2", 16 * gib})
	if s.CanDrain("h0", Consent{}, true) {
		t.Error("HA could choose the node without a replica")
	}
}
