package acceptance

import (
	"regexp"
	"testing"

	"headroom/agent/api"
	"headroom/agent/history/historytest"
	"headroom/agent/platform"
	"headroom/internal/blocker"
)

func TestOneConsentCoversOneVersionAndNoOptionalMigration(t *testing.T) {
	newVM := func(name, qemu string) *platform.Domain {
		return &platform.Domain{ID: "id-" + name, Name: name, MirrorFault: &platform.MirrorFault{QEMU: qemu}}
	}

	journal := &historytest.Journal{}
	refusal := HoldForMirror(newVM("web", "9.2.0"), openFindings(t, journal))

	advice := regexp.MustCompile("`headroom accept (web) (.+)`").FindStringSubmatch(refusal.Remedy)
	if advice == nil || refusal.Stops != blocker.AnyMigration {
		t.Fatalf("without consent: %+v", refusal)
	}

	request := api.AcceptRequest{Guest: advice[1], Finding: advice[2]}
	if _, err := openFindings(t, journal).Accept(request, changeReport{GuestID: "id-web"}); err != nil {
		t.Fatal(err)
	}

	findings := openFindings(t, journal)
	for vm, want := range map[*platform.Domain]blocker.Cause{
		newVM("web", "9.2.0"):             blocker.Optional,
		newVM("db", "9.2.0"):              blocker.Optional,
		newVM("web", "9.2.0 (patched 1)"): blocker.AnyMigration,
		newVM("web", "10.1.0"):            blocker.AnyMigration,
	} {
		if hold := HoldForMirror(vm, findings); hold.Stops != want {
			t.Errorf("%s on %s: %+v", vm.Name, vm.MirrorFault.QEMU, hold)
		}
	}

	if _, err := findings.Remove(request, changeReport{}); err != nil {
		t.Fatal(err)
	}

	if hold := HoldForMirror(newVM("db", "9.2.0"), findings); hold.Code != blocker.DiskCopy {
		t.Errorf("after the removal: %+v", hold)
	}
}
