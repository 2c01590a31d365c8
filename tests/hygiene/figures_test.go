package hygiene

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

const benchmarkSummary = "docs/benchmarks/README.md"

var (
	// citedFigure is a reference link whose text is a number: [0.79][label].
	citedFigure = regexp.MustCompile(`\[(` + numberPattern + `)\]\[([a-z0-9-]+)\]`)
	// figureSource defines a label: [label]: PAGE#SECTION "LOCATION".
	figureSource = regexp.MustCompile(`(?m)^\[([a-z0-9-]+)\]: (\S+)#(\S+) "(.+)"$`)
	// bareFigure is a number that looks like a measurement: it is bold or a link, fills a cell, or has decimals or a unit.
	bareFigure = regexp.MustCompile(`\*\*[0-9]|\| ?[0-9,]+ ?\||\[[0-9,]+\]|[0-9]\.[0-9]|[0-9] ?(%|([nµm]?s|times|MiB|GB)\b)`)

	versionNumber = regexp.MustCompile(`(Linux|[Rr]elease) [0-9.]+`)
)

// TestFiguresAreThoseOfTheResults compares each cited figure with the very cell or sentence that it links to.
func TestFiguresAreThoseOfTheResults(t *testing.T) {
	for _, page := range findFiles(t, ".md") {
		readResults := func(link string) string { return readFile(t, filepath.Join(filepath.Dir(page), link)) }
		if err := checkFigures(withoutFences(readFile(t, page)), readResults); err != nil {
			t.Errorf("%s:\n%v", page, err)
		}
	}
}

func checkFigures(page string, readResults func(link string) string) (errs error) {
	measured := map[string]string{}
	for _, source := range figureSource.FindAllStringSubmatch(page, -1) {
		label, link, anchor, location := source[1], source[2], source[3], source[4]
		value, err := findFigure(findSection(readResults(link), anchor), location)
		if err != nil {
			errs = errors.Join(errs, fmt.Errorf("[%s]: %s#%s: %w", label, link, anchor, err))
		}
		if !strings.Contains(page, "]["+label+"]") {
			errs = errors.Join(errs, fmt.Errorf("[%s] is not used", label))
		}
		if _, isDefined := measured[label]; isDefined {
			errs = errors.Join(errs, fmt.Errorf("[%s] is defined twice", label))
		}
		measured[label] = value
	}
	for _, figure := range citedFigure.FindAllStringSubmatch(page, -1) {
		if value := measured[figure[2]]; !isRoundedFrom(figure[1], value) {
			errs = errors.Join(errs, fmt.Errorf("%s: the result is %q", figure[0], value))
		}
	}
	return errs
}

// isRoundedFrom accepts no rounding that changes a figure by more than 5 %.
func isRoundedFrom(cited, measured string) bool {
	ours, errOurs := strconv.ParseFloat(strings.ReplaceAll(cited, ",", ""), 64)
	theirs, errTheirs := strconv.ParseFloat(strings.ReplaceAll(measured, ",", ""), 64)
	_, decimals, _ := strings.Cut(cited, ".")
	halfUnit := 0.50001 * math.Pow10(-len(decimals))
	return errOurs == nil && errTheirs == nil && math.Abs(ours-theirs) <= min(halfUnit, 0.05*math.Abs(theirs))
}

func TestForeignFiguresAreReported(t *testing.T) {
	const results = `
## Loss

Of 12 sites, 3 were held out.

| set | ratio | lost |
| --- | --: | --: |
| fast | 0.534 (0.47 to 0.65) | 1,204 |
| slow | 0.33 | 0.2 |
| disks | 1 | 2 |
| disks | 1 | 3 |

## Migrations

| set | ratio |
| --- | --: |
| fast | 0.70 |
`
	for _, c := range []struct {
		figure, location string
		isOwn            bool
	}{
		{"0.53", "fast | ratio", true}, {"0.65", "fast | ratio | 3", true}, {"1204", "fast | lost", true}, {"3", "… were held out", true},
		{"0.54", "fast | ratio", false}, {"0.47", "fast | ratio", false}, {"0.33", "fast | ratio", false}, {"0.70", "fast | ratio", false},
		{"0", "slow | lost", false}, {"12", "… were held out", false}, {"0.33", "slow | ratio | 2", false}, {"0.33", "gone | ratio", false},
		{"12", "…", false}, {"1", "fast | ratio", false}, {"2", "disks | lost", false}, {"5", "disks | lost | sum", true},
	} {
		page := fmt.Sprintf("[%s][a]\n\n[a]: results.md#loss %q", c.figure, c.location)
		if err := checkFigures(page, func(string) string { return results }); (err == nil) != c.isOwn {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// TestMeasurementsAreCited leaves out the table of methods, which has the sizes and thresholds of the experiments.
func TestMeasurementsAreCited(t *testing.T) {
	summary := readFile(t, benchmarkSummary)
	for page, text := range map[string]string{
		benchmarkSummary: strings.Replace(summary, findSection(summary, "method"), "", 1),
		"README.md":      findSection(readFile(t, "README.md"), "measurements"),
	} {
		if !citedFigure.MatchString(text) {
			t.Errorf("%s cites no figure", page)
		}
		for line := range strings.Lines(figureSource.ReplaceAllString(text, "")) {
			uncited := versionNumber.ReplaceAllString(citedFigure.ReplaceAllString(line, ""), "")
			if bare := bareFigure.FindString(uncited); bare != "" {
				t.Errorf("%s: %q does not link to its result, as tests/bench/README.md describes: %s", page, bare, line)
			}
		}
	}
}
