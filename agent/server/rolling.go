package server

import (
	"fmt"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/internal/units"
)

const maxRollingID = 64

// rollingLease is the latest rolling maintenance that was announced. It is not stored: a running one is announced
// again within seconds, and the other hosts hold the lease meanwhile.
type rollingLease struct {
	mu      sync.Mutex
	run     api.Rolling
	heardAt time.Time
}

func (l *rollingLease) isHeld() bool {
	return l.run.State == api.RollingRunning && time.Since(l.heardAt) < api.RollingLease
}

// AnnounceRolling takes or renews the lease for a rolling maintenance, or releases it.
func (s *Source) AnnounceRolling(run api.Rolling) (isRenewal bool, _ error) {
	if run.ID == "" || len(run.ID) > maxRollingID || len(run.Hosts) == 0 {
		return false, fmt.Errorf("%w: a rolling maintenance needs hosts, and an ID of at most %d bytes", api.ErrInvalid, maxRollingID)
	}
	l := &s.rolling
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isHeld() && l.run.ID != run.ID {
		return false, fmt.Errorf("%w: %s is conducting the rolling maintenance %s", api.ErrConflict, l.run.Operator, l.run.ID)
	}
	isRenewal = l.isHeld() && run.State == api.RollingRunning
	run.Note = cluster.CleanText(run.Note, cluster.MaxText)
	if run.Summary != "" && run.State != api.RollingRunning {
		s.opts.SendSummary(run)
	}
	run.Summary = ""
	l.run, l.heardAt = run, time.Now()
	return isRenewal, nil
}

// IsRolling reports whether a rolling maintenance is running.
func (s *Source) IsRolling() bool {
	s.rolling.mu.Lock()
	defer s.rolling.mu.Unlock()
	return s.rolling.isHeld()
}

// ListUpdatedHosts names the hosts that the running rolling maintenance has finished.
func (s *Source) ListUpdatedHosts() (hosts []string) {
	s.rolling.mu.Lock()
	defer s.rolling.mu.Unlock()
	for _, h := range s.rolling.run.Hosts {
		if h.Stage == api.StageDone && s.rolling.isHeld() {
			hosts = append(hosts, h.Name)
		}
	}
	return hosts
}

// findRolling returns nil if no rolling maintenance is of interest any more.
func (s *Source) findRolling() *api.Rolling {
	l := &s.rolling
	l.mu.Lock()
	defer l.mu.Unlock()
	run, shownFor := l.run, units.Day
	run.UpdatedAt = l.heardAt.UTC()
	switch {
	case run.State == api.RollingFinished || run.State == api.RollingAborted:
		shownFor = time.Hour
	case run.State == api.RollingRunning && !l.isHeld():
		run.State, run.Note = api.RollingStopped, "its client no longer answers; the same command continues it"
	}
	if time.Since(l.heardAt) > shownFor {
		return nil
	}
	return &run
}

// readHostUptime returns 0 if it is not known.
func (s *Source) readHostUptime() (seconds float64) {
	var sinceBoot unix.Timespec
	if s.opts.Simulated || unix.ClockGettime(unix.CLOCK_BOOTTIME, &sinceBoot) != nil {
		return 0
	}
	return time.Duration(sinceBoot.Nano()).Seconds()
}

func (s *Source) describeReboot() *api.RebootStatus {
	return &api.RebootStatus{Pending: s.opts.Power.FindPendingReboot()}
}
