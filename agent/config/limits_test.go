package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestWrittenLimitBinds(t *testing.T) {
	const old = "pressure_rounds = 3\nwindow_rounds = 5\nresidual_share = 0.1\nurgent_factor = 5\n"
	for _, c := range []struct {
		name, text string
		binding    []string
		warns      bool
	}{
		{"nothing written", "", nil, false},
		{"written with its default", "cooldown = \"30m\"\nhigh = 0.85\n", []string{"high", "cooldown"}, false},
		{"the time limit of a drain", "max_copy_time = \"30m\"\n", []string{"max_copy_time"}, false},
		{"beside one key without effect", "cooldown = \"30m\"\nurgent_factor = 5\n", []string{"cooldown"}, false},
		{"in an old installed file", old + "cooldown = \"30m\"\n", nil, true},
	} {
		cfg, err := Parse("headroom.toml", []byte("[planner]\n"+c.text))
		if err != nil {
			t.Fatal(err)
		}
		warnings := fmt.Sprint(cfg.Warnings())
		if !slices.Equal(cfg.BindingLimits(), c.binding) || strings.Contains(warnings, "these limits are disabled") != c.warns {
			t.Errorf("%s: %v bind, want %v; warnings: %s", c.name, cfg.BindingLimits(), c.binding, warnings)
		}
		running := Default()
		if changed, _ := running.Reload(cfg); !slices.Equal(running.BindingLimits(), c.binding) || len(changed) != len(c.binding) {
			t.Errorf("%s: a reload changes %v, and then %v bind", c.name, changed, running.BindingLimits())
		}
	}
}

func TestUnknownStrategyIsRefused(t *testing.T) {
	for _, value := range []string{`""`, `"even"`} {
		if _, err := Parse("headroom.toml", []byte("[planner]\nstrategy = "+value)); err == nil || !strings.Contains(err.Error(), "relieve") {
			t.Errorf("%s: %v", value, err)
		}
	}
}
