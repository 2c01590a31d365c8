package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"headroom/agent/config"
	"headroom/internal/units"
	"headroom/mesh"
)

// All agents share this machine, which limits their number.
const (
	MinHosts = 3
	MaxHosts = 32
)

// Options is what Run needs.
type Options struct {
	Hosts int
	// Program is the name of headroom in the commands to try.
	Program string
	// Out gets those commands, and a line for each migration.
	Out io.Writer
	// ServeUI runs until its context ends, with the path of an operator's credentials. It may be nil.
	ServeUI func(ctx context.Context, credentials string) error
}

// Run runs the cluster until ctx ends, and then deletes its files.
func Run(ctx context.Context, o Options) (err error) {
	fmt.Fprintf(o.Out, "Starting %d simulated hosts.\n", o.Hosts)
	c, err := newCluster(o.Hosts)
	if err != nil {
		return err
	}
	defer func() {
		fmt.Fprintln(o.Out, "\nStopping the agents and removing their files.")
		err = errors.Join(err, c.Close())
	}()

	credentials, err := c.prepareAgents(ctx)
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		return err
	}
	fmt.Fprint(o.Out, c.formatGreeting(o, credentials))

	parts, ctx := errgroup.WithContext(ctx)
	if o.ServeUI != nil {
		parts.Go(func() error { return o.ServeUI(ctx, credentials) })
	}
	c.tellMigrations(ctx, o)
	return parts.Wait()
}

func (c *cluster) tellMigrations(ctx context.Context, o Options) {
	isSettled := false
	for watcher := newWatcher(o.Out, c.Hosts); ctx.Err() == nil; time.Sleep(pollInterval) {
		watcher.update(ctx)
		if !isSettled && hasSettled(ctx, c.Cluster) {
			isSettled = true
			watcher.update(ctx) // it may just have ended
			fmt.Fprint(o.Out, o.nameProgram(epilogue))
		}
	}
}

// prepareAgents starts the cluster, and returns the path of an operator's credentials as soon as the greeting's commands work.
func (c *cluster) prepareAgents(ctx context.Context) (string, error) {
	if err := c.start(ctx); err != nil {
		return "", err
	}
	if err := awaitReady(ctx, c.Hosts); err != nil {
		return "", err
	}
	return c.IssueOperator(mesh.Operator{Name: "demo", Expires: time.Now().Add(30 * units.Day)})
}

func (c *cluster) formatGreeting(o Options, credentials string) string {
	text := greeting
	if o.ServeUI != nil {
		text = strings.Replace(text, uiCommand, "", 1)
	}

	sale, upload := c.script.findIncidents()
	return fmt.Sprintf(o.nameProgram(text), len(c.Hosts), len(c.guests), credentials, sale.Format(timeLayout), upload.Format(timeLayout))
}

func (o Options) nameProgram(text string) string {
	return strings.ReplaceAll(text, "PROGRAM", o.Program)
}

// newSettings returns the default configuration in mode auto. Only its waits are shorter, so that the link comes soon.
func newSettings() config.Config {
	c := config.Default()
	c.Agent.Mode = "auto"
	c.Planner.Round = config.DurationOf(2 * time.Second)
	c.Planner.Bandwidth = 1e9 // a simulated host has no port to read it from
	c.Mesh.StableAfter = config.DurationOf(0)
	return c
}

// timeLayout has the date, so that a command stays valid after midnight.
const timeLayout = "2006-01-02 15:04"

const uiCommand = "  PROGRAM ui                                   # see the cluster in your browser\n"

// greeting has places for the numbers of hosts and VMs, an operator's credentials, and a time in each incident.
const greeting = `
%[1]d simulated hosts are running, with %[2]d VMs and two weeks of simulated history.
Their agents are real. Nothing else on this machine is touched.

Yesterday at this time, a sale overloaded the CPUs of hv1, and the database db1 was slow.
Today's sale is filling hv1 right now. In a few seconds its forecast crosses the limit.
This time headroom is in mode auto: within a minute a VM leaves, and no host is overloaded.

Watch below, and try these commands in a second terminal:

  export HEADROOM_CREDENTIALS=%[3]s

` + uiCommand + `  PROGRAM cluster                              # the load and forecast of each host
  PROGRAM explain db1 --at '%[4]s'  # why was db1 slow during the sale?
  PROGRAM explain db1 --at '%[5]s'  # and four hours earlier?
  PROGRAM history db1 --since 2d               # its CPU, wait, memory, disk and network
  PROGRAM history --incidents                  # when were VMs slow, and why?
  PROGRAM explain web1                         # why did this VM migrate or stay?
  PROGRAM report --since 14d                   # benefit, oversized VMs and trends
  PROGRAM capacity                             # can the cluster lose a host?
  PROGRAM drain --on hv1 --dry-run             # the plan for one host's maintenance

Ctrl-C ends everything.

`

// epilogue follows the migration, since a host cannot be drained while a VM arrives.
const epilogue = `
The migration has ended. Now also try:

  PROGRAM maintain --dry-run                   # the plan for updating all hosts

`
