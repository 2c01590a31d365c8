package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/driver"
	"headroom/agent/maintenance"
	"headroom/agent/platform"
	"headroom/agent/records"
	"headroom/internal/blocker"
	"headroom/planner"
)

// Migrate starts a migration that an operator wants. The destinations are probed and
// requirements hold, but not the cool-down and the minimum gain.
func (s *Source) Migrate(ctx context.Context, name string, r api.MigrateRequest) (api.MigrateReply, error) {
	limits, err := planner.NewCopyLimits(r.AllowThrottling, r.MaxDowntimeMS)
	if err != nil {
		return api.MigrateReply{}, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	host := s.opts.View().Host.WithAssumedDemand()
	vm, err := s.findGuest(ctx, &host, name)
	if err != nil {
		return api.MigrateReply{}, err
	}
	if r.To == s.opts.Name || r.To == string(s.opts.ID) {
		return api.MigrateReply{}, fmt.Errorf("%w: %s is already on %s", api.ErrConflict, vm.Name, s.opts.Name)
	}
	vm.MovesDisks = vm.MovesDisks || r.WithDisks
	vm.DeletesSource = r.DeleteSource
	vm.Limits = limits
	candidates, err := s.findDestinations(r.To)
	if err != nil {
		return api.MigrateReply{}, err
	}
	vm.AllowReturn(candidates)
	if vm.Method != planner.MethodLive {
		return s.migrateOffline(ctx, vm, candidates, r)
	}
	if err := vm.FindBlockers(blocker.Manual).ToError(vm.Name); err != nil {
		return api.MigrateReply{}, fmt.Errorf("%w: %w", api.ErrConflict, err)
	}
	need := planner.NeedOf(vm, host)
	need.Drain, need.Operator = true, true // the destination may fill up to its HIGH, and a pause does not count
	// Where an operator puts a VM, it is at home.
	isReturn := slices.Equal(candidates, []planner.HostID{vm.Home.Host})
	if !host.Draining && !isReturn {
		need.Home = planner.Home{}
	}
	if host.Draining && host.Drain.Forced {
		need.SourceLoad = 1
	}
	if r.Overcommit || isReturn && vm.Home.Overcommit {
		need.Overcommit = planner.OvercommitAnywhere
	}
	need.AllowAnyTraffic()
	offers := s.opts.Cluster.Probe(ctx, need, candidates)
	return s.startMigration(ctx, vm, planner.RankOffers(vm, host, offers, s.opts.Policy()), offers)
}

// errGone means that a VM of the last inventory has since left the host, or was deleted.
var errGone = errors.New("the hypervisor does not list it now")

// findGuest is findListedGuest, but also finds a VM that has started, arrived or replaced one of its name since the last
// inventory. It then updates host.
func (s *Source) findGuest(ctx context.Context, host *planner.Host, name string) (planner.VM, error) {
	vm, err := s.findListedGuest(ctx, host, name)
	mayBeOutdated := errors.Is(err, api.ErrNotFound) || errors.Is(err, errGone)
	if !mayBeOutdated {
		return vm, err
	}

	s.awaitInventory(ctx, 2*time.Second)
	*host = s.opts.View().Host.WithAssumedDemand()
	return s.findListedGuest(ctx, host, name)
}

// refreshTimeout is how long a dry run or a return waits for a new inventory before it uses the last one.
const refreshTimeout = 5 * time.Second

// RefreshInventory waits a few seconds for an inventory that begins after the call.
func (s *Source) RefreshInventory() { s.awaitInventory(context.Background(), refreshTimeout) }

// awaitInventory waits for an inventory that begins after the call, and reports whether it came in time.
func (s *Source) awaitInventory(ctx context.Context, timeout time.Duration) bool {
	const pollInterval = 50 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	s.opts.RequestInventory() // first, so that no later inventory comes from a driver's cache
	requestedAt := time.Now()
	for driver.Sleep(ctx, pollInterval) && !s.opts.View().ListedAt.After(requestedAt) {
		s.opts.RequestInventory()
	}
	return ctx.Err() == nil
}

// findListedGuest returns a running guest with its current state, or else a shut-off one.
// With an error it still returns the VM of the last inventory, if there is one.
func (s *Source) findListedGuest(ctx context.Context, host *planner.Host, name string) (planner.VM, error) {
	vm, isListed := findPlannerVM(host, s.resolveVM(name))
	if isListed {
		dom, found, err := s.opts.Driver.Lookup(ctx, string(vm.ID))
		if err != nil {
			vm.AddBlocker(blocker.New(blocker.Unreadable, "the hypervisor does not list it now: "+err.Error()))
			return vm, fmt.Errorf("VM %s: %w: the hypervisor does not list it now: %w", vm.Name, api.ErrConflict, err)
		}
		if found && dom.State != platform.ShutOff {
			return s.refreshGuest(vm, &dom), nil
		}
	}
	guests, err := s.opts.Offline.List(ctx, name)
	switch {
	case err != nil:
		err = fmt.Errorf("%w: %w", api.ErrConflict, err)
	case len(guests) == 1:
		vm = guests[0]
	case len(guests) > 1:
		err = fmt.Errorf("%w: %d guests match %q, such as %s and %s", api.ErrInvalid, len(guests), name, guests[0].Name, guests[1].Name)
	case isListed:
		vm.AddBlocker(blocker.New(blocker.Unreadable, errGone.Error()))
		err = fmt.Errorf("VM %s: %w: %w", vm.Name, api.ErrConflict, errGone)
	default:
		err = s.errNoVM(name)
	}
	return vm, err
}

// refreshGuest updates a VM of the last inventory from its current definition. The operator may just have
// removed an obstacle. It takes all that the last check before a migration compares, which would otherwise refuse.
func (s *Source) refreshGuest(vm planner.VM, dom *platform.Domain) planner.VM {
	current := s.opts.DescribeVM(dom)
	vm.Blockers = current.Blockers.Without(blocker.Container) // migrateOffline asks for that consent
	vm.MovesDisks = current.MovesDisks
	vm.Requirements = current.Requirements
	vm.Policy = current.Policy
	vm.Backup = current.Backup

	if !vm.IsContainer() { // a container's is measured
		vm.Memory = current.Memory
	}

	return vm
}

// migrateOffline migrates a shut-off guest or a container, if the request permits that.
func (s *Source) migrateOffline(ctx context.Context, guest planner.VM, candidates []planner.HostID, r api.MigrateRequest) (api.MigrateReply, error) {
	if guest.Method == planner.MethodOffline && !r.Offline {
		return api.MigrateReply{}, fmt.Errorf("%w: %s is shut off; add --offline to migrate it", api.ErrConflict, guest.Name)
	}
	if guest.Method == planner.MethodRestart && !r.RestartContainers {
		return api.MigrateReply{}, fmt.Errorf("%w: %s is a running container; add --restart-containers to shut it down, "+
			"migrate it and start it again", api.ErrConflict, guest.Name)
	}
	home := planner.NeedOf(guest, s.opts.View().Host).Home // set during a drain, so that the guest returns
	placement := s.opts.Offline.Probe(ctx, guest, candidates, maintenance.OfflineOptions{Home: home, Overcommit: r.Overcommit})
	if len(placement.Obstacles) > 0 {
		return api.MigrateReply{}, fmt.Errorf("%w: %s %s", api.ErrConflict, guest.Name, placement.Obstacles[0].Text)
	}
	return s.startMigration(ctx, guest, placement.Accepted, placement.Offers)
}

// startMigration migrates a guest to one of the accepting hosts, or reports the refusals in the offers.
func (s *Source) startMigration(ctx context.Context, vm planner.VM, accepted []planner.HostID, offers []planner.Offer) (api.MigrateReply, error) {
	if len(accepted) == 0 {
		const maxNamed = 16
		var refusals []string
		for _, o := range offers[:min(len(offers), maxNamed)] {
			refusals = append(refusals, s.hostName(o.Host)+": "+records.JoinRefusals(o.Refusals))
		}
		if len(offers) > maxNamed {
			refusals = append(refusals, fmt.Sprintf("`headroom doctor VM` lists the other %d hosts", len(offers)-maxNamed))
		}
		return api.MigrateReply{}, fmt.Errorf("VM %s: %w: no host accepts it: %s", vm.Name, api.ErrConflict, strings.Join(refusals, "; "))
	}
	losesBackup := func(id planner.HostID) bool { return vm.Backup.IsLostOn(s.hostName(id)) }
	if covered := slices.DeleteFunc(slices.Clone(accepted), losesBackup); len(covered) > 0 {
		accepted = covered
	}
	if why := s.refuseBackupLoss(&vm, accepted[0]); why != "" {
		return api.MigrateReply{}, fmt.Errorf("VM %s: %w: %s; %s", vm.Name, api.ErrConflict, why, backupLossRemedy)
	}
	if err := s.opts.StartMigration(ctx, vm, accepted); err != nil {
		return api.MigrateReply{}, fmt.Errorf("%w: %w", api.ErrConflict, err)
	}
	m, _ := s.opts.Migrations.LatestOutgoing(string(vm.ID))
	forecast := planner.PredictCopy(vm, s.opts.View().Host.Learned, accepted[0], s.opts.Policy())
	offer := findOffer(offers, accepted[0])

	return api.MigrateReply{
		VM:         string(vm.ID),
		Attempt:    m.Attempt,
		To:         s.hostName(accepted[0]),
		Method:     string(vm.Method),
		Bytes:      forecast.Bytes,
		CopyS:      api.Seconds(forecast.CopyTime),
		Unchecked:  strings.Join(offer.Unchecked, "; "),
		BackupLoss: vm.Backup.DescribeLoss(s.hostName(accepted[0])),
		WorstCase:  offer.DescribeWorstCase(&vm),
		Balancer:   s.warnOfBalancer(&vm),
	}, nil
}

// warnOfBalancer returns MigrateReply.Balancer.
func (s *Source) warnOfBalancer(vm *planner.VM) string {
	if !vm.Blockers.Has(blocker.Balancer) {
		return ""
	}
	return s.opts.Policy().OtherBalancer + " may move " + vm.Name + " again, also back to this host"
}

const backupLossRemedy = "let a backup job cover it there, or remove it from its job"

// refuseBackupLoss says why an operator's migration to a host would end the guest's backups, or "".
// A drain may need that host, and at its home the guest has the backups that it had before.
func (s *Source) refuseBackupLoss(vm *planner.VM, to planner.HostID) string {
	if s.opts.View().Host.Draining || to == vm.Home.Host {
		return ""
	}
	return vm.Backup.DescribeLoss(s.hostName(to))
}

// findOffer returns an empty offer if the host has made none.
func findOffer(offers []planner.Offer, host planner.HostID) planner.Offer {
	for i := range offers {
		if offers[i].Host == host {
			return offers[i]
		}
	}
	return planner.Offer{}
}

// findDestinations returns the host of the given name or ID, or all live peers if to
// is empty.
func (s *Source) findDestinations(to string) ([]planner.HostID, error) {
	var out []planner.HostID
	for _, p := range s.opts.Cluster.List() {
		if !p.Alive || (to != "" && p.Name != to && string(p.ID) != to) {
			continue
		}
		out = append(out, p.ID)
	}
	switch {
	case s.opts.Mesh == nil:
		return nil, fmt.Errorf("%w: %s", api.ErrConflict, s.opts.Cluster.WhyAlone())
	case len(out) == 0 && to == "":
		return nil, fmt.Errorf("%w: no other host of the cluster is alive", api.ErrConflict)
	case len(out) == 0 && s.explainSleep(to) != "":
		return nil, fmt.Errorf("%w: %s", api.ErrConflict, s.explainSleep(to))
	case len(out) == 0:
		return nil, fmt.Errorf("host %q: %w among the live members; `headroom members` lists them", to, api.ErrNotFound)
	}
	return out, nil
}
