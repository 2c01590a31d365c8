package planner

import (
	"encoding/json"
	"testing"

	"headroom/internal/blocker"
)

// The table of causes and that of blockers describe the same rules.
func TestBlockersFollowTheRestrictionsOfEachCause(t *testing.T) {
	vm := VM{Guarded: true}
	vm.AddBlocker(blocker.New(blocker.Held, "a backup"))
	vm.AddBlocker(blocker.New(blocker.AdviseOnly, "a token that may only read"))

	for _, row := range causeTable {
		found := vm.FindBlockers(row.cause.ForBlockers())
		if found.Has(blocker.Held) != row.Cooldown {
			t.Errorf("%s: cool-down %t, but the blockers are %v", row.cause, row.Cooldown, found)
		}
		if !row.Mode && !found.Has(blocker.AdviseOnly) {
			t.Errorf("%s cannot become advice, but the blockers are %v", row.cause, found)
		}
	}
}

func TestPeerGetsBlockersInReleasedFields(t *testing.T) {
	container := VM{Method: MethodRestart, Guarded: true}
	container.SetRestartConsent(false)
	container.AddBlocker(blocker.New(blocker.StorageOutage, "an outage"))

	var received VM
	encoded, err := json.Marshal(container)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(encoded, &received); err != nil {
		t.Fatal(err)
	}
	if received.Blockers != nil || received.Busy != "an outage" || !received.LacksRestartConsent || len(received.MigrationRefusals()) != 2 {
		t.Errorf("received %s", encoded)
	}

	received.SetRestartConsent(true)
	if got := received.FindBlockers(blocker.Drain).Describe(); got != "waits until this ends: an outage" || received.Unmovable != "" {
		t.Errorf("with consent it %s", got)
	}
}
