package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"headroom/agent"
	"headroom/agent/config"
	"headroom/agent/host"
	"headroom/agent/hypervisor/meters"
	"headroom/bpf"
	"headroom/mesh"
)

// doctorCmd checks whether this host has what the agent needs.
type doctorCmd struct {
	*env
	config string
}

// Grades of a finding. The command fails if a finding has gradeFail.
const (
	gradeOK   = "ok"
	gradeWarn = "warn"
	gradeFail = "fail"
)

// finding is the result of one check.
type finding struct {
	Check string `json:"check"`
	Grade string `json:"grade"`
	What  string `json:"what"`
	Fix   string `json:"fix,omitempty"` // what to do about it
}

func (c *doctorCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "doctor [VM]",
		Short: "Check whether this host has what the agent needs, or where a VM could go",
		Long: `Check whether this host has what the agent needs, and say how to fix what is missing.
Run it as the user of the agent to check that user's rights, or as root.

With a VM, ask all hosts whether they could take it now, and say what stands in the way.
Nothing is moved.

The command fails if the agent cannot work, or if no host can take the VM. A warning means
that the agent works, but without the feature that is named.`,
		Example: "  headroom doctor\n  headroom doctor web1\n  headroom doctor --config /etc/headroom/headroom.toml --json",
		Args:    rangeArgs(0, 1),

		ValidArgsFunction: c.completeArgument(c.vmNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return c.checkVM(cmd.Context(), args[0])
			}
			findings := c.runChecks(cmd.Context())
			if err := c.printResult(findings, func(w *tabwriter.Writer) { findingsTable(w, findings) }); err != nil {
				return err
			}
			for _, f := range findings {
				if f.Grade == gradeFail {
					return errChecksFailed
				}
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&c.config, "config", config.DefaultPath, "configuration `file` of the agent")
	return cmd
}

func findingsTable(w *tabwriter.Writer, findings []finding) {
	writeRow(w, "CHECK", "RESULT", "DETAILS")
	for _, f := range findings {
		writeRow(w, f.Check, f.Grade, f.What)
		if f.Fix != "" {
			writeRow(w, "", "", "-> "+f.Fix)
		}
	}
}

func (c *doctorCmd) runChecks(ctx context.Context) []finding {
	cfg, findings := c.checkConfig()
	m, sampler := checkSampler(cfg)
	defer m.Close()
	findings = append(findings, checkMachineID(), sampler, checkNetwork(cfg))
	findings = append(findings, checkCapacity(cfg, m)...)
	findings = append(findings, checkPlatform(ctx, cfg)...)
	findings = append(findings, checkMesh(cfg), c.checkAgent(ctx))
	findings = append(findings, c.checkRules(ctx, "")...)
	return append(findings, c.checkPeers(ctx, cfg)...)
}

// checkConfig returns the configuration for the other checks too. If the file
// cannot be used, these are the defaults.
func (c *doctorCmd) checkConfig() (config.Config, []finding) {
	const check = "configuration"
	cfg, err := config.Load(c.config)
	if errors.Is(err, os.ErrNotExist) {
		return config.Default(), []finding{{check, gradeFail, err.Error(),
			"install the example configuration; the checks below use the defaults"}}
	}
	if err == nil {
		err = errors.Join(cfg.Check(), agent.CheckPlatform(cfg))
	}
	if err != nil {
		return config.Default(), []finding{{check, gradeFail, err.Error(), "correct the file; the checks below use the defaults"}}
	}
	if err := errors.Join(cfg.Warnings()...); err != nil {
		return cfg, []finding{{check, gradeWarn, strings.ReplaceAll(err.Error(), "\n", "; "), "correct the file"}}
	}
	return cfg, []finding{{Check: check, Grade: gradeOK, What: c.config}}
}

func checkMachineID() finding {
	const check = "machine ID"
	b, err := os.ReadFile("/etc/machine-id")
	if err != nil || len(b) < 32 {
		return finding{check, gradeFail, "/etc/machine-id contains no machine ID", "run systemd-machine-id-setup; every host needs an ID of its own"}
	}
	return finding{Check: check, Grade: gradeOK, What: string(b[:32])}
}

// checkSampler opens the sampler as the agent does. The meters are for other checks; nil if
// they cannot be opened.
func checkSampler(cfg config.Config) (*meters.Meters, finding) {
	const check = "sampler"
	m, err := meters.Open(cfg.Libvirt.URI, samplerOptions(cfg))
	if err != nil {
		return nil, finding{check, gradeFail, err.Error(), "give the agent the capabilities of its systemd unit, or add procfs to sampling.tiers"}
	}
	return m, addTierFailures(m.Sampler.FailedTiers(), finding{Check: check, Grade: gradeOK, What: "tier " + string(m.Sampler.Tier())})
}

