package api

import (
	"fmt"
	"time"

	"headroom/internal/units"
)

// StoredPeak is the hour of the stored history in which all VMs together needed most of a resource, or the present
// if they need more CPU now. The stored CPU demand of VMs with low priority does not count. Its figures
// are in cores for CPU, and in allocated MiB for memory.
type StoredPeak struct {
	Resource Resource  `json:"resource"` // cpu or memory
	At       time.Time `json:"at"`
	// Level includes Added, which is the CPU demand that a scenario adds.
	Level float64 `json:"level"`
	Added float64 `json:"added,omitempty"`
	// Capacity is what the hosts in question have together. For memory, it is less what a scenario adds.
	Capacity    float64 `json:"capacity"`
	HistoryDays int     `json:"history_days"`
	// MeanHours is set if the level is the mean of more than one hour, as in the statistics of Proxmox VE 8.
	MeanHours int `json:"mean_hours,omitempty"`
}

func (p StoredPeak) formatAmount(amount float64) string {
	if p.Resource == ResourceCPU {
		return fmt.Sprintf("%.1f cores", amount)
	}
	return units.FormatSize(amount)
}

// describe names the peak, without an article.
func (p StoredPeak) describe() string {
	load := "CPU demand"
	if p.Resource == ResourceMemory {
		load = "memory allocation"
	}
	if p.MeanHours > 0 {
		load = fmt.Sprintf("%d-hour mean of the %s", p.MeanHours, load)
	}
	figures := p.formatAmount(p.Level-p.Added) + " on " + p.At.Local().Format(time.DateOnly)
	if p.Added > 0 {
		figures += ", or " + p.formatAmount(p.Level) + " with this change"
	}
	return fmt.Sprintf("highest %s in %s (%s)", load, units.Count(p.HistoryDays, "day"), figures)
}

// explainPeaks says whether some peaks would fit in a situation.
func explainPeaks(peaks []StoredPeak, situation string) (sentences []string) {
	for _, p := range peaks {
		left := p.formatAmount(p.Capacity) + " left " + situation
		if p.Level > p.Capacity {
			sentences = append(sentences, "The "+p.describe()+" exceeds the "+left+".")
		} else {
			sentences = append(sentences, "The "+p.describe()+" is within the "+left+".")
		}
	}
	return sentences
}

const afterFailure = "after a host failure"

// ExplainRecords names the highest load of the stored history. It may be of guests that are gone, so it is no risk.
func (c Capacity) ExplainRecords() []string {
	return explainPeaks(c.Peaks, afterFailure)
}

// ExplainRecords is Capacity.ExplainRecords for the hosts that remain.
func (p DrainPlan) ExplainRecords() []string { return explainPeaks(p.Peaks, "during the drain") }

// ExplainComeback names the guests that are off if they would break N+1, and after any scenario that keeps it.
func (c Capacity) ExplainComeback() []string {
	if c.Comeback.IsShort() || c.Scenario != nil && c.HasFailover() {
		return c.Comeback.explainFit(afterFailure)
	}
	return nil
}
