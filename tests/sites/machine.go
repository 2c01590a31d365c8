package sites

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// bootTime is how long a host takes from the packet that wakes it until its agent starts.
const bootTime = 4 * time.Minute

// machine stands in for the power supply of a host. Agents only ask it: Site.tendMachines does what is due.
type machine struct {
	host *Host

	mu sync.Mutex // guards all below
	// isAsked says that its agent has asked to be switched off, and isOff that it has been.
	isAsked, isOff    bool
	isDeaf            bool      // it does not hear the packets
	bootsAt           time.Time // while it is off
	boots             int
	isRebootScheduled bool
}

func (m *machine) change(do func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	do()
}

func (m *machine) WhyStaysOn([]int) string { return "" }
func (m *machine) ListPorts() []string     { return []string{"52:54:00:00:00:01"} }

func (m *machine) BootID() (id string) {
	m.change(func() { id = fmt.Sprint(m.boots) })
	return id
}

func (m *machine) FindPendingReboot() (why string) {
	m.change(func() {
		if m.isRebootScheduled {
			why = "a shutdown is scheduled"
		}
	})
	return why
}

func (m *machine) SwitchOff(_ context.Context, alarmIn time.Duration) error {
	m.change(func() { m.isAsked, m.bootsAt = true, time.Now().Add(alarmIn+bootTime) })
	return nil
}

func (m *machine) Wake(_ context.Context, _ []string, name string, _ []string) error {
	found, _ := m.host.site.machines.Load(name)
	other, isKnown := found.(*machine)
	if !isKnown || !m.host.node.Reaches(other.host.node) {
		return nil
	}
	other.change(func() {
		if soon := time.Now().Add(bootTime); other.isOff && !other.isDeaf && soon.Before(other.bootsAt) {
			other.bootsAt = soon
		}
	})
	return nil
}

// IsOff reports whether the host is switched off, or still boots.
func (h *Host) IsOff() (isOff bool) {
	h.machine.change(func() { isOff = h.machine.isOff })
	return isOff
}

// SetDeaf lets the host ignore all attempts to wake it, or ends that.
func (h *Host) SetDeaf(isDeaf bool) { h.machine.change(func() { h.machine.isDeaf = isDeaf }) }

// tendMachines switches hosts off and on as far as that is due. It calls look just before it switches one off.
func (s *Site) tendMachines(look func(*Host)) {
	for _, h := range s.Hosts {
		var stops, starts bool
		m := h.machine
		m.change(func() {
			stops, starts = m.isAsked, m.isOff && !time.Now().Before(m.bootsAt)
			if starts {
				m.boots++
			}
			m.isAsked, m.isOff = false, stops || m.isOff && !starts
		})
		if stops {
			look(h)
			h.StopAgent()
		}
		if starts {
			h.StartAgent()
		}
	}
}

// Await lets time pass and machines go off and on, until something holds. It reports false if that takes too long.
func (s *Site) Await(limit time.Duration, holds func() bool) bool {
	for began := time.Now(); !holds(); time.Sleep(pollTime) {
		if time.Since(began) >= limit {
			return false
		}
		s.tendMachines(s.beforeOff)
	}
	return true
}

// Pass lets time pass, and machines go off and on.
func (s *Site) Pass(d time.Duration) { s.Await(d, func() bool { return false }) }
