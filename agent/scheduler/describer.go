package scheduler

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"headroom/agent/acceptance"
	"headroom/agent/api"
	"headroom/agent/driver"
	"headroom/agent/platform"
	"headroom/agent/rules"
	"headroom/agent/state"
	"headroom/agent/vms"
	"headroom/internal/blocker"
	"headroom/internal/units"
	"headroom/planner"
	"headroom/predict"
)

// Describer converts the guests of a platform for the planner. It is safe for concurrent use.
type Describer struct {
	State    *state.Host
	Driver   driver.Driver
	Accepted *acceptance.Findings // nil in an assessment
	// Statement is nil if this host needs none.
	Statement *acceptance.Statement
	// ParseDefinition reads the XML of a VM that does not run yet.
	ParseDefinition func(xml string) (platform.Domain, error)
}

// describeVM returns a VM as the planner needs it.
func (d *Describer) describeVM(v *vms.VM) planner.VM {
	dom, meta := &v.Domain, &v.Domain.Metadata
	p := planner.VM{
		ID:        planner.VMID(dom.ID),
		Name:      dom.Name,
		VCPUs:     dom.VCPUs,
		CPULimit:  planner.Cores(v.CPULimit),
		Memory:    planner.MiB(v.AllocatedMiB()),
		Measured:  v.WhyUnmeasured == "",
		Why:       v.WhyUnmeasured,
		Suspended: dom.State == platform.Paused || dom.State == platform.PMSuspended || dom.State == platform.Crashed,
		CPU:       v.Forecast(units.CPU),
		Mem:       v.Forecast(units.Memory),
		Disk:      v.Forecast(units.Disk),
		Far: planner.FarForecasts{
			CPU:  v.FarForecast(units.CPU),
			Mem:  v.FarForecast(units.Memory),
			Disk: v.FarForecast(units.Disk),
		},
		Observed: planner.Observations{CPU: observedOf(v, units.CPU), Mem: observedOf(v, units.Memory),
			Disk: observedOf(v, units.Disk), Network: observedOf(v, units.Network)},
		Policy: rules.NewPolicy(meta),
		History: planner.MigrationHistory{
			Attempt: planner.Attempt(meta.Attempt), LastMoved: meta.MovedAt,
			LastFrom: planner.HostID(meta.PreviousHost), Migrations: meta.RecentMigrations,
		},
		CopyLimit:    planner.BytesPerSecond(dom.CopyLimit),
		Requirements: newRequirements(dom),
	}
	p.Blockers = d.listBlockers(v)
	p.MovesDisks = meta.MovesDisks && p.Blockers.Has(blocker.LocalDisks)
	p.OwnMode = p.Policy.Mode
	d.restrictMode(&p)
	if len(dom.Taps) > 0 || len(v.Usage.Shared) > 0 { // otherwise no traffic can be measured
		p.Network, p.Far.Network = v.Forecast(units.Network), v.FarForecast(units.Network)
	}

	if _, only := dom.HasNetworkDisks(); only { // it takes nothing of the host's disks
		p.Disk, p.Far.Disk = predict.Forecast{}, predict.Forecast{}
	}

	p.IsUnderHA, p.CPUWeight = dom.IsUnderHA, v.CPUWeight
	p.LacksFailback = dom.LacksFailback
	p.HasTerraformSign = dom.Terraform.FindHoldingSign() != "" && !d.Accepted.DeniesTerraform(dom)
	p.Alias, p.Backup = dom.Alias, dom.Backup
	if dom.IsContainer() {
		p.Method = planner.MethodRestart
		p.SetRestartConsent(false)
	}

	if p.Measured {
		p.NowCPU, p.NowUnserved = planner.Cores(v.Demand), planner.Cores(v.Unserved)
	}

	d.addMemoryUse(&p, v)
	if !math.IsNaN(v.DirtyRate) {
		p.DirtyRate, p.HasDirtyRate = planner.BytesPerSecond(v.DirtyRate), true
	}

	d.holdBeforeBackup(&p, dom)

	return p
}

// DescribeOffline returns a guest that does not run.
func (d *Describer) DescribeOffline(dom *platform.Domain) planner.VM {
	return d.describeVM(&vms.VM{Domain: *dom, WhyUnmeasured: "only running guests are measured"})
}

// ReadDefinition returns a VM that does not run yet, by its XML and more rules. Both may be empty.
func (d *Describer) ReadDefinition(xml string, more []api.Rule) (planner.VM, error) {
	var dom platform.Domain
	var err error
	if xml != "" {
		if dom, err = d.ParseDefinition(xml); err != nil {
			return planner.VM{}, fmt.Errorf("%w: %w", api.ErrInvalid, err)
		}
	}

	if problem := dom.Metadata.RulesProblem; problem != "" {
		return planner.VM{}, fmt.Errorf("%w: the rules in the XML are not understood: %s", api.ErrInvalid, problem)
	}

	if err := rules.Change(&dom.Metadata, api.RuleChange{Add: more}); err != nil {
		return planner.VM{}, err
	}

	if !strings.Contains(dom.MachineType, "-") { // "q35" stands for the newest that a host has
		dom.MachineType = ""
	}

	return d.describeVM(&vms.VM{Domain: dom}), nil
}

// restrictMode keeps the planner from moving a VM against its platform.
func (d *Describer) restrictMode(vm *planner.VM) {
	if d.State.Info().AdviseOnly != "" {
		vm.Policy.Mode = ""
	}

	if vm.Blockers.Has(blocker.AdviseOnly) {
		vm.Policy.Mode = planner.ModeAdvise
	}
}

// observedOf returns what was measured of a VM's demand for a resource.
func observedOf(v *vms.VM, r units.Resource) planner.Observed {
	out := planner.Observed{Now: v.Present[r]}
	if w := v.Far.Week; w != nil {
		out.Past, out.PastUntil = w.Means[r], v.Far.At
		out.BurstVariance = w.BurstVariances[r]
	}

	return out
}

// newRequirements returns what a guest needs of any host, as it travels in a probe.
func newRequirements(dom *platform.Domain) planner.Requirements {
	hardware := &dom.Hardware
	out := planner.Requirements{
		CPUModel:    dom.CPUModel,
		MachineType: dom.MachineType,
		HugePageKiB: dom.HugePageKiB,
		Networks:    dom.Networks,
		Placement:   planner.Placement{CPUs: dom.PinnedCPUs},
		Hardware: planner.Hardware{
			Platform: hardware.Platform,
			Type:     hardware.Type,
			Arch:     hardware.Arch,
			CPU:      hardware.CPU,
			TPM:      hardware.TPM,
			Files:    slices.Concat(hardware.Files),
			Claims:   slices.Concat(hardware.Claims),
		},
	}

	for _, b := range dom.MemoryBindings {
		binding := planner.NUMABinding{Nodes: b.Nodes, Memory: planner.MiB(b.MemoryMiB)}
		out.Placement.Bindings = append(out.Placement.Bindings, binding)
	}

	for _, d := range dom.Disks {
		out.Pools = appendUnique(out.Pools, d.Pool)
		out.Disks = append(out.Disks, planner.Disk{
			Target:   d.Target,
			Source:   d.Source,
			Pool:     d.Pool,
			Identity: d.Identity,
			Image:    d.Image,
			File:     d.File,
		})
	}

	return out
}
