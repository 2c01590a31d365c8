package sites

import (
	"context"
	"time"

	"headroom/agent"
	"headroom/agent/host"
	"headroom/agent/hypervisor/simulated"
	"headroom/agent/platform"
)

// hostDriver adds to the simulated hypervisor the generation of its CPU, and the time that it takes to list the VMs.
type hostDriver struct {
	*simulated.Driver
	host *Host
}

func (d hostDriver) CompareHardware(_ context.Context, _ string, h platform.Hardware) []string {
	if h.CPU != "" && d.host.IsOld {
		return []string{"the CPU of this host lacks avx512f"}
	}
	return nil
}

func (d hostDriver) Domains(ctx context.Context) ([]platform.Domain, error) {
	all, err := d.Driver.Domains(ctx)
	time.Sleep(d.host.ListTime)
	return all, err
}

// hostReader measures a simulated host, unless another reader stands for it.
type hostReader struct {
	host  *Host
	other agent.HostReader
}

func (r hostReader) Status() (host.Status, error) {
	if r.other != nil {
		return r.other.Status()
	}
	cores, memory := r.host.driver.Capacity()
	return host.Status{CPU: host.CPU{Online: int(cores), Threads: int(cores), Cores: cores},
		Memory: host.Memory{TotalMiB: memory, AvailableMiB: memory, CapacityMiB: memory}}, nil
}
