package api

import (
	"fmt"
	"strings"
)

// The commands and the page say these things in the same words.

// Purpose says what the room is held for.
func (r Reservation) Purpose() string {
	switch r.Kind {
	case "slot":
		return "a new VM"
	case "vm":
		return "VM " + r.VM
	}
	return "the host"
}

// Summary says in one sentence whether the cluster can lose a host.
func (c Capacity) Summary() string {
	var needed []string
	for _, l := range c.Hosts {
		if !l.Fits {
			needed = append(needed, l.Name)
		}
	}
	switch {
	case len(c.Silent) > 0:
		return fmt.Sprintf("It is not known whether the cluster can lose a host: only %d of %d hosts have answered.", len(c.Hosts), len(c.Hosts)+len(c.Silent))
	case len(needed) == 0:
		return "The VMs fit without any one host."
	case len(needed) > 3:
		return fmt.Sprintf("The VMs do not fit if one of %d hosts is lost.", len(needed))
	}
	return "The VMs do not fit without " + strings.Join(needed, " or ") + "."
}

// DescribeScarcest says what runs out first.
func (l Loss) DescribeScarcest() string {
	if l.Share == nil {
		return l.Scarcest
	}
	return fmt.Sprintf("%s (%.0f %% of what is left)", l.Scarcest, 100**l.Share)
}

// Describe says what to expect.
func (w DrainWindow) Describe() string {
	contention := "no more contention"
	if w.ContentionCS >= 1 {
		contention = fmt.Sprintf("%.0f core-seconds of contention", w.ContentionCS)
	}
	return fmt.Sprintf("%s, and the fullest destination peaks at %.0f %%", contention, 100*w.PeakShare)
}
