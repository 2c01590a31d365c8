package hygiene

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const resultsDir = "tests/bench/results"

// readHeadRow returns a value from the table with which a page of results begins.
func readHeadRow(t *testing.T, page, name string) string {
	t.Helper()
	pattern := regexp.MustCompile(`(?m)^\| ` + name + ` \| (.+) \|$`)
	row := pattern.FindStringSubmatch(readFile(t, filepath.Join(resultsDir, page)))
	if row == nil {
		t.Fatalf("%s has no row %q: run its benchmark again", page, name)
	}

	return row[1]
}

// listResultPages returns a set of file names.
func listResultPages(t *testing.T) map[string]bool {
	pages := map[string]bool{}

	for _, file := range findFiles(t, ".md") {
		if filepath.Dir(file) == resultsDir {
			pages[filepath.Base(file)] = true
		}
	}

	return pages
}

func TestResultsNameTheirVersionAndDate(t *testing.T) {
	for page := range listResultPages(t) {
		if strings.Contains(readHeadRow(t, page, "Version")+readHeadRow(t, page, "Date"), "unknown") {
			t.Errorf("%s is from an unknown version or date: run its benchmark in a clone", page)
		}
	}
}
