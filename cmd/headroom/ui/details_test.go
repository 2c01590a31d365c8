package ui

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// live.js finds them again by their id.
func TestAllDetailsHaveAnID(t *testing.T) {
	paths, err := filepath.Glob("pages/*.html")
	if err != nil || len(paths) == 0 {
		t.Fatal("there are no pages:", err)
	}

	for _, path := range paths {
		page, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}

		for _, tag := range regexp.MustCompile(`<details[^>]*>`).FindAllString(string(page), -1) {
			if !strings.Contains(tag, ` id="`) {
				t.Errorf("%s: %s", path, tag)
			}
		}
	}
}
