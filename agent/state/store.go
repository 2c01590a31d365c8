package state

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"headroom/internal/blocker"
	"headroom/planner"
)

const (
	journalKey     = "operator/orders"
	journalVersion = 1
	maxAnswers     = 64
	maxReason      = 200 // bytes of an operator's reason that are kept
)

// Journal is where orders are kept: history.Journal.
type Journal interface {
	// Put stores value under key. It is on disk when Put returns.
	Put(key string, value []byte) error
	// Each calls fn for every record.
	Each(fn func(key string, value []byte) error) error
}

// Drain is the order to empty this host.
type Drain struct {
	At     time.Time `json:"at"`
	Reason string    `json:"reason,omitempty"`
	blocker.Permissions
	// DeleteSource deletes the old images as soon as their copies are confirmed.
	DeleteSource bool `json:"delete_source,omitempty"`
	// Force lets the drain fill hosts to their limit, and suspends anti-affinity until the VMs return.
	Force bool `json:"force,omitempty"`
	// NoReturn is as in api.DrainRequest.
	NoReturn bool `json:"no_return,omitempty"`
	// Limits apply to each live migration.
	Limits planner.CopyLimits `json:"limits,omitzero"`
	// RequestedAt is the time of the operator's latest command, or when a scheduled drain began.
	RequestedAt time.Time `json:"requested_at,omitzero"`
	// ForSleep is true if the host is emptied in order to sleep, and IsAutomatic if no operator asked for that.
	ForSleep    bool `json:"for_sleep,omitempty"`
	IsAutomatic bool `json:"is_automatic,omitempty"`
	// Lasts is how long the host is expected to be away from At on, or from Due; 0: that is not known.
	Lasts time.Duration `json:"lasts_ns,omitempty"`
	// OrderedAt is when the order was first given. Due is when a planned drain that has begun is to have ended.
	OrderedAt time.Time `json:"ordered_at,omitzero"`
	Due       time.Time `json:"due,omitzero"`
}

// EndsAt returns when the host is expected to take VMs again; zero: that is not known.
func (d Drain) EndsAt() time.Time {
	if d.Lasts == 0 {
		return time.Time{}
	}
	return cmp.Or(d.Due, d.At).Add(d.Lasts)
}

// savedCommands is what is written to the journal.
type savedCommands struct {
	Version int              `json:"version"`
	Drain   *Drain           `json:"drain,omitempty"`
	Planned *Drain           `json:"planned_drain,omitempty"`
	Last    drainTimes       `json:"last_drain,omitzero"`
	Pause   Pause            `json:"pause"`
	Answers []planner.Answer `json:"answers,omitempty"`
}

// Commands keeps the operators' orders. Make it with Open. All methods may be called from
// any goroutine.
type Commands struct {
	journal Journal
	mu      sync.Mutex
	saved   savedCommands // guarded by mu
	hint    pauseHint     // guarded by mu
}

// OpenCommands reads the orders that were given before a restart. If they cannot be read, the
// agent must not start: it could move VMs that an operator wants to stay.
func OpenCommands(j Journal) (*Commands, error) {
	s := &Commands{journal: j, saved: savedCommands{Version: journalVersion}}
	err := j.Each(func(key string, value []byte) error {
		if key != journalKey {
			return nil
		}
		var o savedCommands
		if err := json.Unmarshal(value, &o); err != nil {
			return fmt.Errorf("decode: %w", err)
		}
		if o.Version != journalVersion {
			return fmt.Errorf("their format has version %d, and this agent reads version %d: "+
				"start the agent that wrote them, run `headroom undrain` and `headroom resume`, and try again", o.Version, journalVersion)
		}
		s.saved = o
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read operators' commands: %w", err)
	}
	return s, nil
}

// save applies change to a copy of the orders, writes the copy, and lets it count once
// it is on disk. The caller holds s.mu.
func (s *Commands) save(change func(*savedCommands)) error {
	next := s.saved
	next.Answers = slices.Clone(next.Answers)
	change(&next)
	b, err := json.Marshal(next)
	if err == nil {
		err = s.journal.Put(journalKey, b)
	}
	if err != nil {
		return fmt.Errorf("save the command: %w", err)
	}
	s.saved = next
	return nil
}

// BeginDrain orders this host to be emptied from d.At on. A second order changes the options, and does not
// begin anew.
func (s *Commands) BeginDrain(d Drain) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	d.At, d.OrderedAt, d.Reason = d.At.UTC(), d.At.UTC(), cleanReason(d.Reason)
	return s.save(func(o *savedCommands) {
		if o.Drain != nil && !o.Drain.ForSleep {
			d.At, d.OrderedAt, d.Due = o.Drain.At, cmp.Or(o.Drain.OrderedAt, o.Drain.At), o.Drain.Due
		}
		o.Drain = &d
	})
}

// Undrain takes the order to drain back, also a planned one.
func (s *Commands) Undrain() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.save(func(o *savedCommands) {
		if o.Drain != nil && !o.Drain.ForSleep {
			o.Last = drainTimes{From: o.Drain.At, Until: time.Now().UTC()}
		}
		o.Drain, o.Planned = nil, nil
	})
}

// Draining returns the order to drain this host, if there is one.
func (s *Commands) Draining() (Drain, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.saved.Drain == nil {
		return Drain{}, false
	}
	return *s.saved.Drain, true
}

// AddAnswer keeps an operator's approval or rejection. It replaces an earlier answer
// about the same VM.
func (s *Commands) AddAnswer(now time.Time, a planner.Answer) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.save(func(o *savedCommands) {
		o.Answers = slices.DeleteFunc(o.Answers, func(old planner.Answer) bool { return old.VM == a.VM || !now.Before(old.Until) })
		o.Answers = append(o.Answers, a)
		if n := len(o.Answers) - maxAnswers; n > 0 {
			o.Answers = o.Answers[n:]
		}
	})
}

// RemoveAnswer forgets the answer about a VM whose migration has begun: the next
// migration needs a new approval.
func (s *Commands) RemoveAnswer(vm planner.VMID) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.ContainsFunc(s.saved.Answers, func(a planner.Answer) bool { return a.VM == vm }) {
		return nil
	}
	return s.save(func(o *savedCommands) {
		o.Answers = slices.DeleteFunc(o.Answers, func(a planner.Answer) bool { return a.VM == vm })
	})
}

// Answers returns the answers that have not expired at now.
func (s *Commands) Answers(now time.Time) []planner.Answer {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.saved.Answers), func(a planner.Answer) bool { return !now.Before(a.Until) })
}

// cleanReason shortens what an operator or a peer wrote, at the end of a character, and
// replaces control characters, which could change a terminal.
func cleanReason(reason string) string {
	out := make([]rune, 0, len(reason))
	size := 0
	for _, r := range reason {
		if r < ' ' || r == 0x7f {
			r = ' '
		}
		if size += len(string(r)); size > maxReason {
			break
		}
		out = append(out, r)
	}
	return string(out)
}
