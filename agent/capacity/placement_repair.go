package capacity

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"headroom/agent/api"
	"headroom/planner"
	"headroom/planner/packing"
)

// scatteredError is a refusal that some migrations would end.
type scatteredError struct {
	refusal error
	steps   []api.PlanMove
}

func (e *scatteredError) Unwrap() error { return e.refusal }

func (e *scatteredError) Error() string {
	var migrations []string
	for _, step := range e.steps {
		for _, vm := range step.VMs {
			migrations = append(migrations, fmt.Sprintf("%s from %s to %s", vm.Name, step.From.Name, step.To.Name))
		}
	}
	return fmt.Sprintf("%v; there would be enough memory after migrating %s", e.refusal, strings.Join(migrations, ", "))
}

// addRepair adds migrations to a refusal whose only cause is that the free memory is scattered. problems is as in placing.
func (s *Placer) addRepair(ctx context.Context, refusal error, request packing.Request, problems map[planner.HostID]string) error {
	findCluster := func(q packing.Query) (*packing.Cluster, error) {
		reports, err := s.surveyor.Gather(ctx, s.opts.Hosts.ListLivePeers(), q)
		return s.surveyor.NewComparer(&reports, nil).newClusterFor(ctx, problems), err
	}

	outline, err := findCluster(packing.Query{}) // profiles take far longer to gather
	if err != nil || !outline.IsScattered(request) {
		return refusal
	}
	cluster, err := findCluster(packing.Query{Profiles: true, Devices: true})
	if err != nil {
		return refusal
	}

	limits := LimitRepair(ctx)
	limits.NoteCutOff = func() { refusal = fmt.Errorf("%w; %s", refusal, SearchCutOff) }
	relocations := cluster.FindRequestRepair(request, limits)
	if len(relocations) == 0 {
		return refusal
	}
	return &scatteredError{refusal: refusal, steps: DescribeRepair(relocations, planner.RepairPlace)}
}

// offerApproval makes the migrations of a scatteredError a plan that can be approved. It returns other errors as they are.
func (s *Placer) offerApproval(err error) error {
	scattered, ok := errors.AsType[*scatteredError](err)
	if !ok {
		return err
	}

	s.opts.RememberRepair(scattered.steps)
	return fmt.Errorf("%w: run `headroom approve --plan %s`, and then try again", err, api.PlanID(scattered.steps))
}

// ReserveOrOffer is [Reservations.Reserve], which also offers the migrations that would free the memory.
func (s *Placer) ReserveOrOffer(ctx context.Context, r api.ReserveRequest) (api.Reservation, error) {
	out, err := s.reservations.Reserve(ctx, r)
	if !errors.Is(err, api.ErrConflict) || r.MemoryMiB == 0 {
		return out, err
	}

	request := packing.Request{Needs: []planner.Need{{Memory: planner.MiB(r.MemoryMiB)}}, ReservedOn: s.opts.ID}
	return out, s.offerApproval(s.addRepair(ctx, err, request, nil))
}
