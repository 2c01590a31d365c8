package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestNoFlagValuePanics gives extreme values to each flag of the commands that work on a file
// alone. A panic ends the test. Each command must succeed without them, or they would prove nothing.
func TestNoFlagValuePanics(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	table := "time,web,db\n"
	for i := range 100 {
		table += fmt.Sprintf("%d,%d,1\n", 1_700_000_000+300*i, 1+i%3)
	}
	file := filepath.Join(dir, "demand.csv")
	if err := os.WriteFile(file, []byte(table), 0o600); err != nil {
		t.Fatal(err)
	}
	values := []string{"", "0", "-1", "1", "0.999", "1e300", "NaN", "Inf", "9223372036854775807", "1ns", "-5m", "100000d", "999999T", "\x00"}
	for _, args := range [][]string{{"backtest", file}, {"simulate", file, "--hosts=2x4c,64G"}} {
		help, _, _ := runHeadroom(t, args[0], "--help")
		if out, code, err := runHeadroom(t, args...); code != 0 {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
		_, flags, _ := strings.Cut(help, "\nFlags:\n")
		for line := range strings.Lines(flags) {
			flag, _, _ := strings.Cut(strings.TrimSpace(line), " ")
			if !strings.HasPrefix(flag, "--") || strings.HasPrefix(flag, "--prometheus") || flag == "--cluster" { // these ask others
				continue
			}
			for _, value := range values {
				if out, code, err := runHeadroom(t, append(args, flag+"="+value)...); code != 0 && err == nil {
					t.Errorf("%s %s=%q fails without a message: %s", args[0], flag, value, out)
				}
			}
		}
	}
}
