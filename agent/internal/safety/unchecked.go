package safety

import (
	"fmt"
	"slices"

	"headroom/planner"
)

// ReadUnchecked bounds what a destination says that it has not checked. An earlier release does not set checksAccess.
func ReadUnchecked(need *planner.Need, checksAccess bool, reported []string) (unchecked []string) {
	const maxWarnings, maxLength = 4, 300
	isNetworkDisk := func(c planner.Claim) bool { return c.Kind == KindNetworkDisk }
	if !checksAccess && slices.ContainsFunc(need.Hardware.Claims, isNetworkDisk) {
		return []string{"network disks are not checked: upgrade headroom there"}
	}
	for _, text := range reported[:min(len(reported), maxWarnings)] {
		unchecked = append(unchecked, fmt.Sprintf("%.*s", maxLength, text))
	}
	return unchecked
}
