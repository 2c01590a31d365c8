package rolling

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"headroom/agent/api"
)

const (
	// listingDelay is how outdated an agent's list of VMs can be.
	listingDelay = 15 * time.Second
	// missingTime is how long a VM may be in no list, as while it starts or changes its host.
	missingTime = 3 * listingDelay
	// maxRecordedVMs bounds HostRecord.VMs.
	maxRecordedVMs = 10_000
	// containerKind is the Kind of an api.OtherGuest that is a running container.
	containerKind = "container"
)

// VMRecord identifies a VM or a container.
type VMRecord struct {
	ID          string `json:"id"`
	Name        string `json:"name"`
	IsContainer bool   `json:"is_container,omitempty"`
	// SeenAt is when it was last listed as running.
	SeenAt time.Time `json:"seen_at,omitzero"`
	// isHeld is true if a job keeps it paused. It may be a shut-off VM that has a process only for its backup.
	isHeld bool
}

func (vm VMRecord) isIn(namesOrIDs []string) bool {
	return slices.Contains(namesOrIDs, vm.Name) || slices.Contains(namesOrIDs, vm.ID)
}

// matchesAny is isIn that also takes shell patterns for names.
func (vm VMRecord) matchesAny(patterns []string) bool {
	return vm.isIn(patterns) || slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, _ := path.Match(pattern, vm.Name) // a malformed pattern is a plain name
		return matches
	})
}

// isAmong also finds a container by its name, if one of the two records is from an agent that knows no ID for it.
func (vm VMRecord) isAmong(vms []VMRecord) bool {
	return slices.ContainsFunc(vms, func(other VMRecord) bool {
		if vm.ID != "" && other.ID != "" {
			return vm.ID == other.ID
		}
		return vm.IsContainer && other.IsContainer && vm.Name == other.Name
	})
}

// listRunningVMs includes the paused ones, and the containers. An agent lists no guest that is shut off.
func listRunningVMs(ctx context.Context, client *api.Client) ([]VMRecord, error) {
	status, err := client.Status(ctx)
	if err != nil {
		return nil, err
	}
	return listGuests(ctx, client, status.Drain.Others)
}

// listGuests takes from others the containers that an agent does not measure.
func listGuests(ctx context.Context, client *api.Client, others *api.OtherGuests) (running []VMRecord, _ error) {
	vms, err := client.Guests(ctx)
	for _, vm := range vms {
		if vm.State != "crashed" {
			isHeld := vm.State == "paused" && vm.Busy != ""
			running = append(running, VMRecord{ID: vm.ID, Name: vm.Name, IsContainer: vm.IsContainer, SeenAt: time.Now(), isHeld: isHeld})
		}
	}
	for _, name := range listContainers(others) {
		if container := (VMRecord{Name: name, IsContainer: true, SeenAt: time.Now()}); !container.isAmong(running) {
			running = append(running, container)
		}
	}
	return running, err
}

// listContainers names the running containers that a drain does not move.
func listContainers(others *api.OtherGuests) (names []string) {
	for _, guest := range cmp.Or(others, &api.OtherGuests{}).Running {
		if guest.Kind == containerKind {
			names = append(names, guest.Name)
		}
	}
	return names
}

// recordVMs adds the VMs that run on a host now to its record.
func (c *Conductor) recordVMs(ctx context.Context, h *HostRecord) error {
	running, err := listRunningVMs(ctx, c.clientOf(h.Name))
	h.noteSeen(running)
	added := slices.DeleteFunc(running, func(vm VMRecord) bool { return vm.isHeld || vm.isAmong(h.VMs) })
	if err != nil || len(added) == 0 {
		return err
	}
	if len(h.VMs)+len(h.Deleted)+len(added) > maxRecordedVMs {
		return newStop(Blocked, "it lists more than %d VMs", maxRecordedVMs)
	}
	h.VMs = append(h.VMs, added...)
	return c.saveRecord()
}

func (h *HostRecord) noteSeen(running []VMRecord) {
	for i := range h.VMs {
		if h.VMs[i].isAmong(running) {
			h.VMs[i].SeenAt = time.Now()
		}
	}
}

// census accounts for the VMs of one host during one wait.
type census struct {
	conductor *Conductor
	host      *HostRecord
	excused   []string // names and IDs
	searches  map[vmKey]*search
	// lackedList is true if a host did not list its VMs in the last check.
	lackedList bool
}

// vmKey tells the records of a host apart. A container may have no ID.
type vmKey struct{ id, name string }

func (vm VMRecord) key() vmKey { return vmKey{vm.ID, vm.Name} }

// search is the state of a VM that no host lists as running.
type search struct {
	began time.Time
	// isOverdue is true after missingTime.
	isOverdue bool
	// unawareHosts have not seen the VM end. They are asked only once more, when it becomes overdue.
	unawareHosts []string
}

func (c *Conductor) newCensus(h *HostRecord, excused []string) *census {
	return &census{conductor: c, host: h, excused: excused}
}