func samplerOptions(cfg config.Config) bpf.Options {
	o := bpf.Options{}
	for _, t := range cfg.Sampling.Tiers {
		o.Tiers = append(o.Tiers, bpf.Tier(t))
	}
	return o
}

// addTierFailures turns a finding into a warning if a better tier failed, and not only because
// the kernel is too old for it.
func addTierFailures(failed []bpf.TierFailure, f finding) finding {
	for _, r := range failed {
		if errors.Is(r.Err, bpf.ErrNotSupported) {
			f.What += fmt.Sprintf("; this kernel lacks the faster tier %s", r.Tier)
			continue
		}
		f.Grade = gradeWarn
		f.What += fmt.Sprintf("; tier %s failed: %v", r.Tier, r.Err)
	}
	return f
}

func checkNetwork(cfg config.Config) finding {
	const check, fix = "network counters", "without them the agent does not know the network traffic of the VMs"
	l, err := bpf.OpenLinks(samplerOptions(cfg))
	if err != nil {
		return finding{check, gradeWarn, err.Error(), fix}
	}
	defer l.Close()
	if err := l.Read(); err != nil {
		return finding{check, gradeWarn, err.Error(), fix}
	}
	return finding{Check: check, Grade: gradeOK, What: fmt.Sprintf("%d interfaces, tier %s", l.Len(), l.Tier())}
}

func checkCapacity(cfg config.Config, m *meters.Meters) []finding {
	o := host.Options{MachineCgroup: cfg.Libvirt.MachineCgroup, DataDir: cfg.Agent.DataDir}
	if m != nil {
		o.Machine = m.Machine
	}
	s, err := host.New(o).Status()
	if err != nil {
		return []finding{{"capacity", gradeFail, err.Error(), "without it the agent neither moves nor accepts VMs"}}
	}
	text := fmt.Sprintf("%.2f cores, %.0f MiB", s.CPU.Cores, s.Memory.CapacityMiB)
	if s.CPU.Threads > s.CPU.Physical {
		text += fmt.Sprintf(" (%d threads of %d cores)", s.CPU.Threads, s.CPU.Physical)
	}
	if s.CPU.Quota > 0 {
		text += fmt.Sprintf(" (limited by the CPU quota of %s)", s.CPU.QuotaAt)
	}
	out := []finding{{Check: "capacity", Grade: gradeOK, What: text}}
	if s.CPUPressure == nil {
		out = append(out, finding{"pressure stall information", gradeWarn, s.Absent["cpu_pressure"], "boot the host with psi=1"})
	}
	return out
}

// expiryWarning is how long before its expiry a certificate causes a warning.
const expiryWarning = 30 * 24 * time.Hour

func checkMesh(cfg config.Config) finding {
	const check = "mesh"
	m := cfg.Mesh
	if !m.Enabled() {
		return finding{check, gradeWarn, "this host is not part of a cluster",
			"run `headroom join` with a token of `headroom invite`; without other hosts no VM can move"}
	}
	key, err := mesh.LoadKey(m.KeyFile)
	if errors.Is(err, fs.ErrPermission) {
		return finding{check, gradeWarn, err.Error(), "run headroom doctor as root"}
	}
	if err != nil {
		return finding{check, gradeFail, err.Error(), "copy the cluster's gossip key to " + m.KeyFile}
	}
	info, err := inspectMember(cfg)
	if err != nil {
		return finding{check, gradeFail, err.Error(), "join the cluster again with `headroom invite` and `headroom join`"}
	}
	f := finding{Check: check, Grade: gradeOK, What: fmt.Sprintf("gossip key of %d bytes; certificate of host %s, cluster %s, valid until %s",
		len(key), info.Host, info.Cluster, info.NotAfter.Format("2006-01-02"))}
	switch {
	case info.Cluster != m.Cluster:
		f.Grade, f.Fix = gradeFail, fmt.Sprintf("mesh.cluster is %q: set it to the certificate's cluster, or create another certificate", m.Cluster)
	case time.Until(info.NotAfter) < expiryWarning:
		f.Grade, f.Fix = gradeWarn, "run `headroom renew` on the machine with the CA's key; nothing is restarted"
	}
	return f
}

const agentCheck = "agent"

func (c *doctorCmd) checkAgent(ctx context.Context) finding {
	const check = agentCheck
	s, err := c.useClient().Status(ctx)
	if err != nil {
		return finding{check, gradeWarn, err.Error(), "run systemctl start headroom"}
	}
	if !s.Ready {
		return finding{Check: check, Grade: gradeWarn, What: "runs, but may not move VMs: " + strings.Join(s.NotReady, "; ")}
	}
	return finding{Check: check, Grade: gradeOK, What: fmt.Sprintf("runs in mode %s, %d of %d hosts alive", s.Mode, s.Mesh.Alive, s.Mesh.Members)}
}
