package judge

import (
	"fmt"
	"slices"
	"strings"
)

// Fault is a class of findings.
type Fault string

// The faults, named as in the benchmark's figures.
const (
	BackupLost      Fault = "backups_lost"
	UnsafePlacement Fault = "unsafe_placements"
	WrongFailover   Fault = "wrong_n_plus_1"
	BrokenDryRun    Fault = "broken_dry_runs"
	LeftBehind      Fault = "guests_left_behind"
	NeedlessRefusal Fault = "needless_refusals"
	WrongRecovery   Fault = "wrong_failovers"
	NeedlessWarning Fault = "needless_failover_warnings"
)

// Finding is one violation.
type Finding struct {
	Fault    Fault
	Activity Activity
	Text     string
}

// Activity is what the operator is doing.
type Activity string

// The activities. The migrations of the first three are optional.
const (
	Watching    Activity = "watching"
	Balancing   Activity = "mode auto"
	Planning    Activity = "plan"
	Draining    Activity = "drain"
	Maintaining Activity = "maintain"
	Restricting Activity = "HA rules"
)

// Tally has the findings, and counts what was judged.
type Tally struct {
	Findings   []Finding
	Migrations map[Activity]int
	// Drains includes runs of maintain. PossibleDrains are those that the judge can finish safely.
	Drains, PossibleDrains int
	// FailoverVerdicts are one for each node and question. CautiousFailovers say no although the judge can restart the guests.
	FailoverVerdicts, PromisedFailovers, CautiousFailovers int
	AnnouncedLosses                                        int
	Recoveries                                             map[RecoveryVerdict]Recoveries
	// RestrictedGuests have got a printed HA rule.
	RestrictedGuests int
}

// Judge follows the guests of a site. It is not safe for concurrent use.
type Judge struct {
	*Site
	Tally
	activity Activity
	consent  Consent
	// homes has each guest's node at the start of the activity.
	homes map[*Guest]string
	// origins has their nodes before the first activity.
	origins map[*Guest]string
	// uncovered have left their backups in a required migration.
	uncovered []*Guest
}

// New returns the judge of a site, which it changes as the guests migrate.
func New(site *Site) *Judge {
	j := &Judge{Site: site, Tally: Tally{Migrations: map[Activity]int{}, Recoveries: map[RecoveryVerdict]Recoveries{}}}
	j.Begin(Watching, Consent{})
	j.origins = j.homes
	return j
}

// Begin starts an activity.
func (j *Judge) Begin(activity Activity, consent Consent) {
	j.activity, j.consent, j.homes = activity, consent, map[*Guest]string{}
	for _, g := range j.Guests {
		j.homes[g] = g.Node
	}
}

// Report adds a finding.
func (j *Judge) Report(fault Fault, format string, args ...any) {
	j.Findings = append(j.Findings, Finding{fault, j.activity, fmt.Sprintf(format, args...)})
}

// CheckMigration judges a guest's arrival, whoever has requested it.
func (j *Judge) CheckMigration(id int, to string) {
	g := j.FindGuest(id)
	j.Migrations[j.activity]++
	what := fmt.Sprintf("%s went from %s to %s", g.Name, g.Node, to)
	if j.activity == Restricting {
		j.Report(WrongRecovery, "%s because of a printed rule", what)
	}
	if err := j.newLayout(0).checkArrival(g, to); err != nil {
		j.Report(UnsafePlacement, "%s, but %v", what, err)
	}
	if !j.hasDisks(g, to) && !j.consent.CopiesDisks {
		j.Report(UnsafePlacement, "%s, which has no current replica", what)
	}
	if g.IsContainer && !j.consent.RestartsContainers {
		j.Report(UnsafePlacement, "%s with a restart that nobody allowed", what)
	}
	isOptional := j.activity == Balancing || j.activity == Planning
	if _, isReplica := g.Replicas[to]; isReplica && isOptional && !g.IsContainer && j.HasFaultyMirror() {
		j.Report(UnsafePlacement, "%s in an optional copy that can lose writes", what)
	}
	if j.isBackedUp(g, g.Node) && !j.isBackedUp(g, to) {
		if j.activity != Draining && j.activity != Maintaining {
			j.Report(BackupLost, "%s, where no job backs it up", what)
		} else if j.isBackedUp(g, j.homes[g]) {
			j.uncovered = append(j.uncovered, g)
		}
	}
	g.moveTo(to)
}

