package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"path/filepath"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/install"
)

const maxInstallHosts = 256

// installCmd sets up hosts over SSH.
type installCmd struct {
	*env
	packages               []string
	dir, cluster, settings string
	operator, sshConfig    string
	notifyURLFile          string
	network                netip.Prefix
	dryRun, yes            bool
	removes, purges        bool
	acceptsUnmarked        bool

	prompt   install.Prompt
	sessions []*install.Session
}

const installLong = `Install the Debian package on hosts, join them to a cluster, and issue your operator
certificate. ` + install.TokenHelp + ` New hosts start
in mode advise, and migrate nothing. Where Terraform leaves no sign on guests, the command asks
for the statement of "headroom accept --unmarked". --yes does not make it.

The command inspects all hosts, shows what it will change, and asks first. Repeat it after a
failure, to add a host, or with a newer package to upgrade one host at a time. Members keep
their settings, and a member of another cluster is refused.

With --remove, the hosts leave their cluster, and lose the package, its libvirt hook, their
keys and their API tokens. All guests keep running.

The command runs your ssh, with your configuration, agent and jump hosts, and checks host keys
even if StrictHostKeyChecking is off. Log in as root, or as a user who may use sudo.

Run it on a machine that you trust and that is not a hypervisor: the cluster's certificate
authority stays there. The hosts must reach each other at ports 7946 and 7947, and this
machine must reach them at 7947. Firewalls are not changed.`

func (c *installCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "install HOST...", Short: "Install, upgrade or remove headroom on hosts over SSH", Long: installLong,
		Example: "  headroom install root@hv1 root@hv2 root@hv3\n  headroom install hv4 --network 10.0.1.0/24 --dry-run\n" +
			"  headroom install --remove root@hv1 root@hv2 root@hv3",
		Args: cli.RangeArgs(1, maxInstallHosts),
		RunE: func(cmd *cobra.Command, targets []string) error {
			if err := c.checkUsage(cmd, targets); err != nil {
				return err
			}

			c.prompt = install.Prompt{In: cmd.InOrStdin(), Out: c.errOut}
			defer c.closeSessions()
			if c.removes {
				return c.removeFromHosts(cmd.Context(), targets)
			}
			return c.installHosts(cmd.Context(), targets)
		},
	}
	f := cmd.Flags()
	f.StringArrayVar(&c.packages, "package", nil, "package `file`, once for each architecture (default: headroom*.deb in dist, or here)")
	f.StringVar(&c.dir, "dir", "", "CA `directory` with the cluster's secrets (default: ./headroom-ca if it exists, or ~/headroom-ca)")
	f.StringVar(&c.cluster, "cluster", "", "`name` of a new cluster (default: headroom)")
	f.TextVar(&c.network, "network", netip.Prefix{},
		"`CIDR` of the network for the agents and their migrations (default: the members' subnet, or what ssh reaches)")
	f.StringVar(&c.settings, "settings", "", "`file` with settings for the new hosts, in the form of headroom.toml")
	f.StringVar(&c.notifyURLFile, "notify-url-file", "",
		"`file` with the URL to which the hosts send notifications (default for hosts without one: that of an earlier run)")
	f.StringVar(&c.operator, "operator", "", "`name` in your certificate (default: your user name)")
	f.StringVar(&c.sshConfig, "ssh-config", "", "`file` to use instead of ~/.ssh/config")
	f.BoolVar(&c.acceptsUnmarked, "accept-unmarked", false, "state that Terraform and Ansible manage no guest, or only prepared ones")
	f.BoolVar(&c.removes, "remove", false, "remove headroom from the hosts, and keep its settings and history")
	f.BoolVar(&c.purges, "purge", false, "with --remove, also delete the settings and the history")
	f.BoolVar(&c.dryRun, "dry-run", false, "show the plan, and change nothing")
	f.BoolVarP(&c.yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

// textOutput leaves the standard output to --json.
func (c *installCmd) textOutput() io.Writer {
	if c.json {
		return c.errOut
	}
	return c.out
}

func (c *installCmd) installHosts(ctx context.Context, targets []string) error {
	cluster, err := c.readCluster()
	if err != nil {
		return err
	}
	access, err := c.planAccess(cluster)
	if err != nil {
		return err
	}
	plan, err := c.planHosts(ctx, cluster, targets)
	if err != nil {
		return err
	}
	if c.acceptsUnmarked {
		plan.AddStatement()
	}
	access.isDue = access.isDue || plan.HasStep(install.StepJoin) // the file lists the hosts' addresses
	if err := plan.Describe(c.textOutput(), readVersion().Version); err != nil {
		return err
	}
	if access.isDue {
		cli.WriteRow(c.textOutput(), "Issue an operator certificate to "+access.operator.Name+", in "+access.path+".")
	}
	if !c.dryRun {
		if err := c.applyPlan(ctx, cluster, &plan, access); err != nil {
			return err
		}
	}
	if c.json {
		return cli.WriteJSON(c.out, plan)
	}
	return nil
}

func (c *installCmd) readCluster() (install.Cluster, error) {
	settings, err := readSharedSettings(c.settings)
	if err != nil {
		return install.Cluster{}, err
	}
	dir, err := c.chooseDir()
	if err != nil {
		return install.Cluster{}, fmt.Errorf("CA directory: %w; name one with --dir", err)
	}
	cluster, err := install.ReadCluster(dir, c.cluster, settings)
	if err != nil {
		return cluster, err
	}
	err = cluster.ReadNotifyTarget(c.notifyURLFile)
	return cluster, err
}

// chooseDir puts a new CA where the renewal timer looks for it. The current directory is usually the source tree.
func (c *installCmd) chooseDir() (string, error) {
	if c.dir != "" {
		return filepath.Abs(c.dir)
	}
	dir, err := chooseCADir()
	if err != nil {
		return "", err
	}
	return filepath.Abs(dir)
}

func (c *installCmd) planHosts(ctx context.Context, cluster install.Cluster, targets []string) (install.Plan, error) {
	packages, err := install.ReadPackages(c.packages)
	if err != nil {
		return install.Plan{}, err
	}

	hosts, errInspect := c.inspectHosts(ctx, targets, packages)
	if ctx.Err() != nil {
		return install.Plan{}, ctx.Err()
	}

	plan, err := install.MakePlan(cluster, hosts, packages, c.network)
	if err := errors.Join(errInspect, err); err != nil {
		return plan, fmt.Errorf("nothing was changed:\n%w", err)
	}
	return plan, nil
}

// inspectHosts returns the hosts that answer, and the errors of the others. It inspects one at a time, because ssh and sudo may ask questions.
func (c *installCmd) inspectHosts(ctx context.Context, targets []string, packages map[string]install.Package) ([]install.Host, error) {
	var hosts []install.Host
	var obstacles []error
	for _, target := range targets {
		cli.WriteRow(c.errOut, "Inspecting "+target+" ...")
		host, err := c.inspectHost(ctx, target, packages)
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case err != nil:
			obstacles = append(obstacles, fmt.Errorf("%s: %w", target, err))
		default:
			hosts = append(hosts, host)
		}
	}
	cli.WriteRow(c.errOut)
	return hosts, errors.Join(obstacles...)
}

