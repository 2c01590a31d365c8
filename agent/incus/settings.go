package incus

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"headroom/agent/managed"
	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/internal/blocker"
)

// instanceSettings classifies the configuration of an instance in Incus 6 and 7. A wildcard only stands where the user
// names the keys, and for Incus's own state.
var instanceSettings = safety.NewSchema(map[safety.Class]string{
	safety.Portable: `
		environment.* image.* limits.kernel.* linux.sysctl.* smbios11.* systemd.credential.* systemd.credential-binary.*
		initial.nvram.* initial.nvram-binary.* user.* volatile.*
		agent.nic_config linux.kernel_modules
		boot.autorestart boot.autostart boot.autostart.delay boot.autostart.priority boot.host_shutdown_action
		boot.host_shutdown_timeout boot.kernel.cmdline boot.pxe boot.stop.priority
		initial.secureboot.db initial.secureboot.dbt initial.secureboot.dbx initial.secureboot.kek
		initial.secureboot.mok initial.secureboot.pk
		cloud-init.network-config cloud-init.user-data cloud-init.vendor-data
		limits.cpu.allowance limits.cpu.priority limits.disk.priority
		limits.hugepages.1GB limits.hugepages.1MB limits.hugepages.2MB limits.hugepages.64KB
		limits.memory.enforce limits.memory.hotplug limits.memory.oom_priority limits.memory.swap
		limits.memory.swap.priority limits.network.priority limits.processes
		migration.incremental.memory migration.incremental.memory.goal migration.incremental.memory.iterations
		nvidia.driver.capabilities nvidia.require.cuda nvidia.require.driver
		oci.cwd oci.dns.domain oci.dns.nameservers oci.dns.search oci.entrypoint oci.gid oci.uid
		raw.apparmor raw.idmap raw.seccomp
		security.agent.metrics security.csm security.guestapi security.guestapi.images security.iommu security.nesting
		security.privileged security.secureboot security.tags
		security.bpffs.delegate_attachs security.bpffs.delegate_cmds security.bpffs.delegate_maps
		security.bpffs.delegate_progs security.bpffs.path
		security.idmap.base security.idmap.isolated security.idmap.size
		security.protection.delete security.protection.shift security.protection.start
		security.selinux.domain security.selinux.label_rootfs security.selinux.level security.selinux.type
		security.sev.policy.es security.sev.session.data security.sev.session.dh
		security.syscalls.allow security.syscalls.deny security.syscalls.deny_compat security.syscalls.deny_default
		security.syscalls.blacklist security.syscalls.blacklist_compat security.syscalls.blacklist_default
		security.syscalls.whitelist security.syscalls.intercept.bpf security.syscalls.intercept.bpf.devices
		security.syscalls.intercept.mknod security.syscalls.intercept.mount security.syscalls.intercept.mount.allowed
		security.syscalls.intercept.mount.fuse security.syscalls.intercept.mount.shift
		security.syscalls.intercept.sched_setscheduler security.syscalls.intercept.setxattr security.syscalls.intercept.sysinfo
		snapshots.expiry snapshots.expiry.manual snapshots.pattern snapshots.schedule snapshots.schedule.stopped`,
	safety.Inspected: `
		cluster.evacuate limits.cpu limits.cpu.nodes limits.memory limits.memory.hugepages migration.stateful
		nvidia.runtime security.sev`,
	safety.Raw: `raw.lxc raw.qemu raw.qemu.conf raw.qemu.qmp.* raw.qemu.scriptlet`,
})

// deviceSettings classifies the options of the device types that can migrate.
var deviceSettings = map[string]safety.Schema{
	"disk": safety.NewSchema(map[safety.Class]string{
		safety.Portable: `
			attached boot.priority ceph.cluster_name ceph.user_name initial.* io.cache propagation raw.mount.options
			readonly recursive required shift size.state wwn
			limits.max limits.max.burst limits.max.burst.length limits.read limits.read.burst limits.read.burst.length
			limits.write limits.write.burst limits.write.burst.length`,
		safety.Inspected: `dependent io.bus path pool size source type`,
	}),
	"nic": safety.NewSchema(map[safety.Class]string{
		safety.Portable: `
			attached boot.priority connected gvrp host_name hwaddr mode mtu name nested queue.tx.length vlan vlan.tagged
			ipv4.address ipv4.address.external ipv4.gateway ipv4.host_address ipv4.host_table ipv4.host_tables
			ipv4.neighbor_probe ipv4.routes ipv4.routes.external
			ipv6.address ipv6.address.external ipv6.gateway ipv6.host_address ipv6.host_table ipv6.host_tables
			ipv6.neighbor_probe ipv6.routes ipv6.routes.external
			limits.egress limits.egress.bucket limits.egress.burst limits.ingress limits.ingress.bucket limits.ingress.burst
			limits.max limits.max.bucket limits.max.burst limits.priority queue.discipline queue.discipline.attach
			security.acls security.acls.default.egress.action security.acls.default.egress.logged
			security.acls.default.ingress.action security.acls.default.ingress.logged security.ipv4_filtering
			security.ipv6_filtering security.mac_filtering security.port_isolation security.promiscuous security.trusted`,
		safety.Inspected: `acceleration io.bus network nictype parent type`,
	}),
	"tpm": safety.NewSchema(map[safety.Class]string{safety.Portable: `path pathrm type`}),
}

