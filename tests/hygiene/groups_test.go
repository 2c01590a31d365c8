package hygiene

import (
	"slices"
	"strings"
	"testing"
)

// groupImports has the directories of agent/internal, each with the others that it may import. All may import support.
var groupImports = map[string][]string{
	"support":       {},
	"cluster":       {},
	"resource":      {},
	"storagespace":  {"cluster"},
	"sharedstorage": {"resource"},
	"counters":      {},
	"recording":     {"resource"},
	"safety":        {},
	"rules":         {},
	"guestfindings": {"safety", "cluster"},
	"driver":        {"safety", "rules", "cluster", "sharedstorage", "recording", "counters"},
	"thishost":      {"cluster", "resource"},
	"health":        {"cluster", "storagespace"},
	"analysis":      {"cluster", "resource", "thishost", "driver"},
	"capacity":      {"safety", "cluster", "thishost", "storagespace"},
	"advice":        {"cluster", "thishost", "capacity"},
	"maintenance":   {"cluster", "thishost", "capacity", "driver"},
	"power":         {"cluster", "capacity", "maintenance"},
	"capacityapi":   {"cluster", "capacity", "maintenance"},
}

// findGroup returns "" for a package outside agent/internal.
func findGroup(importPath string) string {
	below, isInternal := strings.CutPrefix(importPath, module+"/agent/internal/")
	if !isInternal {
		return ""
	}
	group, _, _ := strings.Cut(below, "/")
	return group
}

func TestAgentGroupsAreLayered(t *testing.T) {
	for _, p := range loadImports(t) {
		group := findGroup(p.PkgPath)
		if group == "" {
			continue
		}
		allowed, isKnown := groupImports[group]
		if !isKnown {
			t.Errorf("%s is in no group: move it to one of those in docs/contributing/architecture.md", p.PkgPath)
		}
		for imported := range p.Imports {
			other := findGroup(imported)
			if other != "" && other != group && other != "support" && !slices.Contains(allowed, other) {
				t.Errorf("%s imports %s: group %s may only import support and %v", p.PkgPath, imported, group, allowed)
			}
		}
	}
}
