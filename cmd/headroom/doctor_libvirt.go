package main

import (
	"context"
	"fmt"

	"headroom/agent"
	"headroom/agent/config"
	"headroom/agent/hypervisor"
	"headroom/agent/redact"
)

// checkPlatform checks the manager of this host, or else its libvirt.
func checkPlatform(ctx context.Context, cfg config.Config) (out []finding) {
	for _, f := range agent.DiagnoseManager(ctx, cfg) {
		out = append(out, finding{f.Check, string(f.Grade), f.What, f.Fix})
	}
	if out != nil {
		return out
	}
	return []finding{checkLibvirt(ctx, cfg), checkLibvirtLogs(hypervisor.DefaultLogDir), checkHook(cfg)}
}

// checkLibvirt connects to libvirt as the agent does.
func checkLibvirt(ctx context.Context, cfg config.Config) finding {
	const check = "libvirt"
	if cfg.Libvirt.URI == config.SimulatedURI {
		return finding{check, gradeWarn, "the hypervisor is simulated", "set libvirt.uri to use the real one"}
	}
	d, err := hypervisor.Open(ctx, hypervisor.Options{URI: cfg.Libvirt.URI, Timeout: cfg.Libvirt.Timeout.Duration})
	if err != nil {
		return finding{check, gradeFail, err.Error(), "install libvirt: apt install libvirt-daemon-system, or dnf install libvirt"}
	}
	defer d.Close()
	if ok, err := d.Connected(); !ok {
		return finding{check, gradeFail, err.Error(), "run systemctl start libvirtd; the agent must be in the group libvirt, or root"}
	}
	info, err := d.HostInfo(ctx)
	if err != nil {
		return finding{check, gradeFail, err.Error(), "look for errors with journalctl -u libvirtd"}
	}
	return finding{Check: check, Grade: gradeOK,
		What: fmt.Sprintf("%s, libvirt %s, %s", redact.URL(hypervisor.ResolveURI(cfg.Libvirt.URI)), info.Version, info.CPUModel)}
}

// checkLibvirtLogs reads one of libvirt's VM logs with the rights of this user.
func checkLibvirtLogs(dir string) finding {
	const check = "libvirt's VM logs"
	if err := hypervisor.CheckLogs(dir); err != nil {
		return finding{check, gradeWarn, err.Error(), "give the agent CAP_DAC_READ_SEARCH, as its systemd unit does. " +
			"If libvirtd dies at the end of a migration, only the log says that the VM moved and did not crash"}
	}
	return finding{Check: check, Grade: gradeOK, What: dir}
}

// checkHook looks for headroom's hook in libvirt's hook folder.
func checkHook(cfg config.Config) finding {
	const check = "libvirt hook"
	if hypervisor.TransportOf(cfg.Libvirt.URI).Tunnelled {
		return finding{Check: check, Grade: gradeOK, What: "not used with this hypervisor: the agents themselves check incoming VMs"}
	}
	p, err := newHookInstaller("", cfg)
	if err != nil {
		return finding{check, gradeWarn, err.Error(), "install libvirt first"}
	}
	s, err := p.Status()
	switch {
	case err != nil:
		return finding{check, gradeWarn, err.Error(), "run headroom doctor as root"}
	case !s.Installed && cfg.Libvirt.MigrateURI == "" && cfg.Migration.ManualMigrations != "refuse":
		return finding{Check: check, Grade: gradeOK, What: "not installed, and not needed"}
	case !s.Installed || !s.Current:
		return finding{check, gradeWarn, s.Path + ": " + describeHook(s), "without the hook, an incoming VM is checked only after it has arrived"}
	}
	return finding{Check: check, Grade: gradeOK, What: s.Path}
}
