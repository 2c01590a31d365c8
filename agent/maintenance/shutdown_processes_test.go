package maintenance

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"

	"headroom/agent/api"
	"headroom/agent/drbd"
	"headroom/agent/host"
	"headroom/planner"
)

// judgeProcesses returns the verdict on a host that runs some command lines. The first has the PID 100.
func (h *mockHost) judgeProcesses(t *testing.T, drbdEvents string, commands ...string) (verdict api.ShutdownVerdict) {
	files := fstest.MapFS{}

	for i, command := range commands {
		program, arguments, _ := strings.Cut(command, " ")
		files[fmt.Sprintf("proc/%d/comm", 100+i)] = &fstest.MapFile{Data: []byte(program + "\n")}

		if arguments != "" { // else it is a kernel thread, or has ended
			commandLine := strings.ReplaceAll(command+" ", " ", "\x00")
			files[filepath.Join("proc", fmt.Sprint(100+i), "cmdline")] = &fstest.MapFile{Data: []byte(commandLine)}
		}
	}

	root := t.TempDir()
	if err := os.CopyFS(root, files); err != nil {
		t.Fatal(err)
	}

	synctest.Test(t, func(t *testing.T) {
		judge := h.newJudge()
		judge.opts.ListServers = func() ([]host.StorageServer, error) { return host.ListStorageServers(root) }
		judge.opts.ListVMProcesses = func() ([]host.VMProcess, error) { return host.ListVMProcesses(root) }
		judge.opts.ReadDRBD = func(context.Context) ([]drbd.Resource, error) { return drbd.ParseEvents(drbdEvents) }

		verdict = judge.JudgeReboot(t.Context(), func() bool { return true })
	})

	return verdict
}

func joinIDs(verdict api.ShutdownVerdict) string {
	var ids []string
	for _, o := range verdict.Obstacles {
		ids = append(ids, string(o.ID))
	}

	return strings.TrimSpace(strings.Join(ids, " "))
}

func TestUnlistedVMIsAnObstacle(t *testing.T) {
	const ofLibvirt = "qemu-system-x86 -name guest=web,debug-threads=on -object file=/domain-1-web/master-key.aes"

	for command, want := range map[string]struct{ whenEmpty, beforeDrain string }{
		"qemu-system-x86 -name app -m 32":                                {"unlisted-vm:app", "unlisted-vm:app"},
		"firecracker --api-sock /run/a":                                  {"unlisted-vm:100", "unlisted-vm:100"},
		ofLibvirt:                                                        {whenEmpty: "unlisted-vm:web"},
		"kvm -name web -pidfile /var/run/qemu-server/100.pid":            {whenEmpty: "unlisted-vm:web"},
		"qemu-system-x86 -name web -readconfig /run/incus/web/qemu.conf": {whenEmpty: "unlisted-vm:web"},
		"qemu-system-x86 -S -machine none,accel=kvm:tcg":                 {},
		"qemu-system-i38 -xen-domid 0 -name dom0":                        {},
		"qemu-system-x86":                                                {},
		"kvm":                                                            {},
		"qemu-ga -d":                                                     {},
	} {
		var h mockHost
		if got := joinIDs(h.judgeProcesses(t, "", command)); got != want.whenEmpty {
			t.Errorf("%s, on an empty host: %q", command, got)
		}

		h.view.Host.VMs = []planner.VM{{Name: "web"}}
		if got := joinIDs(h.judgeProcesses(t, "", command)); got != want.beforeDrain {
			t.Errorf("%s, before the drain: %q", command, got)
		}
	}
}

// The cluster that the agent asks has osd.1 on this host.
func TestDaemonOfASecondCephClusterIsAnObstacle(t *testing.T) {
	const own = "ceph-osd -f --cluster ceph --id 1 --setuser ceph"

	for commands, want := range map[string]string{
		own:                                  "",
		"ceph-osd -n osd.1 -f":               "",
		"ceph-osd --id=1":                    "",
		"ceph-osd --osd-data /srv/osd":       "",
		own + "; ceph-mgr -i hv1":            "",
		own + "; ceph-monstore-t /srv dump":  "",
		own + "; ceph-mon":                   "",
		own + "; ceph-mon --cluster b -i h1": "(mon.h1)",
		own + "; ceph-osd -n osd.1":          "(osd.1)",
		"ceph-osd --osd-data /srv; " + own:   "(osd)",
		"ceph-osd -i 2":                      "(osd.2)",
	} {
		var h mockHost

		verdict := h.runCeph().judgeProcesses(t, "", strings.Split(commands, "; ")...)
		isRefused := joinIDs(verdict) == "ceph-other-cluster" && strings.HasSuffix(verdict.Obstacles[0].Text, want)

		if want == "" && len(verdict.Obstacles) > 0 || want != "" && !isRefused {
			t.Errorf("%s: %+v, want %q", commands, verdict.Obstacles, want)
		}
	}
}

func TestVerdictHasTheStateOfDRBD(t *testing.T) {
	const events = "exists device name:r0 volume:0 disk:%s\n" +
		"exists peer-device name:r0 conn-name:hv2 volume:0 replication:%s peer-disk:%s\nexists -\n"

	for events, want := range map[string]string{
		fmt.Sprintf(events, "UpToDate", "Established", "UpToDate"):    "[r0] server:DRBD",
		fmt.Sprintf(events, "Inconsistent", "SyncTarget", "UpToDate"): "[] server:DRBD drbd-resync:r0",
		fmt.Sprintf(events, "UpToDate", "SyncSource", "Inconsistent"): "[] server:DRBD drbd-outage:r0",
		"": "[] server:DRBD drbd-unanswered",
	} {
		var h mockHost

		verdict := h.judgeProcesses(t, events, "drbd_w_r0")
		if got := fmt.Sprint(verdict.DRBDResources, " ", joinIDs(verdict)); got != want {
			t.Errorf("%s: got %q, want %q", events, got, want)
		}
	}
}
