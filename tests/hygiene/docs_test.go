package hygiene

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../.."

var (
	linkPattern    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	headingPattern = regexp.MustCompile(`(?m)^#+ +(.+)$`)
	fencePattern   = regexp.MustCompile("(?ms)^```.*?^```$")
	notInAnchor    = regexp.MustCompile(`[^\p{L}\p{N}_ -]`)
)

// TestLinks follows every relative link and anchor in the Markdown files.
func TestLinks(t *testing.T) {
	for _, file := range findFiles(t, ".md") {
		for _, m := range linkPattern.FindAllStringSubmatch(withoutFences(readFile(t, file)), -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			path, anchor, _ := strings.Cut(m[1], "#")
			target := file
			if path != "" {
				target = filepath.Join(filepath.Dir(file), path)
			}
			if _, err := os.Stat(filepath.Join(root, target)); err != nil {
				t.Errorf("%s links to %s, which does not exist", file, m[1])
			} else if anchor != "" && !slices.Contains(anchors(readFile(t, target)), anchor) {
				t.Errorf("%s links to %s, which has no such heading", file, m[1])
			}
		}
	}
}

var pathPattern = regexp.MustCompile("`((?:agent|bpf|cmd|docs|mesh|packaging|planner|predict|tests)/[a-zA-Z0-9_./-]*)`")

// TestPathsExist looks for the files and folders that the docs name. NAME stands for a
// file that the reader is to write.
func TestPathsExist(t *testing.T) {
	for _, file := range findFiles(t, ".md") {
		for _, m := range pathPattern.FindAllStringSubmatch(readFile(t, file), -1) {
			if _, err := os.Stat(filepath.Join(root, m[1])); err != nil && !strings.Contains(m[1], "NAME") {
				t.Errorf("%s names %s, which does not exist", file, m[1])
			}
		}
	}
}

// TestSettingsExist looks for the settings that the docs name, such as
// `planner.high`, in the annotated example.
func TestSettingsExist(t *testing.T) {
	settings := map[string]bool{}
	section := ""
	for _, line := range strings.Split(readFile(t, "packaging/headroom.toml")+readFile(t, "packaging/planner-more.toml"), "\n") {
		if m := sectionPattern.FindStringSubmatch(line); m != nil {
			section = m[1]
		} else if m := settingPattern.FindStringSubmatch(line); m != nil {
			settings[section+"."+m[1]] = true
		}
	}
	pattern := regexp.MustCompile("`((?:agent|libvirt|sampling|forecast|history|slots|planner|migration|mesh|metrics|events)\\.[a-z0-9_]+)")
	for _, file := range findFiles(t, ".md") {
		for _, m := range pattern.FindAllStringSubmatch(readFile(t, file), -1) {
			if !settings[m[1]] {
				t.Errorf("%s names the setting %s, which does not exist", file, m[1])
			}
		}
	}
}

// anchors returns the names that GitHub gives to the headings of a page.
func anchors(text string) []string {
	var out []string
	for _, m := range headingPattern.FindAllStringSubmatch(withoutFences(text), -1) {
		out = append(out, strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return out
}

// withoutFences removes the blocks of code, whose lines are no headings or links.
func withoutFences(text string) string { return fencePattern.ReplaceAllString(text, "") }

// TestTroubleshootingQuotesTheProgram looks for each message of the guide in the
// source: a message that was reworded cannot be found in the guide any more.
func TestTroubleshootingQuotesTheProgram(t *testing.T) {
	var source strings.Builder
	for _, file := range findFiles(t, ".go") {
		if !strings.HasSuffix(file, "_test.go") {
			source.WriteString(readFile(t, file))
		}
	}
	printed := strings.ReplaceAll(source.String(), `\"`, `"`)
	checkQuotedMessages(t, "docs/guide/troubleshoot.md", printed)
	checkQuotedMessages(t, "docs/reference/messages.md", printed)
}

func checkQuotedMessages(t *testing.T, page, printed string) {
	t.Helper()
	quoted := 0
	for _, line := range strings.Split(readFile(t, page), "\n") {
		message, ok := strings.CutPrefix(line, "| `")
		if !ok {
			continue
		}
		message, _, _ = strings.Cut(message, "`")
		quoted++
		for _, part := range strings.Split(message, "…") { // stands for what differs
			if !strings.Contains(printed, strings.TrimSpace(part)) {
				t.Errorf("%s quotes %q, which the program does not print", page, part)
			}
		}
	}
	if quoted == 0 {
		t.Errorf("%s quotes no message", page)
	}
}

func readFile(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, file))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// findFiles lists the files of the repository with an extension, relative to its root.
func findFiles(t *testing.T, extension string) []string {
	t.Helper()
	var out []string
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != root && (strings.HasPrefix(d.Name(), ".") || d.Name() == "bin" || d.Name() == "dist"):
			return filepath.SkipDir
		case filepath.Ext(path) == extension:
			file, err := filepath.Rel(root, path)
			out = append(out, file)
			return err
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}
