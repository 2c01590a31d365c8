package simulate

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// ErrPolicy is returned for an unknown policy.
var ErrPolicy = errors.New("unknown policy")

// policy decides which VMs move.
type policy interface {
	// roundsPerStep is how often chooseMigrations is called within a step, 1 or more.
	roundsPerStep() int
	// chooseMigrations returns the moves to start now. sample says that there is a new sample.
	chooseMigrations(st *simulation, sample bool) []Move
}

// migrationObserver is a policy that is told when a migration has ended.
type migrationObserver interface {
	migrationEnded(st *simulation, f migration)
}

// preparer is a policy that needs the state of the simulation before the first step.
type preparer interface {
	prepareRun(st *simulation) error
}

// roundSkipper is a policy that can skip a round if demand has not changed.
type roundSkipper interface {
	canSkipRound(t float64) bool
}

// noMigrations is the policy that moves no VM.
type noMigrations struct{}

func (noMigrations) roundsPerStep() int                        { return 1 }
func (noMigrations) chooseMigrations(*simulation, bool) []Move { return nil }

// Rivals returns the policies that headroom is compared with: other balancers, at several settings. All are
// models in this package. imbalance-30 follows the defaults of Proxmox VE, score-20 those of Incus, and
// reactive is reactive-85.
func Rivals() []string {
	return []string{"reactive-80", "reactive", "reactive-90", "reactive-95", "reactive-100", "balance-15", "balance-30", "balance-50",
		"imbalance-30", "imbalance-5", "score-20", "sandpiper", "n-sigma"}
}

// IsRival reports whether a policy is one of [Rivals], or such a one with another threshold.
func IsRival(policy string) bool {
	kind, _, _ := strings.Cut(strings.ToLower(policy), "-")
	return policiesWithPercent[kind] != nil || slices.Contains(Rivals(), strings.ToLower(policy))
}

// Policies returns the names that Options.Policy accepts. Those with a parameter accept
// other values, too, as in thr-mmt-0.9, reactive-70 or imbalance-15.
func Policies() []string {
	cloudSim := []string{"thr-mmt-0.8", "iqr-mmt-1.5", "mad-mmt-2.5", "lr-mmt-1.2", "thr-mc-0.8", "iqr-mc-1.5", "mad-mc-2.5", "lr-mc-1.2"}
	return slices.Concat([]string{"none"}, cloudSim, Rivals(), []string{"headroom", "oracle"})
}

// policiesWithPercent makes the policies whose names end in a threshold.
var policiesWithPercent = map[string]func(percent int) policy{
	"reactive":  func(percent int) policy { return newReactive(float64(percent) / 100) },
	"balance":   func(percent int) policy { return &balancer{gap: float64(percent) / 100} },
	"imbalance": func(percent int) policy { return &imbalanceBalancer{threshold: float64(percent) / 100} },
	"score":     func(percent int) policy { return &scoreBalancer{threshold: percent} },
}

// usualPercent is the threshold of a policy whose name has none.
var usualPercent = map[string]string{"reactive": "85", "balance": "30", "imbalance": "30", "score": "20"}

// newPolicy returns the policy of a name.
func newPolicy(o Options) (policy, error) {
	name := strings.ToLower(o.Policy)
	switch name {
	case "none", "dvfs":
		return noMigrations{}, nil
	case "sandpiper":
		return newSandpiper(), nil
	case "n-sigma":
		return newNSigma(), nil
	case "oracle":
		return newOracle(), nil
	case "headroom":
		return newAgents(o), nil
	}
	kind, number, hasNumber := strings.Cut(name, "-")
	create, ok := policiesWithPercent[kind]
	if !ok {
		return newConsolidator(name)
	}
	if !hasNumber {
		number = usualPercent[kind]
	}
	percent, err := strconv.Atoi(number)
	if err != nil || percent < 1 || percent > 100 {
		return nil, fmt.Errorf("%w %q: give %s-1 to %s-100", ErrPolicy, o.Policy, kind, kind)
	}
	return create(percent), nil
}

// historyUse is how much a policy reads of the samples that CloudSim keeps. To keep them takes time.
type historyUse int

const (
	readsHostHistory historyUse = iota // and that of VMs
	readsVMHistory
	readsNoHistory
)

func findHistoryUse(policy string) historyUse {
	name := strings.ToLower(policy)
	kind, _, _ := strings.Cut(name, "-")
	switch {
	case name == "sandpiper", name == "n-sigma":
		return readsVMHistory
	case name == "headroom", name == "none", policiesWithPercent[kind] != nil:
		return readsNoHistory
	}
	return readsHostHistory
}
