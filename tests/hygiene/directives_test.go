package hygiene

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// labPackage has no default group: a test there must not run beside others by accident, nor alone without a reason.
const labPackage = "tests/e2e"

// anyPackage is the directory of a group that all packages but that one may use.
const anyPackage = "."

var (
	// groupedTest matches a test, a directive, or both.
	groupedTest = regexp.MustCompile(`(?m)^(?://ci:(.*)\n)?(?:func (Test\w+)\(\w+ \*testing\.T\))?`)
	groupUse    = regexp.MustCompile(`\$\(match_group (\w+) ([\w/.]+)\)`)
)

// TestDirectivesNameGroupsOfCI keeps .ci/test and the //ci: directives of the tests in step.
func TestDirectivesNameGroupsOfCI(t *testing.T) {
	groups := map[string][]string{labPackage: {"measured"}}
	for _, use := range groupUse.FindAllStringSubmatch(readFile(t, ".ci/test"), -1) {
		groups[use[2]] = append(groups[use[2]], use[1])
	}

	used := map[string][]string{}
	for _, file := range findFiles(t, ".go") {
		dir, text := filepath.Dir(file), readFile(t, file)
		if dir != labPackage && !strings.Contains(text, "\n//ci:") {
			continue
		}

		allowed := groups[dir]
		if dir != labPackage {
			allowed = slices.Concat(allowed, groups[anyPackage])
		}

		for _, match := range groupedTest.FindAllStringSubmatch(text, -1) {
			group, test := match[1], match[2]
			used[dir] = append(used[dir], group)
			used[anyPackage] = append(used[anyPackage], group)

			needsGroup := group != "" || test != "" && dir == labPackage
			if needsGroup && (test == "" || !slices.Contains(allowed, group)) {
				t.Errorf("%s: %q has the group %q: put //ci:GROUP directly above a test, with one of %v", file, test, group, allowed)
			}
		}
	}

	for dir, names := range groups {
		for _, group := range names {
			if !slices.Contains(used[dir], group) {
				t.Errorf("no test of %s is in the group %s: remove the group from .ci/test", dir, group)
			}
		}
	}
}
