package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
	"headroom/internal/fileio"
	"headroom/mesh"
	"headroom/mesh/authority"
)

// operatorCmd issues, lists and revokes the certificates of operators.
type operatorCmd struct {
	authorityCmd
	out                     string
	lifetime                time.Duration
	readOnly, revoke, force bool
}

// operatorLifetime is the default validity of a certificate.
const operatorLifetime = 90 * 24 * time.Hour

const operatorLong = `Issue a certificate to an operator: a person or a program that works with all hosts from
another machine. Without a NAME, list the valid certificates issued from this CA directory.

The file contains the certificate, its key and the addresses of the hosts. It contains no
cluster secret, but anyone who holds it can act as NAME. Commands find it in
~/.config/headroom/operator.pem, or by --credentials or HEADROOM_CREDENTIALS. To renew it,
issue it again with --force. The earlier certificate stays valid until it expires.

With --revoke the hosts refuse all certificates issued to NAME so far, and close their
connections. Earlier commands remain in effect.` + authorityHelp

func (c *operatorCmd) newCommand() *cobra.Command {
	cmd := c.addFlags(&cobra.Command{
		Use: "operator [NAME]", Short: "Issue, list or revoke the certificates of operators", Long: operatorLong,
		Example: "  headroom cert operator ann\n  headroom cert operator bob --read-only --for 30d --out bob.pem\n" +
			"  headroom cert operator\n  headroom cert operator bob --revoke",
		Args: cli.RangeArgs(0, 1),
		RunE: c.chooseAction,
	})
	f := cmd.Flags()
	f.StringVar(&c.out, "out", "", "`file` for the credentials (default: ~/.config/headroom/operator.pem)")
	cli.AddDuration(f, &c.lifetime, "for", operatorLifetime, "`time` until the certificate expires, 365d at most")
	f.BoolVar(&c.readOnly, "read-only", false, "grant read-only access")
	f.BoolVar(&c.revoke, "revoke", false, "make the hosts refuse the certificates of NAME")
	f.BoolVar(&c.force, "force", false, "replace the file; with --revoke, accept a name that is not in the list")
	return cmd
}

func (c *operatorCmd) chooseAction(cmd *cobra.Command, args []string) error {
	describes := c.out != "" || c.readOnly || cmd.Flags().Changed("for")
	switch {
	case len(args) == 0 && (describes || c.revoke || c.force):
		return fmt.Errorf("%w: give the name of the operator", cli.ErrUsage)
	case len(args) == 0, (args[0] == "list" || args[0] == "ls") && !describes && !c.revoke:
		return c.listOperators()
	case c.revoke && describes:
		return fmt.Errorf("%w: --revoke takes only the name", cli.ErrUsage)
	case c.lifetime < time.Minute || c.lifetime > mesh.MaxOperatorLifetime:
		return fmt.Errorf("%w: --for must be from 1m to 365d", cli.ErrUsage)
	}
	name := args[0]
	if err := mesh.CheckOperatorName(name); err != nil {
		return fmt.Errorf("%w: %w", cli.ErrUsage, err)
	}
	if !c.revoke {
		expires := time.Now().Add(c.lifetime).UTC().Truncate(time.Second)
		return c.issueCertificate(cmd.Context(), mesh.Operator{Name: name, ReadOnly: c.readOnly, Expires: expires})
	}
	return c.run(cmd.Context(), "The certificates of "+name+" are revoked.", func(ctx context.Context, a *authority.Authority) ([]authority.Host, error) {
		return a.RevokeOperator(ctx, name, c.force)
	})
}

func (c *operatorCmd) listOperators() error {
	a, err := c.openAuthority()
	if err != nil {
		return err
	}
	list, err := a.Operators()
	if err != nil {
		return err
	}
	return c.printResult(list, func(w *tabwriter.Writer) {
		const ifEmpty = "No operator has a valid certificate. `headroom cert operator NAME` issues one."
		writeTableOr(w, operatorColumns.Tabulate(list, display.NoGaps), ifEmpty)
	})
}

func describeRights(o mesh.Operator) string {
	if o.ReadOnly {
		return "read-only"
	}
	return "read-write"
}

// describeOperator says whose credentials these are.
func describeOperator(c mesh.Credentials) string {
	return fmt.Sprintf("%s has %s access to cluster %s until %s", c.Operator.Name, describeRights(c.Operator), c.Cluster,
		c.Operator.Expires.Local().Format("2006-01-02 15:04"))
}

