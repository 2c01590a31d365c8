package rules

import (
	"slices"
	"strings"
	"uuid"

	"headroom/agent/api"
	"headroom/internal/names"
)

// Roster names the guests that are defined in the cluster. It may leave out those that run on a host that answers.
type Roster struct {
	Names []string
	// IsComplete is false if a host or a name is not known.
	IsComplete bool
}

// NeedsRoster reports whether a rule gives the name of a guest that does not run.
func NeedsRoster(r api.CheckedRule) bool {
	if !r.NamesAbsentGuest {
		return false
	}

	// A UUID survives a change of the name, and those of guests that are off are not listed.
	_, err := uuid.Parse(r.Rule.Value)

	return err != nil
}

// MarkMissing tells the rules that name a guest which is off or out of reach from those that name none.
func (roster Roster) MarkMissing(checked []api.CheckedRule) {
	isDefined := map[string]bool{}
	for _, name := range roster.Names {
		isDefined[strings.ToLower(name)] = true
	}

	suggestions := maxSuggestions

	for i := range checked {
		switch r := &checked[i]; {
		case !NeedsRoster(*r):
		case isDefined[strings.ToLower(r.Rule.Value)]:
			r.State, r.Note = api.RuleHolds, r.Rule.Value+" does not run on any host that answers"
		case roster.IsComplete:
			r.IsMissing, r.Note = true, "no guest has this name"

			if suggestions--; suggestions >= 0 {
				others := slices.DeleteFunc(
					slices.Clone(roster.Names),
					func(name string) bool { return name == r.VMName },
				)
				r.Note += names.Suggest(r.Rule.Value, others)
			}
		}
	}
}
