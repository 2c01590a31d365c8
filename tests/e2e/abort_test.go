package e2e

import (
	"errors"
	"testing"
	"time"

	"headroom/tests/require"
)

const (
	signalQEMU = "qemu=$(cat /run/libvirt/qemu/app.pid) || exit 0; kill "
	// startWriterMirror begins a copy for which the guest's writes wait.
	startWriterMirror = startRandomWriter + `; slow_link; await 'virsh domblkstat app vda | grep "wr_req [1-9]"'
		migrate app h1 --allow-throttling; await_mirror`
	// awaitWrites waits for more writes than replies in transit could complete.
	awaitWrites = `writes() { timeout 5 virsh domblkstat app vda | awk '$2 == "wr_req" {print $3}'; }
		goal=$(($(writes) + 16)); await '(($(writes) > goal))'`
	awaitEnd = "await '! headroom migrations --json | grep -E \"phase.: *.(reserving|migrating)\"'; " +
		"await '! headroom orphans --json | grep attempt'\n"
)

func checkAborts(site storageSite) {
	site.runCase("repeated cancellations", func(s storageSite) {
		s.mustRun(0, startLargeVM+"slow_link; for n in 1 2 3 4; do migrate app h1; headroom migrate app --cancel; done"+fastLink+"move app h1")
	})
	site.runCase("cancellation while its QEMU hangs", func(s storageSite) {
		s.mustRun(0, startWriterMirror)
		s.mustRun(1, signalQEMU+"-STOP $qemu; sleep 2")
		s.expectWithin(5*time.Second, "headroom migrate app --cancel >/dev/null 2>&1 &\n"+awaitWrites)
		s.mustRun(1, signalQEMU+"-CONT $qemu || true")
		s.mustRun(0, awaitEnd+"virsh domstate app | grep running")
	})
	site.runCase("dead host", func(s storageSite) {
		s.mustRun(0, startWriterMirror)
		host := s.c.Lab.Host(1)
		if err := s.c.Lab.CutLink(host); err != nil {
			s.t.Fatal(err)
		}
		s.t.Cleanup(func() {
			if err := s.c.Lab.HealLink(host); err != nil {
				s.t.Error(err)
			}
		})
		s.expectWithin(20*time.Second, awaitWrites)
		s.mustRun(0, "await 'headroom migrations --json | grep \"has not answered\"'")
		s.mustRun(1, "! virsh domstate app | grep running")
	})
}

func TestSlowFaults(t *testing.T) {
	require.Asked(t, require.Migrations)
	site := prepareStorageSite(t)
	site.startAgents(nil)
	site.runCase("the destination's QEMU hangs", func(s storageSite) {
		s.mustRun(0, startWriterMirror)
		s.mustRun(1, signalQEMU+"-STOP $qemu")
		s.expectWithin(20*time.Second, awaitWrites)
		s.mustRun(1, signalQEMU+"-CONT $qemu || true")
		s.mustRun(0, awaitEnd)
	})
	site.runCase("short outage", func(s storageSite) {
		s.mustRun(0, startWriterMirror)
		host := s.c.Lab.Host(1)
		errCut := s.c.Lab.CutLink(host)
		time.Sleep(3 * time.Second)
		if err := errors.Join(errCut, s.c.Lab.HealLink(host)); err != nil {
			s.t.Fatal(err)
		}
		s.mustRun(0, fastLink+awaitEnd)
		s.mustRun(1, awaitWrites)
	})
	site.runCase("libvirtd restarts", func(s storageSite) {
		s.mustRun(0, startLargeVM+beginMirror)
		host := s.c.Lab.Host(0)
		errKill := s.c.Lab.KillLibvirtd(s.t.Context(), host)
		_, errAlarm := s.tryScript(0, `await 'headroom health | grep "not known yet"'`)
		if err := errors.Join(errKill, errAlarm, host.StartLibvirtd(s.t.Context())); err != nil {
			s.t.Fatal(err)
		}
		s.mustRun(0, fastLink+awaitEnd+hasNoAlarm+"; virsh domstate app | grep running")
	})
}

// expectWithin runs a script on h0, and limits its time.
func (s storageSite) expectWithin(limit time.Duration, script string) {
	s.t.Helper()
	began := time.Now()
	s.mustRun(0, script)
	took := time.Since(began).Round(100 * time.Millisecond)
	s.t.Log("took", took)
	if took > limit {
		s.t.Errorf("the limit is %s", limit)
	}
}