// findCredentials reads a file if it is an operator's, whoever may read it. A pipe is left to the next reader.
func findCredentials(path string) (mesh.Credentials, bool) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return mesh.Credentials{}, false
	}
	c, _ := mesh.ReadCredentials(path) // it names the operator also if it refuses the file's mode
	return c, c.Operator.Name != ""
}

// issuedOperator is the answer to an issue.
type issuedOperator struct {
	mesh.Operator
	File string `json:"file"`
}

func (c *operatorCmd) issueCertificate(ctx context.Context, o mesh.Operator) error {
	a, err := c.openAuthority()
	if err != nil {
		return err
	}
	path, err := c.preparePath(o.Name)
	if err != nil {
		return err
	}
	earlier, err := a.Operators()
	if err != nil {
		return err
	}
	content, hosts, err := a.IssueOperator(ctx, o)
	if err != nil {
		return err
	}
	if err := fileio.WriteFile(path, content, fileio.WriteOptions{Mode: 0o600, Exclusive: !c.force}); err != nil {
		return err
	}
	credentials, err := mesh.ReadCredentials(path)
	if err != nil {
		return err
	}
	if gainsCommands(o, earlier) {
		cli.WriteRow(c.errOut, fmt.Sprintf("Warning: %s had read-only access until now. To keep it that way, "+
			"revoke %[1]s and issue again with --read-only.", o.Name))
	}
	for _, h := range hosts {
		if h.Err != nil {
			cli.WriteRow(c.errOut, fmt.Sprintf("Warning: %s does not answer at %s: %v", h.Name, h.Address, h.Err))
		}
	}
	return c.printResult(issuedOperator{credentials.Operator, path}, func(w *tabwriter.Writer) {
		cli.WriteRow(w, "created "+path+": "+describeOperator(credentials))
		if c.out == "" {
			cli.WriteRow(w, "Try `headroom cluster` or `headroom ui`.")
		} else {
			cli.WriteRow(w, "The file contains a private key. Its owner should store it as ~/.config/headroom/operator.pem, with mode 600.")
		}
	})
}

// gainsCommands reports whether o is the first certificate that lets a read-only operator give orders.
func gainsCommands(o mesh.Operator, earlier []mesh.Operator) bool {
	return !o.ReadOnly && slices.ContainsFunc(earlier, func(x mesh.Operator) bool { return x.Name == o.Name }) &&
		!slices.ContainsFunc(earlier, func(x mesh.Operator) bool { return x.Name == o.Name && !x.ReadOnly })
}

// preparePath returns the file for the credentials of an operator, before any are issued in vain.
func (c *operatorCmd) preparePath(name string) (string, error) {
	path := cmp.Or(c.out, findDefaultCredentials())
	if path == "" {
		return "", fmt.Errorf("%w: this user has no home directory: name a file with --out", cli.ErrUsage)
	}
	if c.out == "" {
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return "", fmt.Errorf("directory for the credentials: %w", err)
		}
		// Whoever renews a colleague's certificate would from then on give orders in the colleague's name.
		if own, ok := findCredentials(path); ok && own.Operator.Name != name {
			return "", fmt.Errorf("%s is the file of %s: for %s, name another file with --out", path, own.Operator.Name, name)
		}
	}
	switch info, err := os.Lstat(path); {
	case err == nil && !info.Mode().IsRegular():
		return "", fmt.Errorf("%w: %s is not a regular file: name one with --out", cli.ErrUsage, path)
	case err == nil && !c.force:
		return "", fmt.Errorf("%s exists: name another file with --out, or replace it with --force", path)
	}
	probe, err := os.CreateTemp(filepath.Dir(path), ".headroom-*")
	if err != nil {
		return "", fmt.Errorf("write %s: %w", path, err)
	}
	return path, errors.Join(probe.Close(), os.Remove(probe.Name()))
}

var operatorColumns = display.Columns[mesh.Operator]{
	{Head: "OPERATOR", Cell: func(o mesh.Operator) string { return o.Name }},
	{Head: "ACCESS", Cell: describeRights},
	{Head: "UNTIL", Cell: func(o mesh.Operator) string { return o.Expires.Local().Format("2006-01-02 15:04") }},
}
