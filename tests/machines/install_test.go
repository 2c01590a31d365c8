package machines_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"headroom/tests/machines"
)

// workstation is this machine on the network of a group, with the package's program and a home directory of its own.
type workstation struct {
	g    *machines.Group
	home string
}

// unpackPackage returns a new directory with the package's files and control files.
func unpackPackage(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "package")
	if out, err := exec.Command("dpkg-deb", "-R", findPackage(t), dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return dir
}

func (w workstation) writeFile(t *testing.T, name, content string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(w.home, name), []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

// runCommand returns both outputs of a shell command.
func (w workstation) runCommand(ctx context.Context, command string) (string, error) {
	path := "PATH=" + w.home + "/usr/bin:" + os.Getenv("PATH")
	out, err := w.g.Command(ctx, "env", "-i", "-C", w.home, "HOME="+w.home, path, "sh", "-c", command).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", command, err, out)
	}
	return string(out), err
}

// waitFor repeats a shell command until it succeeds.
func (w workstation) waitFor(t *testing.T, command string) {
	t.Helper()
	waitUntil(t, 3*time.Minute, func(ctx context.Context) error { _, err := w.runCommand(ctx, command); return err })
}

// checkInstall runs `headroom install` for hv1 and hv2, and compares its result and output.
func (w workstation) checkInstall(t *testing.T, succeeds bool, want string) {
	t.Helper()
	began := time.Now()
	out, err := w.runCommand(t.Context(), "yes | headroom install root@hv1 root@hv2 --ssh-config ssh_config "+
		"--cluster machines --operator ann --settings common.toml --package '"+findPackage(t)+"'")
	t.Logf("after %v:\n%s", time.Since(began).Round(time.Second), out)
	if (err == nil) != succeeds || !regexp.MustCompile("(?s)"+want).MatchString(out) || strings.Contains(out, "headroom1-") {
		t.Fatalf("want success %v, no token, and %q", succeeds, want)
	}
}

// sshConfig takes a key and a directory. It tries to turn off the check of host keys.
const sshConfig = "IdentityFile %s\nUserKnownHostsFile %s/known_hosts\nStrictHostKeyChecking no\nBatchMode yes\nConnectTimeout 120\n"

// newWorkstation returns a workstation that knows no host key yet, and the content for its known_hosts.
func newWorkstation(t *testing.T, g *machines.Group) (w workstation, knownHosts string) {
	t.Helper()
	w = workstation{g: g, home: unpackPackage(t)}
	config := fmt.Sprintf(sshConfig, filepath.Join(machines.Dir, "key"), w.home)
	for _, m := range g.Machines() {
		config += "Host " + m.Name() + "\nHostName " + m.Address() + "\n"
		knownHosts += m.Address() + " " + run(t, m, "cat /etc/ssh/ssh_host_ed25519_key.pub")
	}
	w.writeFile(t, "ssh_config", config)
	w.writeFile(t, "common.toml", machines.AgentSettings)
	return w, knownHosts
}

// installOverSSH makes a cluster of two bare hosts. The first run knows no host key, and in the second hv1 cannot join.
func installOverSSH(t *testing.T, g *machines.Group) workstation {
	t.Helper()
	w, knownHosts := newWorkstation(t, g)
	w.checkInstall(t, false, "nothing was changed.*Host key verification failed")

	w.writeFile(t, "known_hosts", knownHosts)
	hv1 := g.Machine(1)
	run(t, hv1, "mkdir /etc/headroom")
	if err := hv1.CopyTo(t.Context(), "../../packaging/headroom.toml", "/etc/headroom/headroom.toml"); err != nil {
		t.Fatal(err)
	}
	run(t, hv1, "echo '# mine' >>/etc/headroom/headroom.toml && mount --bind -o ro /etc/headroom /etc/headroom")
	w.checkInstall(t, false, "hv2 is in the cluster.*repeat the command.*read-only file system")

	run(t, hv1, "systemctl is-active headroom && umount -l /etc/headroom") // the package alone has started the agent
	// hv1 inherits the statement on unmarked guests, which hv2 has got in the second run.
	w.checkInstall(t, true, `hv1 +\S+ +join in mode advise\n.*Use the cluster machines.*Done`)
	run(t, hv1, "grep -x '# mine' /etc/headroom/headroom.toml")
	w.waitFor(t, "headroom status --credentials .config/headroom/operator.pem | grep -c 'alive.*advise' | grep -x 2")
	return w
}

// checkRemoteAccess runs the first commands of docs/guide/operators.md.
func (w workstation) checkRemoteAccess(t *testing.T) {
	t.Helper()
	w.waitFor(t, "headroom cert operator ann --force")
	w.waitFor(t, "headroom status --on hv2 | grep 'Hypervisor:.*, connected'")
	w.waitFor(t, "headroom drain --on hv2 --wait | grep 'hv2 is drained and empty'")
	w.waitFor(t, "headroom undrain --on hv2")
	if out := run(t, w.g.Machine(2), "headroom audit"); !strings.Contains(out, " ann ") || !regexp.MustCompile(`10\.77\.0\.1\b`).MatchString(out) {
		t.Errorf("the audit of hv2 does not name ann at the workstation:\n%s", out)
	}
	w.waitFor(t, "headroom cert operator ann --revoke")
	w.waitFor(t, "headroom status --on hv2 2>&1 | grep 'it was revoked'")
}
