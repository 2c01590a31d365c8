package managed

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"

	"headroom/agent/host"
	"headroom/agent/platform"
	"headroom/planner"
)

// Kinds of claims that the VMs of all managers have.
const (
	claimVendorKind = "cpu-vendor" // of the processor on which it runs
	claimSpaceKind  = "space"      // bytes in the pool that Place names
)

// ReadProcessor returns vendor, family and model of this host's processor, with hyphens between them.
var ReadProcessor = sync.OnceValue(func() string {
	text, _ := os.ReadFile("/proc/cpuinfo")
	first, _, _ := strings.Cut(string(text), "\n\n")
	var parts []string
	for line := range strings.Lines(first) {
		key, value, _ := strings.Cut(line, ":")
		if slices.Contains([]string{"vendor_id", "cpu family", "model", "CPU implementer", "CPU part"}, strings.TrimSpace(key)) {
			parts = append(parts, strings.TrimSpace(value))
		}
	}
	return strings.Join(parts, "-")
})

// claimVendor holds a VM to the vendor of a processor. Whatever its type of CPU, it may crash on that of another one.
func claimVendor(dom *platform.Domain, processor string) {
	if vendor, _, _ := strings.Cut(processor, "-"); vendor != "" {
		dom.Hardware.Claims = append(slices.Clip(dom.Hardware.Claims), platform.Claim{Kind: claimVendorKind, Value: vendor})
	}
}

func compareVendor(need *planner.Need, processor string) []string {
	vendor, _, _ := strings.Cut(processor, "-")
	for _, claim := range need.Hardware.Claims {
		if claim.Kind == claimVendorKind && claim.Value != vendor {
			return []string{fmt.Sprintf("it runs on a processor of %.40s, and this host has one of %s: "+
				"a VM may crash after a live move between vendors", claim.Value, vendor)}
		}
	}
	return nil
}

// AddCopiedDisk gives a VM a disk that moves with it, into the pool of the same name.
func AddCopiedDisk(dom *platform.Domain, disk platform.Disk, pool string, size int64) {
	disk.Image = &platform.Image{Format: platform.FormatRaw, Size: size, Allocated: size}
	dom.Disks = append(dom.Disks, disk)
	dom.Hardware.Claims = append(dom.Hardware.Claims, platform.Claim{Kind: claimSpaceKind, Place: pool, Value: strconv.FormatInt(size, 10)})
}

// maxPools bounds the pools that the manager is asked about for one VM of another host.
const maxPools = 8

// CompareDisks returns the pools that have no room for the disks that move with a VM. All else about the storage
// of a cluster is the manager's, and CheckMove asks about it.
func (d *Driver) CompareDisks(ctx context.Context, need planner.Need) (problems []string) {
	var pools []string
	needed := map[string]float64{}
	for _, claim := range need.Hardware.Claims {
		if size, err := strconv.ParseUint(claim.Value, 10, 63); claim.Kind == claimSpaceKind && err == nil {
			pools, needed[claim.Place] = append(pools, claim.Place), needed[claim.Place]+float64(size)
		}
	}
	pools = slices.Compact(slices.Sorted(slices.Values(pools)))
	for _, pool := range pools[:min(len(pools), maxPools)] {
		if free, isKnown := d.manager.FreeSpace(ctx, pool); isKnown && free < needed[pool] {
			problems = append(problems, fmt.Sprintf("its disks need %.1f GiB in %.80s, which has %.1f GiB free here", needed[pool]/(1<<30), pool, free/(1<<30)))
		}
	}
	return problems
}

// FindCopySpeed returns the bytes/s of the port by which this host is in a network; 0 if that is not known.
func FindCopySpeed(network netip.Prefix) float64 {
	return host.New(host.Options{}).FindNetworkSpeed(network)
}

// isGuestPort reports whether an interface belongs to one guest.
func isGuestPort(name string) bool {
	return slices.ContainsFunc([]string{"tap", "veth", "fwbr", "fwpr", "fwln"}, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// EndsAtHost reports whether a bridge of Linux has no port that leads to another host. Each host then has a network
// of its own under that name. netDir is /sys/class/net, but in tests. guestPorts are those of guests whose names do not show it.
func EndsAtHost(netDir, bridge string, guestPorts ...string) bool {
	ports, err := os.ReadDir(netDir + "/" + bridge + "/brif")
	return err == nil && !slices.ContainsFunc(ports, func(p os.DirEntry) bool {
		name := p.Name()
		return !isGuestPort(name) && !slices.Contains(guestPorts, name) && !strings.HasPrefix(name, "dummy") && !strings.HasSuffix(name, "-mtu")
	})
}
