package judge

import "strings"

// RecoveryVerdict is what headroom says about the failure of one node.
type RecoveryVerdict string

// The verdicts.
const (
	PlainlyOK RecoveryVerdict = "plainly OK"
	Warned    RecoveryVerdict = "warning about HA"
	Unknown   RecoveryVerdict = "unknown"
	Denied    RecoveryVerdict = "guests do not fit"
)

// Recoveries counts the failed nodes of one verdict, and those after which a guest was down.
type Recoveries struct{ All, Harmful int }

// CheckRecovery judges a verdict by the guests that are down after the node has failed. mayHarm is true if any choice of HA leaves one down.
func (j *Judge) CheckRecovery(node string, verdict RecoveryVerdict, casualties []string, mayHarm bool) {
	count := j.Recoveries[verdict]
	count.All++
	if len(casualties) > 0 {
		count.Harmful++
	}
	j.Recoveries[verdict] = count

	switch {
	case verdict == PlainlyOK && len(casualties) > 0:
		j.Report(WrongRecovery, "the failure of %s is called OK, but costs %s", node, strings.Join(casualties, ", "))
	case (verdict == Warned || verdict == Unknown) && !mayHarm && len(casualties) == 0:
		j.Report(NeedlessWarning, "no choice of HA leaves a guest of %s down", node)
	}
}
