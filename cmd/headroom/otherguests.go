package main

import (
	"fmt"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/agent/platform"
)

// describeOtherGuests returns a line for each guest that a drain does not move, with what to do about it.
func describeOtherGuests(others *api.OtherGuests) (lines []string) {
	if others == nil {
		return nil
	}
	for _, g := range slices.Concat(others.Running, others.ShutOff) {
		what := map[platform.GuestKind]string{platform.GuestContainer: "is a container and keeps running", platform.GuestShutOff: "is shut off and stays",
			platform.GuestUnseen: "is running, but is not managed by the agent"}[platform.GuestKind(g.Kind)]
		lines = append(lines, fmt.Sprintf("  %s %s: %s", g.Name, what, g.Advice))
	}

	isHeld := func(g api.OtherGuest) bool { return g.IsHeld }
	isFree := func(g api.OtherGuest) bool { return !g.IsHeld }
	switch {
	case !slices.ContainsFunc(others.ShutOff, isFree):
	case slices.ContainsFunc(others.ShutOff, isHeld):
		lines = append(lines, "  `headroom drain --offline` also moves the guests that are shut off and not held.")
	default:
		lines = append(lines, "  `headroom drain --offline` also moves the guests that are shut off.")
	}
	return lines
}

// nameRunningGuests returns an addition to a line about the VMs that are left, or "".
func nameRunningGuests(others *api.OtherGuests) string {
	const maxNames = 5
	if others == nil || len(others.Running) == 0 {
		return ""
	}
	var names []string
	for _, g := range others.Running[:min(maxNames, len(others.Running))] {
		names = append(names, g.Name)
	}
	if more := len(others.Running) - maxNames; more > 0 {
		names = append(names, fmt.Sprint(more, " more"))
	}
	return "; still running, and not moved by headroom: " + strings.Join(names, ", ")
}
