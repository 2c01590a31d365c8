package rulekind

import "slices"

// listEffects has the effect of each List.
var listEffects = indexEffects()

func indexEffects() (effects [listCount]Effect) {
	for _, kind := range Table {
		for _, level := range kind.Levels {
			if kind.Subject == VMs {
				effects[level.List] = level.Effect
			}
		}
	}
	return effects
}

// Select returns the VMs and groups that the rules with an effect name. The result must not be changed.
func (l Lists) Select(effect Effect) (names []string) {
	for i, list := range &l {
		switch {
		case listEffects[i] != effect:
		case len(names) == 0:
			names = *list
		default:
			names = slices.Concat(names, *list)
		}
	}
	return names
}

// Count returns the number of rules in all lists.
func (l Lists) Count() (count int) {
	for _, list := range &l {
		count += len(*list)
	}
	return count
}

// CountLongest returns the length of the longest list.
func (l Lists) CountLongest() (count int) {
	for _, list := range &l {
		count = max(count, len(*list))
	}
	return count
}

// Assign sets all lists to those of another VM, and shares their memory.
func (l Lists) Assign(from Lists) {
	for i, list := range &l {
		*list = *from[i]
	}
}

// Update replaces each list with the result of a function.
func (l Lists) Update(change func([]string) []string) {
	for _, list := range &l {
		*list = change(*list)
	}
}

// DropMandatory empties the lists of the rules that must hold.
func (l Lists) DropMandatory() {
	for i, list := range &l {
		if listEffects[i].IsMandatory() {
			*list = nil
		}
	}
}
