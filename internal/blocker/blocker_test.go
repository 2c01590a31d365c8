package blocker

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// A brief blocker does not keep a migration from starting, and a passing one is waited for.
const lasting, passing, brief = "lasting", "passing", "brief"

// expectations repeats codeTable on purpose: a change of what a code stops is a change of behaviour.
var expectations = map[Code]struct{ stops, lets, lasts string }{
	TiedToHost:    {"manual drain return follow optional failover", "", lasting},
	LocalDisks:    {"manual drain return follow optional failover", "", lasting},
	CannotMigrate: {"manual drain return follow optional", "failover", lasting},
	Unreadable:    {"manual drain return follow optional", "failover", lasting},
	Hung:          {"manual drain return follow optional", "failover", lasting},
	HARule:        {"manual drain return follow optional", "failover", lasting},
	Terraform:     {"manual drain follow optional", "return failover", lasting},
	DiskCopy:      {"manual drain return follow optional", "failover", lasting},
	Container:     {"manual drain return follow optional", "failover", lasting},
	NoGuard:       {"drain return follow optional", "manual failover", lasting},
	AdviseOnly:    {"manual drain return", "follow optional failover", lasting},
	Balancer:      {"optional", "manual drain return follow failover", lasting},
	NoFailover:    {"failover", "manual drain return follow optional", lasting},
	Job:           {"manual drain return follow optional", "failover", passing},
	StorageOutage: {"manual drain return follow optional", "failover", passing},
	Unconfirmed:   {"manual drain return follow optional", "failover", passing},
	Migrating:     {"manual drain return follow optional", "failover", passing},
	Stalled:       {"manual drain return follow optional", "failover", passing},
	CopyMemory:    {"manual drain return follow optional", "failover", passing},
	Planned:       {"manual drain return follow optional", "failover", passing},
	Prelaunch:     {"drain return follow optional", "manual failover", passing},
	Held:          {"optional", "manual drain return follow failover", passing},
	Monitor:       {"drain return follow optional", "manual failover", brief},
	Arrival:       {"drain return follow optional", "manual failover", brief},
}

var causesByName = map[string]Cause{"manual": Manual, "drain": Drain, "return": Return, "follow": Follow, "optional": Optional, "failover": Failover}

func TestEachCodeStopsItsCausesAndNoOthers(t *testing.T) {
	for code := range codeTable {
		want := expectations[code]
		stops, lets := strings.Fields(want.stops), strings.Fields(want.lets)
		if len(stops)+len(lets) != len(causesByName) {
			t.Errorf("%s: list each cause in expectations", code)
		}

		list := List{}.Add(New(code, "a reason"))
		for name, cause := range causesByName {
			if isStopped := list.Filter(Request{Cause: cause}).Has(code); isStopped != slices.Contains(stops, name) {
				t.Errorf("%s stops %s: %t", code, name, isStopped)
			}
		}

		if b := list[0]; b.IsPassing() != (want.lasts != lasting) || b.IsBrief() != (want.lasts == brief) {
			t.Errorf("%s is not %s", code, want.lasts)
		}
	}
}

func TestConsentLiftsOnlyLocalDisks(t *testing.T) {
	disks := List{}.Add(New(LocalDisks, "its disk is local"))
	if found := disks.Filter(Request{Cause: AnyMigration, WithDisks: true}); found != nil {
		t.Errorf("with consent: %v", found)
	}
	if found := disks.Filter(Request{Cause: Failover, WithDisks: true}); len(found) != 1 {
		t.Errorf("a failover copies no disk, but: %v", found)
	}

	withDevice := disks.Add(New(TiedToHost, "it has a GPU"))
	if found := withDevice.Filter(Request{Cause: Manual, WithDisks: true}); len(found) != 1 || !found.Has(TiedToHost) {
		t.Errorf("with consent and a device: %v", found)
	}
}

func TestBriefBlockerHidesNoOther(t *testing.T) {
	list := List{}.Add(New(Monitor, MonitorText), New(StorageOutage, "an outage"))

	if got := list.Filter(Request{Cause: Manual}).Describe(); got != "waits until this ends: an outage" {
		t.Errorf("an operator is told %q", got)
	}
}

func TestMostImportantBlockerIsShown(t *testing.T) {
	container := New(Container, "a container").WithRemedy("use the flag")
	list := List{}.Add(New(Job, "a backup"), container)
	if got := list.Describe(); !strings.Contains(got, "a container: use the flag") || list.PreventsFailover() {
		t.Errorf("got %q", got)
	}

	list = list.Add(New(HARule, "a rule"), New(CannotMigrate, "a display"), New(TiedToHost, "a GPU"), New(TiedToHost, "a port"))
	if got := list.Describe(); got != "cannot be migrated: a GPU; waits until this ends: a backup" {
		t.Errorf("got %q", got)
	}
}

func TestAddLeavesOtherCopiesAlone(t *testing.T) {
	shared := append(make(List, 0, 4), New(Job, "a backup"))

	shared.Add(New(TiedToHost, "a GPU"))
	if shared[0].Code != Job {
		t.Errorf("the shared list has become %v", shared)
	}
	if got := shared.Add(New(Job, "a backup"), New(Job, "")); len(got) != 1 {
		t.Errorf("a repeated or an empty blocker was added: %v", got)
	}
}

func TestManualListsEachCode(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/api.md")
	if err != nil {
		t.Fatal(err)
	}

	for code := range codeTable {
		if code != Planned && !strings.Contains(string(page), "`"+string(code)+"`") {
			t.Errorf("docs/reference/api.md lacks %s", code)
		}
	}
}
