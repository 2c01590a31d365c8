package config

import (
	"reflect"
	"slices"
	"strings"
)

// reloadable says which settings change without a restart: those of a whole section, or
// single ones. An agent reads them anew each time, and keeps no copy.
var reloadable = map[string]bool{
	"agent.mode": true, "agent.lock_mode": true, "agent.log_level": true, "events": true, "power": true,
	"planner": true,
	// The loop's ticker, the limits of the migration protocol and the choice of what is
	// forecast are made once.
	"planner.round": false, "planner.max_incoming": false,
	"planner.memory_overcommit": false, "planner.disk_bytes_per_s": false, "planner.network_bytes_per_s": false,
}

// NeedsRestart reports whether a change of a setting needs a restart of the agent. The
// key is dotted, as in "planner.high".
func NeedsRestart(key string) bool {
	if yes, listed := reloadable[key]; listed {
		return !yes
	}
	section, _, _ := strings.Cut(key, ".")
	return !reloadable[section]
}

// Reload takes over the settings of next that need no restart. It returns the keys of
// those that changed, and of the others that differ and wait for a restart.
func (c *Config) Reload(next Config) (changed, waiting []string) {
	to, from := reflect.ValueOf(c).Elem(), reflect.ValueOf(next)
	for i := range to.NumField() {
		section := to.Type().Field(i)
		if !section.IsExported() {
			continue
		}
		for j := range section.Type.NumField() {
			key := section.Tag.Get("toml") + "." + section.Type.Field(j).Tag.Get("toml")
			old, value := to.Field(i).Field(j), from.Field(i).Field(j)
			switch {
			case reflect.DeepEqual(old.Interface(), value.Interface()):
			case NeedsRestart(key):
				waiting = append(waiting, key)
			default:
				old.Set(value)
				changed = append(changed, key)
			}
		}
	}
	for _, key := range c.reloadBindingLimits(&next) {
		if !slices.Contains(changed, key) {
			changed = append(changed, key)
		}
	}
	return changed, waiting
}
