package state

import (
	"fmt"
	"time"

	"headroom/planner"
)

// maxPauseVersion returns the highest version that is accepted from another host. It is far above
// what operators can reach. It grows with time, so that a host that sends this very version still
// leaves a number for the next order.
func maxPauseVersion(now time.Time) uint64 { return 1<<48 + uint64(max(0, now.UnixMilli())) }

// Pause is the cluster's order to pause or resume migrations. The newest version
// replaces all others.
type Pause struct {
	Version uint64         `json:"version"`
	Paused  bool           `json:"paused"`
	Host    planner.HostID `json:"host,omitempty"` // where the order was given
	Reason  string         `json:"reason,omitempty"`
	At      time.Time      `json:"at,omitzero"`
	Until   time.Time      `json:"until,omitzero"` // zero: until an operator resumes
}

// replaces reports whether p is newer than old. Two orders of one version were given on
// two hosts at the same time. Then a pause replaces a resume, and otherwise the order
// of the greater host ID wins, so that all hosts choose the same one.
func (p Pause) replaces(old Pause) bool {
	switch {
	case p.Version != old.Version:
		return p.Version > old.Version
	case p.Paused != old.Paused:
		return p.Paused
	}
	return p.Host > old.Host
}

// IsActive reports whether p stops migrations at now.
func (p Pause) IsActive(now time.Time) bool {
	return p.Paused && (p.Until.IsZero() || now.Before(p.Until))
}

// pauseHint is a pause that is known from gossip alone. It stops migrations and is not
// written to disk.
type pauseHint struct {
	version uint64
	host    planner.HostID
}

// Pause returns the order to pause or resume that this host has on disk.
func (s *Commands) Pause() Pause {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.saved.Pause
}

// SetPause gives an operator's order a newer version than all that this host has seen,
// and keeps it.
func (s *Commands) SetPause(p Pause) (Pause, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p.Version = max(s.saved.Pause.Version, s.hint.version) + 1
	p.Reason = cleanReason(p.Reason)
	err := s.save(func(o *savedCommands) { o.Pause = p })
	return p, err
}

// MergePause keeps a peer's order if it is newer than this host's. It returns the order
// that now counts, and whether it is the peer's.
func (s *Commands) MergePause(now time.Time, p Pause) (current Pause, changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.Version > maxPauseVersion(now) || !p.replaces(s.saved.Pause) {
		return s.saved.Pause, false, nil
	}
	p.Reason = cleanReason(p.Reason)
	if err := s.save(func(o *savedCommands) { o.Pause = p }); err != nil {
		return s.saved.Pause, false, err
	}
	return s.saved.Pause, true, nil
}

// NotePauseHint notes what gossip says of a peer's order, and reports whether that
// order is newer, so that the peer should be asked for it. A hint of a pause stops
// migrations until then; a hint of a resume changes nothing.
func (s *Commands) NotePauseHint(now time.Time, host planner.HostID, version uint64, paused bool) (newer bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := s.saved.Pause
	if version > maxPauseVersion(now) || !(Pause{Version: version, Paused: paused, Host: own.Host}).replaces(own) {
		return false
	}
	if paused && version >= s.hint.version {
		s.hint = pauseHint{version, host}
	}
	return true
}

// WhyPaused says why no migration may begin at now, or returns "" if they may. nameOf
// returns a host's name.
func (s *Commands) WhyPaused(now time.Time, nameOf func(planner.HostID) string) string {
	s.mu.Lock()
	p, hint := s.saved.Pause, s.hint
	s.mu.Unlock()
	if hint.version > p.Version || hint.version == p.Version && hint.version > 0 && !p.Paused {
		return fmt.Sprintf("paused according to gossip; %s has not confirmed it yet", nameOf(hint.host))
	}
	if !p.IsActive(now) {
		return ""
	}
	text := "migrations are paused, by a command on " + nameOf(p.Host)
	if p.Reason != "" {
		text += " (" + p.Reason + ")"
	}
	if !p.Until.IsZero() {
		text += " until " + p.Until.UTC().Format(time.RFC3339)
	}
	return text
}
