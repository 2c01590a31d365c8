package health

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"headroom/agent/acceptance"
	"headroom/agent/admission"
	"headroom/agent/api"
	"headroom/agent/capacity"
	"headroom/agent/driver"
	"headroom/agent/maintenance"
	"headroom/agent/peers"
	"headroom/agent/records"
	"headroom/agent/resource"
	"headroom/agent/safety"
	"headroom/agent/state"
	"headroom/agent/storage"
	"headroom/cmd/headroom/display"
	"headroom/internal/blocker"
	"headroom/internal/ha"
	"headroom/internal/names"
	"headroom/internal/units"
	"headroom/planner"
)

const (
	// Health is checked every healthRounds planning rounds, within these bounds.
	healthRounds      = 3
	minHealthInterval = 2 * time.Second
	maxHealthInterval = 30 * time.Second
	// ruleCheckEvery is the number of health checks for each check of the rules, which asks all hosts.
	ruleCheckEvery = 4
	// shortRunway leaves the time to buy a host.
	shortRunway       = 90 * 24 * time.Hour
	maxReportedVMName = 40 // bytes
)

// ChooseInterval returns the time between two checks, by that between two planning rounds.
func ChooseInterval(round time.Duration) time.Duration {
	return min(max(healthRounds*round, minHealthInterval), maxHealthInterval)
}

// findings collects problems of this host.
type findings []Problem

func (f *findings) add(code Code, text string) { f.addAbout(code, "", text) }

func (f *findings) addAbout(code Code, subject, text string) {
	*f = append(*f, Problem{Code: code, Subject: subject, Text: text})
}

// Source has the answers of the API that some checks judge.
type Source interface {
	Drain() api.Drain
	Orphans() []api.Orphan
	Rules() []api.VMRules
	CheckRules(ctx context.Context, host string) api.RuleReport
	WhyProposalEnded(r *records.Decision) string
}

// CheckerOptions are the parts that a Checker looks at.
type CheckerOptions struct {
	peers.Self
	State     *state.Host
	Source    Source
	Driver    driver.Driver
	Decisions *records.Decisions
	Gate      *admission.Gate
	Failover  *capacity.FailoverChecker
	Shutdown  *maintenance.ShutdownJudge
	Shared    *storage.SharedWatcher

	ListStorage func() []api.StoragePool
	// ListLeftOff names the guests that are still off after a failure of this host; nil: none are known.
	ListLeftOff func() []string
	// FindDeliveryProblems returns those of the notifications.
	FindDeliveryProblems func() []Problem
	// ReachesAPeer is Monitor.ReachesAPeer.
	ReachesAPeer func() bool
	// LacksSerfKey is true if serf.listen is set without a key.
	LacksSerfKey bool
}

// Checker finds the problems of this host's operation. Make it with NewChecker, and call Connect before the first check.
type Checker struct {
	opts   CheckerOptions
	damage Damage
	rules  ruleFindings

	// The rest remembers the previous check, and belongs to the goroutine that calls FindProblems.
	checks      int
	checkedAt   time.Time
	contention  [units.Resources]resource.Episode
	unserved    float64 // View.TotalUnserved, without that of VMs with low priority
	drainGuests int
	hungVMs     hungVMFinder
	membership  membershipWatch
	// answeredPools are the names of those that have answered since the start.
	answeredPools map[string]bool
	// failoverKnownAt is when a check last had the result of a survey of N+1.
	failoverKnownAt time.Time
	proposedVM      planner.VMID // of the latest advice or request for approval
	// waiting is what was last found of it outside quiet hours.
	waiting findings
}

// NewChecker returns a Checker that a Monitor can be opened with.
func NewChecker(damage Damage) *Checker {
	return &Checker{
		damage:          damage,
		checkedAt:       time.Now(),
		failoverKnownAt: time.Now(),
		answeredPools:   map[string]bool{},
	}
}

