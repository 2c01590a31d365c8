package maintenance

import (
	"context"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/platform"
	"headroom/internal/blocker"
	"headroom/internal/shell"
	"headroom/planner"
)

// The platform's own commands migrate a guest that is held for Terraform, and its next apply can then destroy that guest.
// So a drain advises them only if it knows the guest not to be held.

const (
	// inspectionTime bounds the delay that advice adds to a command.
	inspectionTime = 3 * time.Second
	// previewedAge lets previews in quick succession share one reading.
	previewedAge = 5 * time.Second
)

// RefreshAdvice lets DescribeOtherGuests know of the guests that have been shut off lately.
func (s *Drainer) RefreshAdvice(ctx context.Context) { s.inspectShutOff(ctx, relistTime) }

// inspectShutOff reads the blockers of the shut-off guests, unless the last reading has them all and is younger than maxAge.
func (s *Drainer) inspectShutOff(ctx context.Context, maxAge time.Duration) {
	present := slices.DeleteFunc(slices.Clone(s.opts.View.OtherGuests()), func(g platform.OtherGuest) bool { return g.Runs() })
	last := s.shutOff.Load()
	isCurrent := last != nil && time.Since(last.listedAt) < maxAge && !last.lacksAny(present)
	if len(present) == 0 || isCurrent {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, inspectionTime)
	defer cancel()

	list := offlineGuests{seen: present, listedAt: time.Now()}
	list.guests, list.err = s.opts.ListOffline(ctx, "")
	s.shutOff.Store(&list)
}

// findBlockers returns false if the blockers of a guest have not been read lately.
func (s *Drainer) findBlockers(guest *platform.OtherGuest, running []planner.VM) (blocker.List, bool) {
	described := running
	if !guest.Runs() {
		list := s.shutOff.Load()
		if list == nil || time.Since(list.listedAt) > 2*relistTime {
			return nil, false
		}
		described = list.guests
	}

	i := slices.IndexFunc(described, func(vm planner.VM) bool { return vm.Name == guest.Name })
	if i < 0 && guest.Reference != "" { // a driver adds that to a name which is missing or not unique
		i = slices.IndexFunc(described, func(vm planner.VM) bool {
			return vm.Name == guest.Name+"-"+guest.Reference || vm.Name == "vm-"+guest.Reference
		})
	}

	if i < 0 {
		return nil, false
	}
	return described[i].Blockers, true
}

// correctAdvice replaces the platform's advice about a guest that is held, or may be.
func (s *Drainer) correctAdvice(out *api.OtherGuest, guest *platform.OtherGuest, running []planner.VM) {
	blockers, areRead := s.findBlockers(guest, running)
	hold, isHeld := blockers.Find(blocker.Terraform)

	mayBeHeld := !guest.Runs() && (!areRead || blockers.HasPassing()) // a failure to read its settings is a passing blocker
	bypassesHold := strings.Contains(guest.Advice, "HOST")

	switch {
	case isHeld:
		out.IsHeld = true
		out.Advice = hold.Text + "; " + hold.FindRemedy()
	case mayBeHeld && bypassesHold:
		out.Advice = shell.FormatCommand("headroom migrate --offline", "", guest.Name)
	case guest.Runs() && !areRead && bypassesHold:
		out.Advice = "with a restart, run " + shell.FormatCommand("headroom migrate --restart-containers", "", guest.Name)
	}
}
