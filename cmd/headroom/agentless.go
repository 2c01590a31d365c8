package main

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"headroom/agent"
	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/internal/fileio"
)

const tokenVariable = "HEADROOM_PROXMOX_TOKEN"

// agentlessFlagNames has that of the address first.
var agentlessFlagNames = []string{"proxmox", "proxmox-token-file", "proxmox-ca", "proxmox-fingerprint"}

const agentlessExample = "--proxmox https://pve1:8006"

const agentlessHelp = `

With --proxmox, the command needs no agents. It reads the API of Proxmox VE with GET requests
only, and keeps statistics in ~/.cache/headroom. The token needs the role PVEAuditor on /, and
comes from --proxmox-token-file or ` + tokenVariable + `, as USER@REALM!NAME=SECRET.`

var (
	errAgentlessReserve = fmt.Errorf("%w: only agents can reserve a slot; with --proxmox, place several VMs together with --count", cli.ErrUsage)
	errAgentlessXML     = fmt.Errorf("%w: --xml is for libvirt; with --proxmox, give --vcpus and --memory, or --like", cli.ErrUsage)
)

// agentlessFlags let report, capacity, place and ui read a manager's API in place of asking agents.
type agentlessFlags struct {
	url, tokenFile, caFile, fingerprint string
}

func (f *agentlessFlags) addFlags(cmd *cobra.Command) {
	cmd.PersistentPreRunE = func(cmd *cobra.Command, args []string) error {
		if isDemo, _ := cmd.Flags().GetBool("demo"); isDemo || isAgentless(cmd) { // only ui has that flag
			return nil
		}
		return cmd.Root().PersistentPreRunE(cmd, args) // it looks for an agent
	}
	flags := cmd.Flags()
	flags.StringVar(&f.url, "proxmox", "", "assess a cluster without agents, through the node at this `URL` (default port: 8006)")
	flags.StringVar(&f.tokenFile, "proxmox-token-file", "", "`file` with the API token (default: the value of "+tokenVariable+")")
	flags.StringVar(&f.caFile, "proxmox-ca", "", "trust the CA in this `file` on all nodes: a copy of /etc/pve/pve-root-ca.pem")
	flags.StringVar(&f.fingerprint, "proxmox-fingerprint", "", "trust only the certificate with this SHA-256 `fingerprint`")
}

// isAgentless reports whether a command was given any of these flags.
func isAgentless(cmd *cobra.Command) bool {
	return slices.ContainsFunc(agentlessFlagNames, cmd.Flags().Changed)
}

// listArguments returns the flags that were given. None of them has the token's secret.
func (f *agentlessFlags) listArguments() (words []string) {
	for i, value := range []string{f.url, f.tokenFile, f.caFile, f.fingerprint} {
		if value != "" {
			words = append(words, "--"+agentlessFlagNames[i], value)
		}
	}
	return words
}

func (f *agentlessFlags) assessCluster(cmd *cobra.Command, request api.AssessRequest) (_ *api.AssessResult, err error) {
	if err := f.checkUsage(cmd.Flags()); err != nil {
		return nil, err
	}
	if request.AssessAccess, err = f.readAccess(); err != nil {
		return nil, err
	}
	ctx := cmd.Context()
	setActivity, endProgress := cli.ShowActivities(cmd.ErrOrStderr())
	defer endProgress()
	request.NoteProgress = setActivity
	var result api.AssessResult
	return &result, cli.RunUntilInterrupted(ctx, func() (err error) {
		result, err = agent.AssessProxmox(ctx, request)
		return err
	})
}

func (f *agentlessFlags) checkUsage(flags *pflag.FlagSet) error {
	if f.url == "" {
		return fmt.Errorf("%w: give --proxmox with the address of a node, such as https://pve1:8006", cli.ErrUsage)
	}
	for _, name := range []string{"on", "credentials", "socket"} {
		if flags.Changed(name) {
			return fmt.Errorf("%w: --proxmox asks no agent, so it takes no --%s", cli.ErrUsage, name)
		}
	}
	for _, name := range agentlessFlagNames[1:] {
		if flag := flags.Lookup(name); flag.Changed && flag.Value.String() == "" {
			return fmt.Errorf("%w: --%s is empty: give a value, or leave it out", cli.ErrUsage, name)
		}
	}
	if f.caFile != "" && f.fingerprint != "" {
		return fmt.Errorf("%w: choose --proxmox-ca or --proxmox-fingerprint", cli.ErrUsage)
	}
	return nil
}

func (f *agentlessFlags) readAccess() (access api.AssessAccess, err error) {
	access.URL = f.url
	access.Fingerprint, err = hex.DecodeString(strings.ReplaceAll(strings.TrimSpace(f.fingerprint), ":", ""))
	if f.fingerprint != "" && (err != nil || len(access.Fingerprint) != sha256.Size) {
		return access, fmt.Errorf("%w: --proxmox-fingerprint: give the 32 pairs of hexadecimal digits that `pvenode cert info` shows", cli.ErrUsage)
	}
	if access.Token, err = f.readToken(); err == nil && f.caFile != "" {
		access.Roots, access.ClusterCA, err = f.readRoots()
	}

	if dir, err := os.UserCacheDir(); err == nil {
		access.CacheDir = filepath.Join(dir, "headroom", "proxmox")
	}

	return access, err
}

func (f *agentlessFlags) readToken() (string, error) {
	if f.tokenFile == "" {
		if token := os.Getenv(tokenVariable); token != "" {
			text, err := fileio.DecodeText([]byte(token)) // as in $(cat FILE)
			return string(text), err
		}
		return "", fmt.Errorf("%w: --proxmox needs an API token in %s or --proxmox-token-file. On a node, "+
			"`pveum user token add root@pam assess --output-format json` prints a new one, and "+
			"`pveum acl modify / --tokens 'root@pam!assess' --roles PVEAuditor` gives it read-only access", cli.ErrUsage, tokenVariable)
	}
	text, err := fileio.ReadText(f.tokenFile, fileio.MaxSecret)
	if err != nil && strings.ContainsAny(f.tokenFile, "!=") { // the error would quote the secret
		return "", fmt.Errorf("%w: --proxmox-token-file takes the name of a file; put the token itself into %s", cli.ErrUsage, tokenVariable)
	}
	if err != nil {
		return "", fmt.Errorf("--proxmox-token-file: %w", err)
	}
	return string(text), nil
}

// readRoots keeps the system's CAs, since a node may show a certificate from ACME in place of its own.
func (f *agentlessFlags) readRoots() (roots, given *x509.CertPool, _ error) {
	text, err := fileio.ReadAtMost(f.caFile, fileio.MaxSecret)
	if err != nil {
		return nil, nil, fmt.Errorf("--proxmox-ca: %w", err)
	}
	roots, err = x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	given = x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) || !given.AppendCertsFromPEM(text) {
		return nil, nil, fmt.Errorf("--proxmox-ca: %s has no certificate in PEM format: copy /etc/pve/pve-root-ca.pem from a node", f.caFile)
	}
	return roots, given, nil
}
