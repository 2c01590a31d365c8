package api

import "time"

var testAcceptance = Acceptance{Host: "hv1", Guest: "web", Finding: "device:abc", At: time.Unix(1_800_000_000, 0).UTC()}

func (*fakeSource) Acceptances() []Acceptance                          { return []Acceptance{testAcceptance} }
func (*fakeSource) AcceptFinding(AcceptRequest) (Acceptance, error)    { return testAcceptance, nil }
func (*fakeSource) RemoveAcceptance(AcceptRequest) (Acceptance, error) { return testAcceptance, nil }
