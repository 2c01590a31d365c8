package capacity

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/history"
	"headroom/agent/records"
	"headroom/agent/state"
	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/packing"
)

// Limits of holds. Those of slots bind other hosts, which need no operator of this one.
const (
	maxReason   = 200 // bytes
	maxSlotTime = time.Hour
	maxHoldTime = 366 * 24 * time.Hour // from now until its end
	// Slots and what VMs have brought along leave a quarter of the book to this host's operators.
	maxOfPeers    = packing.MaxHolds * 3 / 4
	maxOfOnePeer  = packing.MaxHolds / 2
	grantsPerHour = 600 // for one peer
	// carryTime is how long after a migration its source may pass on the reservations of the VM.
	carryTime = time.Hour
)

// holdRequest asks another host for a hold. Its times count from now, because clocks may differ.
type holdRequest struct {
	Hold     packing.Reservation `json:"hold"`
	BeginsIn time.Duration       `json:"begins_in_ns"`
	EndsIn   time.Duration       `json:"ends_in_ns"`
	// IsRestart marks the slot of a guest of a failed host.
	IsRestart bool `json:"restart,omitempty"`
}

// askHold asks a host, which may be this one, for a hold.
func (s *Reservations) askHold(ctx context.Context, to planner.HostID, o packing.Reservation) error {
	r := holdRequest{Hold: o, BeginsIn: time.Until(o.From), EndsIn: time.Until(o.Until)}
	return s.sendHold(ctx, to, r)
}

func (s *Reservations) sendHold(ctx context.Context, to planner.HostID, r holdRequest) error {
	_, err := cluster.CallAny(ctx, s.opts.Mesh, s.opts.ID, to, methodHold, r, s.answerHold)
	return err
}

// answerHold holds a slot for another host, or takes over the reservation of a VM that has just come
// from there. Nothing else may be asked: it would make VMs leave.
func (s *Reservations) answerHold(ctx context.Context, from planner.HostID, r holdRequest) (packing.Reservation, error) {
	now, asked := time.Now().UTC(), &r.Hold
	o := packing.Reservation{Name: asked.Name, Kind: asked.Kind, Cores: asked.Cores, Reason: asked.Reason, By: from, From: now, Until: now.Add(r.EndsIn)}
	vms := s.opts.View.Host().VMs
	sent := slices.IndexFunc(vms, func(vm planner.VM) bool {
		return vm.ID == asked.Need.VM && vm.History.LastFrom == from && now.Sub(vm.History.LastMoved) < carryTime
	})
	switch {
	case o.Kind == packing.ForNewVM && r.EndsIn <= maxSlotTime && r.IsRestart && asked.Need.VM != "":
		o.Need = packing.WithoutForecasts(&asked.Need)
		o.Need.VM = planner.VMID(packing.CutText(string(o.Need.VM), cluster.MaxName))
		o.Need.Name = cluster.CleanText(o.Need.Name, cluster.MaxName)
		o.MayShare = asked.MayShare
		if len(asked.Shares) > 0 {
			o = o.WithShares(asked.Shares)
		}
		o = s.keepEarlierSlot(o)
	case o.Kind == packing.ForNewVM && r.EndsIn <= maxSlotTime:
		o.Need = packing.WithoutForecasts(&asked.Need)
		o.Need.VM, o.Need.Name = "", o.Name
	case o.Kind == packing.ForVM && sent >= 0:
		o.Need, o.From = planner.Need{VM: vms[sent].ID, Name: vms[sent].Name}, now.Add(max(0, r.BeginsIn))
	default:
		return o, cluster.Refusal("another host may only reserve a slot for an hour, or capacity for a VM that it has just sent")
	}
	if err := checkHold(&o, now); err != nil {
		return o, err
	}
	err := s.grantHold(ctx, o)
	if err == nil && from != s.opts.ID {
		s.auditPeer("reserve", from, &o)
	}
	return o, err
}

