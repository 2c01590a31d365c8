package failure

import (
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"slices"
	"time"

	"headroom/agent/cluster"
	"headroom/internal/blocker"
	"headroom/internal/guestspec"
	"headroom/internal/names"
	"headroom/planner"
	"headroom/planner/packing"
)

const (
	methodRoster = "roster" // storedRoster -> nothing
	// keepers is how many hosts get the roster of one. The others ask these after its failure.
	keepers = 12
	// rosterLifetime limits the age of what does not count as a change, such as demand.
	rosterLifetime = time.Hour
	// retryRounds is how long a keeper is left alone that has not taken the roster.
	retryRounds = 6
	// maxGuests is how many guests of a host are followed.
	maxGuests = 1000
)

// storedRoster is a packing.Roster as hosts send and store it.
type storedRoster struct {
	At     time.Time `json:"at"`
	Roster packed    `json:"roster"`
}

// readReport returns nil if the roster is missing or invalid.
func (s storedRoster) readReport() *packing.HostReport {
	roster, err := s.Roster.unpack[packing.Roster]()
	if err != nil {
		return nil
	}

	roster.Guests = names.First(roster.Guests, maxGuests)

	report, err := roster.ToReport()
	if err != nil {
		return nil
	}

	return report
}

// publisher keeps this host's roster current on its keepers. It belongs to the goroutine of Run.
type publisher struct {
	current     storedRoster
	fingerprint uint64
	// dueAt is when each keeper that lacks the current roster gets it. It is zero for one that has it.
	dueAt map[planner.HostID]time.Time
}

func (w *Watcher) publishRoster(ctx context.Context) {
	hosts := w.chooseKeepers()
	if len(hosts) == 0 {
		return
	}

	p := &w.publisher
	if fingerprint := w.readFingerprint(); fingerprint != p.fingerprint || time.Since(p.current.At) > rosterLifetime {
		roster, err := w.buildRoster()
		if err != nil {
			w.opts.Logger.Debug("the other hosts keep an older list of this host's guests", "err", err)
			return
		}

		*p = publisher{current: roster, fingerprint: fingerprint, dueAt: map[planner.HostID]time.Time{}}
	}

	hosts = slices.DeleteFunc(hosts, func(h cluster.Host) bool {
		dueAt, wasTried := p.dueAt[h.ID]
		return wasTried && (dueAt.IsZero() || time.Now().Before(dueAt))
	})

	for _, reply := range cluster.CallAll[struct{}](ctx, w.opts.Mesh, hosts, askTimeout, methodRoster, p.current) {
		p.dueAt[reply.Host.ID] = time.Time{}
		if reply.Missing != nil {
			p.dueAt[reply.Host.ID] = time.Now().Add(retryRounds * w.opts.Round)
		}
	}
}

// chooseKeepers returns the live hosts that follow this one in the ring of IDs.
func (w *Watcher) chooseKeepers() []cluster.Host {
	peers := w.opts.Hosts.ListLivePeers()
	slices.SortFunc(peers, func(a, b cluster.Host) int { return cmp.Compare(a.ID, b.ID) })

	next := max(0, slices.IndexFunc(peers, func(h cluster.Host) bool { return h.ID > w.opts.ID }))

	return names.First(slices.Concat(peers[next:], peers[:next]), keepers)
}

