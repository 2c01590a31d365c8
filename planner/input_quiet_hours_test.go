package planner

import (
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func clock(from, to int) QuietHours { return QuietHours{From: from * 60, To: to * 60} }

func TestQuietHours(t *testing.T) {
	at := func(text string) time.Time { // 2026-09-07 is a Monday
		v, err := time.Parse("2006-01-02 15:04", "2026-09-"+text)
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	night, work := clock(22, 6), clock(8, 18)
	all := clock(0, 24)
	for _, c := range []struct {
		hours      QuietHours
		days       string
		now, until string
	}{
		{night, "0123456", "07 21:59", ""},
		{night, "0123456", "07 22:00", "08 06:00"},
		{night, "0123456", "08 05:59", "08 06:00"},
		{night, "0123456", "08 06:00", ""},
		{work, "12345", "07 08:00", "07 18:00"},
		{work, "12345", "07 18:00", ""},
		{work, "12345", "12 12:00", ""}, // a Saturday
		{all, "5601", "06 12:00", "07 00:00"},
		{all, "5601", "08 12:00", ""},
		{all, "60", "12 23:59", "13 00:00"},
		{clock(23, 1), "0", "07 00:30", "07 01:00"}, // of the day before
		{clock(23, 1), "0", "06 00:30", ""},
		{clock(23, 1), "0", "06 23:00", "07 01:00"},
	} {
		q := c.hours
		for _, d := range c.days {
			q.Days[d-'0'] = true
		}
		until, quiet := q.Until(at(c.now))
		if quiet != (c.until != "") || quiet && !until.Equal(at(c.until)) {
			t.Errorf("%+v at %s: %v until %v, want %q", q, c.now, quiet, until, c.until)
		}
	}
}

// The last second is quiet, the end is not, unless another day's hours follow at once.
func TestQuietHoursEndOnTime(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		q := QuietHours{From: rapid.IntRange(0, 24*60-1).Draw(t, "from"), To: rapid.IntRange(0, 24*60).Draw(t, "to")}
		if q.From == q.To || q.From%(24*60) == q.To%(24*60) {
			return
		}
		for i := range q.Days {
			q.Days[i] = rapid.Bool().Draw(t, "day")
		}
		now := epoch.Add(time.Duration(rapid.Int64Range(0, 14*24*3600).Draw(t, "s")) * time.Second)
		until, quiet := q.Until(now)
		if !quiet {
			return
		}
		if !until.After(now) || until.Sub(now) > 24*time.Hour {
			t.Fatalf("quiet at %s until %s", now, until)
		}
		if _, before := q.Until(until.Add(-time.Second)); !before {
			t.Fatalf("not quiet a second before %s", until)
		}
		if _, after := q.Until(until); after {
			t.Fatalf("still quiet at %s", until)
		}
	})
}

// A drain goes on in quiet hours, because an operator ordered it.
func TestQuietHoursStopMigrationsButNoDrain(t *testing.T) {
	h, peer, p := hostUnderPressure()
	q := clock(11, 13)
	q.Days[epoch.Weekday()] = true
	p.Quiet = []QuietHours{q}
	if d := decide(h, peer, State{}, p); d.Action != ActionAdvise || !strings.Contains(d.Reason, "13:00") {
		t.Errorf("at %s: %s", epoch, explain(d))
	}
	h.Draining = true
	if d := decide(h, peer, State{}, p); d.Action != ActionMove {
		t.Errorf("a drain waits for the end of the quiet hours: %s", explain(d))
	}
}

func TestNextQuietPeriod(t *testing.T) {
	daily := func(from, to int) QuietHours {
		return QuietHours{Days: [7]bool{true, true, true, true, true, true, true}, From: from * 60, To: to * 60}
	}
	weekend := QuietHours{Days: [7]bool{time.Saturday: true, time.Sunday: true}, To: 24 * 60}
	friday := time.Date(2027, 1, 8, 12, 0, 0, 0, time.FixedZone("CET", 3600))
	for want, hours := range map[string][]QuietHours{
		"Fri 12:00 to Fri 18:00": {daily(8, 18)},
		"Fri 22:00 to Sat 06:00": {daily(22, 6)},
		"Sat 08:00 to Sat 12:00": {daily(8, 12)},
		"Sat 00:00 to Mon 00:00": {weekend},
		"Fri 22:00 to Mon 06:00": {weekend, daily(22, 6)},
		"Fri 12:00 to Thu 00:00": {daily(0, 24)},
	} {
		got := findQuietPeriod(friday, hours)
		if text := got.From.Format("Mon 15:04") + " to " + got.Until.Format("Mon 15:04"); text != want {
			t.Errorf("%+v: %s, want %s", hours, text, want)
		}
	}
}

func TestQuietHoursForBalancingStopNothingElse(t *testing.T) {
	for cause := range roundCauses {
		w := newCauseSite(cause)
		w.policy.BalanceQuiet = []QuietHours{{Days: [7]bool{true, true, true, true, true, true, true}, To: 24 * 60}}
		checkMigration(t, w.round("a"), cause, cause != CauseBalance)
	}
}

// An urgent migration starts until the last moment.
func TestOnlyOptionalCopiesMustEndBeforeQuietHours(t *testing.T) {
	for cause := range roundCauses {
		w := newCauseSite(cause)
		w.now = w.now.Truncate(time.Minute).Add(time.Minute - time.Millisecond)
		w.policy.Quiet = []QuietHours{{Days: [7]bool{true, true, true, true, true, true, true}, From: w.now.Hour()*60 + w.now.Minute() + 1, To: 24 * 60}}
		checkMigration(t, w.round("a"), cause, cause != CauseBalance && cause != CauseSleep)
	}
}

func TestApprovalFromBeforeQuietHoursCounts(t *testing.T) {
	h, peer, p := hostUnderPressure()
	p.Mode = ModeApprove
	asked := decide(h, peer, State{}, p)

	q := clock(11, 13)
	q.Days[epoch.Weekday()] = true
	p.Quiet = []QuietHours{q}
	approved := State{Answers: []Answer{{VM: asked.VM, Approve: true, Until: epoch.Add(time.Hour)}}}
	if d := decide(h, peer, approved, p); asked.Action != ActionApprove || d.Action != ActionMove {
		t.Errorf("after %s:\n%s", asked.Action, explain(d))
	}
}