// inspectSettings records the findings in the settings of an instance, and claims the files that they name.
func (m *Manager) inspectSettings(dom *platform.Domain, in *instance) {
	for _, key := range slices.Sorted(maps.Keys(in.Config)) {
		switch class := instanceSettings.Classify(key); {
		case class == safety.Unknown:
			safety.ClaimUnknown(dom, key, in.Config[key])
		case class == safety.Raw:
			safety.ClaimRaw(dom, key, in.Config[key], in.inspectRaw(key, m.host))
		case key == "limits.cpu.nodes" && in.Config[key] != "balanced":
			managed.BindToNodes(dom, key, in.Config[key])
		case key == "nvidia.runtime" && isTrue(in.Config[key]) && in.Type == "container":
			safety.ClaimFinding(dom, safety.HostDevice, "its setting nvidia.runtime needs the NVIDIA driver of its host", "")
		case key == "security.sev" && isTrue(in.Config[key]) && in.migratesLive():
			dom.AddBlocker(blocker.Newf(blocker.TiedToHost, "its setting %s binds it to hardware of this host", key).
				WithRemedy("remove the setting if it is not needed"))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(in.Devices)) {
		options := in.Devices[name]
		schema, hasSchema := deviceSettings[options["type"]]
		for _, key := range slices.Sorted(maps.Keys(options)) {
			if hasSchema && schema.Classify(key) == safety.Unknown && !strings.HasPrefix(key, "user.") {
				safety.ClaimUnknown(dom, key+" of device "+name, options[key])
			}
		}
	}
}

func (i *instance) inspectRaw(key string, host *managed.Host) safety.RawUse {
	value := i.Config[key]
	isForOtherType := (key == "raw.lxc") != (i.Type == "container") // a profile may serve both
	switch {
	case value == "", isForOtherType:
		return safety.RawUse{}
	case key == "raw.lxc":
		return safety.InspectLXCConfig(value, host.LacksDevice)
	case key == "raw.qemu":
		return safety.InspectQEMUArguments(value)
	case key == "raw.qemu.conf":
		return safety.InspectQEMUConfig(value)
	}
	return safety.RawUse{Unproven: []string{"commands for QEMU"}}
}

// claimHostDevice records a device such as a GPU. An instance can restart with an equal one, but not migrate live.
func claimHostDevice(dom *platform.Domain, in *instance, name string) {
	device := in.Devices[name]
	if in.migratesLive() {
		dom.Block(fmt.Sprintf("its device %s of type %s belongs to this host", name, device["type"]))
		return
	}

	description := fmt.Sprintf("its device %s of type %s belongs to its host", name, device["type"])
	safety.ClaimFinding(dom, safety.HostDevice, description, fmt.Sprintf("%q", device))
}

// claimPinning records the CPUs of limits.cpu. A running VM also has their sockets, cores and threads.
func claimPinning(dom *platform.Domain, in *instance) {
	cpus := in.Config["limits.cpu"]
	if !isCPUList(cpus) {
		return
	}

	managed.PinToCPUs(dom, "limits.cpu", cpus)
	if in.migratesLive() {
		description := fmt.Sprintf("its limits.cpu %.40q pins it to CPUs whose topology must be the same on both hosts", cpus)
		safety.ClaimFinding(dom, safety.HostTopology, description, cpus)
	}
}

// claimCPU records the CPU flags with which a VM was started. Incus chooses those that all members had at that time.
func (m *Manager) claimCPU(dom *platform.Domain) {
	arguments := m.readArguments(dom.PID)
	option := ""
	for i, value := range arguments[1:] {
		if arguments[i] == "-cpu" { // the last one counts
			option = value
		}
	}
	m.host.CPU.ClaimFlags(dom, option)
	safety.ClaimAnyCPU(dom)
}

// Processor returns the CPU of this member.
func (m *Manager) Processor() safety.Processor { return m.host.CPU }

// FindFile looks for a path on this member.
func (m *Manager) FindFile(ctx context.Context, path string) error { return m.host.FindFile(ctx, path) }
