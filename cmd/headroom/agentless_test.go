package main

import (
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/tests/proxmox"
)

func TestCommandsWithoutAgents(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Chdir(t.TempDir())
	server, err := proxmox.Standalone{Nodes: 2, Guests: 3, Version: 8}.Serve(".")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	token, err := os.ReadFile("token")
	if err != nil {
		t.Fatal(err)
	}
	id, secret, _ := strings.Cut(strings.TrimSpace(string(token)), "=")
	t.Setenv(tokenVariable, fmt.Sprintf(`{"full-tokenid":%q,"info":{"privsep":1},"value":%q}`, id, secret))
	t.Setenv("HEADROOM_CREDENTIALS", "missing.pem") // no agent is looked for
	fingerprint := strings.ReplaceAll(fmt.Sprintf("% X", sha256.Sum256(server.Certificate().Raw)), " ", ":")
	const ca = " --proxmox-ca pve-root-ca.pem"
	for _, test := range []struct {
		args, want string
		code       int
	}{
		{"report" + ca, "headroom install root@pve1 root@pve2`", cli.ExitOK},
		{"report" + ca, "Risks:   No guest can be restarted", cli.ExitOK},
		{"capacity" + ca, "its quorum.\n         Uncertain: The API does not show corosync's", cli.ExitOK},
		{"capacity --add-hosts 1" + ca, "N+1 holds for no guest", cli.ExitOK},
		{"report" + ca, "peak of up to a month", cli.ExitOK},
		{"report --html --proxmox-token-file token" + ca, "<h2>What to do next</h2>", cli.ExitOK},
		{"report --json --since 1d" + ca, `"cannot_migrate"`, cli.ExitOK},
		{"capacity -v --check --proxmox-fingerprint " + fingerprint, "Only agents can measure", cli.ExitFailed},
		{"capacity --add-vms 99 --vm-like vm100" + ca, "even with all hosts up", cli.ExitOK},
		{"capacity --without pve7" + ca, "pve7", cli.ExitNotFound},
		{"capacity", "--proxmox-fingerprint " + fingerprint, cli.ExitFailed},
		{"capacity --proxmox-fingerprint " + strings.Repeat("00", sha256.Size), "another fingerprint", cli.ExitFailed},
		{"capacity --proxmox-fingerprint :", "32 pairs", cli.ExitUsage},
		{"capacity --proxmox-ca token", "no certificate", cli.ExitFailed},
		{"capacity --proxmox-token-file " + string(token), "name of a file", cli.ExitUsage},
		{"place --size large" + ca, "Start the VM on pve2", cli.ExitOK},
		{"place new --count 2 --like vm100 --anti-affinity group:new --map" + ca, "{\n  \"new-1\": \"pve2\",\n  \"new-2\": \"pve1\"\n}\n", cli.ExitOK},
		{"place vm100 --size small -q" + ca, "\npve1\n", cli.ExitOK},
		{"place --vcpus 1 --memory 4T" + ca, "no host takes the VM", cli.ExitCode(api.ErrConflict)},
		{"place --size small --map" + ca, "needs the VM's name", cli.ExitUsage},
		{"place new --size small --map -q" + ca, "choose --map or --quiet", cli.ExitUsage},
		{"place new --size small --reserve" + ca, "only agents can reserve", cli.ExitUsage},
		{"place --xml new.xml" + ca, "--xml is for libvirt", cli.ExitUsage},
		{"capacity --on pve1", "takes no --on", cli.ExitUsage},
	} {
		var printed strings.Builder
		root := newRoot(&printed, &printed)
		root.SetArgs(append(strings.Fields(test.args), "--proxmox", server.URL))
		err := execute(t.Context(), root)
		out, code := fmt.Sprint(&printed, err), cli.ExitCode(err)
		if code != test.code || !strings.Contains(out, test.want) || strings.Contains(out, secret) {
			t.Errorf("%s exits with %d, want %d and %q:\n%s", test.args, code, test.code, test.want, out)
		}
	}

	if kept, err := os.ReadDir(os.Getenv("XDG_CACHE_HOME") + "/headroom/proxmox"); len(kept) == 0 {
		t.Errorf("no statistics are kept: %v", err)
	}
}

func TestCommandsPrintTheHARules(t *testing.T) {
	for version, command := range map[int]string{
		8: "\nha-manager set vm:111 --group recover-vm-111\n",
		9: "`ha-manager rules add node-affinity recover-vm-111 --resources vm:111 --nodes 'pve1,pve2' --strict 1`",
	} {
		t.Setenv("XDG_CACHE_HOME", t.TempDir())
		t.Chdir(t.TempDir())
		server, err := proxmox.Standalone{Nodes: 3, Guests: 12, Version: version, Replicated: 1}.Serve(".")
		if err != nil {
			t.Fatal(err)
		}
		defer server.Close()

		for _, name := range []string{"capacity", "report"} {
			var printed strings.Builder
			root := newRoot(&printed, &printed)
			root.SetArgs([]string{name, "--proxmox", server.URL, "--proxmox-ca", "pve-root-ca.pem", "--proxmox-token-file", "token"})
			err := execute(t.Context(), root)

			for _, want := range []string{"N+1 not met: after a failure, HA may choose a node that cannot start vm111.", "no replica there", command} {
				if !strings.Contains(printed.String(), want) {
					t.Errorf("%s on version %d lacks %q: %v\n%s", name, version, want, err, &printed)
				}
			}
		}
	}
}
