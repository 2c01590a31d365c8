package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"headroom/agent/api"
	"headroom/agent/config"
	"headroom/agent/platform"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/doctor"
	"headroom/cmd/headroom/install"
	"headroom/internal/shell"
	"headroom/mesh"
	"headroom/mesh/authority"
)

const (
	gossipPort = install.GossipPort
	// maxTokenLine limits a token on standard input.
	maxTokenLine = 4096
	// joinPatience is how long the agent may take to find the other hosts.
	joinPatience = time.Minute
)

// joinCmd makes this host a member of a cluster.
type joinCmd struct {
	*env
	config string
	bind   string
	// stdio says that standard input and output lead to the inviter, as `headroom install` arranges it.
	stdio bool
	// restart restarts the agent; tests replace it.
	restart func(context.Context) error
}

func (c *joinCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "join -",
		Short: "Make this host a member of a cluster",
		Long: `Make this host a member of a cluster. ` + "`headroom invite`" + ` prints the token, on the machine
with the key of the cluster's certificate authority. Paste the token on standard input.

The command makes a key for this host, gets its certificate, and writes the settings of
the cluster to the configuration. Then it enables and restarts the agent, waits until it has found
the other hosts, checks connections and clocks, and says what the host still lacks. Its VMs
keep running.

Run it again to repair a member that has a new address, was cloned or revoked, or has lost
its data directory. It keeps its other settings. A healthy member only gets a new
certificate, without a restart.

Undo it with ` + "`headroom leave`" + `.`,
		Example: "  sudo headroom join -",
		Args:    cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] == "-" {
				return c.joinFromInput(cmd.Context(), cmd.InOrStdin())
			}
			// A token on the command line is exposed already. A refusal would leave it unspent.
			return c.join(cmd.Context(), args[0])
		},
	}
	cmd.Flags().StringVar(&c.config, "config", config.DefaultPath, "configuration `file` of the agent")
	cmd.Flags().StringVar(&c.bind, "bind", "",
		"`IP:PORT` of this host for the other hosts (default: the address that reaches the other machine, and port "+strconv.Itoa(gossipPort)+")")
	cmd.Flags().BoolVar(&c.stdio, "stdio", false, "reach the inviter through standard input and output")
	cmd.Flags().Lookup("stdio").Hidden = true
	return cmd
}

// joinFromInput takes the token from the first line of the input.
func (c *joinCmd) joinFromInput(ctx context.Context, input io.Reader) error {
	if file, isFile := input.(*os.File); isFile && term.IsTerminal(int(file.Fd())) {
		fmt.Fprint(c.errOut, "Token: ")
	}

	in := bufio.NewReaderSize(input, maxTokenLine)
	var token authority.Token
	err := cli.RunUntilInterrupted(ctx, func() (err error) {
		line, _ := in.ReadSlice('\n') // ParseToken refuses an incomplete one
		token, err = authority.ParseToken(string(line))
		return err
	})
	if err != nil {
		return fmt.Errorf("%w: standard input: %w", cli.ErrUsage, err)
	}
	if c.stdio {
		if token, err = install.RelayInvitation(ctx, token, in, c.out); err != nil {
			return err
		}
		c.out = c.errOut
	}
	return c.join(ctx, token.String())
}

func (c *joinCmd) join(ctx context.Context, text string) error {
	token, err := authority.ParseToken(text)
	if err != nil {
		return fmt.Errorf("%w: %w", cli.ErrUsage, err)
	}
	document, cfg, err := readConfig(c.config)
	if err != nil {
		return err
	}
	host, err := c.describeHost(&cfg)
	if err != nil {
		return err
	}
	// Without the right to write, the certificate would be signed in vain.
	if err := checkWritable(c.config); err != nil {
		return err
	}
	isMember := cfg.Mesh.Enabled()
	if isMember {
		if host.FormerCA, err = findFormerCA(cfg, token); err != nil {
			return err
		}
	}
	joined, err := authority.Join(ctx, token, host)
	if err != nil {
		return err
	}
	if isMember {
		if c.needsOnlyCertificate(ctx, &cfg, host, joined) {
			return c.renewCertificate(cfg, joined)
		}
		joined.Settings = nil // a member keeps its own
	}
	if err := c.apply(document, cfg, joined); err != nil {
		return err
	}
	if host.IsSimulated && c.config != config.DefaultPath { // the service is another agent
		cli.WriteRow(c.out, "This simulated host is configured. Start it with `headroom agent --config "+shell.Quote(c.config)+"`.")
		return nil
	}
	return c.startMember(ctx, len(joined.Join) > 0)
}

// findFormerCA returns the fingerprint of a member's CA, or "" if it trusts that of the token.
func findFormerCA(cfg config.Config, token authority.Token) (string, error) {
	member, _ := doctor.InspectMember(cfg) // the CAs are known even if the certificate is not valid
	configured, err := mesh.CAFingerprint(cfg.Mesh.CAFile)
	if slices.Contains(member.CAs, token.CA) || len(member.CAs) == 0 && configured == token.CA {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("%w; run `headroom leave` first", err)
	}
	return hex.EncodeToString(configured[:]), nil
}

