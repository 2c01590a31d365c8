package proxmox

import (
	"slices"
	"strings"
	"testing"
)

// Six VMs fill h1 beyond the mock's ballooning-target of 70 %, and not to the default of 80 %.
func TestDryRunNamesNodesThatWouldInflateBalloons(t *testing.T) {
	nodes := slices.Clone(equalNodes[:2])
	nodes[1].MemoryMiB = 70 << 10

	for name, c := range map[string]struct {
		count    int
		config   object
		inflates bool
	}{
		"above the target": {6, object{"balloon": 2048}, true},
		"below the target": {5, object{"balloon": 2048}, false},
		"no minimum":       {6, object{}, false},
		"no shares":        {6, object{"balloon": 2048, "shares": 0}, false},
	} {
		simulate(t, nodes, func(s *simulation) {
			s.startVMsWith(slices.Repeat([]object{c.config}, c.count)...)

			plan := s.previewFirstNode()
			text := strings.Join(plan.Explain(), " ")
			if !plan.Fits || strings.Contains(text, "Balloons would inflate on h1") != c.inflates {
				t.Errorf("%s: %s", name, text)
			}
		})
	}
}
