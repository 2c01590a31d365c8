package verdicts

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/simulated"
	"headroom/tests/sites"
)

const (
	// The episodes together last the two hours that simulate needs.
	episodes    = 5
	episodeTime = 22 * time.Minute
	warmUpTime  = 12 * time.Minute
	// Commands are compared at one in so many checks, because that takes a plan and a report.
	checksPerComparison = 5
	vmGiB               = 16
)

// surge is additional demand of one VM. It rises steadily, and ends at once.
type surge struct {
	resource    resource
	amount      float64
	from        time.Time
	rise, lasts time.Duration
	// period is the time after which it repeats; 0: it does not.
	period time.Duration
}

// guest gets surges only for the future, so that its demand stays a function of time.
type guest struct {
	seed  uint64
	usual amounts

	mu     sync.Mutex
	surges []surge
}

func (g *guest) findNeed(at time.Time) simulated.Need {
	const noiseShare = 0.1
	g.mu.Lock()
	defer g.mu.Unlock()
	need := g.usual
	for _, s := range g.surges {
		age := at.Sub(s.from)
		if s.period > 0 {
			age %= s.period
		}
		if age > 0 && age < s.lasts {
			need[s.resource] += s.amount * min(1, age.Seconds()/s.rise.Seconds())
		}
	}
	noise := 1 + noiseShare*(rand.New(rand.NewPCG(g.seed, uint64(at.Unix()))).Float64()-0.5)
	return simulated.Need{Threads: noise * need[cpu], MemoryMiB: need[memory], Read: noise * need[disk], Send: noise * need[network], Receive: 2e6}
}

// player draws a site and what happens on it.
type player struct {
	*Judge
	random *rand.Rand
	guests map[string]*guest
	checks int
	// strategy is that of the planners; empty: the default.
	strategy string
}

// PlaySite plays two hours of a random site with the default settings, and returns the judged statements.
// Every fourth seed is in mode advise, and every third overcommits memory.
func PlaySite(t *testing.T, seed uint64) (statements []*Statement) {
	mode := "auto"
	if seed%4 == 0 {
		mode = "advise"
	}
	sites.Run(t, mode, func(site *sites.Site) {
		p := player{random: rand.New(rand.NewPCG(seed, 0)), guests: map[string]*guest{}}
		overcommits := seed%3 == 0
		p.addHosts(site, overcommits)
		p.Judge = NewJudge(site)
		p.Pass(warmUpTime)
		if overcommits {
			p.addSurge(site.Hosts[0], memory, 1.15, p.drawTime(time.Minute, 5*time.Minute), episodeTime)
		}
		kinds := []func(){p.playRamp, p.playRamp, p.playBursts, p.playFalseAlarm, p.playDiskLoad, p.playUpload, p.playDrain, p.playOutage}
		for _, kind := range p.random.Perm(len(kinds))[:episodes] {
			end := time.Now().Add(episodeTime)
			kinds[kind]()
			p.watch(time.Until(end))
			p.CheckBenefit()
		}
		p.CheckMigrations()
		p.checkSimulation()
		p.CompareDrains()
		statements = p.Statements
	})
	return statements
}

func (p *player) addHosts(site *sites.Site, overcommits bool) {
	site.UseDefaults()
	site.Config.Planner.Strategy = cmp.Or(p.strategy, site.Config.Planner.Strategy)
	if overcommits {
		site.Config.Planner.MemoryOvercommit = 1.5
	}
	for i := range 3 + p.random.IntN(2) {
		h := sites.HostSpec{Name: fmt.Sprint("hv", i+1), Cores: float64(16 + 8*p.random.IntN(3)), GiB: float64(96 + 32*p.random.IntN(3)),
			Model: &simulated.Host{Uplink: sites.TenGigabit, Disk: sites.NewSSD()}}
		count := 2 + p.random.IntN(3)
		if overcommits && i == 0 {
			h.GiB, count = 52, 4
		}
		for range count {
			name := fmt.Sprint("vm", len(p.guests)+1)
			g := &guest{seed: p.random.Uint64(), usual: amounts{p.draw(0.5, 2.5), p.draw(6, 9) * gib, p.draw(2e6, 20e6), p.draw(2e6, 30e6)}}
			p.guests[name] = g
			h.VMs = append(h.VMs, sites.VMSpec{Name: name, VCPUs: 16, GiB: vmGiB, Workload: &simulated.Workload{Need: g.findNeed}})
		}
		site.AddHost(h)
	}
}

