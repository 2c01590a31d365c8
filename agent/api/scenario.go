package api

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"headroom/internal/units"
)

// Scenario is a change to the cluster, for capacity planning. The zero value changes nothing.
type Scenario struct {
	// Without names hosts that are removed. Their VMs go to the others.
	Without []string `json:"without,omitempty"`
	// AddHosts empty hosts are added. They are like HostLike, or else like the one with most memory.
	AddHosts int    `json:"add_hosts,omitempty"`
	HostLike string `json:"host_like,omitempty"`
	// HostCores and HostMemoryMiB replace their capacity for VMs.
	HostCores     float64 `json:"host_cores,omitempty"`
	HostMemoryMiB float64 `json:"host_memory_mib,omitempty"`
	// AddVMs more VMs run, with the size and the demand of VMLike.
	AddVMs int    `json:"add_vms,omitempty"`
	VMLike string `json:"vm_like,omitempty"`
	// GrowthPercent raises the CPU demand of each VM, and the allocated memory through further VMs.
	GrowthPercent float64 `json:"growth_percent,omitempty"`
}

// The limits of a Scenario.
const (
	maxAddedHosts    = 32
	maxAddedVMs      = 500
	maxGrowthPercent = 1000
	maxHostCores     = 1 << 14
	minHostMemoryMiB = 2 << 10
	maxHostMemoryMiB = 1 << 27
)

// IsZero reports whether it changes nothing.
func (s Scenario) IsZero() bool { return len(s.Query()) == 0 }

// Normalize checks the scenario. A host or a VM that is described without a count is added once.
func (s *Scenario) Normalize() error {
	if s.AddHosts == 0 && (s.HostLike != "" || s.HostCores != 0 || s.HostMemoryMiB != 0) {
		s.AddHosts = 1
	}
	if s.AddVMs == 0 && s.VMLike != "" {
		s.AddVMs = 1
	}
	isWithin := func(value, least, most float64) bool { return value == 0 || value >= least && value <= most }
	switch {
	case !isWithin(float64(s.AddHosts), 1, maxAddedHosts) || !isWithin(float64(s.AddVMs), 1, maxAddedVMs):
		return fmt.Errorf("%w: add 1 to %d hosts, and 1 to %d VMs", ErrInvalid, maxAddedHosts, maxAddedVMs)
	case s.AddVMs > 0 && s.VMLike == "":
		return fmt.Errorf("%w: name a running VM that the new ones are like", ErrInvalid)
	case !isWithin(s.HostCores, 1, maxHostCores) || !isWithin(s.HostMemoryMiB, minHostMemoryMiB, maxHostMemoryMiB):
		return fmt.Errorf("%w: a host has 1 to %d cores, and 2 GiB to 128 TiB of memory; check the unit", ErrInvalid, maxHostCores)
	case !isWithin(s.GrowthPercent, 0, maxGrowthPercent):
		return fmt.Errorf("%w: give a growth of 0 to %d percent", ErrInvalid, maxGrowthPercent)
	}
	return nil
}

// String describes the scenario, as in "without hv1, with 20 % growth".
func (s Scenario) String() string {
	var parts []string
	if len(s.Without) > 0 {
		parts = append(parts, "without "+strings.Join(s.Without, " and "))
	}
	if s.AddHosts > 0 {
		parts = append(parts, fmt.Sprintf("with %s of %s (based on %s)",
			units.Count(s.AddHosts, "more host"), describeUsable(s.HostCores, s.HostMemoryMiB), s.HostLike))
	}
	if s.AddVMs > 0 {
		parts = append(parts, fmt.Sprintf("with %s like %s", units.Count(s.AddVMs, "more VM"), s.VMLike))
	}
	if s.GrowthPercent > 0 {
		parts = append(parts, fmt.Sprintf("with %g %% growth", s.GrowthPercent))
	}
	return strings.Join(parts, ", ")
}

// Query returns the parameters that ParseScenario reads.
func (s Scenario) Query() url.Values {
	values := url.Values{}
	for name, text := range map[string]string{"host_like": s.HostLike, "vm_like": s.VMLike} {
		if text != "" {
			values.Set(name, text)
		}
	}
	for name, number := range map[string]float64{"add_hosts": float64(s.AddHosts), "add_vms": float64(s.AddVMs),
		"host_cores": s.HostCores, "host_memory_mib": s.HostMemoryMiB, "growth_percent": s.GrowthPercent} {
		if number != 0 {
			values.Set(name, strconv.FormatFloat(number, 'f', -1, 64))
		}
	}
	for _, host := range s.Without {
		values.Add("without", host)
	}
	return values
}

// ParseScenario reads and normalizes a scenario. Its parameters have the names of its JSON fields.
func ParseScenario(values url.Values) (s Scenario, err error) {
	s.Without, s.HostLike, s.VMLike = values["without"], values.Get("host_like"), values.Get("vm_like")
	err = parseNumbers(values, map[string]*int{"add_hosts": &s.AddHosts, "add_vms": &s.AddVMs},
		map[string]*float64{"host_cores": &s.HostCores, "host_memory_mib": &s.HostMemoryMiB, "growth_percent": &s.GrowthPercent})
	if err == nil {
		err = s.Normalize()
	}
	return s, err
}

// parseNumbers reads the parameters that are given.
func parseNumbers(values url.Values, counts map[string]*int, amounts map[string]*float64) (err error) {
	for name, to := range counts {
		if text := values.Get(name); text != "" {
			if *to, err = strconv.Atoi(text); err != nil {
				return fmt.Errorf("%w: %s %.40q: give a whole number", ErrInvalid, name, text)
			}
		}
	}
	for name, to := range amounts {
		if text := values.Get(name); text != "" {
			if *to, err = strconv.ParseFloat(text, 64); err != nil {
				return fmt.Errorf("%w: %s %.40q: give a number", ErrInvalid, name, text)
			}
		}
	}
	return nil
}

var scenarioRoute = route{
	pattern: "GET /capacity/what-if", access: forReaders,
	id: "capacityIf", summary: "The N+1 check and the runway after a change; the parameters are as in Scenario",
	parameters: []parameter{
		{name: "without", description: "may be repeated"},
		{name: "add_hosts", schema: "type: integer"},
		{name: "host_like"},
		{name: "host_cores", schema: "type: number"},
		{name: "host_memory_mib", schema: "type: number"},
		{name: "add_vms", schema: "type: integer"},
		{name: "vm_like"},
		{name: "growth_percent", schema: "type: number"},
		spareHostsParameter,
	},
	failures: []int{400, 404, 409},
	handler:  answerParsed(useStatus, parseCapacityQuery, withContext(StatusService.Capacity)),
}
