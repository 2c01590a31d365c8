package drbd

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	version8 = `exists resource name:r0 role:Primary suspended:no
exists connection name:r0 peer-node-id:0 conn-name:peer connection:Connected role:Secondary
exists device name:r0 volume:0 minor:1 disk:UpToDate
exists peer-device name:r0 peer-node-id:0 conn-name:peer volume:0 replication:Established peer-disk:UpToDate
exists -
`
	// version9 has two replicas and a tiebreaker.
	version9 = `exists resource name:r0 role:Secondary suspended:no force-io-failures:no may_promote:no
exists connection name:r0 peer-node-id:1 conn-name:hv2 connection:Connected role:Primary
exists device name:r0 volume:0 minor:1000 backing_dev:/dev/vg/r0 disk:UpToDate client:no open:no quorum:yes
exists peer-device name:r0 conn-name:hv2 volume:0 replication:Established peer-disk:UpToDate peer-client:no
exists peer-device name:r0 conn-name:hv3 volume:0 replication:Established peer-disk:Diskless peer-client:yes
exists path name:r0 peer-node-id:1 conn-name:hv2 local:ipv4:192.0.2.1:7000 peer:ipv4:192.0.2.2:7000 established:yes
exists -
`
	currentPeer = "Established peer-disk:UpToDate"
)

func TestStateOfAResource(t *testing.T) {
	change := func(events string, pairs ...string) string { return strings.NewReplacer(pairs...).Replace(events) }

	for name, want := range map[string]struct {
		events                string
		faults                string
		isInSync, hasLastCopy bool
	}{
		"version 8":      {events: version8, isInSync: true},
		"version 9":      {events: version9, isInSync: true},
		"a verification": {events: change(version8, "Established", "VerifyS"), isInSync: true},
		"a client":       {events: change(version9, " disk:UpToDate client:no", " disk:Diskless client:yes")},
		"no replication": {events: change(version8, "exists peer-device", "")},
		"a failed disk": {
			events: change(version9, " disk:UpToDate", " disk:Diskless"),
			faults: "this host's disk is Diskless",
		},
		"the target of a resync": {
			events: change(version8, " disk:UpToDate", " disk:Inconsistent", "Established", "SyncTarget"),
			faults: "peer is UpToDate (SyncTarget); this host's disk is Inconsistent",
		},
		"the source of a resync": {
			events:      change(version9, currentPeer, "SyncSource peer-disk:Inconsistent"),
			faults:      "hv2 is Inconsistent (SyncSource)",
			hasLastCopy: true,
		},
		"just booted": {
			events:      change(version8, currentPeer, "Off peer-disk:DUnknown"),
			faults:      "peer is not connected",
			hasLastCopy: true,
		},
		"a lost tiebreaker": {
			events:   change(version9, "Established peer-disk:Diskless", "Off peer-disk:DUnknown"),
			faults:   "hv3 is not connected",
			isInSync: true,
		},
	} {
		resources, err := ParseEvents(want.events)
		if err != nil || len(resources) != 1 {
			t.Fatalf("%s: %+v, %v", name, resources, err)
		}

		got := resources[0]
		faults := strings.Join(got.ListFaults(), "; ")

		if faults != want.faults || got.IsInSync() != want.isInSync || got.HasLastCopy() != want.hasLastCopy {
			t.Errorf("%s: faults %q, in sync: %t, last copy: %t", name, faults, got.IsInSync(), got.HasLastCopy())
		}
	}
}

func TestOnlyACompleteListOfDrbdsetupCounts(t *testing.T) {
	for script, wantErr := range map[string]string{
		`test "$*" = "events2 --now all" && printf %s "$EVENTS"`: "",
		`printf %s "${EVENTS%exists -*}"`:                        "incomplete",
		`echo "no such module" >&2; exit 20`:                     "no such module",
	} {
		dir := t.TempDir()
		t.Setenv("PATH", dir)
		t.Setenv("EVENTS", version9)

		err := os.WriteFile(filepath.Join(dir, "drbdsetup"), []byte("#!/bin/sh\n"+script), 0o755)
		if err != nil {
			t.Fatal(err)
		}

		resources, err := ReadResources(t.Context())
		if wantErr == "" && len(resources) != 1 || wantErr != "" && !strings.Contains(fmt.Sprint(err), wantErr) {
			t.Errorf("%s: %+v, %v", script, resources, err)
		}
	}
}

func FuzzParseEvents(f *testing.F) {
	f.Add(version8)
	f.Add(version9)
	f.Fuzz(func(t *testing.T, events string) {
		resources, _ := ParseEvents(events)
		for _, resource := range resources {
			if resource.IsInSync() && resource.HasLastCopy() {
				t.Errorf("the last copy is in sync with another: %+v", resource)
			}
		}
	})
}
