package proxmox

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"headroom/agent/managed"
	"headroom/agent/platform"
	"headroom/agent/safety"
)

var containerDeviceKey = regexp.MustCompile(`^dev\d+$`)

// claimHardware records the CPUs, huge pages and devices that a guest needs of a node.
func claimHardware(dom *platform.Domain, config map[string]word) {
	if !isContainer(dom.Reference) {
		managed.RequireCPUs(dom, countMaxVCPUs(config))
	}

	for _, key := range slices.Sorted(maps.Keys(config)) {
		value := string(config[key])
		switch {
		case key == "affinity":
			managed.PinToCPUs(dom, key, value)
		case key == "hugepages":
			dom.HugePageKiB = findHugePageSize(value, int(dom.MaxMemoryMiB))
		case containerDeviceKey.MatchString(key):
			claimContainerDevice(dom, key, value)
		case strings.HasPrefix(key, "numa"):
			managed.BindToNodes(dom, key, findProperty(value, "hostnodes"))
		}
	}
}

// countMaxVCPUs includes the vCPUs that are not plugged in. An absent setting means 1.
func countMaxVCPUs(config map[string]word) int {
	sockets, _ := strconv.Atoi(string(cmp.Or(config["sockets"], config["smp"])))
	cores, _ := strconv.Atoi(string(config["cores"]))
	return max(1, sockets) * max(1, cores)
}

// findHugePageSize returns KiB. For "any", Proxmox VE takes the largest pages into which the memory divides.
func findHugePageSize(setting string, memoryMiB int) int {
	if setting == "1024" || setting == "any" && memoryMiB%1024 == 0 {
		return 1 << 20
	}
	return 2 << 10
}

// portableDevices exist on every node, and have no content.
var portableDevices = []string{"/dev/net/tun", "/dev/fuse"}

func claimContainerDevice(dom *platform.Domain, key, value string) {
	first, _, _ := strings.Cut(value, ",")
	path := cmp.Or(findProperty(value, "path"), first)
	if slices.Contains(portableDevices, path) {
		return
	}

	safety.ClaimFile(dom, path, key)
	if !safety.IsInterchangeableDevice(path) {
		safety.ClaimFinding(dom, safety.HostDevice, fmt.Sprintf("its setting %s passes the device %.100s through", key, path), path)
	}
}

// The options for QEMU that stand behind Proxmox VE's own CPU types.
const (
	levelV2 = "qemu64,+pni,+popcnt,+sse4.1,+sse4.2,+ssse3"
	levelV3 = levelV2 + ",+abm,+aes,+avx,+avx2,+bmi1,+bmi2,+f16c,+fma,+movbe,+xsave"
	levelV4 = levelV3 + ",+avx512bw,+avx512cd,+avx512dq,+avx512f,+avx512vl"
)

var builtinCPUTypes = map[string]string{"x86-64-v2": levelV2, "x86-64-v2-AES": levelV2 + ",+aes", "x86-64-v3": levelV3, "x86-64-v4": levelV4}

// findBestCPUType returns platform.HostInfo.CPUType.
func findBestCPUType(cpu safety.Processor) (best string) {
	for name, option := range builtinCPUTypes {
		if cpu.HasFlagsOf(option) {
			best = max(best, name)
		}
	}

	return best
}

// toCPUOption turns a VM's setting cpu into QEMU's option.
func toCPUOption(setting string) string {
	name := findProperty(setting, "cputype")
	for property := range strings.SplitSeq(setting, ",") {
		if !strings.Contains(property, "=") {
			name = cmp.Or(name, property)
		}
	}

	flags := strings.ReplaceAll(findProperty(setting, "flags"), ";", ",")
	return cmp.Or(builtinCPUTypes[name], name) + "," + flags
}
