package hygiene

import (
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"headroom/tests/testutil/require"
)

var (
	// inlineLink is [TEXT](PATH), with an optional anchor and title.
	inlineLink = regexp.MustCompile(`\[([^\[\]]*)\]\(([^)#\s]+)[^)]*\)`)
	// linkDefinition is [LABEL]: PATH, with the same.
	linkDefinition = regexp.MustCompile(`(?m)^ *\[[^\]]+\]: +([^#\s]+)`)

	// numberInText matches "about 1 GB", but not "N+1".
	numberInText = regexp.MustCompile(`(^|\s)[0-9]`)
)

// resultLink is a link to a page of results.
type resultLink struct {
	page string
	// text is empty in the definition of a reference link.
	text string
}

func findResultLinks(file, markdown string) (links []resultLink) {
	addLink := func(path, text string) {
		target := filepath.Join(filepath.Dir(file), path)
		if filepath.Dir(target) == resultsDir && !strings.Contains(path, ":") {
			links = append(links, resultLink{page: filepath.Base(target), text: text})
		}
	}

	markdown = withoutFences(markdown)
	for _, match := range inlineLink.FindAllStringSubmatch(markdown, -1) {
		addLink(match[2], match[1])
	}

	for _, match := range linkDefinition.FindAllStringSubmatch(markdown, -1) {
		addLink(match[1], "")
	}

	return links
}

func TestEachFormOfALinkToResultsIsFound(t *testing.T) {
	const markdown = `
[In words](../tests/bench/results/a.md), [1 GB](../tests/bench/results/b.md#disk "title"), [other](guide/c.md).

[figure]: ../tests/bench/results/d.md#loss "fast | ratio"
[plain]: ../tests/bench/results/e.md
`

	got := findResultLinks("docs/README.md", markdown)

	want := []resultLink{{"a.md", "In words"}, {"b.md", "1 GB"}, {"d.md", ""}, {"e.md", ""}}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestLinksToResultsLeadToMeasuredPages(t *testing.T) {
	pages := listResultPages(t)

	for _, file := range findFiles(t, ".md") {
		for _, link := range findResultLinks(file, readFile(t, file)) {
			if !pages[link.page] {
				t.Errorf("%s links to %s, which is no page of results", file, link.page)
			}

			if numberInText.MatchString(link.text) {
				t.Errorf("%s: no test can check %q: quote it as tests/bench/README.md describes", file, link.text)
			}
		}
	}
}

func TestResultsOfAReleaseAreLinked(t *testing.T) {
	require.Asked(t, require.History)

	unlinked := listResultPages(t)

	for _, file := range findFiles(t, ".md") {
		if filepath.Dir(file) == resultsDir {
			continue
		}

		for _, link := range findResultLinks(file, readFile(t, file)) {
			delete(unlinked, link.page)
		}
	}

	for _, page := range slices.Sorted(maps.Keys(unlinked)) {
		t.Errorf("no page links to %s: quote it, or remove its benchmark", page)
	}
}
