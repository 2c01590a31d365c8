package planner

import "time"

// QuietHours is a time in which only an operator moves VMs, by the host's clock. If To is
// not after From, it ends on the next day.
type QuietHours struct {
	Days     [7]bool // on which it begins, by time.Weekday
	From, To int     // minutes since midnight, up to 24:00
}

// Until returns when the quiet hours end, and whether now lies within them, in the time
// zone of now.
func (q QuietHours) Until(now time.Time) (time.Time, bool) {
	minute := now.Hour()*60 + now.Minute()
	today := int(now.Weekday())
	end := func(days int) time.Time {
		return time.Date(now.Year(), now.Month(), now.Day()+days, 0, q.To, 0, 0, now.Location())
	}
	if q.From < q.To {
		return end(0), q.Days[today] && minute >= q.From && minute < q.To
	}
	if q.Days[today] && minute >= q.From {
		return end(1), true
	}
	return end(0), q.Days[(today+6)%7] && minute < q.To
}

// quietUntil returns when the present quiet hours end, and whether there are any.
func (p *Policy) quietUntil(now time.Time) (until time.Time, quiet bool) {
	for _, q := range p.Quiet {
		if t, in := q.Until(now); in && t.After(until) {
			until, quiet = t, true
		}
	}
	return until, quiet
}

// hasQuietWithin says whether any minute of some time is a quiet one. A day tells enough.
func (p *Policy) hasQuietWithin(from time.Time, lasts time.Duration) bool {
	for after := time.Duration(0); len(p.Quiet) > 0 && after <= min(lasts, 24*time.Hour); after += time.Minute {
		if _, quiet := p.quietUntil(from.Add(after)); quiet {
			return true
		}
	}
	return false
}
