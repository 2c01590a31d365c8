package records

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent/api"
	"headroom/agent/history/historytest"
	"headroom/agent/migration"
	"headroom/planner"
	"headroom/planner/negotiate"
)

func mustLoadMigrations(t *testing.T, s Store) *Migrations {
	t.Helper()
	l, err := LoadMigrations(s)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// TestMigrationsFollowTheirUpdates from what the planner expects to what was measured.
func TestMigrationsFollowTheirUpdates(t *testing.T) {
	store := &historytest.Store{}
	l := mustLoadMigrations(t, store)
	cost := planner.Cost{CopyTime: 4 * time.Second, Blackout: 50 * time.Millisecond}
	d := planner.Decision{ID: "host-7", At: time.Now(), Evaluation: &planner.Evaluation{ContentionAt: time.Hour, Cost: cost}}
	l.Expect(planner.VM{ID: "id-web", Name: "web"}, d, CausePlanner)
	l.Expect(planner.VM{ID: "id-db", Name: "db"}, d, CausePlanner)
	l.CancelExpected("id-db")

	names := Names{Self: "a", Peer: "b", VM: "?"}
	u := migration.Update{VM: "id-web", Attempt: 3, Role: migration.RoleSource, State: "migrating"}
	m := l.Update(u, names)
	if m.VMName != "web" || m.Cause != CausePlanner || m.DecisionID != "7" || m.From != "a" || m.To != "b" ||
		m.Phase != "migrating" || m.Ended != nil || m.PredictedCopy != cost.CopyTime || *m.PredictedBlackoutMS != 50 {
		t.Errorf("after the start: %+v", m)
	}
	l.SetProgress("id-web", 40)
	if m, ok := l.LatestOutgoing("id-web"); !ok || *m.ProgressPercent != 40 {
		t.Errorf("progress: %+v, %v", m, ok)
	}
	u.Closed, u.State = true, "moved"
	u.Done = &migration.Result{Outcome: negotiate.OutcomeMoved, CopyTime: 5 * time.Second, Blackout: 60 * time.Millisecond, NegotiationTime: time.Millisecond}
	m = l.Update(u, names)
	if m.Outcome != "moved" || m.Ended == nil || *m.CopyS != 5 || *m.BlackoutMS != 60 || *m.NegotiateMS != 1 || *m.LeadS < 3500 {
		t.Errorf("after the end: %+v", m)
	}

	arrival := l.Update(migration.Update{VM: "id-db", Attempt: 1, Role: migration.RoleDestination, State: "incoming"}, Names{Self: "a", Peer: "b", VM: "db"})
	if arrival.VMName != "db" || arrival.Cause != causePeer || arrival.From != "b" || arrival.To != "a" {
		t.Errorf("an arriving VM: %+v", arrival)
	}
	if _, ok := l.LatestOutgoing("id-db"); ok {
		t.Error("an arriving VM counts as leaving")
	}
	if list := l.Latest(); len(list) != 2 || list[0].VM != "id-db" {
		t.Errorf("%+v, want both, the latest first", list)
	}
	if list, err := l.List(api.Query{Limit: 10, VM: "web"}); err != nil || len(list.Items) != 1 || list.Items[0].VM != "id-web" {
		t.Errorf("migrations of web: %+v", list)
	}

	store.LosePower()
	again := mustLoadMigrations(t, store)
	if m, ok := again.FindOutgoing("id-web", 3); !ok || m.Outcome != "moved" || m.PredictedCopy != cost.CopyTime {
		t.Errorf("after a power failure: %+v, %v", m, ok)
	}
	if list := again.Latest(); len(list) != 2 {
		t.Errorf("%d migrations after a power failure, want both", len(list))
	}
	store.Fail(errors.New("disk is full"))
	if l.Update(u, names); l.Err() == nil {
		t.Error("a migration was not written, and there is no error")
	}
}

// TestMigrationGoesOnAfterRestart: the agent restarts during a migration. Its record keeps what
// was known before, and does not say what was not measured.
func TestMigrationGoesOnAfterRestart(t *testing.T) {
	store := &historytest.Store{}
	l := mustLoadMigrations(t, store)
	l.Expect(planner.VM{ID: "id-web", Name: "web"}, planner.Decision{ID: "host-7", At: time.Now()}, CauseOperator)
	u := migration.Update{VM: "id-web", Attempt: 3, Role: migration.RoleSource, State: "migrating"}
	before := l.Update(u, Names{Self: "a", Peer: "b"})

	again := mustLoadMigrations(t, store)
	if list := again.Latest(); len(list) != 1 || list[0].Ended == nil || list[0].Outcome != outcomeUnknown || list[0].Reason == "" {
		t.Errorf("before it goes on: %+v", list)
	}
	u.Closed, u.State, u.Done = true, "moved", &migration.Result{Outcome: negotiate.OutcomeMoved}
	m := again.Update(u, Names{Self: "a", Peer: "b"})
	if m.VMName != "web" || m.Cause != CauseOperator || !m.Started.Equal(before.Started) ||
		m.Outcome != "moved" || m.Reason != "" || m.CopyS != nil || m.BlackoutMS != nil {
		t.Errorf("after a restart: %+v", m)
	}
	if list := again.Latest(); len(list) != 1 {
		t.Errorf("%d migrations, want one", len(list))
	}
}

// TestRefusedMigrationNamesTheHosts that refused a lease.
func TestRefusedMigrationNamesTheHosts(t *testing.T) {
	l := mustLoadMigrations(t, &historytest.Store{})
	refusal := negotiate.Refusal{Kind: negotiate.RefusedNoRoom, Text: "memory is short"}
	m := l.Update(migration.Update{VM: "v", Attempt: 1, Role: migration.RoleSource, Closed: true, Reason: "refused",
		Done: &migration.Result{Outcome: negotiate.OutcomeRefused, Refused: []negotiate.CandidateRefusal{{Host: "b", Refusal: refusal}}}}, Names{})
	if want := "refused; b: " + string(negotiate.RefusedNoRoom) + " memory is short"; m.Reason != want || m.CopyS != nil {
		t.Errorf("reason %q, want %q; copy time %v, want none", m.Reason, want, m.CopyS)
	}
}

// TestOffersSayWhatWasChosen: a received offer has the gain and cost if it was chosen, and
// else the reason why not.
func TestOffersSayWhatWasChosen(t *testing.T) {
	var l Offers
	need := planner.Need{From: "c", Name: "db"}
	l.AddGiven(need, planner.Offer{Refusals: []planner.Refusal{{Text: "full"}, {Text: "draining"}}})
	c := planner.Conclusion{
		Decision: planner.Decision{VMName: "web", To: "b", Evaluation: &planner.Evaluation{To: "b", Gain: 5}},
		Refused:  []planner.RefusedDestination{{Host: "c", Refusals: []planner.Refusal{{Text: "less gain"}}}},
	}
	l.AddReceived([]planner.Offer{{Host: "b", Name: "beta"}, {Host: "c", Name: "gamma"}}, c)
	list := mustList(t, l.List)
	if len(list) != 3 {
		t.Fatalf("%d offers, want 3", len(list))
	}
	if o := list[0]; o.Peer != "gamma" || o.Reason != "less gain" || o.GainCS != nil {
		t.Errorf("an offer that was not chosen: %+v", o)
	}
	if o := list[1]; o.Peer != "beta" || o.Reason != "chosen" || *o.GainCS != 5 || o.Direction != "received" {
		t.Errorf("the chosen offer: %+v", o)
	}
	if o := list[2]; o.Peer != "c" || o.Accepts || o.Reason != "full; draining" || o.Direction != "given" {
		t.Errorf("a given offer: %+v", o)
	}
	if list, err := l.List(api.Query{Limit: 10, VM: "db"}); err != nil || len(list.Items) != 1 {
		t.Errorf("%d offers for db, want 1", len(list.Items))
	}
}

// TestMigrationOfAnEarlierAgentGetsAName checks that people find it by the VM's name, although
// the agent did not know that when it took the migration up.
func TestMigrationOfAnEarlierAgentGetsAName(t *testing.T) {
	l := mustLoadMigrations(t, &historytest.Store{})
	u := migration.Update{VM: "id-web", Attempt: 3, Role: migration.RoleSource, State: "migrating"}
	l.Update(u, Names{Self: "a", Peer: "b"})
	if m := l.Update(u, Names{Self: "a", Peer: "b", VM: "web"}); m.VMName != "web" {
		t.Errorf("the VM is called %q, want web", m.VMName)
	}
	// A VM that was lost with its host does not run, so nobody tells its name.
	u.Attempt, u.State, u.Closed = 4, "lost", true
	if m := l.Update(u, Names{Self: "a", Peer: "b"}); m.VMName != "web" {
		t.Errorf("the lost VM is called %q, want web", m.VMName)
	}
}

// Provisioning tools number their UUIDs. With one ID, the record of one VM would replace that of the other.
func TestVMsWithSimilarIDsKeepTheirMigrations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &historytest.Store{}
		l := mustLoadMigrations(t, store)
		for _, vm := range []planner.VMID{"00000000-0000-0000-0000-000000000101", "00000000-0000-0000-0000-000000000102"} {
			l.Update(migration.Update{VM: vm, Attempt: 1, Role: migration.RoleSource}, Names{})
		}
		if list := mustLoadMigrations(t, store).Latest(); len(list) != 2 || list[0].ID == list[1].ID {
			t.Errorf("after a restart, the migrations are %+v", list)
		}
	})
}
