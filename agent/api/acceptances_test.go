package api

import (
	"context"
	"time"
)

var testAcceptance = Acceptance{Host: "hv1", Guest: "web", Finding: "device:abc", At: time.Unix(1_800_000_000, 0).UTC()}

func (*fakeSource) ListAcceptances() []Acceptance { return []Acceptance{testAcceptance} }
func (*fakeSource) AcceptFinding(context.Context, AcceptRequest) (Acceptance, error) {
	return testAcceptance, nil
}
func (*fakeSource) RemoveAcceptance(context.Context, AcceptRequest) (Acceptance, error) {
	return testAcceptance, nil
}

func (*fakeSource) ListFindings(context.Context) (ClusterFindings, error) {
	state := HostFinding{Host: "hv1", State: FindingLapsed, Lapse: LapseChanged, Acceptance: &testAcceptance}
	return ClusterFindings{Findings: []GuestFinding{{Guest: "web", Finding: "device:abc", Hosts: []HostFinding{state}}}, Silent: []SilentHost{}}, nil
}

func (*fakeSource) AcceptTerraform(context.Context, TerraformAcceptRequest) (TerraformAcceptances, error) {
	return TerraformAcceptances{Acceptances: []Acceptance{testAcceptance}, Silent: []SilentHost{}}, nil
}

func (*fakeSource) AcceptUnmarked(context.Context, UnmarkedRequest) (UnmarkedGuests, error) {
	return UnmarkedGuests{MayMigrate: true}, nil
}
