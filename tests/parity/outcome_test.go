package parity

import "testing"

func TestFigures(t *testing.T) {
	var got Figures
	for _, o := range []Outcome{
		{},
		{Harm: "rebooted"},
		{Refusal: "argument"},
		{Refusal: "socket", DeadEnd: "no command"},
		{Failure: "permission"},
		{Refusal: "bridge", VirshFailure: "bridge"},
		{Failure: "device", VirshFailure: "device"},
	} {
		got.Add(o)
	}

	want := Figures{Cases: 7, Migratable: 5, Needless: 3, NeedlessPercent: 60, DeadEnds: 1, BrokenPreviews: 2, Harmed: 1}
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
