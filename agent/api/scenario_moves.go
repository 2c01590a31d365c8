package api

import (
	"fmt"
	"slices"

	"headroom/internal/names"
)

// LacksPlaces reports whether a what-if lacks capacity even with all hosts up. No failure is judged then.
func (c Capacity) LacksPlaces() bool {
	return slices.ContainsFunc(c.Unplaced, func(vm HomelessVM) bool { return !vm.IsBound })
}

// listSetAside names the guests that a what-if leaves out, because no capacity gives them a place.
func (c Capacity) listSetAside() (guests []string) {
	for _, vm := range c.Unplaced {
		if vm.IsBound {
			guests = append(guests, vm.Name)
		}
	}

	return guests
}

// ExplainScenario says what a what-if has done with the guests before it checked N+1.
func (c Capacity) ExplainScenario() (sentences []string) {
	if guests := c.listSetAside(); len(guests) > 0 && !c.LacksPlaces() {
		sentences = append(
			sentences,
			"All figures leave out "+names.ListFew(guests)+", which no remaining host may run.",
		)
	}

	if len(c.Assumed) > 0 {
		sentences = append(
			sentences,
			"It assumes that overloaded hosts are relieved by migrating "+names.ListFew(nameMigrations(c.Assumed))+".",
		)
	}

	return sentences
}

func nameMigrations(moves []PlanMove) (texts []string) {
	for _, m := range moves {
		for _, vm := range m.VMs {
			texts = append(texts, fmt.Sprintf("%s from %s to %s", vm.Name, m.From.Name, m.To.Name))
		}
	}

	return texts
}
