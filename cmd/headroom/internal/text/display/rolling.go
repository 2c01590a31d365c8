package display

import (
	"fmt"

	"headroom/agent/api"
)

// DescribeRolling returns the progress of a rolling maintenance on one line.
func DescribeRolling(run *api.Rolling) string {
	ended, current := 0, ""
	for _, h := range run.Hosts {
		switch h.Stage {
		case api.StagePending:
		case api.StageDone, api.StageSkipped:
			ended++
		default:
			current = fmt.Sprintf(", %s %s", h.Name, h.Stage)
		}
	}
	text := fmt.Sprintf("%s, by %s: %d of %s done%s", run.State, run.Operator, ended, Count(len(run.Hosts), "host"), current)
	if run.Note == "" {
		return text
	}
	return text + " (" + run.Note + ")"
}
