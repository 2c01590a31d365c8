package capacity

import (
	"cmp"
	"context"
	"slices"
	"sort"
	"strings"

	"headroom/agent/api"
	"headroom/internal/names"
	"headroom/internal/shell"
	"headroom/planner"
	"headroom/planner/packing"
)

// remedySearch looks for what restores N+1. It judges each candidate as the what-if with that change would.
type remedySearch struct {
	*capacityQuery

	// present and changed ask their hosts until isLate.
	present *packing.Cluster
	changed packing.Changed
	isLate  func() bool
}

// findRemedy returns api.Capacity.Remedy for an answer with the losses and the quorum of all hosts, and sets its
// IsRepairCutOff.
func (q *capacityQuery) findRemedy(ctx context.Context, c *api.Capacity) *api.FailoverRemedy {
	lacksVotes := len(c.NeededForQuorum) > 0 && lacksVoter(q.reports.Received, q.scenario)
	if !lacksVotes && !c.LacksCapacity() {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, remedyTime)
	defer cancel()

	s := remedySearch{
		capacityQuery: q,
		present:       q.comparer.NewCluster(ctx).AsExpected(),
		changed:       q.askUntil(ctx),
		isLate:        func() bool { return ctx.Err() != nil },
	}

	if !lacksVotes {
		limits := packing.RepairLimits{IsLate: s.isLate, NoteCutOff: func() { c.IsRepairCutOff = true }}
		if _, q.repair = s.changed.RepairFailover(limits); len(q.repair) > 0 {
			return &api.FailoverRemedy{Migrations: q.describeRepair(q.repair)}
		}

		if remedy := s.findRelease(); remedy != nil {
			return remedy
		}

		if remedy := s.findUncordon(); remedy != nil {
			return remedy
		}
	}

	if c.HoldsAtMeasuredUse() { // that justifies no purchase
		return nil
	}

	if !lacksVotes {
		s.present = s.present.WithHostsOpen(s.cordoned.ids)
	}

	remedy := s.findPurchase(c)
	if remedy != nil && !lacksVotes {
		remedy.Uncordons = s.cordoned.names
		s.addCheaperWays(remedy)
	}

	if s.isLate() { // hosts that were not asked count as refusing
		return nil
	}

	return remedy
}

// listMigrateCommands returns manual migrations. The planner may refuse such a step, since it keeps more CPU free on a
// destination than N+1 asks for.
func listMigrateCommands(migrations []api.PlanMove) (commands []string) {
	nameOperand := func(n api.PlanName) string {
		if strings.HasPrefix(n.Name, "-") { // it would pass for a flag
			return n.ID
		}

		return n.Name
	}

	for _, m := range migrations {
		for _, vm := range m.VMs {
			commands = append(commands, shell.Join("headroom", "migrate", nameOperand(vm), nameOperand(m.To), "--wait"))
		}
	}

	return commands
}

// findRelease returns the short reservations if N+1 needs no purchase without them; nil: it does, or there are none.
func (s *remedySearch) findRelease() *api.FailoverRemedy {
	reservations := s.changed.ListShortReservations()
	if len(reservations) == 0 {
		return nil
	}

	slices.SortFunc(reservations, names.Compare)
	remedy := &api.FailoverRemedy{Releases: slices.Compact(reservations)}

	released := s.present.WithoutShortReservations().Apply(s.scenario)
	if released.ToleratesEachFailure() {
		remedy.Releases = s.keepNecessary(remedy.Releases)
		return remedy
	}

	if _, s.repair = released.RepairFailover(packing.RepairLimits{IsLate: s.isLate}); len(s.repair) == 0 {
		return nil
	}

	remedy.Migrations = s.describeRepair(s.repair)

	return remedy
}

// keepNecessary drops the reservations that need not be released if the others are.
func (s *remedySearch) keepNecessary(releases []string) []string {
	const maxTries = 16

	for i := min(len(releases), maxTries) - 1; i >= 0 && len(releases) > 1; i-- {
		fewer := slices.Delete(slices.Clone(releases), i, i+1)
		if s.present.WithoutReservationsNamed(fewer).Apply(s.scenario).ToleratesEachFailure() {
			releases = fewer
		}
	}

	return releases
}

