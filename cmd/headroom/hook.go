package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"headroom/agent/config"
	"headroom/agent/host"
	"headroom/agent/libvirt"
	"headroom/agent/libvirt/hypervisor"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/doctor"
)

// hookCmd installs headroom's hook for libvirt, and is that hook.
type hookCmd struct {
	*env
	dir, config      string
	manualMigrations string
}

func (c *hookCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "hook",
		Short: "Install the libvirt hook that checks incoming and starting VMs",
		Long: `Install the libvirt hook that checks incoming and starting VMs. It allows every other
operation on a VM.

It refuses to start a VM while a VM on another host has one of its disks open. Any error,
or no answer within two seconds, allows the start.

If headroom moves the VM, the hook refuses it unless this host's agent has granted a
lease. libvirt then cancels the migration, and the VM keeps running on its host. If
you migrate the VM with virsh, the hook allows it, even when the agent is down. Set
migration.manual_migrations to "refuse" to forbid such migrations.

Other hooks stay in place. libvirt before 6.5 supports one hook only. If there is one,
install changes nothing and prints what to add to it.`,
		Args: cli.ExactArgs(0),
	}
	install := c.newSubcommand("install", "Install or update the hook", c.installHook)
	remove := c.newSubcommand("remove", "Remove the hook, and no other", c.removeHook)
	status := c.newSubcommand("status", "Show whether the hook is installed, and list other hooks", c.printStatus)
	run := &cobra.Command{
		Use:    "run VM OPERATION SUB-OPERATION EXTRA",
		Short:  "Answer libvirt; the installed hook calls this with the VM's XML on standard input",
		Args:   cobra.ArbitraryArgs, // a new libvirt may pass more
		Hidden: true,
		RunE:   c.answerLibvirt,
	}
	run.Flags().StringVar(&c.manualMigrations, "manual-migrations", string(libvirt.ManualAllow),
		"what to do with a VM without a lease while the agent is down: allow or refuse")
	run.Flags().SetInterspersed(false)
	cmd.AddCommand(install, remove, status, run)
	return cmd
}

func (c *hookCmd) answerLibvirt(cmd *cobra.Command, args []string) error {
	if !libvirt.IsStart(args) {
		return libvirt.CheckHook(cmd.Context(), args, cmd.InOrStdin(), c.useClient(), libvirt.ManualPolicy(c.manualMigrations))
	}

	refusal := libvirt.CheckStart(cmd.Context(), args[0], cmd.InOrStdin(), c.useClient(), filepath.Dir(c.socket))
	_, err := fmt.Fprint(c.out, refusal)

	return err
}

func (c *hookCmd) newSubcommand(use, short string, fn func() error) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, Args: cli.ExactArgs(0), RunE: func(*cobra.Command, []string) error { return fn() }}
	cmd.Flags().StringVar(&c.dir, "dir", libvirt.DefaultHookDir, "`directory` of libvirt's hooks")
	cmd.Flags().StringVar(&c.config, "config", config.DefaultPath, "configuration `file` of the agent")
	return cmd
}

func (c *hookCmd) newInstaller() (libvirt.HookInstaller, error) {
	cfg, err := config.Load(c.config)
	if err != nil {
		return libvirt.HookInstaller{}, err
	}
	return newHookInstaller(c.dir, cfg)
}

func newHookInstaller(dir string, cfg config.Config) (libvirt.HookInstaller, error) {
	version, err := hypervisor.LibraryVersion()
	if err != nil {
		return libvirt.HookInstaller{}, err
	}
	program, err := os.Executable()
	if err != nil {
		return libvirt.HookInstaller{}, fmt.Errorf("path of this program: %w", err)
	}
	return libvirt.HookInstaller{Dir: dir, Version: version, Program: program,
		Socket: cfg.Agent.Socket, Manual: libvirt.ManualPolicy(cfg.Migration.ManualMigrations)}, nil
}

func (c *hookCmd) installHook() error {
	p, err := c.newInstaller()
	if err != nil {
		return err
	}
	changed, first, err := p.Install()
	if err != nil {
		return err
	}
	result := struct {
		Path    string `json:"path"`
		Changed bool   `json:"changed"`
		Restart bool   `json:"restart_libvirtd"`
	}{p.Path(), changed, first}
	return c.printResult(result, func(w *tabwriter.Writer) {
		switch {
		case !changed:
			fmt.Fprintf(w, "%s is already installed\n", p.Path())
		case first:
			fmt.Fprintf(w, "installed %s\nRestart %s now: it looks for its first hook only when it starts\n"+
				"(systemctl restart %[2]s; running VMs are not affected).\n", p.Path(), host.FindLibvirtDaemon())
		default:
			fmt.Fprintf(w, "installed %s\n", p.Path())
		}
	})
}

func (c *hookCmd) removeHook() error {
	removed, err := libvirt.HookInstaller{Dir: c.dir}.Remove()
	if err != nil {
		return err
	}
	return c.printResult(append([]string{}, removed...), func(w *tabwriter.Writer) {
		if len(removed) == 0 {
			fmt.Fprintln(w, "the hook is not installed")
			return
		}
		fmt.Fprintf(w, "removed %s; %s needs no restart\n", strings.Join(removed, ", "), host.FindLibvirtDaemon())
	})
}

func (c *hookCmd) printStatus() error {
	p, err := c.newInstaller()
	if err != nil {
		return err
	}
	s, err := p.Status()
	if err != nil {
		return err
	}
	return c.printResult(s, func(w *tabwriter.Writer) {
		cli.WriteRow(w, s.Path, doctor.DescribeHook(s))
		for _, path := range s.Others {
			cli.WriteRow(w, path, "another program's hook, left alone")
		}
	})
}
