package managed

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/agent/internal/rules"
	"headroom/agent/platform"
)

// ReadRules gives a VM the rules that its owner wrote in the manager, by where they stand there, such
// as the key of a setting. A VM with a rule that is not understood does not move.
func ReadRules(dom *platform.Domain, written map[string][]api.Rule) {
	for _, place := range slices.Sorted(maps.Keys(written)) {
		next := dom.Metadata.Clone()
		if err := rules.Change(&next, api.RuleChange{Add: written[place]}); err != nil {
			RefuseRule(dom, place, strings.TrimPrefix(err.Error(), api.ErrInvalid.Error()+": "))
			return
		}
		rules.NoteOrigin(dom, &next, place)
		dom.Metadata = next
	}
}

// RefuseRule keeps a VM on its host because of a rule that is not understood.
func RefuseRule(dom *platform.Domain, place, why string) {
	dom.Metadata.RulesProblem = fmt.Sprintf("%.80s: %s", place, why)
	dom.Block("a rule is not understood: " + dom.Metadata.RulesProblem)
}
