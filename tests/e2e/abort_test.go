package e2e

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"headroom/tests/testutil/require"
)

const (
	signalQEMU = "qemu=$(cat /run/libvirt/qemu/app.pid) || exit 0; kill "
	// startWriterMirror begins a copy of a disk that is being written. The destination may still be recovering from an outage.
	startWriterMirror = startRandomWriter + `; slow_link; await 'virsh domblkstat app vda | grep "wr_req [1-9]"'
		await 'migrate app h1 --allow-throttling'; await_mirror`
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
	site.runAbort("cancellation while its QEMU hangs", func(s storageSite) error {
		s.mustRun(1, signalQEMU+"-STOP $qemu; sleep 2")
		errWrites := s.checkWithin(5*time.Second, "headroom migrate app --cancel >/dev/null 2>&1 &\n"+awaitWrites)
		s.mustRun(1, signalQEMU+"-CONT $qemu || true")
		s.mustRun(0, awaitEnd)
		return errWrites
	})
	site.runAbort("dead host", func(s storageSite) error {
		host := s.c.Lab.Host(1)
		if err := s.c.Lab.CutLink(host); err != nil {
			return err
		}
		errWrites := s.checkWithin(20*time.Second, awaitWrites)
		_, errReason := s.tryScript(0, "await 'headroom migrations --json | grep \"has not answered\"'")
		_, errCopy := s.tryScript(1, "! virsh domstate app | grep running")
		return errors.Join(errWrites, errReason, errCopy, s.c.Lab.HealLink(host))
	})
}

// runAbort runs a case that aborts a mirror, after which the guest must still run.
func (s storageSite) runAbort(name string, abort func(storageSite) error) {
	s.runCase(name, func(s storageSite) {
		s.mustRun(0, startWriterMirror)
		err := abort(s)

		state := s.mustRun(0, "virsh domstate app --reason")
		if err != nil || !strings.HasPrefix(state, "running") {
			s.t.Fatalf("the VM is %s: %v", state, err)
		}
	})
}

//ci:measured
func TestSlowFaults(t *testing.T) {
	require.Asked(t, require.Migrations)
	site := prepareStorageSite(t)
	site.startAgents(nil)
	site.runAbort("the destination's QEMU hangs", func(s storageSite) error {
		s.mustRun(1, signalQEMU+"-STOP $qemu")
		errWrites := s.checkWithin(20*time.Second, awaitWrites)
		s.mustRun(1, signalQEMU+"-CONT $qemu || true")
		s.mustRun(0, "headroom migrate app --cancel\n"+awaitEnd)
		return errWrites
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

// checkWithin runs a script on h0, and limits its time.
func (s storageSite) checkWithin(limit time.Duration, script string) error {
	s.t.Helper()
	began := time.Now()
	out, err := s.tryScript(0, script)
	took := time.Since(began).Round(100 * time.Millisecond)
	s.t.Log("took", took)
	if err != nil {
		return fmt.Errorf("%s: %w\n%s", script, err, out)
	}
	if took > limit {
		return fmt.Errorf("%s took %s, and the limit is %s", script, took, limit)
	}
	return nil
}
