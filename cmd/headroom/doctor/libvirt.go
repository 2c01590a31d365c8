package doctor

import (
	"context"
	"fmt"
	"slices"

	"headroom/agent"
	"headroom/agent/config"
	"headroom/agent/host"
	"headroom/agent/libvirt"
	"headroom/agent/libvirt/hypervisor"
	"headroom/agent/platform"
	"headroom/internal/redact"
	"headroom/internal/tested"
)

// checkPlatform checks the manager of this host, or else its libvirt.
func checkPlatform(ctx context.Context, cfg config.Config, o Options) []platform.Finding {
	if findings := agent.DiagnoseManager(ctx, cfg); len(findings) > 0 {
		return append(findings, checkVMsMove(ctx, o.Client)...)
	}

	findings := append(checkLibvirt(ctx, cfg), checkLibvirtLogs(hypervisor.DefaultLogDir), checkHook(cfg, o))
	return append(findings, checkOpenFindings(ctx, o.Client)...)
}

// checkLibvirt connects to libvirt as the agent does.
func checkLibvirt(ctx context.Context, cfg config.Config) []platform.Finding {
	const check = "libvirt"
	if cfg.Libvirt.URI == config.SimulatedURI {
		return []platform.Finding{newWarning(check, "the hypervisor is simulated", "set libvirt.uri to use the real one")}
	}
	d, err := hypervisor.Open(ctx, hypervisor.Options{URI: cfg.Libvirt.URI, Timeout: cfg.Libvirt.Timeout.Duration})
	if err != nil {
		return []platform.Finding{newFailure(check, err.Error(), host.AdviseInstallingLibvirt())}
	}
	defer d.Close()
	daemon, units := newUnitStates(ctx).findLibvirtUnits(hypervisor.TransportOf(cfg.Libvirt.URI).Scheme)
	if ok, err := d.Connected(); !ok {
		return []platform.Finding{newFailure(check, err.Error(), "run systemctl start "+units+"; the agent must be in the group libvirt, or root")}
	}
	info, err := d.HostInfo(ctx)
	if err != nil {
		return []platform.Finding{newFailure(check, err.Error(), "look for errors with journalctl -u "+daemon)}
	}

	summary := fmt.Sprintf("%s, libvirt %s, %s", redact.URL(hypervisor.ResolveURI(cfg.Libvirt.URI)), info.Version, info.CPUModel)
	qemuVersion, _ := d.QEMUVersion(ctx) // without a QEMU there is nothing to note

	return slices.Concat(
		[]platform.Finding{newOK(check, summary)},
		platform.NoteUntested(tested.Libvirt, info.Version),
		platform.NoteUntested(tested.QEMU, qemuVersion),
	)
}

// checkLibvirtLogs reads one of libvirt's VM logs with the rights of this user.
func checkLibvirtLogs(dir string) platform.Finding {
	const check = "libvirt's VM logs"
	if err := hypervisor.CheckLogs(dir); err != nil {
		return newWarning(check, err.Error(), "give the agent CAP_DAC_READ_SEARCH, as its systemd unit does. "+
			"If libvirtd dies at the end of a migration, only the log says that the VM moved and did not crash")
	}
	return newOK(check, dir)
}

// checkHook looks for headroom's hook in libvirt's hook folder.
func checkHook(cfg config.Config, o Options) platform.Finding {
	const check = "libvirt hook"
	if hypervisor.TransportOf(cfg.Libvirt.URI).Tunnelled {
		return newOK(check, "not used with this hypervisor: the agents themselves check incoming VMs")
	}
	p, err := o.NewHookInstaller(cfg)
	if err != nil {
		return newWarning(check, err.Error(), "install libvirt first")
	}
	s, err := p.Status()
	switch {
	case err != nil:
		return newWarning(check, err.Error(), "run headroom doctor as root")
	case !s.Installed && cfg.Libvirt.MigrateURI == "" && cfg.Migration.ManualMigrations != "refuse":
		return newOK(check, "not installed, and not needed")
	case !s.Installed || !s.Current:
		return newWarning(check, s.Path+": "+DescribeHook(s), "without the hook, an incoming VM is checked only after it has arrived")
	}
	return newOK(check, s.Path)
}

// DescribeHook says in what state the hook is, and what to do about it.
func DescribeHook(s libvirt.HookState) string {
	switch {
	case s.Foreign:
		return "another program's hook; `headroom hook install` prints what to add to it"
	case !s.Installed:
		return "not installed; run `headroom hook install`"
	case !s.Current:
		return "installed, but outdated; run `headroom hook install`"
	}
	return "installed"
}