// needsOnlyCertificate reports whether a member's agent is in its cluster, with its present name and address.
func (c *joinCmd) needsOnlyCertificate(ctx context.Context, cfg *config.Config, host authority.NewHost, joined authority.Joined) bool {
	status, err := c.useClient().Status(ctx)
	if err != nil || host.FormerCA != "" || joined.Gossip.String() != cfg.Mesh.Bind {
		return false
	}
	return status.HostID == string(host.ID) && status.HostName == host.Name && (status.Mesh.Alive > 1 || len(joined.Join) == 0)
}

// describeHost returns what the inviter must know of this host.
func (c *joinCmd) describeHost(cfg *config.Config) (authority.NewHost, error) {
	id, errID := cfg.ReadHostID()
	name, errName := cfg.ReadHostName()
	gossip, errBind := c.chooseBind(cfg.Mesh.Bind)
	host := authority.NewHost{ID: mesh.HostID(id), Name: name, Gossip: gossip, IsSimulated: cfg.Libvirt.URI == config.SimulatedURI}
	return host, errors.Join(errID, errName, errBind)
}

// chooseBind returns --bind, or else the configured address if this host still has it. Otherwise it returns only a port.
func (c *joinCmd) chooseBind(configured string) (netip.AddrPort, error) {
	bind, err := netip.ParseAddrPort(cmp.Or(c.bind, configured))
	switch {
	case err == nil && isLocalAddress(bind.Addr()):
		return bind, nil
	case c.bind != "":
		return bind, fmt.Errorf("%w: --bind %s: give an IP address of this host and a port, such as 10.0.0.1:%d", cli.ErrUsage, c.bind, gossipPort)
	}
	return netip.AddrPortFrom(netip.Addr{}, cmp.Or(bind.Port(), gossipPort)), nil
}

func isLocalAddress(ip netip.Addr) bool {
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, 0)))
	return err == nil && conn.Close() == nil
}

// renewCertificate replaces the certificate of a member. The agent takes it up by itself.
func (c *joinCmd) renewCertificate(cfg config.Config, joined authority.Joined) error {
	m := cfg.Mesh
	if err := errors.Join(writeSecret(m.TLSKeyFile, joined.Key), writeForAgent(m.CertFile, joined.Cert, 0o644)); err != nil {
		return err
	}
	info, err := doctor.InspectMember(cfg)
	if err != nil {
		return err
	}
	fmt.Fprintf(c.out, "This host has a new certificate, valid until %s.\n", info.NotAfter.Format("2006-01-02"))
	return nil
}

// apply writes the secrets and, last, the configuration that uses them.
func (c *joinCmd) apply(document []byte, cfg config.Config, joined authority.Joined) error {
	values, err := config.Flatten("settings of the cluster", joined.Settings)
	if err != nil {
		return err
	}
	name, err := mesh.ClusterOfCA(joined.CA)
	if err != nil {
		return err
	}
	values["mesh.cluster"], values["mesh.bind"], values["mesh.join"] = name, joined.Gossip.String(), joined.Join
	err = errors.Join(removeFiles(mesh.StateFiles(cfg.Agent.DataDir)),
		writeForAgent(cfg.Mesh.CAFile, joined.CA, 0o644), writeForAgent(cfg.Mesh.CertFile, joined.Cert, 0o644),
		writeSecret(cfg.Mesh.TLSKeyFile, joined.Key), writeSecret(cfg.Mesh.KeyFile, joined.GossipKey))
	if err == nil && len(joined.Trust) > 0 {
		err = writeTrust(cfg, joined.Trust)
	}
	if err == nil {
		// The check of the result needs the files.
		if document, err = config.Edit(c.config, document, values); err == nil {
			err = replaceSettings(c.config, document)
		}
	}
	if err != nil && !cfg.Mesh.Enabled() {
		return errors.Join(err, removeSecrets(cfg))
	}
	return err
}

// writeTrust writes what an operator has changed since the cluster was made, as the agent
// would.
func writeTrust(cfg config.Config, signed []byte) error {
	key, err := mesh.LoadKey(cfg.Mesh.KeyFile)
	if err != nil {
		return err
	}
	b, err := mesh.PackTrust(cfg.Mesh.CAFile, key, signed)
	if err != nil {
		return err
	}
	// The agent may never have run. systemd gives it the directory when it starts.
	if err := os.MkdirAll(cfg.Agent.DataDir, 0o700); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	return writeSecret(mesh.StateFiles(cfg.Agent.DataDir)[0], b)
}

// removeSecrets removes the host's certificates, the keys and the CA's certificate.
func removeSecrets(cfg config.Config) error {
	m := cfg.Mesh
	return removeFiles(append(mesh.StateFiles(cfg.Agent.DataDir), m.CertFile, m.TLSKeyFile, m.KeyFile, m.CAFile))
}

func removeFiles(paths []string) error {
	for _, path := range paths {
		if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("remove the host's secrets: %w", err)
		}
	}
	return nil
}