func (p *player) draw(least, most float64) float64 { return least + (most-least)*p.random.Float64() }

func (p *player) drawTime(least, most time.Duration) time.Duration {
	return time.Duration(p.draw(float64(least), float64(most)))
}

// drawHost returns one with several VMs.
func (p *player) drawHost() *sites.Host {
	hosts := slices.DeleteFunc(slices.Clone(p.site.Hosts), func(h *sites.Host) bool { return len(h.ListVMs()) < 2 })
	return hosts[p.random.IntN(len(hosts))]
}

// watch asks at random moments, more often at first, when most changes.
func (p *player) watch(d time.Duration) {
	for start := time.Now(); time.Since(start) < d; {
		p.Pass(min(d-time.Since(start), p.drawTime(frameStep, 2*time.Minute+time.Since(start)/2)))
		p.CheckPresent()
		p.CheckDiagnoses()
		if p.checks++; p.checks%checksPerComparison == 0 {
			p.CompareAnswers()
		}
	}
}

// addSurge lets some VMs of a host rise until they all need a share of its capacity.
func (p *player) addSurge(h *sites.Host, r resource, share float64, rise, lasts time.Duration) {
	p.repeatSurge(h, r, share, rise, lasts, 0)
}

func (p *player) repeatSurge(h *sites.Host, r resource, share float64, rise, lasts, period time.Duration) {
	vms, now := h.ListVMs(), p.frames.latest()
	if r != memory {
		vms = vms[:min(len(vms), max(2, len(vms)-1))]
	}
	added := max(0, share*findCapacity(h)[r]-now.sumNeed(now.layout, h, r))
	for _, vm := range vms {
		g := p.guests[vm.Name]
		g.mu.Lock()
		g.surges = append(g.surges, surge{r, added / float64(len(vms)), time.Now(), rise, lasts, period})
		g.mu.Unlock()
	}
}

func (p *player) addOverload(r resource) {
	p.addSurge(p.drawHost(), r, p.draw(1.1, 1.8), p.drawTime(time.Second, 6*time.Minute), p.drawTime(10*time.Minute, 20*time.Minute))
}

func (p *player) playRamp() { p.addOverload(cpu) }

func (p *player) playDiskLoad() { p.addOverload(disk) }

func (p *player) playUpload() { p.addOverload(network) }

// playFalseAlarm is a steep rise that stops short of an overload.
func (p *player) playFalseAlarm() {
	p.addSurge(p.drawHost(), cpu, p.draw(0.75, 0.9), p.drawTime(time.Minute, 3*time.Minute), p.drawTime(4*time.Minute, 10*time.Minute))
}

func (p *player) playBursts() {
	h := p.drawHost()
	for range 5 {
		p.addSurge(h, cpu, p.draw(1, 1.4), time.Second, p.drawTime(5*time.Second, 45*time.Second))
		p.watch(p.drawTime(time.Minute, 3*time.Minute))
	}
}

func (p *player) playDrain() {
	h := p.drawHost()
	if _, err := sites.Try[api.Drain](h, "PUT /drain", api.DrainRequest{}); err != nil {
		p.site.T.Logf("%s cannot be drained: %v", h.Name, err)
		return
	}
	p.watch(6 * time.Minute)
	sites.Ask[api.Drain](h, "DELETE /drain", nil)
}

func (p *player) playOutage() {
	p.down = p.drawHost()
	p.down.KillAgent()
	p.watch(p.drawTime(time.Minute, 6*time.Minute))
	p.down.StartAgent()
	p.down = nil
}