// checkVMsRun asks every host for its VMs, and fails unless each recorded one runs somewhere.
func (s *census) checkVMsRun(ctx context.Context) error {
	found, unanswered := s.conductor.findGuests(ctx)
	if unanswered == nil {
		s.forgetShutDown(found)
	}
	s.host.noteSeen(found.running)
	s.updateSearches(found.running, unanswered != nil)
	s.forgetDeleted(ctx, found)
	var missing []string
	isOverdue := false
	for _, vm := range s.host.VMs {
		if search := s.searches[vm.key()]; search != nil && !vm.isIn(s.excused) && !s.host.hasStopped(vm) && !vm.matchesAny(s.conductor.AllowedStopped) {
			missing = append(missing, vm.Name)
			isOverdue = isOverdue || search.isOverdue
		}
	}
	if len(missing) == 0 {
		return nil
	}
	names := strings.Join(missing, ", ")
	if unanswered != nil { // starting a VM could then make it run twice
		return fmt.Errorf("cannot find %s, because %w: bring that host back, or add --allow-stopped VM", names, unanswered)
	}
	if !isOverdue {
		return progressError{fmt.Errorf("looking for %s", names)}
	}
	return newStop(LostVM, "%s ran on %s, and now runs on no host", names, s.host.Name)
}

// updateSearches keeps one search for each VM that does not run. All begin anew when the lists are complete again.
func (s *census) updateSearches(running []VMRecord, lacksList bool) {
	earlier := s.searches
	if s.lackedList && !lacksList {
		earlier = nil
	}
	s.lackedList = lacksList
	s.searches = map[vmKey]*search{}
	for _, vm := range s.host.VMs {
		if vm.isAmong(running) {
			continue
		}
		current := cmp.Or(earlier[vm.key()], &search{began: time.Now()})
		if !current.isOverdue && time.Since(current.began) >= missingTime {
			current.isOverdue = true
			current.unawareHosts = nil
		}
		s.searches[vm.key()] = current
	}
}

// forgetShutDown stops looking for the VMs that their owners have shut down. Those that Options.Before may stop must run again.
func (s *census) forgetShutDown(found guests) {
	s.host.VMs = slices.DeleteFunc(s.host.VMs, func(vm VMRecord) bool {
		if vm.isAmong(found.running) || !found.wasShutDown[vm.Name] || vm.isIn(s.host.Staying) || s.host.hasStopped(vm) {
			return false
		}
		s.conductor.report(s.host.Name, vm.Name+" has been shut down, and stays off")
		return true
	})
}

// forgetDeleted stops looking for the VMs that their owners have deleted.
func (s *census) forgetDeleted(ctx context.Context, found guests) {
	s.host.VMs = slices.DeleteFunc(s.host.VMs, func(vm VMRecord) bool {
		_, isShutOff := found.wasShutDown[vm.Name]
		isDefined := isShutOff && !vm.IsContainer // a manager's list of containers can be minutes old
		if vm.ID == "" || isDefined || vm.isAmong(found.running) || !s.isDeleted(ctx, vm, found.hosts) {
			return false
		}
		s.conductor.report(s.host.Name, vm.Name+" has been deleted")
		s.host.Deleted = append(s.host.Deleted, vm.ID)
		s.host.Strays = slices.DeleteFunc(s.host.Strays, func(stray VMRecord) bool { return stray.ID == vm.ID })
		return true
	})
}

// isDeleted asks some hosts for evidence of a deletion.
func (s *census) isDeleted(ctx context.Context, vm VMRecord, hosts []api.Member) bool {
	search := s.searches[vm.key()]
	hosts = slices.DeleteFunc(slices.Clone(hosts), func(m api.Member) bool { return slices.Contains(search.unawareHosts, m.Name) })
	var isDeleted atomic.Bool
	errs := s.conductor.askEach(hosts, func(_ api.Member, client *api.Client) error {
		deletion, err := client.GuestDeletion(ctx, vm.ID)
		hasRunSince := deletion.EndedAgoS > time.Since(vm.SeenAt).Seconds()+missingTime.Seconds()
		mustRunAgain := deletion.WasTransient && vm.isIn(s.host.Staying) // Options.Before has only stopped it
		if err == nil && deletion.IsDeleted && !hasRunSince && !mustRunAgain {
			isDeleted.Store(true)
		}
		return err
	})
	for i, err := range errs {
		if errors.Is(err, api.ErrNotFound) {
			search.unawareHosts = append(search.unawareHosts, hosts[i].Name)
		}
	}
	return isDeleted.Load()
}

// guests are those of the whole cluster.
type guests struct {
	hosts   []api.Member // that have answered
	running []VMRecord
	// hostOf has the host of each running guest, by its ID.
	hostOf map[string]string
	// wasShutDown is true for a name if all hosts that define it say so.
	wasShutDown map[string]bool
}

// findGuests asks all hosts that are awake, also skipped ones. The error names one that has no list.
func (c *Conductor) findGuests(ctx context.Context) (guests, error) {
	var mu sync.Mutex
	found := guests{hostOf: map[string]string{}, wasShutDown: map[string]bool{}}
	awake := slices.DeleteFunc(slices.Clone(c.members), func(m api.Member) bool { return m.State.IsAsleep() })
	errs := c.askEach(awake, func(m api.Member, client *api.Client) error {
		status, statusErr := client.Status(ctx)
		if statusErr != nil || !status.Drain.Known || !status.Hypervisor.Connected {
			return fmt.Errorf("%s does not list its VMs", m.Name)
		}
		vms, err := listGuests(ctx, client, status.Drain.Others)
		mu.Lock()
		defer mu.Unlock()
		found.hosts = append(found.hosts, m)
		found.running = append(found.running, vms...)
		for _, vm := range vms {
			found.hostOf[vm.ID] = m.Name
		}
		for _, guest := range cmp.Or(status.Drain.Others, &api.OtherGuests{}).ShutOff {
			earlier, isKnown := found.wasShutDown[guest.Name]
			found.wasShutDown[guest.Name] = guest.WasShutDown && (earlier || !isKnown)
		}
		return err
	})
	return found, cmp.Or(errs...)
}