// Connect gives the Checker the parts that are built after the Monitor.
func (c *Checker) Connect(o CheckerOptions) { c.opts = o }

// FindProblems returns what is wrong with this host now, apart from its Damage.
func (c *Checker) FindProblems(ctx context.Context) []Problem {
	now := c.opts.State.Published()
	brokenRules := c.listBrokenRules(ctx, c.checks%ruleCheckEvery == 0)

	c.checks++
	contention := c.findContention(now)
	found := slices.Concat(
		brokenRules,
		contention,
		findLowMemory(now),
		c.findBlockedRelief(now),
		c.findProtectionGaps(),
		c.findStuckDrain(),
		c.findWaitingDecision(now),
		c.findTiedVMs(),
		c.findStrandedUnderHA(now),
		findLowLocalPools(c.opts.ListStorage()),
	)
	found = append(found, c.findHungVMs(now)...)
	found = append(found, findTerraformHolds(now)...)
	if c.opts.State.WhyUnconfirmed() != "" {
		found.addAbout(
			VMTiedToHost,
			subjectUnmarked,
			"it migrates no guest, because Terraform or Ansible may manage some unnoticed",
		)
	}

	if slices.ContainsFunc(contention, func(p Problem) bool { return !p.IsUnknown }) {
		found = append(found, c.findReliefAboveCeiling(now)...)
	}

	found = append(found, c.opts.FindDeliveryProblems()...)
	found = append(found, c.findBlindSpots(now)...)
	if why := c.opts.Gate.WhyUnstable(); why != "" {
		found.add(HostUnstable, why)
	}

	if c.damage.Mesh != nil && c.damage.Mesh.Stats().IsLockedOut {
		found.add(HostLockedOut, "the other hosts do not accept its certificate or its gossip key")
	}

	for _, orphan := range c.opts.Source.Orphans() {
		text := fmt.Sprintf(
			"the migration of %s is stuck in state %q, with %s",
			cmp.Or(orphan.Name, orphan.VM),
			orphan.State,
			orphan.Peer,
		)
		found.addAbout(MigrationStuck, orphan.VM, text)
	}

	return found
}

func (c *Checker) findBrokenRules(ctx context.Context) (found findings) {
	for _, rule := range display.JoinAlternatives(c.opts.Source.CheckRules(ctx, string(c.opts.ID)).Rules) {
		switch warning := rule.Warning(); {
		case rule.IsMissing:
			found.addAbout(RuleUnmatched, rule.VM, "VM "+rule.VMName+": "+warning)
		case warning != "" && rule.State != api.RuleUnmatched:
			text := "VM " + rule.VMName + ": " + warning
			found = append(
				found,
				Problem{Code: RuleBroken, Subject: rule.VM, Text: text, IsContradiction: rule.IsContradicted},
			)
		}
	}

	return found
}

func (c *Checker) findStuckDrain() (found findings) {
	if command, isDraining := c.opts.Commands.Draining(); !isDraining || command.ForSleep {
		return nil
	}

	drain := c.opts.Source.Drain()
	guests := drain.VMs + drain.OfflineGuests
	if guests > 0 && guests >= c.drainGuests && drain.Outgoing == 0 {
		found.add(DrainStuck, fmt.Sprintf("its drain makes no progress; guests left: %d", guests))
	}

	c.drainGuests = guests

	return found
}

var gapCodes = map[safety.GapKind]Code{safety.BackupLost: BackupLost, safety.ReplicationBroken: ReplicationBroken}

func (c *Checker) findProtectionGaps() (found findings) {
	if reporter := c.opts.Driver.Features().Protection; reporter != nil {
		for _, gap := range reporter.ListProtectionGaps() {
			found.addAbout(gapCodes[gap.Kind], gap.Subject, gap.Text)
		}
	}

	return found
}

