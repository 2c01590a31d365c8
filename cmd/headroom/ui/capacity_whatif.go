package ui

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"headroom/agent/api"
	"headroom/internal/shell"
)

// readScenario reads the what-if form, which has the parameters of the API but takes memory in GiB.
func readScenario(form url.Values) (api.Scenario, error) {
	form = maps.Clone(form)
	form.Set("vm_like", strings.TrimSpace(form.Get("vm_like")))

	// A description without a number adds one, but the number 0 adds none.
	for number, descriptions := range map[string][]string{"add_vms": {"vm_like"}, "add_hosts": {"host_like", "host_cores", "host_gib"}} {
		if form.Get(number) == "0" {
			maps.DeleteFunc(form, func(name string, _ []string) bool { return slices.Contains(descriptions, name) })
		}
	}

	if text := form.Get("host_gib"); text != "" {
		gib, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return api.Scenario{}, errors.New("give the memory of a host as a number of GiB")
		}

		form.Set("host_memory_mib", strconv.FormatFloat(1024*gib, 'f', -1, 64))
	}

	return api.ParseScenario(form)
}

// IsRemoved reports whether the what-if form leaves a host out.
func (b capacityBody) IsRemoved(host string) bool { return slices.Contains(b.Form["without"], host) }

// formatWhatIf returns the command that answers the what-if form. sourceFlags are those of Options.
func formatWhatIf(form url.Values, sourceFlags []string) string {
	words := append([]string{"headroom", "capacity"}, sourceFlags...)
	addFlag := func(name, value string, isGiven bool) {
		if isGiven {
			words = append(words, "--"+name, value)
		}
	}

	if s, err := readScenario(form); err == nil {
		addFlag("without", strings.Join(s.Without, ","), len(s.Without) > 0)
		addFlag("add-hosts", strconv.Itoa(s.AddHosts), s.AddHosts > 0)
		addFlag("host-like", s.HostLike, s.HostLike != "")
		addFlag("host-cores", fmt.Sprint(s.HostCores), s.HostCores > 0)
		addFlag("host-memory", fmt.Sprintf("%.0fM", s.HostMemoryMiB), s.HostMemoryMiB > 0)
		addFlag("add-vms", strconv.Itoa(s.AddVMs), s.AddVMs > 0)
		addFlag("vm-like", s.VMLike, s.VMLike != "")
		addFlag("growth", fmt.Sprint(s.GrowthPercent), s.GrowthPercent > 0)
	}

	return shell.Join(words...)
}
