package hypervisor_test

import (
	"errors"
	"fmt"
	"sort"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/libvirt/hypervisor"
	"headroom/agent/platform"
	"headroom/agent/rules"
)

const longID = "0a0b0c0d-0000-4000-8000-000000000001"

// addStamp gives the metadata a token, and so many past migrations.
func addStamp(m platform.Metadata, migrations int) platform.Metadata {
	m.Attempt = 1234
	m.Lease = "1234-00c0ffee00c0ffee"
	m.From = longID
	m.To = longID
	m.PreviousHost = longID
	m.MovedAt = time.Unix(1e9, 123456789).UTC()
	m.Autostart = true

	m.RecentMigrations = nil
	for i := range migrations {
		m.RecentMigrations = append(m.RecentMigrations, m.MovedAt.Add(time.Duration(i)*time.Second))
	}
	return m
}

// storeMetadata returns the domain as libvirt describes it with that metadata.
func storeMetadata(t *testing.T, d *hypervisor.Libvirt, id string, m platform.Metadata) platform.Domain {
	t.Helper()
	if err := d.SetMetadata(t.Context(), id, m); err != nil {
		t.Fatal(err)
	}

	dom, _ := find(t, d, id)
	return dom
}

// addMostRules returns metadata with as many rules as are accepted.
func addMostRules(t *testing.T, name string) platform.Metadata {
	addRules := func(count int) (m platform.Metadata, err error) {
		var change api.RuleChange
		for i := range count {
			change.Add = append(change.Add, api.Rule{Kind: []string{"affinity", "anti-affinity"}[i%2], Value: fmt.Sprint(name, i)})
		}
		err = rules.Change(&m, change)
		return m, err
	}

	tooMany := sort.Search(500, func(count int) bool {
		_, err := addRules(count)
		return err != nil
	})
	if _, err := addRules(tooMany); !errors.Is(err, api.ErrInvalid) || !strings.Contains(err.Error(), "too long") {
		t.Fatalf("%d rules: %v", tooMany, err)
	}

	accepted, _ := addRules(tooMany - 1)
	return accepted
}

// libvirt is the judge: it stores a longer text than it is given.
//
//ci:long
func TestAcceptedRulesLeaveRoomForMigrations(t *testing.T) {
	for _, name := range []string{"db", strings.Repeat("x", 50), "büro-öl-ärger"} {
		d, dom := testDriver(t, "/guest")

		accepted := addMostRules(t, name)

		// The token is added to what libvirt has returned.
		stored := storeMetadata(t, d, dom.ID, accepted).Metadata
		stamped := addStamp(stored, 32)
		if got := storeMetadata(t, d, dom.ID, stamped).Metadata; !got.Equal(stamped) || got.RulesProblem != "" {
			t.Errorf("%s: after 32 migrations: %s", name, got.RulesProblem)
		}
		if _, err := addStamp(stored, 40).Encode(); err == nil {
			t.Errorf("%s: rules are refused although 40 migrations fit", name)
		}

		busy := addStamp(stored, 300)
		latest := busy.RecentMigrations[299]
		busy.TrimMigrations()
		got := storeMetadata(t, d, dom.ID, busy).Metadata
		if kept := got.RecentMigrations; got.RulesProblem != "" || len(kept) < 32 || !kept[len(kept)-1].Equal(latest) {
			t.Errorf("%s: of 300 migrations, %d are kept: %s", name, len(kept), got.RulesProblem)
		}

		storeMetadata(t, d, dom.ID, platform.Metadata{})
	}
}

// Such rules were written by hand, or by release 0.9.0.
func TestRulesWithoutRoomForATokenAreRefusedUntilOneIsRemoved(t *testing.T) {
	d, dom := testDriver(t, "/guest")

	m := platform.Metadata{LeavesPrivateNetworks: true}
	for i := 0; m.HasRoomForToken(); i++ {
		m.AntiAffinity = append(m.AntiAffinity, fmt.Sprint(strings.Repeat("x", 50), i))
	}
	dom = storeMetadata(t, d, dom.ID, m)
	if !strings.Contains(dom.ExplainUnmovable(), "leave no room") {
		t.Fatalf("the blocker is %q", dom.ExplainUnmovable())
	}

	removal := api.RuleChange{Remove: []api.Rule{{Kind: "anti-affinity", Value: m.AntiAffinity[len(m.AntiAffinity)-1]}}}
	if err := rules.Change(&dom.Metadata, removal); err != nil {
		t.Fatal(err)
	}
	if dom = storeMetadata(t, d, dom.ID, addStamp(dom.Metadata, 0)); !dom.IsMigratable() {
		t.Errorf("with one rule less, the blocker is %q", dom.ExplainUnmovable())
	}
}
