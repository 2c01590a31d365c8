package agent

import (
	"encoding/json"
	"testing"

	"headroom/agent/config"
	"headroom/planner"
)

func toJSON(t *testing.T, v any) string {
	t.Helper()
	b, err := json.MarshalIndent(v, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// TestDefaultPolicyIsThePlanners: the defaults of the configuration are those of the
// planner.
func TestDefaultPolicyIsThePlanners(t *testing.T) {
	got, err := policyOf(config.Default())
	if err != nil {
		t.Fatal(err)
	}
	want := planner.DefaultPolicy()
	// DefaultPolicy leaves these at 0, so that MaxOutgoing and MaxIncoming bind programs that do not know them.
	want.MaxDrainOutgoing, want.MaxDrainIncoming = 4, 4
	got.SlotClasses, want.SlotClasses = nil, nil
	if a, b := toJSON(t, got), toJSON(t, want); a != b {
		t.Errorf("the default configuration gives\n%s\nplanner.DefaultPolicy returns\n%s", a, b)
	}
}
