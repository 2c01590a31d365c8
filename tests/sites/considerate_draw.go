package sites

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// Trait is something that a ConsiderateSite has.
type Trait string

// The traits. A site has at most one added host, and one kind of quiet hours.
const (
	Databases         Trait = "busy databases"
	PartTimeGuests    Trait = "guests that are off at times"
	MonthEndPeaks     Trait = "month-end peaks"
	NewHost           Trait = "a new host"
	ReturningHost     Trait = "a returning host"
	Priorities        Trait = "priorities"
	SuddenOverload    Trait = "a sudden overload"
	QuietHours        Trait = "quiet hours"
	BalanceQuietHours Trait = "quiet hours for load balancing"
)

// Traits lists all.
var Traits = []Trait{Databases, PartTimeGuests, MonthEndPeaks, NewHost, ReturningHost, Priorities, SuddenOverload, QuietHours, BalanceQuietHours}

const (
	defaultCPUWeight = 100
	// surgeDelay is how long after the start of a site its overload and its batch jobs begin.
	surgeDelay = 4 * time.Minute
)

// ConsiderateSite is a random site on which it matters which VM migrates, and when.
type ConsiderateSite struct {
	Seed   uint64
	Traits []Trait
	// Begin is when the agents enter mode auto. They have HistoryDays of history then.
	Begin       time.Time
	HistoryDays int
	Gbit        float64
	// Hosts ends with the new or returning host, if there is one.
	Hosts  []ConsiderateHost
	Guests []ConsiderateGuest
}

// ConsiderateHost is a host of a ConsiderateSite.
type ConsiderateHost struct {
	Name       string
	Cores, GiB float64
}

// Has reports whether the site has any of some traits.
func (c *ConsiderateSite) Has(traits ...Trait) bool {
	return slices.ContainsFunc(traits, func(t Trait) bool { return slices.Contains(c.Traits, t) })
}

// BeginsInQuietHours reports whether load balancing has to wait from the start.
func (c *ConsiderateSite) BeginsInQuietHours() bool { return c.isQuietAt(c.Begin) }

func (c *ConsiderateSite) isQuietAt(at time.Time) bool {
	return c.Has(QuietHours, BalanceQuietHours) && isBusinessHour(at)
}

// listGuests returns the guests of a host. A guest that the layout lacks is at its home.
func (c *ConsiderateSite) listGuests(host string, layout map[string]string) (guests guestGroup) {
	for i := range c.Guests {
		g := &c.Guests[i]
		place, isPlaced := layout[g.Name]
		if !isPlaced {
			place = c.Hosts[g.Home].Name
		}
		if place == host {
			guests = append(guests, g)
		}
	}
	return guests
}

// DrawConsiderateSite returns 3 or 4 unequal hosts with 40 to 90 % of their memory allocated, and perhaps an empty one.
// The history of no host has a shortage.
func DrawConsiderateSite(seed uint64) ConsiderateSite {
	d := considerateDraw{Rand: rand.New(rand.NewPCG(seed, 130)), site: ConsiderateSite{Seed: seed, HistoryDays: 15}}
	d.drawTraits()

	// No guest starts or stops within 110 minutes of these times.
	hour := pickOne(d.Rand, 7, 9, 10, 13, 15, 19, 20)
	d.site.Begin = time.Date(2000, time.March, 13+d.IntN(18), hour, 10, 0, 0, time.UTC)
	d.site.Gbit = pickOne(d.Rand, 1.0, 2.5, 10, 10, 10, 25)
	if d.site.Has(MonthEndPeaks) {
		d.site.HistoryDays = 62
	}

	d.drawHostsAndGuests()
	for !d.isSound() {
		d.drawHostsAndGuests()
	}

	if d.site.Has(SuddenOverload) {
		d.drawOverload()
	}
	if d.site.Has(NewHost, ReturningHost) {
		d.addHost()
	}
	return d.site
}