// checkHold checks the figures of a hold.
func checkHold(o *packing.Reservation, now time.Time) error {
	var why string
	switch {
	case !isPlainName(o.Name):
		why = fmt.Sprintf("give it a name of 1 to %d bytes without a slash or control characters", cluster.MaxName)
	case len(o.Reason) > maxReason || strings.ContainsFunc(o.Reason, unicode.IsControl):
		why = fmt.Sprintf("give a reason of one line and at most %d bytes", maxReason)
	case !(o.Cores >= 0 && o.Cores <= maxVCPUs && o.Need.Memory >= 0 && o.Need.Memory <= maxMemoryMiB && o.Cores+float64(o.Need.Memory) > 0):
		why = "give it cores or memory, and no negative amount"
	case !o.Shares.IsValid():
		why = "the shares of its guests are malformed"
	case !o.Until.After(now) || !o.Until.After(o.From):
		why = "its end must be in the future, and after its beginning"
	case o.Until.Sub(now) > maxHoldTime:
		why = "it must end within a year"
	default:
		return nil
	}
	return fmt.Errorf("%w: reservation %.40q: %s", api.ErrInvalid, o.Name, why)
}

// isPlainName reports whether a reservation may have a name.
func isPlainName(name string) bool {
	isForbidden := func(r rune) bool { return r == '/' || !unicode.IsPrint(r) }
	return strings.Trim(name, ". ") != "" && len(name) <= cluster.MaxName && !strings.ContainsFunc(name, isForbidden)
}

// grantHold keeps a hold if this host has the room. It is on disk when this returns.
func (s *Reservations) grantHold(ctx context.Context, o packing.Reservation) error {
	done, err := s.granting.Acquire(ctx)
	if err != nil {
		return err
	}
	defer done()
	s.dropEnded()
	if why := s.whyBookIsClosed(&o); why != "" {
		return cluster.Refusal(why)
	}
	err = s.book.add(o, func(others []packing.Reservation) error {
		if err := s.opts.AwaitLeases(ctx); err != nil {
			return err
		}
		h, now := s.opts.View.Host(), time.Now()
		if o.IsOver(&h, now) {
			return cluster.Refusal("it has expired, or a VM of that name runs here")
		}
		if why := o.WhyRefused(h, slices.Concat(others, s.expected.listHolds("")), s.opts.View.Policy(), now); why != "" {
			return cluster.Refusal(why)
		}
		return nil
	})
	if err == nil {
		text := fmt.Sprintf("%s is held until %s: %.2f cores and %s", o.Name, o.Until.Format(time.RFC3339), o.Cores, units.FormatSize(o.Need.Memory))
		s.opts.Notifier.PublishEvent("reservation", text)
	}
	return err
}

// whyBookIsClosed says which limit stands against one more hold; empty: none.
func (s *Reservations) whyBookIsClosed(o *packing.Reservation) string {
	others, ofPeers, ofAsker := s.book.listOthers(o.Name), 0, 0
	shares := len(o.Shares)
	for i := range others {
		shares += len(others[i].Shares)
		if others[i].By != s.opts.ID || others[i].Kind == packing.ForNewVM {
			ofPeers++
		}
		if others[i].By == o.By {
			ofAsker++
		}
	}
	isPeer := o.By != s.opts.ID
	old, exists := s.book.find(o.Name)
	switch {
	case exists && (old.Kind != o.Kind || old.IsForRestart() && old.Need.VM != o.Need.VM || isPeer && old.By != o.By):
		return "another reservation has that name"
	case len(others) >= packing.MaxHolds, (isPeer || o.Kind == packing.ForNewVM) && ofPeers >= maxOfPeers, isPeer && ofAsker >= maxOfOnePeer:
		return fmt.Sprintf("the host has too many reservations: %d", len(others))
	case shares > packing.MaxShares:
		return fmt.Sprintf("the host reserves capacity for at most %d guests of failed hosts", packing.MaxShares)
	case isPeer && !s.grants.admitRequest(o.By, time.Now()):
		return fmt.Sprintf("one host may ask for %d reservations an hour", grantsPerHour)
	}
	return ""
}

// grantCounter counts how often each peer has asked within the present hour.
type grantCounter struct {
	since  time.Time
	counts map[planner.HostID]int
}

// admitRequest counts a request, and says whether it is within the limit.
func (c *grantCounter) admitRequest(from planner.HostID, now time.Time) bool {
	if now.Sub(c.since) > time.Hour {
		c.since, c.counts = now, map[planner.HostID]int{}
	}
	c.counts[from]++
	return c.counts[from] <= grantsPerHour
}

