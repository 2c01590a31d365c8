package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"headroom/agent/config"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
	"headroom/mesh/authority"
)

// authorityCmd has what the commands for a running cluster have in common. They run on the
// machine with the key of the cluster's certificate authority.
type authorityCmd struct {
	*env
	dir             string
	addresses       []string
	within          time.Duration
	revokesUnlisted bool
}

// authorityHelp ends the help of these commands.
const authorityHelp = `

Run it where ` + "`headroom invite`" + ` runs: on the machine with the key of the cluster's
certificate authority. It connects to the hosts at port 7947.`

func (c *authorityCmd) addFlags(cmd *cobra.Command) *cobra.Command {
	c.addCADirFlag(cmd, &c.dir)
	cmd.Flags().StringSliceVar(&c.addresses, "host", nil, "`IP:PORT` of an agent, if all addresses in the CA directory are outdated")
	return cmd
}

func (c *authorityCmd) newRevokeCommand() *cobra.Command {
	cmd := c.addFlags(&cobra.Command{
		Use:   "revoke HOST",
		Short: "Revoke the certificate of a host",
		Long: `Revoke the certificate of a host that was removed, reinstalled, stolen or compromised. Give
its name or ID. The host may be down. If several hosts have had the name, the command lists
their IDs and changes nothing.

Within seconds the other hosts refuse the certificate, close its connections, and change the
gossip key. Hosts that are down do the same when they start. All VMs keep running.
` + "`headroom members`" + ` lists the host as departed for a day. It can join again with ` + "`headroom invite`." + `
If the host has a token for its platform's API, the command prints the steps that end it.` + authorityHelp,
		Example: "  headroom revoke hv3",
		Args:    cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.revokeHost(cmd.Context(), args[0])
		},
	})
	cmd.Flags().BoolVar(&c.revokesUnlisted, "force", false, "revoke a machine ID that the directory does not list")
	return cmd
}

func (c *authorityCmd) newRenewCommand() *cobra.Command {
	cmd := c.addFlags(&cobra.Command{
		Use:   "renew",
		Short: "Renew the certificates of the hosts before they expire",
		Long: `Renew the certificates of the hosts that expire soon, and show when each expires. The agents
use the new ones at once, without a restart. The package's headroom-renew@USER.timer runs
this command every day.

It also renews the expired certificate of a known host that is not revoked, and that of a
renamed host. A sleeping host is skipped: it wakes by itself before its certificate expires.` + authorityHelp,
		Example: "  headroom renew\n  headroom renew --within 8760h    # all",
		Args:    cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.run(cmd.Context(), "", func(ctx context.Context, a *authority.Authority) ([]authority.Host, error) {
				return a.Renew(ctx, c.within)
			})
		},
	})
	cli.AddDuration(cmd.Flags(), &c.within, "within", 60*24*time.Hour, "renew certificates that expire within this `time`")
	return cmd
}

func (c *authorityCmd) newRotateCommand() *cobra.Command {
	return c.addFlags(&cobra.Command{
		Use:   "rotate",
		Short: "Replace the certificate authority and the gossip key of a cluster",
		Long: `Replace the certificate authority, all certificates and the gossip key, while the cluster
keeps running. For a while the hosts trust both authorities. All hosts must answer. If one
does not, start or wake it, or remove it with ` + "`headroom revoke`" + `, and run the command again:
it continues where it stopped. Afterwards all operators need new certificates.` + authorityHelp,
		Example: "  headroom rotate",
		Args:    cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.run(cmd.Context(), "The certificate authority and the gossip key are new. Operators need new certificates: `headroom cert operator`.\n"+
				"Back up "+c.dir+" and the hosts' data directories again: earlier backups no longer work.",
				func(ctx context.Context, a *authority.Authority) ([]authority.Host, error) {
					return a.Replace(ctx)
				})
		},
	})
}

// authorityHost is a host in the answer of these commands.
type authorityHost struct {
	Name    string     `json:"name"`
	ID      string     `json:"id"`
	Address string     `json:"address"`
	Expires *time.Time `json:"certificate_expires,omitempty"`
	Error   string     `json:"error,omitempty"`
}

func (c *authorityCmd) openAuthority() (*authority.Authority, error) {
	for _, address := range c.addresses {
		if _, _, err := net.SplitHostPort(address); err != nil {
			return nil, fmt.Errorf("%w: --host %.60q: give an address and a port, such as 10.0.0.1:%d", cli.ErrUsage, address, config.DefaultRPCPort)
		}
	}
	a, err := authority.Open(c.dir)
	if err != nil {
		return nil, fmt.Errorf("%w; give the CA directory with --dir", err)
	}
	a.Port, a.Addresses = config.DefaultRPCPort, c.addresses
	a.RevokesUnlisted = c.revokesUnlisted
	return a, nil
}

// run changes something, and shows what each host answered. done is what is then true for the
// whole cluster; if it is empty, a host that does not answer is an error.
func (c *authorityCmd) run(ctx context.Context, done string, change func(context.Context, *authority.Authority) ([]authority.Host, error)) error {
	a, err := c.openAuthority()
	if err != nil {
		return err
	}
	hosts, err := change(ctx, a)
	if len(hosts) == 0 {
		return cmp.Or(err, errors.New("no host is known: name one with --host"))
	}
	answers, unreachable, asleep := []authorityHost{}, 0, 0
	for _, h := range hosts {
		x := authorityHost{Name: h.Name, ID: string(h.ID), Address: h.Address}
		if h.Err != nil {
			x.Error = h.Err.Error()
			unreachable++
			if errors.Is(h.Err, authority.ErrAsleep) {
				asleep++
			}
		} else {
			x.Expires = &h.Expires
		}
		answers = append(answers, x)
	}
	if err := errors.Join(err, c.printResult(answers, func(w *tabwriter.Writer) { authorityTable(w, answers) })); err != nil {
		return err
	}
	if unreachable == len(hosts) {
		return errors.New("no host answers: can this machine reach them at port 7947? If their addresses have changed, name one with --host")
	}
	if unreachable > asleep && done == "" { // a sleeper wakes by itself before its certificate ends
		return fmt.Errorf("%d of %d hosts did not answer or reported an error, and may have a certificate that expires: "+
			"fix the listed problems and run this again, or remove hosts that are gone with `headroom revoke`", unreachable-asleep, len(hosts))
	}
	if c.json {
		return nil
	}
	if done != "" {
		fmt.Fprintln(c.out, "\n"+done)
	}
	if unreachable > 0 && done != "" {
		fmt.Fprintf(c.out, "%d of %d hosts did not answer. The other hosts will update their trust settings when they are back.\n", unreachable, len(hosts))
	}
	return nil
}

var authorityColumns = display.Columns[authorityHost]{
	{Head: "HOST", Cell: func(h authorityHost) string { return h.Name }},
	{Head: "ID", Cell: func(h authorityHost) string { return display.OrAbsent(h.ID) }},
	{Head: "ADDRESS", Cell: func(h authorityHost) string { return display.OrAbsent(h.Address) }},
	{Head: "CERTIFICATE UNTIL", Cell: func(h authorityHost) string { return display.IfKnown(h.Expires, formatDate) }},
	{Head: "PROBLEM", Cell: func(h authorityHost) string { return display.OrAbsent(h.Error) }},
}

func formatDate(t time.Time) string { return t.Format(time.DateOnly) }

func authorityTable(w *tabwriter.Writer, hosts []authorityHost) {
	cli.WriteTable(w, authorityColumns.Tabulate(hosts, display.NoGaps))
}
