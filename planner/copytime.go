package planner

import (
	"math"
	"slices"
	"time"
)

// copyPlan is the prediction of one pre-copy migration.
type copyPlan struct {
	bytes            float64
	time             time.Duration
	blackout         time.Duration
	ratio            float64 // dirty rate over bandwidth
	dirtyRate        BytesPerSecond
	dirtyRateAssumed bool    // the dirty rate was not measured
	slowdown         float64 // the share of its work that the VM loses meanwhile
	cores            float64 // that the copy uses at each end
	link             LinkEstimate
	pace             Pace
	refusals         []Refusal
	converges        bool
}

const mib = 1 << 20

const (
	// guestSlowdown is how much slower a VM is assumed to run while its memory is copied.
	guestSlowdown = 0.1
	// copyCoreSeconds is the CPU time that one end of a copy takes for a GiB.
	copyCoreSeconds = 1.5
	// throttledRatio is the ratio of dirty rate to bandwidth that auto-converge brings a VM down to.
	throttledRatio = 0.5
)

// planCopy predicts the copy of vm over link. Pre-copy sends all memory, then what
// the VM changed meanwhile, and so on. Each round is smaller by the ratio of dirty rate
// to bandwidth, until the rest can be sent within the target blackout. Both predictions
// are corrected by how far off earlier ones were.
func planCopy(vm *VM, link LinkEstimate, learned *Learned, p *Policy) copyPlan {
	if vm.CopyLimit > 0 {
		link.Bandwidth = min(link.Bandwidth, vm.CopyLimit)
	}
	if vm.Method != MethodLive {
		c := copyPlan{link: link, converges: true, bytes: vm.diskBytes()}
		c.time = secondsToDuration(c.bytes / float64(max(minBandwidth, link.Bandwidth)))
		return c
	}
	mayThrottle := p.AutoConverge || vm.Limits.AllowThrottling
	c := copyPlan{link: link, dirtyRate: vm.DirtyRate, dirtyRateAssumed: !vm.HasDirtyRate}
	size := vm.memoryBytes()
	if c.dirtyRateAssumed {
		c.dirtyRate = BytesPerSecond(learned.dirtyShare(p) * size)
	}
	bandwidth := float64(max(minBandwidth, link.Bandwidth))
	c.ratio = float64(max(0, c.dirtyRate)) / bandwidth
	if c.dirtyRateAssumed && vm.IsRequested {
		c.ratio = min(c.ratio, throttledRatio, p.MaxDirtyRatio)
	}
	c.slowdown, c.cores = guestSlowdown, copyCoreSeconds*bandwidth/(1024*mib)
	if p.MigrationCores != defaultPolicy.MigrationCores || slices.Contains(p.Binding, LimitMigrationCores) {
		c.cores = float64(p.MigrationCores / 2)
	}
	if throttled := min(throttledRatio, p.MaxDirtyRatio); mayThrottle && c.ratio > p.MaxDirtyRatio {
		c.slowdown, c.ratio = max(guestSlowdown, 1-throttled/c.ratio), throttled
	}

	last, rounds := size, 1
	c.bytes = size
	target := p.TargetBlackout.Seconds() * bandwidth
	for last*c.ratio > target && rounds < p.MaxRounds && c.ratio < 1 {
		last *= c.ratio
		c.bytes += last
		rounds++
	}
	rest := math.Min(size, last*c.ratio)
	c.time = secondsToDuration(c.bytes / bandwidth * correctionFactor(learned.CopyRatio))
	c.blackout = secondsToDuration((rest/bandwidth + p.BlackoutBase.Seconds()) * correctionFactor(learned.BlackoutRatio))
	c.converges = c.ratio <= p.MaxDirtyRatio && rest <= target && c.time <= p.MaxCopyTime
	if c.dirtyRateAssumed && (mayThrottle || vm.IsRequested) { // a guess must not keep the VM: only its first pass is known
		c.converges = secondsToDuration(size/bandwidth) <= p.MaxCopyTime
	}
	c.checkLimits(p, secondsToDuration(size/bandwidth))
	if vm.Limits.MaxDowntime > 0 && len(c.refusals) > 0 {
		c.allowDowntime(vm.Limits.MaxDowntime, size, bandwidth, p)
	}
	disks := vm.diskBytes()
	c.bytes += disks
	c.time += secondsToDuration(disks / bandwidth * correctionFactor(learned.CopyRatio))
	return c
}

