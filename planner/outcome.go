package planner

import (
	"cmp"
	"fmt"
	"math"
	"time"
)

// Finding says how the prediction of a decision turned out. Findings are for people: the
// planner does not use them.
type Finding string

// The findings.
const (
	FoundAsPredicted Finding = "as-predicted" // the contention was as predicted
	FoundBetter      Finding = "better"       // the move avoided more contention than predicted
	FoundLess        Finding = "less"         // the move avoided less contention than predicted
	FoundNoEffect    Finding = "no-effect"    // there was contention, and the move avoided none
	FoundMissed      Finding = "missed"       // no VM moved, and there was more contention than predicted
	FoundFalseAlarm  Finding = "false-alarm"  // the predicted contention did not come
	FoundUnknown     Finding = "unknown"      // too little was measured
)

// Measurement is what was measured at the source within the horizon of a decision.
type Measurement struct {
	// Measured is false if samples are missing; Why says which.
	Measured bool   `json:"measured"`
	Why      string `json:"why,omitempty"`
	// Unserved is the demand for cores that the host could not serve. WithoutMove is the
	// same if the VM had stayed: the sum of Decision.UnservedIfStayed.
	Unserved    CoreSeconds `json:"unserved_core_s"`
	WithoutMove CoreSeconds `json:"without_move_core_s"`
	// Demand is that of the VMs that stayed, and MovedDemand the sum of Decision.DemandOfVM.
	Demand      CoreSeconds `json:"demand_core_s,omitempty"`
	MovedDemand CoreSeconds `json:"moved_demand_core_s,omitempty"`
	// Memory and Cores are what the host's VMs had and needed at the end.
	Memory MiB   `json:"memory_mib,omitempty"`
	Cores  Cores `json:"cores,omitempty"`
	// NonCPULoss is the highest of the VMs that were there at the end.
	NonCPULoss float64 `json:"non_cpu_loss,omitempty"`
	// HasLeft says that the VM was seen to be gone, and IsHere that it was on the host at the end.
	HasLeft bool `json:"has_left,omitempty"`
	IsHere  bool `json:"is_here,omitempty"`
	// IsRoomUsed says that the VM for which it made room has arrived.
	IsRoomUsed bool `json:"is_room_used,omitempty"`
}

// Outcome compares the prediction of a decision with what was measured.
type Outcome struct {
	DecisionID string  `json:"decision_id"`
	Finding    Finding `json:"finding"`
	Text       string  `json:"text"`
	// Predicted and Measured are the contention that the move avoided at the source, or the
	// contention there was if no VM moved.
	Predicted CoreSeconds `json:"predicted_core_s"`
	Measured  CoreSeconds `json:"measured_core_s"`
	// Help judges a move by its own purpose, and HelpText says what that rests on. Both are empty if no VM moved.
	Help     Help   `json:"help,omitempty"`
	HelpText string `json:"help_text,omitempty"`
}

// toleranceShare is how far a measurement may differ from the prediction, as a share of it.
const toleranceShare = 0.5

// UnservedIfStayed returns the demand that the source could not serve if the VM of the
// decision had stayed. staying is the measured demand of the other VMs, some time after the
// decision. That of the VM is the forecast, because it now runs elsewhere.
func (d *Decision) UnservedIfStayed(after time.Duration, staying Cores) Cores {
	if d.Need == nil {
		return 0
	}
	return max(0, staying+d.DemandOfVM(after)-d.Inputs.Usable.CPU)
}

// DemandOfVM returns the demand that was forecast for the VM of the decision, some time after it.
func (d *Decision) DemandOfVM(after time.Duration) Cores {
	if d.Need == nil {
		return 0
	}
	demand := d.Need.CPU
	if near := demand.Step * time.Duration(len(demand.Steps)); after >= near && d.Need.Far != nil {
		demand = d.Need.Far.CPU
	}
	expected := demand.Peak.Mean()
	if n := len(demand.Steps); n > 0 && demand.Step > 0 {
		expected = demand.Steps[min(int(after/demand.Step), n-1)].Mean()
	}
	return Cores(expected)
}

// EvaluateOutcome compares a decision with what was measured after it.
func EvaluateOutcome(d Decision, m Measurement) Outcome {
	out := Outcome{DecisionID: d.ID, Finding: FoundUnknown}
	if !m.Measured {
		out.Text = "not known: " + cmp.Or(m.Why, "nothing was measured")
		return out
	}
	within := roundDuration(d.Inputs.Horizon)
	if d.To == "" {
		out.Predicted = d.Inputs.Contention - d.Inputs.NonCPUContention // only demand for cores is measured
		out.Measured = m.Unserved
		out.Finding = d.classifyMeasurement(out.Predicted, out.Measured, FoundMissed, FoundFalseAlarm)
		out.Text = fmt.Sprintf("%s: no VM moved, and %.2f core-seconds of contention were measured in %s (expected: %.2f)",
			out.Finding, out.Measured, within, out.Predicted)
		return out
	}
	without := max(m.WithoutMove, m.Unserved) // one more VM would not have helped
	out.Predicted, out.Measured = d.PredictedContentionDrop, without-m.Unserved
	few := FoundLess
	switch {
	case without <= d.Inputs.MinGain:
		few = FoundFalseAlarm
	case out.Measured <= d.Inputs.MinGain:
		few = FoundNoEffect
	}
	out.Finding = d.classifyMeasurement(out.Predicted, out.Measured, FoundBetter, few)
	out.Text = fmt.Sprintf("%s: the migration avoided %.2f core-seconds of contention in %s (predicted: %.2f; "+
		"measured here: %.2f; estimated without the migration: %.2f)",
		out.Finding, out.Measured, within, out.Predicted, m.Unserved, without)
	out.Help, out.HelpText = d.judgeMove(&m)
	switch e := d.Evaluation; {
	case !d.IsJudgedByContention() || d.isForOtherResources():
		out.Text = fmt.Sprintf("%s: %s", helpWords[out.Help], out.HelpText)
	case e != nil && e.Gain > 2*out.Predicted:
		out.Text += fmt.Sprintf("; its gain of %.2f also counts what may come later or is less likely", e.Gain)
	}
	return out
}

// IsJudgedByContention reports whether the text of the decision's outcome is about contention. If not, it already says
// whether the migration helped.
func (d *Decision) IsJudgedByContention() bool { return d.describeDuty() == "" && !d.IsForEvenness() }

// classifyMeasurement returns more or less if the measurement differs from the prediction.
func (d *Decision) classifyMeasurement(predicted, measured CoreSeconds, more, less Finding) Finding {
	slack := max(min(d.Inputs.MinGain, leastMatter), CoreSeconds(toleranceShare*math.Abs(float64(predicted))))
	switch {
	case measured > predicted+slack && measured > d.Inputs.MinGain: // less is not worth a move
		return more
	case measured < predicted-slack:
		return less
	}
	return FoundAsPredicted
}