// readFingerprint changes with all that decides where a guest can start. It is much cheaper than a report.
func (w *Watcher) readFingerprint() uint64 {
	hash, host := fnv.New64a(), w.opts.View.Host()

	for i := range host.VMs {
		vm := &host.VMs[i]
		fmt.Fprintln(hash, vm.ID, vm.Name, vm.VCPUs, vm.Policy, vm.Pools, vm.Networks, len(vm.Disks))
		fmt.Fprintln(hash, w.whyTied(vm), vm.Blockers.Has(blocker.Terraform))

		if vm.Method != planner.MethodRestart { // a container counts with its use
			fmt.Fprintln(hash, vm.Memory)
		}
	}

	for _, lease := range host.Leases {
		fmt.Fprintln(hash, "arrives", lease.Need.VM)
	}

	for _, incoming := range host.Incoming {
		fmt.Fprintln(hash, "arrives", incoming.Need.VM)
	}

	for _, guest := range w.opts.View.OtherGuests() {
		fmt.Fprintln(hash, guest.Name, guest.Kind)
	}

	protection := w.opts.Driver.Features().Protection

	for _, dom := range w.opts.ListRunning() {
		fmt.Fprintln(hash, dom.Volumes)

		if protection != nil {
			fmt.Fprintln(hash, protection.ListReplicas(dom.Reference))
		}
	}

	return hash.Sum64()
}

// whyTied is packing.VM.Stays after a failure. It has no remedy, which would need the host, and leaves out what an
// operator can still change then.
func (w *Watcher) whyTied(vm *planner.VM) string {
	allowsEdits := w.opts.Driver.Features().Restarts != nil

	for _, b := range vm.FindBlockers(blocker.Failover) {
		if !b.IsEditable || !allowsEdits {
			return b.Text
		}
	}

	return ""
}

// prepareForFailure adds to the guests of a report what only counts once this host has failed.
func (w *Watcher) prepareForFailure(report *packing.HostReport) {
	volumes := map[planner.VMID]guestspec.Volumes{}
	for _, dom := range w.opts.ListRunning() {
		volumes[planner.VMID(dom.ID)] = dom.Volumes
	}

	own := w.opts.View.Host().VMs

	for i := range report.VMs {
		vm := &report.VMs[i]
		vm.Volumes = volumes[vm.Need.VM]

		k := slices.IndexFunc(own, func(x planner.VM) bool { return x.ID == vm.Need.VM })
		if k >= 0 && vm.HA == nil { // HA waits for no edit
			vm.Stays = w.whyTied(&own[k])
		}
	}
}

// CompleteReport adds to this host's capacity report what the fates of its guests depend on.
func (w *Watcher) CompleteReport(report *packing.HostReport) {
	references := map[planner.VMID]string{}
	for _, dom := range w.opts.ListRunning() {
		references[planner.VMID(dom.ID)] = dom.Reference
	}

	report.Node = w.opts.HostInfo().Node
	protection := w.opts.Driver.Features().Protection

	for i := range report.VMs {
		vm := &report.VMs[i]
		vm.Reference = references[vm.Need.VM]

		if protection != nil {
			vm.Replicas = protection.ListReplicas(vm.Reference)
		}
	}
}

func (w *Watcher) buildRoster() (storedRoster, error) {
	report, err := w.opts.Own.BuildReport()
	if err != nil {
		return storedRoster{}, err
	}

	w.prepareForFailure(report)

	roster := packing.NewRoster(report, time.Now().UTC())
	roster.Guests = names.First(roster.Guests, maxGuests)

	text, err := pack(roster)
	if err != nil {
		for i, guest := range roster.Guests {
			roster.Guests[i].VM = packing.VM{
				Need:      planner.Need{VM: guest.VM.Need.VM, Name: guest.VM.Need.Name},
				Reference: guest.VM.Reference,
				Stays:     "its host had too many guests for the others to keep what each needs",
			}
		}

		text, err = pack(roster)
	}

	return storedRoster{At: roster.At, Roster: text}, err
}

// answerRoster keeps the roster of the calling host.
func (w *Watcher) answerRoster(_ context.Context, from planner.HostID, roster storedRoster) (struct{}, error) {
	if len(roster.Roster) > maxPackedBytes {
		return struct{}{}, fmt.Errorf("a roster has at most %d bytes", maxPackedBytes)
	}

	// The next round writes it, so that no host can make another write at will.
	w.rosters.Edit(func(all map[planner.HostID]storedRoster) { all[from] = roster })

	return struct{}{}, nil
}
