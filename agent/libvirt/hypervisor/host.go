package hypervisor

import (
	"context"
	"fmt"
	"strings"
	"time"

	"libvirt.org/go/libvirt"

	"headroom/agent/platform"
	"headroom/agent/safety"
)

// infoMaxAge is how long the driver uses what libvirt said about the host.
const infoMaxAge = 30 * time.Second

// HostInfo describes the host. The description may be half a minute old.
func (d *Libvirt) HostInfo(ctx context.Context) (platform.HostInfo, error) {
	d.mu.Lock()
	known, at := d.info, d.infoAt
	d.mu.Unlock()
	if known != nil && time.Since(at) < infoMaxAge {
		return *known, nil
	}
	info, err := callLibvirt(ctx, d, d.domainPool, "host", readHostInfo)
	if err != nil {
		return platform.HostInfo{}, fmt.Errorf("ask libvirt about the host: %w", err)
	}
	info.Networks = append(d.listOptional(ctx, "networks", (*libvirt.Connect).ListNetworks), info.Networks...)
	info.Pools = d.listOptional(ctx, "storage pools", (*libvirt.Connect).ListStoragePools)
	d.mu.Lock()
	d.info, d.infoAt = &info, time.Now()
	d.mu.Unlock()
	return info, nil
}

// forgetHostInfo makes HostInfo ask again: libvirtd is restarted to change what it says.
func (d *Libvirt) forgetHostInfo() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.info = nil
}

func readHostInfo(c *libvirt.Connect) (platform.HostInfo, error) {
	text, err := c.GetCapabilities()
	if err != nil {
		return platform.HostInfo{}, err
	}
	h, err := parseCapabilities(text)
	if err != nil {
		return platform.HostInfo{}, err
	}
	h.Processor = identifyProcessor(&h, safety.ReadProcessor())
	node, err := c.GetNodeInfo()
	if err != nil {
		return platform.HostInfo{}, err
	}
	h.CPU = readHostCPU(c, "")
	h.CPUs, h.MemoryMiB = int(node.Cpus), float64(node.Memory)/1024
	if v, err := c.GetLibVersion(); err == nil {
		h.Version = formatVersion(v)
	}
	links, err := readLinks()
	h.Networks = listLinkNames(links)
	return h, err
}

// identifyProcessor takes an arm64 processor from the kernel. libvirt has no signature for it, and names only a few
// models, so that all others would count as equal.
func identifyProcessor(h *platform.HostInfo, own safety.Processor) string {
	if h.Processor == "" && strings.HasPrefix(h.CPUModel, "aarch64/") {
		return own.Model
	}
	return h.Processor
}

// listOptional returns what a driver of libvirt lists that the host need not have.
func (d *Libvirt) listOptional(ctx context.Context, what string, list func(*libvirt.Connect) ([]string, error)) []string {
	names, err := askDriver(ctx, d, "list "+what, list)
	if hasErrorCode(err, libvirt.ERR_NO_SUPPORT) {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if err != nil && !d.unlisted[what] {
		d.o.Logger.Warn("libvirt does not list its "+what+", so no VM that needs one can come here", "err", err)
	}
	d.unlisted[what] = err != nil
	return names
}
