package runner

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"headroom/tests/bench/report"
)

func TestPageNamesTheCommitsOfEarlierRuns(t *testing.T) {
	cases := Cases[int]{File: filepath.Join(t.TempDir(), "cases.jsonl")}
	page := report.NewPage("Title", "Summary.", "make bench-test")
	const earlier = `{"Name":"a","Commit":"1234567","Result":1} {"Name":"b","Commit":"1234567","Result":2} {"Run":3600000000000}`
	if err := errors.Join(os.WriteFile(cases.File, []byte(earlier), 0o600), cases.Load(page), page.WriteFile(cases.File+".md")); err != nil {
		t.Fatal(err)
	}
	if cases.IsOpen("a") || !cases.IsOpen("c") {
		t.Error("only the case without a result should be open")
	}
	text, err := os.ReadFile(cases.File + ".md")
	for _, want := range []string{"| Commit | 1234567; " + page.Commit() + " |", "| Duration | 1h0m"} {
		if !strings.Contains(string(text), want) {
			t.Errorf("the page lacks %q: %v\n%s", want, err, text)
		}
	}
}