// startMember restarts the agent and waits until it answers as a member.
func (c *joinCmd) startMember(ctx context.Context, others bool) error {
	if err := c.restart(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, joinPatience)
	defer cancel()
	for {
		s, err := c.useClient().Status(ctx)
		if err == nil && (s.Mesh.Alive > 1 || !others) {
			fmt.Fprintf(c.out, "%s is in the cluster: %d of %d hosts are alive.\n", s.HostName, s.Mesh.Alive, s.Mesh.Members)
			if c.stdio { // `headroom install` checks the hosts when all have joined
				return nil
			}
			return c.showProblems(ctx)
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			if err == nil {
				err = errors.New("the agent runs, but reaches no other host: open port 7946 (TCP and UDP) and 7947 (TCP) between the hosts")
			}
			return fmt.Errorf("this host is configured, but not yet in the cluster: %w; see journalctl -u headroom", err)
		}
	}
}

// showProblems prints what `headroom doctor` finds missing.
func (c *joinCmd) showProblems(ctx context.Context) error {
	var problems []platform.Finding
	for _, f := range c.checkHost(ctx, c.config) {
		// The agent has just been started, and what it waits for passes.
		if f.Grade != platform.GradeOK && f.Check != platform.AgentCheck {
			problems = append(problems, f)
		}
	}
	if len(problems) == 0 {
		return nil
	}
	fmt.Fprintln(c.out, "\n`headroom doctor` found:")
	return c.printResult(problems, func(w *tabwriter.Writer) { findingsTable(w, problems) })
}

// leaveCmd takes this host out of its cluster.
type leaveCmd struct {
	*env
	config  string
	restart func(context.Context) error
}

func (c *leaveCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "leave",
		Short: "Take this host out of its cluster",
		Long: `Take this host out of its cluster. The command removes the host's certificate and keys,
and restarts the agent. The VMs keep running here; to move them away first, use
` + "`headroom drain --wait`" + `.

The certificate is removed, but copies of it remain valid until it expires. To refuse them too,
run ` + "`headroom revoke`" + ` on the operator's machine.`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error { return c.leave(cmd.Context()) },
	}
	cmd.Flags().StringVar(&c.config, "config", config.DefaultPath, "configuration `file` of the agent")
	return cmd
}

func (c *leaveCmd) leave(ctx context.Context) error {
	document, cfg, err := readConfig(c.config)
	if err != nil {
		return err
	}
	if !cfg.Mesh.Enabled() {
		return errors.New("this host is in no cluster")
	}
	edited, err := config.Edit(c.config, document, map[string]any{"mesh.bind": "", "mesh.join": []string{}})
	if err != nil {
		return err
	}
	if err := replaceSettings(c.config, edited); err != nil {
		return err
	}
	c.sayFarewell(ctx, cfg.Agent.Socket)
	// The agent tells the others when it stops, and needs its keys for that.
	if err := c.restart(ctx); err != nil {
		return err
	}
	if err := removeSecrets(cfg); err != nil {
		return err
	}
	fmt.Fprintf(c.out, "This host has left cluster %s.\n", cfg.Mesh.Cluster)
	return nil
}

// sayFarewell tells the other hosts that this one is not merely stopped.
func (c *leaveCmd) sayFarewell(ctx context.Context, socket string) {
	const advice = " `headroom capacity` lists this host as unreachable there until you run `headroom revoke`."
	farewell, err := api.NewClient(socket).SayFarewell(ctx)
	if err != nil {
		cli.WriteRow(c.errOut, "The other hosts were not notified: "+err.Error()+"."+advice)
	}
	for _, h := range farewell.Silent {
		cli.WriteRow(c.errOut, h.Host+" was not notified: "+h.Problem+"."+advice)
	}
}

// restartAgent restarts the agent's service.
func restartAgent(ctx context.Context) error { return controlService(ctx, "restart") }

// enableAgent restarts the agent's service, and makes it start at boot. RPM-based systems do not enable a new service.
func (e *env) enableAgent(ctx context.Context) error {
	if err := restartAgent(ctx); err != nil {
		return err
	}
	state, _ := exec.CommandContext(ctx, "systemctl", "is-enabled", "headroom.service").Output() // it fails for most other states
	if string(state) == "enabled\n" {
		return nil // enabling it again would reload systemd
	}
	if err := controlService(ctx, "enable"); err != nil {
		cli.WriteRow(e.errOut, "The agent may not start at boot: "+err.Error())
	}
	return nil
}

func controlService(ctx context.Context, verb string) error {
	if _, err := os.Stat("/run/systemd/system"); err != nil {
		return fmt.Errorf("the configuration is written, but systemd does not run here: %s the agent yourself", verb)
	}
	if out, err := exec.CommandContext(ctx, "systemctl", verb, "headroom.service").CombinedOutput(); err != nil {
		return fmt.Errorf("%s the agent: %w: %s", verb, err, strings.TrimSpace(string(out)))
	}
	return nil
}
