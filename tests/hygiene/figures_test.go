package hygiene

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	resultsLink = regexp.MustCompile(`\[Results\]\(([^)]+)\)`)
	boldFigure  = regexp.MustCompile(`\*\*([0-9.]+)\*\*`)
	anyFigure   = regexp.MustCompile(`[0-9]+(\.[0-9]+)?`)
)

// TestFiguresAreCurrent looks for each bold figure of the page in the results that its section links to. So
// whoever runs a benchmark again learns which figures to replace.
func TestFiguresAreCurrent(t *testing.T) {
	const page = "docs/benchmarks/README.md"
	found := 0
	for section := range strings.SplitSeq(readFile(t, page), "\n## ") {
		var measured []string
		if link := resultsLink.FindStringSubmatch(section); link != nil {
			measured = anyFigure.FindAllString(readFile(t, filepath.Join(filepath.Dir(page), link[1])), -1)
		}
		title, _, _ := strings.Cut(section, "\n")
		for _, figure := range boldFigure.FindAllStringSubmatch(section, -1) {
			found++
			if !slices.Contains(measured, figure[1]) {
				t.Errorf("%s, section %q: %s is not in the results", page, title, figure[1])
			}
		}
	}
	if found == 0 {
		t.Errorf("%s has no figure in bold", page)
	}
}
