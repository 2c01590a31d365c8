package cephsite

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"headroom/tests/lab"
	"headroom/tests/lab/cluster"
)

// The hosts of a lab see each other's processes, but only the second runs Ceph.
func TestOnlyOSDHostMustStayOnline(t *testing.T) {
	s, ctx := requireSite(t), t.Context()
	must(t, s.Ceph.CreateImage(ctx, "data", imageMiB))
	must(t, s.StartAgents(ctx, "advise", cluster.StorageSettings()))
	must(t, s.IssueCredentials(ctx))
	t.Cleanup(func() {
		for _, h := range s.Lab.Hosts() {
			_, err := h.Exec(context.Background(), "rm", "-f", KeyringPath)
			must(t, err)
		}
	})
	expectOutput := func(host int, command, pattern string) {
		t.Helper()
		n := s.Nodes[host]
		script := fmt.Sprintf(`XDG_STATE_HOME=/run/shutdown-test %s %s 2>&1; echo "exit code $?"`, n.Program, command)
		must(t, Await(ctx, time.Minute, func() error {
			output, err := n.Host.Exec(ctx, "sh", "-c", script, "sh", "--socket="+n.Socket(), "--credentials="+s.Credentials())
			t.Logf("%s:\n%s", command, output)
			if err == nil && !regexp.MustCompile("(?s)"+pattern).MatchString(output) {
				return fmt.Errorf("the output of %q does not match %q", command, pattern)
			}
			return err
		}))
	}
	const maintain, drain = "$2 maintain --no-reboot --dry-run ", "$1 drain --wait "
	expectOutput(0, maintain+"h0", "exit code 0")
	expectOutput(0, maintain+"h1", "state is unknown.*"+KeyringPath+".*--accept server:Ceph.*exit code 5")
	expectOutput(0, maintain+"h1 --check true", "state is unknown.*exit code 5")
	expectOutput(0, maintain+"h1 --accept server:Ceph", "exit code 0")
	expectOutput(0, "$1 capacity -v", `h1 must stay on: it serves storage \(Ceph\)`)
	expectOutput(1, drain, "do not reboot this host unless you have checked.*state is unknown.*exit code 5")

	must(t, s.InstallKeys(ctx))
	expectOutput(1, drain, "would stop serving I/O without mon.a.*pool vms would stop serving I/O without osd.0.*--accept ceph-pool:vms.*exit code 5")
	expectOutput(1, drain+"--accept ceph-pool:vms", "without mon.a.*exit code 5")
	expectOutput(1, drain+"--accept ceph-pool:vms --accept ceph-monitors", "drained and empty.*exit code 0")
	expectOutput(1, drain+"--ignore-storage", "drained and empty.*exit code 0")
	expectOutput(1, "$1 undrain", "exit code 0")
	expectOutput(0, maintain+"h1 --accept server:Ceph", "would stop serving I/O.*exit code 5")
	expectOutput(0, maintain+"h1 --ignore-storage", "exit code 0")
	expectOutput(0, maintain+"h0", "exit code 0")

	startWorkOnShutOffVM(t, s.Lab.Host(0))
	expectOutput(0, drain+"--timeout 4s", "sleep .process [0-9]+. on a disk of cold is running.*exit code 5")
}

// startWorkOnShutOffVM defines the VM "cold", and keeps its disk open until the test ends.
func startWorkOnShutOffVM(t *testing.T, h *lab.Host) {
	image := filepath.Join(h.Dir(), "cold.raw")
	xml := fmt.Sprintf(emptyVMXML, "cold", lab.Emulator(), "<disk type='file'><source file='"+image+"'/><target dev='vda'/></disk>")
	_, err := h.Exec(t.Context(), "sh", "-ec", `truncate -s 1M "$0"; echo "$1" | virsh -q define /dev/stdin`, image, xml)
	must(t, err)

	reader := h.Command(t.Context(), "sh", "-c", `exec sleep 600 <"$0"`, image)
	must(t, reader.Start())
	t.Cleanup(func() { _ = reader.Wait() }) // it is killed
}
