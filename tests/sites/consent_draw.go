package sites

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// overloadTurn is how long each host of a site with recurring overloads lacks CPU.
const overloadTurn = 10 * time.Minute

// ConsentSite is a MemorySite whose overload passes from host to host, while its operator works on it.
type ConsentSite struct {
	MemorySite
	// DrainsFirst lets the operator drain the host Drained with --overcommit, and undrain it without a return.
	DrainsFirst bool
	// RestartsAgents restarts all agents before each overload.
	RestartsAgents bool
	// ReplacesGuests lets the operator delete a guest during each overload, and start another on a random host.
	ReplacesGuests bool
	// RestartsGuests lets the operator fill the memory that migrations have freed, and restart a guest of each host.
	RestartsGuests bool
}

// WithRecurringOverloads returns the site with an overload that passes from host to host, and no operator.
func (m MemorySite) WithRecurringOverloads() ConsentSite {
	m.Turn = overloadTurn
	return ConsentSite{MemorySite: m}
}

// DrawConsentSite returns 3 to 5 hosts, of which none, one or all but one are overcommitted. The guests use so little
// that no host runs out, also during its own job. So nothing justifies a migration beyond a ceiling.
func DrawConsentSite(seed uint64) ConsentSite {
	r := rand.New(rand.NewPCG(seed, 102))

	site := MemorySite{Seed: seed, Hosts: make([]MemoryHost, 3+r.IntN(3))}
	overcommitted := []int{0, 1, len(site.Hosts) - 1}[seed%3]
	for i := range site.Hosts {
		allocated := 0.85 + 0.15*r.Float64()
		if i < overcommitted {
			allocated = 1.05 + 0.35*r.Float64()*r.Float64()
		}

		host := drawMemoryHost(r, fmt.Sprint("hv", i+1), allocated, 0.3)
		host.JobGiB = []float64{0, 9}[r.IntN(2)]
		site.Hosts[i] = host
	}
	site.Drained = r.IntN(len(site.Hosts))

	drawn := site.WithRecurringOverloads()
	drawn.DrainsFirst = r.IntN(3) == 0
	drawn.RestartsAgents = r.IntN(2) == 0
	drawn.ReplacesGuests = r.IntN(2) == 0
	drawn.RestartsGuests = r.IntN(4) > 0
	if r.IntN(2) == 0 {
		drawn.scheduleGuests(r)
	}
	return drawn
}

// scheduleGuests lets a third of the guests be off at night. The first guest of each host always runs.
func (s *ConsentSite) scheduleGuests(r *rand.Rand) {
	for _, h := range s.Hosts {
		for i := 1; i < len(h.Guests); i++ {
			h.Guests[i].IsScheduled = r.IntN(3) == 0
		}
	}
}
