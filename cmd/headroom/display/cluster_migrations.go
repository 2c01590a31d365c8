package display

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/api"
	"headroom/internal/verdict"
)

// Entry is a migration that is planned, runs or has ended, as a line of a table.
type Entry struct {
	At                time.Time
	VM, From, To, Why string
	ID                string // of the VM
	// Decision explains the move, and DecidedBy is the host that has it. Both may be empty.
	Decision, DecidedBy string
	Effect              Verdict
	Migration           *api.Migration // nil: it is only planned
}

// ListMigrations lists the moves of all hosts, the latest first.
func ListMigrations(c *api.Cluster, now time.Time, most int) []Entry {
	var out []Entry
	for _, h := range c.Hosts {
		if h.Overview == nil {
			continue
		}
		for i := range h.Overview.Migrations {
			m := &h.Overview.Migrations[i]
			line := Entry{At: m.Started, VM: m.VMName, ID: m.VM, From: m.From, To: m.To, Why: DescribeCause(m, now),
				Effect: judgeMigrationEffect(*m, now), Migration: m}
			if m.DecisionID != "" && m.Why != "" {
				line.Decision, line.DecidedBy = m.DecisionID, h.Name
			}
			out = append(out, line)
		}
	}
	slices.SortStableFunc(out, func(a, b Entry) int { return b.At.Compare(a.At) })
	return out[:min(most, len(out))]
}

// DescribeCause says why a VM migrated. It is empty if the record does not tell.
func DescribeCause(m *api.Migration, now time.Time) string {
	why := verdict.DescribeMigrationCause(m)

	switch {
	case why != "":
		return why
	case m.Purpose != "" && m.Purpose != "contention": // the decision's reason says it
	case m.ContentionAt != nil && !m.ContentionAt.After(m.Started):
		return m.From + " was short of " + api.Resource(m.Resource).Describe()
	case m.ContentionAt != nil:
		return m.From + " would have run short of " + api.Resource(m.Resource).Describe() + " at " + Clock(*m.ContentionAt, now)
	case m.Purpose == "contention", strings.HasPrefix(m.Why, "moving "): // releases up to 0.3.0 stored no Purpose
		return m.From + " was at risk of overload"
	}
	return m.Why
}

// Verdict is a word on whether something helped, with what it rests on.
type Verdict struct {
	Kind         VerdictKind
	Word, Detail string
}

// VerdictKind selects the colour of a verdict.
type VerdictKind string

// The values are classes of the web page's style sheet.
const (
	Good  VerdictKind = "good"
	Bad   VerdictKind = "bad"
	Plain VerdictKind = "plain"
)

// judgeMigrationEffect says whether a migration helped.
func judgeMigrationEffect(m api.Migration, now time.Time) Verdict {
	switch {
	case m.Ended == nil:
		text := "in progress"
		if m.ProgressPercent != nil {
			text = fmt.Sprintf("%.0f %% of its memory is copied", *m.ProgressPercent)
		}
		if m.Method != "" {
			text = "it is shut off"
		}
		return Verdict{Plain, "moving", text}
	case m.Cancelled:
		_, operator, _ := strings.Cut(m.Reason, "cancelled ") // as in "the VM runs here: cancelled by alice"
		return Verdict{Plain, "cancelled", cmp.Or(operator, m.Reason)}
	case m.Outcome != "moved":
		return Verdict{Bad, "did not move", m.Reason}
	case m.Cause == "operator" && m.DecisionID == "": // else the operator has applied advice
		return Verdict{Plain, "moved", "at an operator's request"}
	case m.Cause == "other", m.Cause == "manager":
		return Verdict{Plain, "moved", "not by headroom"}
	case m.Effect == nil && now.Sub(*m.Ended) < longestMeasurement:
		return Verdict{Plain, "moved", "the effect is still being measured"}
	case m.Effect == nil:
		return Verdict{Plain, "not known", "nothing was measured"}
	}
	help, text := m.Effect.Help, m.Effect.HelpText
	if help == "" {
		help, text = judgeByFinding(m.From, m.Effect)
	}
	switch help {
	case "yes":
		return Verdict{Good, "yes", text}
	case "no":
		return Verdict{Bad, "no", text}
	}
	return Verdict{Plain, "not known", text}
}

const (
	// longestMeasurement is after how long an outcome no longer comes: the agent has restarted meanwhile.
	longestMeasurement = 2 * time.Hour
	// leastSaved is the least gain, in core-seconds, that counts where nothing else is known of a move.
	leastSaved = 10
)

// judgeByFinding judges the move of an agent that does not say whether it helped.
func judgeByFinding(from string, o *api.Outcome) (help, text string) {
	text = fmt.Sprintf("%s saved %.0f core-seconds of CPU wait; %.0f were predicted", from, max(0, o.Measured), o.Predicted)
	switch {
	case o.Finding == "unknown":
		return "unknown", o.Text
	case o.Finding == "no-effect", o.Finding == "false-alarm":
		return "no", text
	case o.Measured >= leastSaved:
		return "yes", text
	}
	return "unknown", text
}
