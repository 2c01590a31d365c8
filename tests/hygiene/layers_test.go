package hygiene

import (
	"regexp"
	"strings"
	"testing"
)

const architecturePage = "docs/contributing/architecture.md"

var codeSpan = regexp.MustCompile("`([\\w/]+)`")

// readLayers returns the row of each directory in the architecture page's table, by import path.
func readLayers(t *testing.T) map[string]int {
	_, section, _ := strings.Cut(readFile(t, architecturePage), "\n## The agent\n")
	section, _, _ = strings.Cut(section, "\n## ")
	layers := map[string]int{}
	for row, line := range strings.Split(section, "\n") {
		if cells := strings.Split(line, "|"); len(cells) > 2 {
			for _, span := range codeSpan.FindAllStringSubmatch(cells[2], -1) {
				layers[module+"/agent/"+span[1]] = row
			}
		}
	}
	return layers
}

func TestArchitecturePageOrdersAllAgentPackages(t *testing.T) {
	layers := readLayers(t)
	isUsed := map[string]bool{}
	findRow := func(importPath string) int {
		for dir, row := range layers {
			if isWithin(importPath, dir) {
				isUsed[dir] = true
				return row
			}
		}
		return -1
	}
	for _, p := range loadImports(t) {
		if !strings.HasPrefix(p.PkgPath, module+"/agent/") {
			continue
		}
		row := findRow(p.PkgPath)
		if row < 0 {
			t.Errorf("%s is in no layer of %s", p.PkgPath, architecturePage)
			continue
		}
		for imported := range p.Imports {
			if findRow(imported) > row {
				t.Errorf("%s imports %s, which is further down in %s", p.PkgPath, imported, architecturePage)
			}
		}
	}
	for dir := range layers {
		if !isUsed[dir] {
			t.Errorf("%s lists %s, which has no package", architecturePage, dir)
		}
	}
}
