package machines_test

import (
	"context"
	"errors"
	"flag"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/tests/machines"
)

var incusRelease = flag.String("incus", string(machines.TrixieIncus), "the release for TestIncusOnDebian, such as "+string(machines.TrixieIncus7))

// TestIncusOnDebian installs the package on a cluster of Incus, as docs/guide/incus.md says. Then a VM
// is refused, one leaves before its job, and it is drained back while its agent is killed.
func TestIncusOnDebian(t *testing.T) {
	release := machines.Release(*incusRelease)
	g := startMachines(t, release, release)
	first, second := g.Machine(1), g.Machine(2)
	if err := g.FormIncusCluster(t.Context()); err != nil {
		t.Fatal(err)
	}
	if out := run(t, first, "dpkg -l | grep -c libvirt || true"); out != "0\n" {
		t.Errorf("packages of libvirt: %s", out)
	}
	if err := g.JoinAgents(t.Context()); err != nil {
		t.Fatal(err)
	}

	// KVM may crash an emulated machine, so one guest runs at a time, and only while it is needed.
	run(t, first, "incus launch tiny cold --vm --target hv1 -c migration.stateful=false")
	waitFor(t, first, 3*time.Minute, "headroom vms --json | grep 'cold migration.stateful'")
	_, err := first.Run(t.Context(), "headroom migrate cold --to hv2")
	if err == nil || !strings.Contains(err.Error(), "incus config set cold migration.stateful=true") {
		t.Errorf("a VM that cannot move live: %v", err)
	}
	run(t, first, "incus delete --force cold")

	if err := first.LaunchTinyGuest(t.Context(), "batch", ""); err != nil {
		t.Fatal(err)
	}
	waitFor(t, first, 3*time.Minute, "headroom vms | grep batch")
	waitReady(t, first, second)
	checkMovesBeforeJob(t, first)
	checkCountsOn(t, "batch", second, first)

	run(t, first, `sed -i 's/^reserve_cores = .*/reserve_cores = 0/; s/^mode = .*/mode = "advise"/' /etc/headroom/headroom.toml && systemctl reload headroom`)
	waitReady(t, first, second)
	run(t, second, "headroom drain")
	awaitLog(t, second, `"migration started" vm=batch from=hv2`)
	// A kill before Incus has the order would abort the move.
	run(t, second, "for n in $(seq 10); do sleep 2; incus operation list | grep -i migrating && break; done; systemctl kill -s KILL headroom")
	awaitLog(t, second, `"migration ended" vm=batch from=hv2 .* outcome=moved`)
	checkCountsOn(t, "batch", first, second)
	checkJournals(t, first, second)
	run(t, first, "incus delete --force batch")
	checkCannotReadKeysOfProxmox(t, second)
}

// checkCannotReadKeysOfProxmox makes a machine look like a node of Proxmox VE, and reads its key with the user, the mounts and
// the capabilities of the agent. The folder is mounted after the agent's start, as when pmxcfs restarts.
func checkCannotReadKeysOfProxmox(t *testing.T, m *machines.Machine) {
	t.Helper()
	const mount = "mount -t tmpfs -o mode=755 pve /etc/pve && install -d -m 700 /etc/pve/priv && echo secret >/etc/pve/priv/authkey.key"
	const read = `pid=$(systemctl show -P MainPID headroom)
		caps=$(grep CapEff /proc/$pid/status | { read _ bits; for n in $(seq 0 40); do (( 0x$bits >> n & 1 )) && printf ,+cap_$n; done; })
		nsenter -t $pid -m setpriv --reuid headroom --regid headroom --init-groups --inh-caps -all$caps --ambient-caps -all$caps \
			cat /etc/pve/priv/authkey.key /proc/1/root/etc/pve/priv/authkey.key 2>&1 || true`
	if out := run(t, m, "mkdir /etc/pve && "+mount+"\n"+read); !strings.Contains(out, "secret") {
		t.Errorf("control: with the capabilities that libvirt needs: %s", out)
	}
	run(t, m, "systemctl daemon-reload && systemctl restart headroom && umount /etc/pve && "+mount)
	if out := run(t, m, read); strings.Count(out, "Permission denied") != 2 {
		t.Errorf("on a node: %s", out)
	}
	waitFor(t, m, time.Minute, "headroom status | grep Sampler: | grep -v procfs")
}

func awaitLog(t *testing.T, m *machines.Machine, pattern string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	if err := m.WaitLog(ctx, regexp.MustCompile(pattern)); err != nil {
		t.Fatal(err)
	}
}

// checkCountsOn fails unless a tiny guest has come to its home live, and nothing of its move is left.
func checkCountsOn(t *testing.T, vm string, home, other *machines.Machine) {
	t.Helper()
	if err := errors.Join(home.WaitLeases(t.Context()), other.WaitLeases(t.Context())); err != nil {
		t.Fatal(err)
	}
	member, isRunning, err := home.LocateInstance(t.Context(), vm)
	if err != nil || member != home.Name() || !isRunning {
		t.Fatalf("%s is on %s, and runs: %v; %v", vm, member, isRunning, err)
	}
	counts, err := home.WaitTinyCount(t.Context(), vm, 0)
	if err == nil {
		_, err = home.WaitTinyCount(t.Context(), vm, counts[len(counts)-1])
	}
	if err != nil || slices.Contains(counts, 0) {
		t.Errorf("%s was restarted, or does not count on: %v, %v", vm, counts, err)
	}
	if out := run(t, other, "pgrep -c qemu-system || true"); out != "0\n" {
		t.Errorf("%s has processes of QEMU: %s", other.Name(), out)
	}
}
