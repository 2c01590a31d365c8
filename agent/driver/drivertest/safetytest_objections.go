package drivertest

import (
	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/internal/blocker"
)

// DescribeObjections returns the blocker and the findings of a guest: why an equal host would not take it by default.
func DescribeObjections(dom platform.Domain) string {
	text := dom.ExplainUnmovable()
	for _, claim := range dom.Hardware.Claims {
		if claim.Kind == safety.KindFinding {
			text += claim.Detail
		}
	}
	return text
}

// OnlyFailsOver reports whether a guest cannot migrate, although it could be restarted on another host.
func OnlyFailsOver(blockers blocker.List) bool {
	unmovable := blockers.KeepUnmovable()
	return len(unmovable) > 0 && !unmovable.PreventsFailover()
}