// findPurchase returns the fewest and smallest hosts that suffice; nil: none do. A what-if that adds hosts gets more
// of these.
func (s *remedySearch) findPurchase(c *api.Capacity) (best *api.FailoverRemedy) {
	models := listModels(listRemaining(s.reports.Received, s.scenario))
	if s.scenario.Hosts > 0 {
		isOther := func(report *packing.HostReport) bool { return report.ID != s.scenario.HostLike }
		models = slices.DeleteFunc(slices.Clone(s.reports.Received), isOther)
	}

	most := maxNewHosts - s.scenario.Hosts

	for _, model := range models {
		if found := s.tryModel(model, c.LacksCapacity(), most); found != nil {
			best, most = found, found.Purchase.Hosts
		}
	}

	return best
}

// tryModel returns nil unless at most so many hosts like one give the cluster the capacity and the votes.
func (s *remedySearch) tryModel(model *packing.HostReport, lacksCapacity bool, most int) *api.FailoverRemedy {
	addHosts := func(count int) packing.Scenario { return s.addHosts(model, count) }
	suffices := func(count int) bool {
		return !s.isLate() && s.present.Apply(addHosts(count)).ToleratesOnceSettled(s.present, s.isLate)
	}

	count := 0
	if lacksCapacity {
		count = findFewest(most, suffices)
	}

	remedy := &api.FailoverRemedy{}

	if lacksVoter(s.reports.Received, addHosts(count)) {
		if holdsWithQDevice(s.reports.Received, addHosts(count)) {
			remedy.HostsWithQDevice = new(count)
		}

		count++
		if lacksVoter(s.reports.Received, addHosts(count)) || !suffices(count) {
			return nil
		}
	}

	if count == 0 || count > most {
		return nil
	}

	remedy.Purchase = newPurchase(model, count)

	if fewer := addHosts(count - 1); count > 1 && !lacksVoter(s.reports.Received, fewer) {
		if _, repair := s.present.Apply(fewer).RepairFailover(packing.RepairLimits{IsLate: s.isLate}); len(repair) > 0 {
			remedy.HostsWithMigrations = count - 1
		}
	}

	if size := s.scenario.HostSize; size != (planner.Capacity{}) {
		remedy.Purchase.Cores = cmp.Or(float64(size.CPU), remedy.Purchase.Cores)
		remedy.Purchase.MemoryMiB = cmp.Or(float64(size.Memory), remedy.Purchase.MemoryMiB)
		remedy.Purchase.Hardware = api.HostHardware{}
	}

	return remedy
}

// findFewest returns the lowest count from 1 on that suffices, or most+1. It tries the low ones first.
func findFewest(most int, suffices func(count int) bool) int {
	for failed := 0; failed < most; {
		count := min(max(1, 2*failed), most)
		if suffices(count) {
			return failed + 1 + sort.Search(count-failed-1, func(more int) bool { return suffices(failed + 1 + more) })
		}

		failed = count
	}

	return most + 1
}

// addCheaperWays notes whether the purchase is only needed for reservations, or for a passing load.
func (s *remedySearch) addCheaperWays(remedy *api.FailoverRemedy) {
	if reservations := listReservations(listRemaining(s.reports.Received, s.scenario)); len(reservations) > 0 {
		if s.present.WithoutReservations().Apply(s.scenario).ToleratesEachFailure() {
			remedy.Releases = s.keepNecessary(reservations)
			return
		}
	}

	usual := s.changed.WithoutRecentLoad()
	if usual.ToleratesEachFailure() {
		remedy.IsForRecentLoad = true
		return
	}

	_, repair := usual.RepairFailover(packing.RepairLimits{IsLate: s.isLate})
	remedy.IsForRecentLoad = len(repair) > 0
}
