package packing

import (
	"slices"
	"time"

	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/risk"
	"headroom/predict/longterm"
)

// A reservation takes capacity on its host, and ends with that host: after a failure, it needs no other one.
// That of a running VM is a part of the VM's demand, and follows it.

func (o Reservation) staysOnHost() bool { return o.Kind != ForVM }

// ListReservations names the reservations that take capacity beside the host's VMs.
func (s *HostReport) ListReservations() (names []string) {
	for _, o := range s.Holds {
		if o.staysOnHost() {
			names = append(names, o.Name)
		}
	}

	return names
}

// sumReserved returns the ordinary memory of these reservations.
func (s *HostReport) sumReserved() (sum planner.MiB) {
	for _, o := range s.Holds {
		if o.staysOnHost() && o.Need.HugePageKiB == 0 {
			sum += o.Need.Memory
		}
	}

	return sum
}

// SumReservedLater returns the part of that memory whose reservations have not begun.
func (s *HostReport) SumReservedLater(now time.Time) (sum planner.MiB) {
	for _, o := range s.Holds {
		if o.staysOnHost() && o.Need.HugePageKiB == 0 && !o.isNear(now) {
			sum += o.Need.Memory
		}
	}

	return sum
}

func (h *host) hasReservations() bool { return slices.ContainsFunc(h.Holds, Reservation.staysOnHost) }

// releaseReservations returns the host with only its VMs and its other reservations. The VMs must have their profiles.
func (c *Cluster) releaseReservations(h *host, isChosen func(Reservation) bool) *host {
	if !slices.ContainsFunc(h.Holds, isChosen) {
		return h
	}

	report := *h.HostReport
	report.Holds = slices.DeleteFunc(slices.Clone(h.Holds), isChosen)
	keptCores := 0.0

	for _, o := range h.Holds {
		if isChosen(o) {
			report.releaseMemory(&o.Need)
		} else if o.staysOnHost() {
			keptCores += o.Cores
		}
	}

	rest := risk.Demand{units.CPU: constantSeries(keptCores)}

	for i := range h.VMs {
		if profile := h.VMs[i].Need.Profile; profile != nil {
			rest.Add(new(fillWeek(*profile.Demand())), 1)
		}
	}

	demand := *h.Demand.Demand()
	demand[units.CPU] = rest[units.CPU]
	report.Demand = planner.NewProfile(c.now, demand)

	return newHost(&report, c.speed, c.now)
}

// releaseOn returns some hosts, of which the chosen ones have lost their reservations.
func (c *Cluster) releaseOn(hosts, chosen []*host) []*host {
	hosts = slices.Clone(hosts)
	for i, h := range hosts {
		if slices.Contains(chosen, h) {
			hosts[i] = c.releaseReservations(h, Reservation.staysOnHost)
		}
	}

	return hosts
}

// WithoutReservations returns the cluster after all reservations that ListReservations names have been released.
func (c *Cluster) WithoutReservations() *Cluster { return c.withHosts(c.releaseOn(c.hosts, c.hosts)) }

// isShort reports whether a reservation takes capacity on its host for a week at most, which justifies no purchase.
func (c *Cluster) isShort(o Reservation) bool {
	return o.staysOnHost() && min(o.Until.Sub(c.now), o.Until.Sub(o.From)) <= longterm.Week
}

// ListShortReservations names those that WithoutShortReservations releases.
func (c *Cluster) ListShortReservations() (names []string) {
	for _, h := range c.hosts {
		for _, o := range h.Holds {
			if c.isShort(o) {
				names = append(names, o.Name)
			}
		}
	}

	return names
}

// WithoutShortReservations returns the cluster with only those that last for more than a week.
func (c *Cluster) WithoutShortReservations() *Cluster { return c.withoutMatching(c.isShort) }

// WithoutReservationsNamed returns the cluster after the release of some.
func (c *Cluster) WithoutReservationsNamed(names []string) *Cluster {
	return c.withoutMatching(func(o Reservation) bool { return o.staysOnHost() && slices.Contains(names, o.Name) })
}

func (c *Cluster) withoutMatching(isReleased func(Reservation) bool) *Cluster {
	hosts := make([]*host, len(c.hosts))
	for i, h := range c.hosts {
		hosts[i] = c.releaseReservations(h, isReleased)
	}

	return c.withHosts(hosts)
}
