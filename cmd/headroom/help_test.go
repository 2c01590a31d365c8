package main

import (
	"strings"
	"testing"
)

func TestFirstHelpFitsOneScreen(t *testing.T) {
	for _, args := range [][]string{{"--help"}, {"help"}} {
		out, _, err := runHeadroom(t, args...)
		isShort := strings.Count(out, "\n") <= 30 && !strings.Contains(out, "\n  offers ")
		if err != nil || !isShort || !strings.Contains(out, "\n  install ") || !strings.Contains(out, "headroom help --all") {
			t.Errorf("%v: %v\n%s", args, err, out)
		}
	}

	for _, args := range [][]string{{"help", "--all"}, {"help", "offers"}, {"__complete", "off"}} {
		if out, _, err := runHeadroom(t, args...); err != nil || !strings.Contains(out, "offers") {
			t.Errorf("%v: %v\n%s", args, err, out)
		}
	}
}
