package machines_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/machines"
)

// TestKVMOnDebian lets two KVM hosts do what headroom is for.
func TestKVMOnDebian(t *testing.T) {
	g := startCluster(t, machines.Bookworm, machines.Bookworm)
	first, second := g.Machine(1), g.Machine(2)
	startGuest(t, first, "batch")
	waitReady(t, first, second)
	checkMovesBeforeJob(t, first)
	run(t, second, "grep -x 'Cpus_allowed_list:.1' /proc/$(cat /run/libvirt/qemu/batch.pid)/status") // machines.AvoidFirstCPU is in effect
	checkRunsOnce(t, "batch", second, first)
	checkJournals(t, g.Machines()...)
}

// checkMovesBeforeJob keeps most of a host for itself, and imports two weeks in which its guest
// batch needed more than the rest for some hours each day, soon after the time of this test.
// Nothing that can be measured now tells of it. The guest must leave before the job would start.
func checkMovesBeforeJob(t *testing.T, home *machines.Machine) {
	t.Helper()
	job := time.Now().Add(15 * time.Minute)
	isForeseen := func(at *time.Time) bool { return at != nil && at.Sub(job).Abs() < 10*time.Minute }
	if err := home.WriteFile(t.Context(), "/root/demand.csv", describeHistory(job)); err != nil {
		t.Fatal(err)
	}
	// A guest still seems to need much when it has just booted. The host only advises until the
	// job is its reason.
	run(t, home, "sed -i 's/^reserve_cores = .*/reserve_cores = 1.5/' /etc/headroom/headroom.toml && "+
		"systemctl reload headroom && headroom import demand.csv")
	waitUntil(t, 5*time.Minute, func(ctx context.Context) error {
		p, err := home.Plan(ctx)
		if err != nil || !isForeseen(p.Decision.ContentionAt) {
			return errors.Join(fmt.Errorf("the job at %v is not foreseen: %+v", job, p), err)
		}
		return nil
	})

	run(t, home, `sed -i 's/^mode = .*/mode = "auto"/' /etc/headroom/headroom.toml && systemctl reload headroom`)
	beforeJob, cancel := context.WithDeadline(t.Context(), job)
	defer cancel()
	moved := awaitDeparture(beforeJob, t, home)
	t.Logf("batch moved in %v, %v before the job", moved.Ended.Sub(moved.Started), job.Sub(*moved.Ended).Round(time.Second))
	if moved.Cause != "planner" || !isForeseen(moved.ContentionAt) {
		t.Errorf("%+v is not because of the job at %v", moved, job)
	}
}

// awaitDeparture waits until the guest batch has migrated away from a host. It fails at once if the guest is lost.
func awaitDeparture(ctx context.Context, t *testing.T, from *machines.Machine) api.Migration {
	t.Helper()
	ended := regexp.MustCompile(`"migration ended" vm=batch from=` + from.Name() + ` .* outcome=(moved|lost)`)
	if err := from.WaitLog(ctx, ended); err != nil {
		t.Fatal(err)
	}
	list, err := from.Migrations(t.Context())
	if err != nil || len(list) == 0 || list[0].Outcome != "moved" {
		t.Fatalf("no VM has left: %+v, %v", list, err)
	}
	return list[0]
}

// describeHistory returns the demand of the last two weeks in the format of `headroom import`. The
// job of batch begins at the same time each day and takes four hours.
func describeHistory(job time.Time) string {
	var out strings.Builder
	for at := job.Add(-14 * 24 * time.Hour); at.Before(time.Now().Add(-time.Minute)); at = at.Add(5 * time.Minute) {
		batch := 0.05
		if at.Sub(job.Add(-14*24*time.Hour))%(24*time.Hour) < 4*time.Hour {
			batch = 0.95
		}
		fmt.Fprintf(&out, "%d,batch,%g\n", at.Unix(), batch)
	}
	return out.String()
}
