package verdicts

import (
	"time"
)

// predicate is what a fact says of its subject.
type predicate string

const (
	migrating predicate = "migrates"
	// placed has a VM and its host as its subject, as in "vm1 on hv2".
	placed predicate = "runs"
	// proposed is true while a migration of the VM can await an answer.
	proposed predicate = "awaits an answer"
	answered predicate = "was answered"
	breached predicate = "breaks its rule"
	cordoned predicate = "is cordoned"
	drained  predicate = "is drained"
	reserved predicate = "is reserved"
	paused   predicate = "is paused"
	silenced predicate = "is silenced"
)

// fact is something that a page can claim.
type fact struct {
	predicate predicate
	subject   string
}

var (
	copyingFact  = fact{migrating, "a VM"}
	pausedFact   = fact{paused, "the cluster"}
	silencedFact = fact{silenced, "a problem"}
)

// factLog has when each fact last held. One that still does has a time in the future.
type factLog map[fact]time.Time

func (l factLog) recordFact(f fact, holds bool) {
	const forever = 1000 * time.Hour

	switch {
	case holds:
		l[f] = time.Now().Add(forever)
	case l.isCurrent(f):
		l[f] = time.Now()
	}
}

// eraseFact is for the effect of an action, which the very next page must show.
func (l factLog) eraseFact(f fact) { delete(l, f) }

func (l factLog) isCurrent(f fact) bool { return l[f].After(time.Now()) }

func (l factLog) heldWithin(f fact, d time.Duration) bool { return time.Since(l[f]) < d }

// observeFacts takes from the simulator what does not depend on the operator's word alone.
func (p *changePlayer) observeFacts() {
	allocation := p.site.World.Layout()
	isCopying := false

	for _, vm := range p.vms {
		host := p.site.Where(vm.Name)
		isMigrating := host != allocation[vm.Name]
		isCopying = isCopying || isMigrating
		p.truth.recordFact(fact{migrating, vm.Name}, isMigrating)

		for _, h := range p.site.Hosts {
			p.truth.recordFact(fact{placed, vm.Name + " on " + h.Name}, h.Name == host)
		}

		if isMigrating {
			p.truth.recordFact(fact{answered, vm.Name}, true)
		}
	}

	p.truth.recordFact(copyingFact, isCopying)
	p.observeRule()
}

func (p *changePlayer) observeRule() {
	isBroken := p.apart[0] != "" && p.site.Where(p.apart[0]) == p.site.Where(p.apart[1])

	for _, vm := range p.vms {
		p.truth.recordFact(fact{breached, vm.Name}, isBroken && vm.Name == p.apart[0])

		isOpen := p.mode != "auto" && !p.truth.isCurrent(fact{answered, vm.Name})
		p.truth.recordFact(fact{proposed, vm.Name}, isOpen && (isBroken || !p.hasOnlyRule))
	}
}
