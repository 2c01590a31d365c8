package planner

import (
	"fmt"
	"time"
)

// Help answers whether a move did what it was for.
type Help string

// The answers.
const (
	HelpYes     Help = "yes"
	HelpNo      Help = "no"
	HelpUnknown Help = "unknown" // what it was for was not measured
)

var helpWords = map[Help]string{HelpYes: "it helped", HelpNo: "it did not help", HelpUnknown: "not known"}

const (
	// A gain matters if it is above Inputs.MinGain, and at least so many core-seconds and such a share of the VMs' demand.
	leastMatter, leastMatterShare = 1, 0.001
	// By so much a share of a host must have fallen for the host to be less full. That of its cores also falls by chance.
	leastEveningOfMemory, leastEveningOfCPU = 0.005, 0.05
	// copyPatience is how many times its predicted time a copy may take until its VM is expected to have left.
	copyPatience = 3
)

// describeDuty says what a move achieves by the VM's leaving alone; "": it is not such a move.
func (d *Decision) describeDuty() string {
	switch d.MigrationCause() {
	case CauseDrain:
		return "it has left a host that is being drained"
	case CauseSleep:
		return "it has left a host that is about to power off"
	case CauseRule, CauseFollow:
		return "it has left a host that a rule does not allow"
	case CauseMemory:
		return "it has left a host that had more memory allocated than it has"
	case CauseMakeRoom:
		return "it has freed capacity for another VM"
	}
	return ""
}

// IsOutcomeDue says whether the outcome of the decision can be told, some time after it. hasLeft says that its VM
// has left the host since.
func (d *Decision) IsOutcomeDue(after time.Duration, hasLeft bool) bool {
	isDuty := d.To != "" && d.describeDuty() != ""
	switch {
	case isDuty && hasLeft:
		return true
	case (isDuty || d.To != "" && d.IsForEvenness()) && !hasLeft:
		return after >= max(d.Inputs.Horizon, d.longestCopy())
	}
	return after >= d.Inputs.Horizon
}

func (d *Decision) longestCopy() time.Duration {
	if d.Evaluation == nil {
		return 0
	}
	return copyPatience * d.Evaluation.Cost.CopyTime
}

// judgeMove judges a move by its own purpose, and says what the answer rests on.
func (d *Decision) judgeMove(m *Measurement) (Help, string) {
	duty := d.describeDuty()
	switch {
	case m.IsHere && !m.HasLeft && d.longestCopy() > d.Inputs.Horizon:
		return HelpUnknown, "its copy had not ended when the measurement did"
	case m.IsHere:
		return HelpNo, fmt.Sprintf("%s later it ran on the same host as before", roundDuration(d.Inputs.Horizon))
	case d.MigrationCause() == CauseMakeRoom && !m.IsRoomUsed:
		return HelpUnknown, "the VM for which it freed capacity had not arrived when the measurement ended"
	case duty != "":
		return HelpYes, duty
	case d.IsForEvenness():
		return d.judgeEvening(m)
	}
	return d.judgeRelief(m)
}

func (d *Decision) judgeEvening(m *Measurement) (Help, string) {
	in := &d.Inputs
	memory, cpuBefore, cpu := shareOf(m.Memory, in.Usable.Memory), shareOf(in.NowDemand, in.Usable.CPU), shareOf(m.Cores, in.Usable.CPU)
	text := fmt.Sprintf("it was for load balancing; the source host went from %.0f %% to %.0f %% of its memory, "+
		"and from %.0f %% to %.0f %% of its cores",
		100*in.MemoryShare, 100*memory, 100*cpuBefore, 100*cpu)
	if memory > in.MemoryShare-leastEveningOfMemory && cpu > cpuBefore-leastEveningOfCPU {
		return HelpNo, text
	}
	return HelpYes, text
}

func (d *Decision) judgeRelief(m *Measurement) (Help, string) {
	within, without := roundDuration(d.Inputs.Horizon), max(m.WithoutMove, m.Unserved)
	isFelt := func(amount CoreSeconds) bool { return amount >= max(leastMatter, leastMatterShare*m.Demand) }
	matters := func(amount CoreSeconds) bool { return amount > d.Inputs.MinGain && isFelt(amount) }
	waited := fmt.Sprintf("for %s the VMs that stayed waited %s of their time, instead of an estimated %s",
		within, percentText(shareOf(m.Unserved, m.Demand)), percentText(shareOf(without, m.Demand+m.MovedDemand)))
	switch {
	case matters(without - m.Unserved):
		return HelpYes, fmt.Sprintf("%s: %.0f core-seconds less", waited, without-m.Unserved)
	case d.isForOtherResources():
		return judgeLoss(d.Inputs.NonCPULoss, m.NonCPULoss)
	case matters(without):
		return HelpNo, waited
	case isFelt(without - m.Unserved): // the move may earn the rest later
		return HelpUnknown, fmt.Sprintf("%s: %.1f core-seconds less, of the %.3g that a migration must gain in total",
			waited, without-m.Unserved, d.Inputs.MinGain)
	case matters(d.PredictedContentionDrop):
		return HelpNo, fmt.Sprintf("the forecast demand did not occur: for %s no VM would have waited much without the migration", within)
	}
	return HelpUnknown, fmt.Sprintf("it was a precaution for later; in the first %s no VM would have waited much without it", within)
}

// percentText keeps a decimal of a small share.
func percentText(share float64) string {
	if share = min(1, share); share < 0.0995 {
		return fmt.Sprintf("%.1f %%", 100*share)
	}
	return fmt.Sprintf("%.0f %%", 100*share)
}

// isForOtherResources reports whether a migration gains more by memory, disk or network than by CPU.
func (d *Decision) isForOtherResources() bool {
	return d.Evaluation != nil && 2*d.Evaluation.NonCPUGain > d.Evaluation.Gain
}

// judgeLoss judges a migration for memory, disk or network by the highest loss of any VM of the source.
func judgeLoss(before, after float64) (Help, string) {
	const noticeable = 0.05
	if max(before, after) < noticeable {
		return HelpUnknown, "it was to prevent contention for memory, disk or network, and none was measured before or after it"
	}
	text := fmt.Sprintf("VMs there lost up to %.0f %% of their time to memory, disk or network before it, and %.0f %% afterwards", 100*before, 100*after)
	if after < before/2 {
		return HelpYes, text
	}
	return HelpNo, text
}
