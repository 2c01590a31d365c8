package display

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"headroom/agent/api"
)

// usualClasses are the default classes of slots, the smallest first.
var usualClasses = []string{"small", "medium", "large", "xlarge"}

// FreeSlots says how many more VMs of each class a host could take. It lists the smallest class first.
// That is the one of which most fit.
func FreeSlots(free map[string]int) string {
	classes := slices.Sorted(maps.Keys(free))
	slices.SortStableFunc(classes, func(a, b string) int {
		return cmp.Or(free[b]-free[a], slices.Index(usualClasses, a)-slices.Index(usualClasses, b))
	})
	var parts []string
	for _, class := range classes {
		parts = append(parts, fmt.Sprintf("%s %d", class, free[class]))
	}
	return OrAbsent(strings.Join(parts, ", "))
}

// Slots is FreeSlots for the slots of an overview.
func Slots(slots []api.Slot) string {
	free := map[string]int{}
	for _, s := range slots {
		free[s.Class] = s.Free
	}
	return FreeSlots(free)
}