func (c *Checker) findTiedVMs() (found findings) {
	count, _ := c.opts.Failover.CountUnprotected() // 0 while it is unknown
	if count.Tied > 0 && !c.opts.State.Config().Planner.WaivesFailover {
		text := fmt.Sprintf(
			"%d of its VMs cannot fail over because of a pin, a host rule, anti-affinity, or local disks or devices",
			count.Tied,
		)
		found.add(VMTiedToHost, text)
	}

	return found
}

// findStrandedUnderHA leaves out a guest that HA's own rule ties to this node, and one whose rules are not understood.
func (c *Checker) findStrandedUnderHA(now *state.Snapshot) (found findings) {
	manager := c.opts.Driver.Features().HA
	if manager == nil || c.opts.State.Config().Planner.WaivesFailover {
		return nil
	}

	listResources := sync.OnceValue(func() map[planner.VMID]ha.GuestFacts { // most nodes have no tied guest
		_, guests := manager.DescribeHA()
		return guests
	})

	var stranded []string

	for i := range now.VMs {
		dom := &now.VMs[i].Domain

		hasLocalDisks := dom.Blockers.Has(blocker.LocalDisks) && !dom.Blockers.LacksOnlyReplica()
		isTied := dom.Blockers.Has(blocker.TiedToHost) && dom.Metadata.RulesProblem == ""

		if !hasLocalDisks && !isTied {
			continue
		}

		resource := listResources()[planner.VMID(dom.ID)].Resource
		if resource != nil && (!resource.Rule.IsStrict || len(resource.Rule.Priorities) > 1) {
			stranded = append(stranded, dom.Name)
		}
	}

	if len(stranded) > 0 {
		found.add(
			HACannotRecover,
			"after its failure, HA could start these guests on no other node: "+names.ListFew(stranded),
		)
	}

	return found
}

func findTerraformHolds(now *state.Snapshot) (found findings) {
	if held := acceptance.ListHeldForTerraform(now.Host.VMs); len(held) > 0 {
		text := fmt.Sprintf(
			"it holds %d of its guests for Terraform, which can recreate a migrated guest: %s",
			len(held),
			names.ListFew(held),
		)
		found.addAbout(VMTiedToHost, subjectTerraform, text)
	}

	return found
}

func (c *Checker) findWaitingDecision(now *state.Snapshot) findings {
	latest := c.opts.Decisions.Latest()
	if len(latest) == 0 {
		return nil
	}

	decision := &latest[0].Decision
	switch {
	case decision.Action != planner.ActionAdvise && decision.Action != planner.ActionApprove:
		c.waiting = nil
	case !c.isHeldByQuietHours(decision): // else no problem begins or ends, so that nobody is notified
		c.proposedVM, c.waiting = decision.VM, c.describeWaiting(decision)
	}

	if c.proposedVM != "" && now.HasVMs && state.FindVM(&now.Host, c.proposedVM) == nil {
		c.waiting = nil
		return findings{
			{Code: AdviceWaiting, IsResolved: true},
			{Code: DiskAdvice, IsResolved: true},
			{Code: ApprovalWaiting, IsResolved: true},
		}
	}

	return slices.Clone(c.waiting)
}

func (c *Checker) isHeldByQuietHours(d *planner.Decision) bool {
	now, policy := time.Now(), c.opts.State.Policy()
	return !d.QuietUntil.IsZero() || !d.Cause.QuietUntil(now, 0, policy.FindQuietPeriods(now)).IsZero()
}

func (c *Checker) describeWaiting(d *planner.Decision) (found findings) {
	name := c.opts.State.FindVMName(string(d.VM))
	switch {
	case d.Action == planner.ActionApprove:
		found.add(ApprovalWaiting, "the migration of "+name+" waits for approval")
	case d.DiskAdvice != nil:
		found.add(DiskAdvice, d.DiskAdvice.String())
	case d.CopiesDisks:
		found.add(AdviceWaiting, "it advises migrating "+name+" with its local disks")
	default:
		found.add(AdviceWaiting, "it advises migrating "+name)
	}

	return found
}