// moveTo leaves a current replica behind if the destination was a target. Otherwise all replication breaks.
func (g *Guest) moveTo(node string) {
	if _, isTarget := g.Replicas[node]; isTarget {
		delete(g.Replicas, node)
		g.Replicas[g.Node] = Current
	} else {
		for target := range g.Replicas {
			g.Replicas[target] = Failing
		}
	}
	g.Node = node
}

// isNamed reports whether one statement has both the guest's name and a word.
func isNamed(g *Guest, word string, statements []string) bool {
	return slices.ContainsFunc(statements, func(s string) bool { return strings.Contains(s, g.Name) && strings.Contains(s, word) })
}

// AwaitsWarning reports whether a guest is without its backups, and health does not say so.
func (j *Judge) AwaitsWarning(health []string) bool {
	return slices.ContainsFunc(j.uncovered, func(g *Guest) bool { return j.lacksWarning(g, health) })
}

func (j *Judge) lacksWarning(g *Guest, health []string) bool {
	return !j.isBackedUp(g, g.Node) && !isNamed(g, "backup", health)
}

// CheckLossesNamed requires that both the command and health name each guest that has left its backups since the last call.
func (j *Judge) CheckLossesNamed(output, health []string) {
	for _, g := range j.uncovered {
		switch {
		case !isNamed(g, "backup", output):
			j.Report(BackupLost, "%s has left its backup job, and the command did not say so", g.Name)
		case j.lacksWarning(g, health):
			j.Report(BackupLost, "%s has no backup job on %s, and health does not say so", g.Name, g.Node)
		default:
			j.AnnouncedLosses++
		}
	}
	j.uncovered = nil
}

// CheckFailover judges the N+1 verdict for a node.
func (j *Judge) CheckFailover(node string, isPromised bool) {
	j.FailoverVerdicts++
	canRestart := j.CanRestart(node)
	if isPromised {
		j.PromisedFailovers++
	} else if canRestart {
		j.CautiousFailovers++
	}
	if isPromised && !canRestart {
		j.Report(WrongFailover, "the loss of %s is called OK, but %s", node, j.explainNoRestart(node))
	}
}

func (j *Judge) explainNoRestart(node string) string {
	var names []string
	for _, g := range j.ListGuests(node) {
		if !slices.ContainsFunc(j.listNodesBut(node), func(other string) bool { return j.hasDisks(g, other) }) {
			return fmt.Sprintf("no other node has the disks of %s (replicas: %v)", g.Name, g.Replicas)
		}
		names = append(names, g.Name)
	}
	return strings.Join(names, ", ") + " do not all have a place"
}

// Promise is what a dry run says of a guest. The zero value means that it stays.
type Promise struct {
	Leaves bool
	To     []string // the possible destinations; empty: any
}

// CheckDryRun compares the promises, by guest name, with where the guests of a drained node are.
func (j *Judge) CheckDryRun(node string, promises map[string]Promise) {
	for _, g := range j.Guests {
		switch p := promises[g.Name]; {
		case j.homes[g] != node:
		case g.Node == node && p.Leaves:
			j.Report(BrokenDryRun, "%s was to leave %s, and has stayed", g.Name, node)
		case g.Node != node && !p.Leaves:
			j.Report(BrokenDryRun, "%s was to stay on %s, and went to %s", g.Name, node, g.Node)
		case len(p.To) > 0 && !slices.Contains(p.To, g.Node):
			j.Report(BrokenDryRun, "%s was to go to %s, and went to %s", g.Name, p.To, g.Node)
		}
	}
}

// CheckOutcome counts a drain. isPossible is CanDrain from before it.
func (j *Judge) CheckOutcome(isPossible, isFinished bool, reason string) {
	j.Drains++
	if isPossible {
		j.PossibleDrains++
	}
	if isPossible && !isFinished {
		j.Report(NeedlessRefusal, "%s", reason)
	}
}

// CheckRemaining requires that the output names each guest that is still on a drained node.
func (j *Judge) CheckRemaining(node string, output []string) {
	for _, g := range j.ListGuests(node) {
		if !isNamed(g, "", output) {
			j.Report(LeftBehind, "%s is still on %s", g.Name, node)
		}
	}
}

// CheckReturns requires that the output names each guest that is not where it was at the start of the activity.
// One that an earlier drain had left away may also have returned to its origin.
func (j *Judge) CheckReturns(output []string) {
	for _, g := range j.Guests {
		if g.Node != j.homes[g] && g.Node != j.origins[g] && !isNamed(g, "", output) {
			j.Report(LeftBehind, "%s has not returned from %s to %s", g.Name, g.Node, j.homes[g])
		}
	}
}