func (c *installCmd) inspectHost(ctx context.Context, target string, packages map[string]install.Package) (install.Host, error) {
	session, err := install.Connect(ctx, target, install.Login{ConfigFile: c.sshConfig, AskPassword: c.prompt.AskPassword})
	if err != nil {
		return install.Host{}, err
	}
	c.sessions = append(c.sessions, session)
	return install.Inspect(ctx, session, packages)
}

func (c *installCmd) closeSessions() {
	for _, session := range c.sessions {
		session.Close()
	}
}

// confirmPlan asks whether to go on, and for the statement that a new cluster needs.
func (c *installCmd) confirmPlan(ctx context.Context, plan *install.Plan) error {
	if err := c.prompt.Confirm(ctx); err != nil || !plan.NeedsStatement() {
		return err
	}

	isGiven, err := c.prompt.AskForStatement(ctx)
	if isGiven {
		plan.AddStatement()
	}
	return err
}

func (c *installCmd) applyPlan(ctx context.Context, cluster install.Cluster, plan *install.Plan, access operatorAccess) error {
	hasChanges := access.isDue || plan.HasStep(install.StepInstall, install.StepUpgrade, install.StepToken, install.StepNotify)
	if hasChanges && !c.yes {
		if err := c.confirmPlan(ctx, plan); err != nil {
			return err
		}
	}
	out := c.textOutput()
	cli.WriteRow(out)
	if err := c.ensureCA(cluster.Dir, cluster.Name); err != nil {
		return err
	}
	if err := plan.Apply(ctx, out); err != nil {
		return fmt.Errorf("the installation is incomplete; fix the cause, and repeat the command:\n%w", err)
	}
	cli.WriteRow(out, "Done: all named hosts are in cluster "+cluster.Name+".")
	if plan.NeedsStatement() {
		cli.WriteRow(out, "No guest migrates yet, because Terraform or Ansible may manage some: "+api.UnmarkedRemedy+".")
	} else if plan.HasStep(install.StepJoin) && !plan.HasStep(install.StepUnmarked) {
		cli.WriteRow(out, api.TerraformHint)
	}
	if plan.HasStep(install.StepNotify) {
		cli.WriteRow(out, "Check the notification target with `headroom health --test-notification`.")
	}
	return c.grantAccess(ctx, cluster, access)
}
