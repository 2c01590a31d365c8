package machines_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"headroom/tests/machines"
	"headroom/tests/testutil/require"
)

// createContainers gives hv1 one that runs, one that is stopped, and one that a stop would delete.
const createContainers = `options='--no-profiles --storage local --target hv1 -c security.privileged=true'
	incus launch shell app-dns $options && incus init shell app-off $options &&
	incus launch shell app-temp --ephemeral $options`

// TestIncusGuestIsStoppedAndStarted runs `maintain --stop` on hv2 for hv1, over ssh.
func TestIncusGuestIsStoppedAndStarted(t *testing.T) {
	require.Asked(t, require.Migrations)

	release := machines.Release(*incusRelease)
	g := startMachines(t, release, release)
	host, workstation := g.Machine(1), g.Machine(2)

	if err := errors.Join(g.FormIncusCluster(t.Context()), g.JoinAgents(t.Context())); err != nil {
		t.Fatal(err)
	}

	run(t, host, containerImage)
	run(t, host, createContainers)
	waitFor(t, host, 3*time.Minute, "cd; headroom cert operator ann --force --out ann.pem")
	run(t, workstation, fmt.Sprintf(`cd; printf 'Host hv1\nHostName %s\n' >.ssh/config &&
		ssh -o StrictHostKeyChecking=accept-new hv1 cat ann.pem >ann.pem && chmod 600 ann.pem`, host.Address()))
	waitFor(t, host, 3*time.Minute, "headroom vms | grep app-temp")
	waitReady(t, host, workstation)

	const maintain = "headroom --credentials /root/ann.pem maintain hv1 --no-reboot --ignore-quorum --timeout 4m " +
		"--stop 'app-*' --exec 'incus list -f csv -c ns' 2>&1"

	refusal := run(t, workstation, "! "+maintain)
	if !strings.Contains(refusal, "--stop refuses app-temp: it is transient or ephemeral") {
		t.Fatalf("with an ephemeral container:\n%s", refusal)
	}

	run(t, host, "incus delete --force app-temp")
	waitFor(t, host, time.Minute, "! headroom vms | grep app-temp")

	output := run(t, workstation, maintain)
	t.Log(output)

	if !strings.Contains(output, "app-dns,STOPPED") {
		t.Error("the container was not stopped for the update")
	}

	if got := run(t, host, "incus list -f csv -c nsL"); got != "app-dns,RUNNING,hv1\napp-off,STOPPED,hv1\n" {
		t.Errorf("the containers are\n%s", got)
	}

	waitFor(t, host, time.Minute, "incus file pull app-dns/starts - | wc -l | grep -x 2")
}