// diskBytes returns how much a copy sends of the disks that move with the VM. That comes before
// the memory, so it changes nothing about whether the copy converges.
func (vm *VM) diskBytes() (sum float64) {
	for i := range vm.Disks {
		if image := vm.Disks[i].Image; image != nil {
			sum += float64(max(0, image.Allocated))
		}
	}
	return sum
}

// PredictCopy predicts the copy of a VM to another host.
func PredictCopy(vm VM, learned Learned, to HostID, p Policy) Cost {
	plan := planCopy(&vm, learned.Link(to, p), &learned, &p)
	return Cost{CopyTime: plan.time, Blackout: plan.blackout, Bytes: uint64(plan.bytes), Converges: plan.converges}
}

// usualPasses is how many passes a copy makes before it uses CopyLimits.MaxDowntime.
const usualPasses = 3

// allowDowntime replaces a refused plan if the copy ends with a downtime of at most limit.
func (c *copyPlan) allowDowntime(limit time.Duration, size, bandwidth float64, p *Policy) {
	sent, rest := 0.0, size
	target := limit.Seconds() * bandwidth
	for pass := 0; pass < p.MaxRounds && (pass < usualPasses || rest > target); pass++ {
		sent += rest
		rest *= min(1, c.ratio)
	}
	copyTime := secondsToDuration((sent + rest) / bandwidth)
	if rest > target || copyTime > p.MaxCopyTime {
		return
	}
	c.bytes, c.time = sent+rest, copyTime
	c.blackout = secondsToDuration(rest/bandwidth) + p.BlackoutBase
	c.converges, c.refusals = true, nil
}

// checkLimits refuses a copy that would not finish, or whose blackout is too long. firstPass is the time
// in which all memory is sent once: a downtime of that length is always enough.
func (c *copyPlan) checkLimits(p *Policy, firstPass time.Duration) {
	switch {
	case c.converges && c.blackout > p.MaxBlackout:
		c.refusals = append(c.refusals, refuse(RefuseBlackout, "predicted downtime is %s; the limit is %s; allow more with --max-downtime",
			roundDuration(c.blackout), p.MaxBlackout))
	case c.converges:
	case c.ratio > p.MaxDirtyRatio:
		how := "measured"
		if c.dirtyRateAssumed {
			how = "assumed"
		}
		c.refusals = append(c.refusals, refuse(RefuseNoConverge,
			"pre-copy would not finish: the VM changes %.1f MiB/s (%s), %.0f %% of the bandwidth of %.1f MiB/s; the limit is %.0f %%; "+
				"migrate or drain with %s", float64(c.dirtyRate)/mib, how, 100*c.ratio, float64(c.link.Bandwidth)/mib,
			100*p.MaxDirtyRatio, adviseLimits(firstPass, p)))
	default:
		c.refusals = append(c.refusals, refuse(RefuseNoConverge,
			"pre-copy would not finish: it would take %s; the limits are %s and %d rounds, and do not apply to `headroom migrate`",
			roundDuration(c.time), p.MaxCopyTime, p.MaxRounds))
	}
}

// downtimeMargin keeps an advised downtime valid if the link is measured to be slower, or the VM uses more memory,
// by the time that the operator follows the advice.
const downtimeMargin = 1.25

// adviseLimits names the flags with which a busy VM migrates.
func adviseLimits(firstPass time.Duration, p *Policy) string {
	withMargin := secondsToDuration(downtimeMargin * firstPass.Seconds())
	downtime := withMargin.Truncate(time.Second) + time.Second
	if downtime > LongestDowntime || (usualPasses+1)*downtime > p.MaxCopyTime {
		return "--allow-throttling"
	}
	return "--allow-throttling or --max-downtime " + downtime.String()
}

// secondsToDuration converts without overflow.
func secondsToDuration(s float64) time.Duration {
	if !(s < 1e9) {
		s = 1e9
	}
	return time.Duration(s * float64(time.Second))
}

// roundDuration rounds a duration for people.
func roundDuration(d time.Duration) time.Duration {
	if d < 10*time.Second {
		return d.Round(10 * time.Millisecond)
	}
	return d.Round(time.Second)
}
