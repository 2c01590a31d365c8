package ui

import (
	"strings"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/order"
	"headroom/cmd/headroom/internal/words"
)

// modeSwitch shows the modes of the hosts, and offers the others to an operator.
type modeSwitch struct {
	Text  string
	Links []link
}

func newModeSwitch(c *api.Cluster, reach order.Reach) modeSwitch {
	hostsByMode := map[string]int{}
	for _, h := range c.Hosts {
		if h.Overview != nil {
			hostsByMode[h.Overview.Mode]++
		}
	}
	var parts []string
	var links []link
	for _, mode := range []string{"advise", "approve", "auto"} {
		count := hostsByMode[mode]
		if count > 0 {
			parts = append(parts, mode+" on "+words.Count(count, "host"))
		}
		if reach.IsRemote && (count == 0 || len(hostsByMode) > 1) {
			links = append(links, link{"Switch to " + mode + "…", orderLink(order.SetMode, order.Arguments{What: mode})})
		}
	}
	return modeSwitch{Text: strings.Join(parts, ", "), Links: links}
}
