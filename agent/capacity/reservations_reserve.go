package capacity

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/internal/names"
	"headroom/planner"
	"headroom/planner/packing"
)

// Reserve holds room on this host, or for one of its VMs.
func (s *Reservations) Reserve(ctx context.Context, r api.ReserveRequest) (api.Reservation, error) {
	now := time.Now().UTC()
	o := packing.Reservation{Name: r.Name, Kind: packing.ForHost, Need: planner.Need{Memory: planner.MiB(r.MemoryMiB)}, Cores: r.Cores,
		From: now, Until: r.Until.UTC(), By: s.opts.ID, Reason: r.Reason}
	if r.From != nil {
		o.From = r.From.UTC()
	}
	if err := checkHold(&o, now); err != nil {
		return api.Reservation{}, err
	}
	if r.VM != "" {
		if r.MemoryMiB > 0 {
			return api.Reservation{},
				fmt.Errorf("%w: all memory of a VM is counted wherever it runs: reserve only cores for it, or memory on a host", api.ErrInvalid)
		}
		vms := s.opts.View.Host().VMs
		i := slices.IndexFunc(vms, func(vm planner.VM) bool { return vm.Name == r.VM || string(vm.ID) == r.VM })
		if i < 0 {
			return api.Reservation{}, fmt.Errorf("VM %q: %w on this host", r.VM, api.ErrNotFound)
		}
		o.Kind, o.Need = packing.ForVM, planner.Need{VM: vms[i].ID, Name: vms[i].Name}
	}
	if err := s.grantHold(ctx, o); err != nil {
		return api.Reservation{}, explainRefusal(o.Name, s.opts.Name, err)
	}
	return s.newReservation(&o, s.opts.Name), nil
}

func explainRefusal(name, host string, err error) error {
	if cluster.IsRefusal(err) {
		err = fmt.Errorf("%w: %w", api.ErrConflict, err)
	}
	return fmt.Errorf("reservation %q on %s: %w", name, host, err)
}

func (s *Reservations) newReservation(o *packing.Reservation, host string) api.Reservation {
	out := api.Reservation{Name: o.Name, Kind: string(o.Kind), Host: host, Cores: o.Cores, MemoryMiB: float64(o.Need.Memory),
		From: o.From, Until: o.Until, OrderedOn: s.opts.Cluster.HostName(o.By), Reason: o.Reason}
	if o.Kind == packing.ForVM || o.Kind == packing.ForDrain || o.IsForRestart() {
		out.VM = o.Need.Name
	}
	return out
}

// Release ends a reservation of this host, the place of one of its guests, or a slot that was ordered here.
func (s *Reservations) Release(ctx context.Context, name string) (api.Reservation, error) {
	id, host := s.opts.ID, s.opts.Name
	if _, isHere := s.book.find(name); !isHere {
		if guest := findPlace(s.opts.View.Host().OffGuests, name); guest != nil {
			return s.releasePlace(ctx, guest)
		}

		report, err := s.findHolder(ctx, name)
		if err != nil {
			return api.Reservation{}, err
		}
		id, host = report.ID, report.Name
	}
	o, err := s.askRelease(ctx, id, name)
	if err != nil {
		return api.Reservation{}, explainRefusal(name, host, err)
	}
	return s.newReservation(&o, host), nil
}

// findHolder returns the host that has a hold or a place.
func (s *Reservations) findHolder(ctx context.Context, name string) (*packing.HostReport, error) {
	g, err := s.surveyor.Gather(ctx, s.opts.Hosts.ListPeers(), packing.Query{})
	if err != nil {
		return nil, err
	}
	var known []string
	for _, report := range g.Received {
		for i := range report.Holds {
			if known = append(known, report.Holds[i].Name); strings.EqualFold(report.Holds[i].Name, name) {
				return report, nil
			}
		}
	}
	for _, report := range g.Received {
		if findPlace(report.OffGuests, name) != nil {
			return report, nil
		}
	}
	return nil, fmt.Errorf("reservation %q: %w%s%s", name, api.ErrNotFound, DescribeUnreachable(g.Unreachable), names.Suggest(name, known))
}

// ListReservations lists the reservations of all hosts.
func (s *Reservations) ListReservations(ctx context.Context) (api.Reservations, error) {
	g, err := s.surveyor.gatherReports(ctx, s.opts.Hosts.ListPeers(), reportRequest{OnlyHolds: true})
	out := api.Reservations{Items: []api.Reservation{}, Silent: g.Unreachable}
	for _, report := range g.Received {
		for i := range report.OffGuests {
			out.Items = append(out.Items, describePlace(&report.OffGuests[i], report.Name))
		}
		for i := range report.Expected {
			out.Items = append(out.Items, s.newReservation(&report.Expected[i], report.Name))
		}
		for i := range report.Holds {
			o := &report.Holds[i]
			r := s.newReservation(o, report.Name)
			if o.Kind == packing.ForVM && !slices.ContainsFunc(report.VMs, func(vm packing.VM) bool { return vm.Need.VM == o.Need.VM }) {
				r.Problem = "the VM does not run on this host"
			}
			out.Items = append(out.Items, r)
		}
	}
	slices.SortFunc(out.Items, func(a, b api.Reservation) int { return cmp.Or(a.From.Compare(b.From), cmp.Compare(a.Name, b.Name)) })
	return out, err
}