// auditPeer notes in the audit log what another host has ordered.
func (s *Reservations) auditPeer(command string, from planner.HostID, o *packing.Reservation) {
	entry := api.Order{At: time.Now().UTC(), Order: command, Target: o.Name, User: "host " + s.opts.Cluster.HostName(from)}
	entry.ID = strconv.FormatInt(entry.At.UnixNano(), 36)
	var err error
	if entry.Details, err = json.Marshal(api.ReserveRequest{Name: o.Name, Cores: o.Cores, MemoryMiB: float64(o.Need.Memory), Until: o.Until}); err == nil {
		err = s.opts.Audit.Add(entry)
	}
	if err != nil {
		s.opts.Logger.Error("cannot write a command to the audit log", "order", command, "user", entry.User, "err", err)
	}
}

// answerRelease ends a hold that the asking host has ordered. This host may end any.
func (s *Reservations) answerRelease(ctx context.Context, from planner.HostID, name string) (packing.Reservation, error) {
	done, err := s.granting.Acquire(ctx)
	if err != nil {
		return packing.Reservation{}, err
	}
	defer done()
	o, ok := s.book.find(name)
	if !ok || from != s.opts.ID && (o.By != from || o.Kind != packing.ForNewVM) {
		return packing.Reservation{}, cluster.Refusal("only that host's operators can release it")
	}
	if err := s.book.remove(name); err != nil {
		return o, err
	}
	s.opts.Notifier.PublishEvent("reservation", o.Name+" is released")
	if from != s.opts.ID {
		s.auditPeer("release", from, &o)
	}
	return o, nil
}

// askRelease asks a host, which may be this one, to end a hold.
func (s *Reservations) askRelease(ctx context.Context, to planner.HostID, name string) (packing.Reservation, error) {
	return cluster.CallAny(ctx, s.opts.Mesh, s.opts.ID, to, methodRelease, name, s.answerRelease)
}

// dropEnded forgets the holds that are over. The caller has its turn in granting.
func (s *Reservations) dropEnded() {
	h, now := s.opts.View.Host(), time.Now()
	for _, o := range s.book.List() {
		if len(o.Shares) > 0 && !o.IsOver(&h, now) {
			if err := s.dropStartedShares(o, &h); err != nil {
				s.opts.Logger.Warn("cannot release the capacity of guests that have started", "name", o.Name, "err", err)
			}
		}
		if o.Kind == packing.ForNewVM && o.Until.Sub(now) > maxSlotTime+history.ClockTolerance { // the clock was ahead
			o.Until = now
		}
		if !o.IsOver(&h, now) {
			continue
		}
		if err := s.book.remove(o.Name); err != nil {
			s.opts.Logger.Warn("cannot delete an expired reservation", "name", o.Name, "err", err)
		} else if now.Before(o.Until) {
			s.opts.Notifier.PublishEvent("reservation", o.Name+" has started in its slot")
		} else {
			s.opts.Notifier.PublishEvent("reservation", o.Name+" has expired")
		}
	}
}

// Tend forgets the holds that are over, and sends those of VMs that have left after them.
func (s *Reservations) Tend(ctx context.Context) {
	if len(s.book.List()) == 0 {
		clear(s.unfollowed)
		return
	}
	done, err := s.granting.Acquire(ctx)
	if err != nil {
		return
	}
	s.dropEnded()
	done()
	h := s.opts.View.Host()
	for _, o := range s.book.List() {
		if o.Kind != packing.ForVM || len(h.Missing) > 0 || state.FindVM(&h, o.Need.VM) != nil {
			continue
		}
		m, ok := s.opts.Migrations.LatestOutgoing(string(o.Need.VM))
		if !ok || !records.HasMoved(&m.Migration) || time.Since(*m.Ended) > carryTime {
			continue
		}
		to, err := s.opts.Hosts.FindLivePeer(m.To)
		if err == nil {
			err = s.askHold(ctx, to, o)
		}
		if err == nil {
			_, err = s.answerRelease(ctx, s.opts.ID, o.Name)
		}
		if err != nil && time.Since(*m.Ended) > time.Minute && !s.unfollowed[o.Name].Equal(*m.Ended) { // the VM may not be listed there at once
			s.unfollowed[o.Name] = *m.Ended
			text := fmt.Sprintf("the reservation %s has not followed its VM to %s, and has no effect until it does: %v", o.Name, m.To, err)
			s.opts.Logger.Warn(text)
			s.opts.Notifier.Alarm(string(o.Need.VM), text)
		}
	}
}