type considerateDraw struct {
	*rand.Rand
	site ConsiderateSite
}

func pickOne[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// drawBetween has two decimals.
func (d *considerateDraw) drawBetween(low, high float64) float64 {
	return roundToHundredth(low + (high-low)*d.Float64())
}

func roundToHundredth(x float64) float64 { return math.Round(100*x) / 100 }

func (d *considerateDraw) drawTraits() {
	add := func(chance float64, oneOf ...Trait) {
		if d.Float64() < chance {
			d.site.Traits = append(d.site.Traits, pickOne(d.Rand, oneOf...))
		}
	}

	add(0.7, Databases)
	add(0.6, PartTimeGuests)
	add(0.4, MonthEndPeaks)
	add(0.6, NewHost, ReturningHost)
	add(0.35, Priorities)
	add(0.2, SuddenOverload)
	add(0.4, QuietHours, BalanceQuietHours)
}

func (d *considerateDraw) drawHostsAndGuests() {
	d.site.Hosts, d.site.Guests = nil, nil
	for range 3 + d.IntN(2) {
		d.addHost()
	}

	if d.site.Has(Databases) {
		d.addDatabases()
	}
	if d.site.Has(PartTimeGuests) {
		d.addPartTimeGuests()
	}
	if d.site.Has(MonthEndPeaks) {
		d.addMonthEndGuests()
	}
	if d.site.Has(Priorities) {
		d.addBatchGuests()
	}
	for home := range d.site.Hosts {
		d.fillHost(home)
	}
}

func (d *considerateDraw) addHost() {
	size := pickOne(d.Rand, 192.0, 256, 256, 384)
	cores := size / pickOne(d.Rand, 8.0, 8, 16.0/3)
	d.site.Hosts = append(d.site.Hosts, ConsiderateHost{Name: fmt.Sprint("hv", len(d.site.Hosts)+1), Cores: math.Round(cores), GiB: size})
}

// addGuest adds a guest that needs 2 to 40 % of its vCPUs, mostly little. The result is valid until the next call.
func (d *considerateDraw) addGuest(kind string, home int, size float64) *ConsiderateGuest {
	g := ConsiderateGuest{Name: fmt.Sprint(kind, len(d.site.Guests)), Home: home, GiB: size, Weight: defaultCPUWeight}
	g.VCPUs = max(2, int(size/pickOne(d.Rand, 2.0, 4, 4, 8)))
	g.Cores = roundToHundredth(float64(g.VCPUs) * 0.02 * math.Pow(20, d.Float64()))
	g.OffPeakShare = d.drawBetween(0.2, 0.8)
	g.DirtyMBps = roundToHundredth(g.Cores * d.drawBetween(1, 8))
	g.Noise = d.Uint64N(1 << 32)

	d.site.Guests = append(d.site.Guests, g)
	return &d.site.Guests[len(d.site.Guests)-1]
}

// addDatabases gives most hosts a database. Every second one writes at 15 to 40 % of the link's speed, or of 10 Gbit/s.
func (d *considerateDraw) addDatabases() {
	for home := range d.site.Hosts {
		if home > 0 && d.IntN(4) == 0 {
			continue
		}

		g := d.addGuest("db", home, pickOne(d.Rand, 32.0, 48, 64))
		g.VCPUs = 12
		g.Cores = d.drawBetween(2, 7)
		g.OffPeakShare = d.drawBetween(0.5, 1)
		if d.IntN(2) == 0 {
			g.DirtyMBps = math.Round(d.drawBetween(0.15, 0.4) * min(10, d.site.Gbit) * linkSpeed / 1e7)
		}
		if d.site.Has(Priorities) && d.IntN(2) == 0 {
			g.Priority = "high"
		}
	}
}

// addPartTimeGuests adds one or two groups. The host of a group may also have guests of the night.
func (d *considerateDraw) addPartTimeGuests() {
	for _, home := range d.Perm(len(d.site.Hosts))[:1+d.IntN(2)] {
		schedule := pickOne(d.Rand, Days7To19, OfficeHours, OfficeHours, Weekdays)
		for range 2 + d.IntN(4) {
			d.addGuest("day", home, pickOne(d.Rand, 16.0, 24, 32)).Schedule = schedule
		}

		for range pickOne(d.Rand, 0, 0, 2, 3) {
			g := d.addGuest("night", home, pickOne(d.Rand, 16.0, 24, 32))
			g.Schedule = Nights
			g.OffPeakShare = 1
		}
	}
}

// addMonthEndGuests adds guests to different hosts. Each needs 40 to 65 % of its host's cores at the end of a month.
func (d *considerateDraw) addMonthEndGuests() {
	for _, home := range d.Perm(len(d.site.Hosts))[:2+d.IntN(2)] {
		g := d.addGuest("erp", home, pickOne(d.Rand, 24.0, 32, 48, 64))
		g.MonthEndCores = math.Round(d.drawBetween(0.4, 0.65) * d.site.Hosts[home].Cores)
		g.VCPUs = int(g.MonthEndCores) + 2
	}
}

// addBatchGuests adds 1 to 3 guests of low priority to one host. Together they ask for all its cores or more, either
// all the time or from the start of a job. On half of the sites, they have a low weight too.
func (d *considerateDraw) addBatchGuests() {
	home := d.IntN(len(d.site.Hosts))
	count := 1 + d.IntN(3)
	weight := pickOne[uint](d.Rand, 10, defaultCPUWeight)
	isAlwaysBusy := d.IntN(3) == 0

	for range count {
		g := d.addGuest("batch", home, pickOne(d.Rand, 16.0, 32))
		g.Priority = "low"
		g.Weight = weight
		g.VCPUs = int(d.site.Hosts[home].Cores) / min(2, count)
		g.SurgeCores = float64(g.VCPUs)
		if !isAlwaysBusy {
			g.SurgeAt = d.site.Begin.Add(surgeDelay)
		}
	}
}

func (d *considerateDraw) fillHost(home int) {
	host := d.site.Hosts[home]
	left := d.drawBetween(0.4, 0.9)*host.GiB - findPeak(d.site.listGuests(host.Name, nil).sumGiB, d.site.Begin, 7)
	for left >= 4 {
		size := min(pickOne(d.Rand, 4.0, 8, 8, 16, 16, 16, 24, 32), math.Floor(left))
		left -= size

		g := d.addGuest("vm", home, size)
		if d.site.Has(Priorities) && d.IntN(10) == 0 {
			g.Priority = "high"
		}
	}
}

// isSound reports whether no host has ever needed more than 90 % of its memory or its cores.
func (d *considerateDraw) isSound() bool {
	return !slices.ContainsFunc(d.site.Hosts, func(h ConsiderateHost) bool {
		guests := d.site.listGuests(h.Name, nil)
		return findPeak(guests.sumGiB, d.site.Begin, 7) > 0.9*h.GiB || findPeak(guests.sumCores, d.site.Begin, d.site.HistoryDays) > 0.9*h.Cores
	})
}

// drawOverload lets the guests of a host ask for 115 to 140 % of its cores, as far as they have the vCPUs.
func (d *considerateDraw) drawOverload() {
	host := pickOne(d.Rand, d.site.Hosts...)
	guests := slices.DeleteFunc(d.site.listGuests(host.Name, nil), func(g *ConsiderateGuest) bool {
		return g.isLow() || !g.Schedule.runsAt(d.site.Begin)
	})

	vcpus := 0
	for _, g := range guests {
		vcpus += g.VCPUs
	}

	share := d.drawBetween(1.15, 1.4) * host.Cores / float64(vcpus)
	for _, g := range guests {
		g.SurgeCores = roundToHundredth(share * float64(g.VCPUs))
		g.SurgeAt = d.site.Begin.Add(surgeDelay)
	}
}
