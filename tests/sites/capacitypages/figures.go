package capacitypages

import (
	"fmt"
	"math"
	"net/url"
	"slices"
	"strings"
)

// This file compares a page with the ground truth.

const (
	// rounding is that of a percentage, in points.
	rounding = 0.51
	// cpuError is the share by which the demand of a constant load may be overstated or understated.
	cpuError = 0.1
	// version8Error is that of memory on Proxmox VE 8, where a tenth of what the VMs use counts as the node's own.
	version8Error = 0.12
)

// findMemoryTolerance returns by how many points a percentage of memory may be off.
func (j *judge) findMemoryTolerance(percent float64) float64 {
	if j.site.version == 8 {
		return rounding + version8Error*percent
	}

	return rounding
}

func (j *judge) checkFigures(p *capacityPage) {
	j.WrongFigures.expect(len(p.failures) == len(j.site.hosts), "%s has %d hosts", p.address, len(p.failures))

	for _, r := range p.failures {
		j.checkFailure(p, r, j.site.findHost(r.read(name)))
	}

	if count := findNumber(p.text, `xlarge: 8 vCPU, 16 GiB (\d+)`); count > 0 {
		for _, h := range j.site.hosts {
			has, needs := j.site.sumWithout(h.name)
			j.WrongFigures.expect(16*count <= has.gib-needs.gib, "%g more VMs do not fit without %s", count, h.name)
		}
	}
}

func (j *judge) checkFailure(p *capacityPage, r row, h *host) {
	expectNear := func(what string, stated, truth, tolerance float64) {
		isNear := math.Abs(stated-truth) <= tolerance
		j.WrongFigures.expect(isNear, "%s of %s is %.1f, and stated as %g", what, h.name, truth, stated)
	}

	expectNear("the number of VMs", findNumber(r.read("VMs"), `(\d+)`), float64(len(h.vms)), 0)

	memory := r.read("Its memory")
	allocated := 100 * (h.sumVMs().gib + h.reserved.gib) / h.has.gib
	tolerance := j.findMemoryTolerance(allocated)
	expectNear("the allocated memory", findNumber(memory, `(\d+) % allocated`), allocated, tolerance)

	if h.reserved.gib > 0 {
		reserved := 100 * h.reserved.gib / h.has.gib
		expectNear("the reserved memory", findNumber(memory, `(\d+) % to reservations`), reserved, rounding)
	}

	has, needs := j.site.sumWithout(h.name)
	if stated := findNumber(r.read("Limiting resource"), `memory \((\d+) %`); !math.IsNaN(stated) {
		truth := 100 * needs.gib / has.gib
		expectNear("the share of memory after the failure", stated, truth, j.findMemoryTolerance(truth))
	}

	if stated := findNumber(r.read("Limiting resource"), `cpu \((\d+) %`); !math.IsNaN(stated) {
		truth := 100 * needs.cores / has.cores
		expectNear("the share of CPU after the failure", stated, truth, rounding+cpuError*truth)
	}

	isRight := !j.site.toleratesFailure(h.name, sureFill) || p.doubtsMemory()
	if saysFits(r) {
		isRight = j.site.toleratesFailure(h.name, impossibleFill)
	}

	j.WrongFigures.expect(isRight, "without %s, it is wrong that %s", h.name, r.read("On other hosts"))
}

// checkWhatIfs adds VMs, and replaces a host.
func (j *judge) checkWhatIfs() {
	model, count := pick(j.random, j.site.listVMs()...), 1+j.random.IntN(4)
	added := j.site.clone()

	for range count {
		added.hosts[0].vms = append(added.hosts[0].vms, model)
	}

	j.checkWhatIf(url.Values{"add_vms": {fmt.Sprint(count)}, "vm_like": {model.name}}, added)

	removed, like := pick(j.random, j.site.hosts...), pick(j.random, j.site.hosts...)
	replaced := j.site.clone()
	replaced.hosts = slices.DeleteFunc(replaced.hosts, func(h host) bool { return h.name == removed.name })
	replaced.hosts = append(replaced.hosts, host{name: "new-host-1", has: like.has, vms: removed.vms})

	j.checkWhatIf(url.Values{"without": {removed.name}, "add_hosts": {"1"}, "host_like": {like.name}}, replaced)
}

// checkWhatIf compares only sums, because the what-if chooses the VMs' hosts.
func (j *judge) checkWhatIf(form url.Values, changed *site) {
	p := j.openCapacity(form.Encode())
	j.checkPurchase(p, form)

	for _, h := range changed.hosts {
		has, needs := changed.sumWithout(h.name)
		isPossible := needs.gib <= has.gib && !changed.needsForQuorum()
		j.WrongFigures.expect(isPossible || !p.saysFits(), "%s: N+1 is impossible without %s", p.address, h.name)
	}

	if strings.Contains(p.headline, "even with all hosts up") {
		return
	}

	var vms, gib, trueGiB, tolerance float64

	for _, r := range p.failures {
		h := changed.findHost(r.read(name))
		if removed := form.Get("without"); r.read(name) == removed { // the same hardware takes its name
			h = j.site.findHost(removed)
			j.WrongFigures.expect(h.has == changed.findHost("new-host-1").has, "%s still has %s", p.address, removed)
		}

		vms += findNumber(r.read("VMs"), `(\d+)`)
		allocated := findNumber(r.read("Its memory"), `(\d+) % allocated`)
		gib += allocated / 100 * h.has.gib
		trueGiB += h.sumVMs().gib + h.reserved.gib
		tolerance += j.findMemoryTolerance(allocated) / 100 * h.has.gib
	}

	j.WrongFigures.expect(int(vms) == len(changed.listVMs()), "%s has %g VMs", p.address, vms)
	j.WrongFigures.expect(math.Abs(gib-trueGiB) <= tolerance, "%s has %.0f of %g GiB", p.address, gib, trueGiB)
}
