package proxmox

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"headroom/agent/internal/cluster/cephstate"
)

type cephPool struct {
	Name    word   `json:"pool_name"`
	Size    number `json:"size"`
	MinSize number `json:"min_size"`
	Rule    word   `json:"crush_rule_name"`
}

// checkPools names a pool that may fall below its min_size without some OSDs, each of which is safe to stop by itself.
// It assumes the worst placement that the pool's CRUSH rule allows.
func (c cephAPI) checkPools(ctx context.Context, base string, osds []cephstate.Daemon) (string, error) {
	pools, err := getFromCeph[[]cephPool](ctx, c.m, base+"/pool")
	if err != nil {
		return "", err
	}
	crushMap, err := getFromCeph[string](ctx, c.m, base+"/crush")
	if err != nil {
		return "", err
	}
	rules := parseCrushRules(crushMap)
	osdsByHost := map[string]int{}
	for _, osd := range osds {
		osdsByHost[osd.Host]++
	}
	for _, pool := range pools {
		size, needed := int(pool.Size), int(pool.MinSize)
		if size == needed { // it has no data on them, or Ceph would have refused a single one
			continue
		}
		perHost := countCopiesPerHost(rules[string(pool.Rule)], size)
		lost := 0
		for _, count := range osdsByHost {
			lost += min(count, perHost)
		}
		if size-lost < needed {
			return fmt.Sprintf("pool %s could lose %d of its %d copies, and needs %d", pool.Name, min(lost, size), size, needed), nil
		}
	}
	return "", nil
}

var (
	crushRule  = regexp.MustCompile(`(?m)^rule (\S+) \{([^}]*)\}`)
	chooseStep = regexp.MustCompile(`step choose\w* (?:firstn |indep )?(-?\d{1,4}) type (\S+)`)
)

// parseCrushRules returns the bodies of the rules in a decompiled CRUSH map, by name.
func parseCrushRules(crushMap string) map[string]string {
	rules := map[string]string{}
	for _, match := range crushRule.FindAllStringSubmatch(crushMap, -1) {
		rules[match[1]] = match[2]
	}
	return rules
}

// countCopiesPerHost returns how many of a pool's copies a rule may put on one host: all, if it is not understood.
func countCopiesPerHost(rule string, size int) (copies int) {
	for part := range strings.SplitSeq(rule, "step emit") {
		steps := chooseStep.FindAllStringSubmatch(part, -1)
		if len(steps) == 0 {
			continue
		}
		last := steps[len(steps)-1]
		count, _ := strconv.Atoi(last[1]) // the pattern matches only numbers
		switch failureDomain := last[2]; {
		case failureDomain != "osd":
			copies++
		case count > 0:
			copies += count
		default:
			copies += size + count
		}
	}
	if copies <= 0 {
		return size
	}
	return min(copies, size)
}
