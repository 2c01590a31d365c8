package report

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPageHasHeadAndSections(t *testing.T) {
	p := NewPage("Title", "What is measured.", "make bench-x")
	p.AddSection("First", "Smaller is better.", "| a |\n| --- |\n| 1 |\n\n")
	file := filepath.Join(t.TempDir(), "benchmarks", "page.md")
	if err := p.WriteFile(file); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	text := string(b)
	for _, want := range []string{"Do not edit", "\n# Title\n\nWhat is measured.\n", "| Date | 20", "| Version | ", "| Commit | ",
		"| Command | `make bench-x` |",
		" CPUs", "| Kernel | Linux ", "\n## First\n\nSmaller is better.\n\n| a |\n| --- |\n| 1 |\n"} {
		if !strings.Contains(text, want) {
			t.Errorf("the page lacks %q:\n%s", want, text)
		}
	}
	if strings.HasSuffix(text, "\n\n") {
		t.Error("the page ends with an empty line")
	}
}

func TestCPUModel(t *testing.T) {
	if got := cpuModel("processor\t: 0\nmodel name\t: AMD EPYC 7000: x\n"); got != "AMD EPYC 7000: x" {
		t.Errorf("got %q", got)
	}
	if got := cpuModel("processor\t: 0\n"); !strings.HasPrefix(got, "unknown") {
		t.Errorf("without a model: %q", got)
	}
}
