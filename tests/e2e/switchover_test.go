package e2e

import "errors"

const (
	// stallConfirmation stops libvirtd between its two records of a switchover: the phase in the VM's status file, and the line
	// in its log. Opening a FIFO blocks. The link is slow until the FIFO is in place.
	stallConfirmation = `log=/var/log/libvirt/qemu/app.log; : >$log
		tc qdisc replace dev eth0 root tbf rate 400kbit burst 16k latency 200ms
		await 'migrate app h1'; await "grep 'initiating migration' $log"
		mv $log $log.0; mkfifo $log` + fastLink + `await "grep \"phase='confirm3'\" /run/libvirt/qemu/app.xml"`
	restoreLog = "mv /var/log/libvirt/qemu/app.log{.0,}"
)

// checkCrashDuringConfirmation kills libvirtd after it has given up the VM, and before it ends QEMU.
// The next libvirtd ends QEMU, and reports that like a failure.
func checkCrashDuringConfirmation(s storageSite) {
	source := s.c.Lab.Host(0)
	s.mustRun(0, startSharedVM)

	_, errStall := s.tryScript(0, stallConfirmation)
	errKill := s.c.Lab.KillLibvirtd(s.t.Context(), source)
	_, errRestore := s.tryScript(0, restoreLog)
	errStart := source.StartLibvirtd(s.t.Context())
	if err := errors.Join(errStall, errKill, errRestore, errStart); err != nil {
		s.t.Fatal(err)
	}

	s.mustRun(0, "await 'grep reason=daemon /var/log/libvirt/qemu/app.log'; "+awaitEnd)
	s.t.Log(s.mustRun(0, "headroom migrations --limit 1"))
	s.mustRun(1, "await 'virsh domstate app | grep running'")
	s.mustRun(0, "await '! virsh list --all --name | grep -x app'")
}

// checkOutageDuringConfirmation also restarts the agent before libvirtd is back.
func checkOutageDuringConfirmation(s storageSite) {
	ctx, source := s.t.Context(), s.c.Nodes[0]
	s.mustRun(0, startSharedVM)

	_, errStall := s.tryScript(0, stallConfirmation)
	errKill := s.c.Lab.KillLibvirtd(ctx, source.Host)
	_, errRestore := s.tryScript(0, restoreLog)
	_, errMoved := s.tryScript(0, "await 'headroom migrations --limit 1 | grep moved'")
	_, errStop := source.Stop()
	errStart := source.Host.StartLibvirtd(ctx)
	_, errLeft := s.tryScript(0, "await 'virsh domstate app | grep shut'")
	if err := errors.Join(errStall, errKill, errRestore, errMoved, errStop, errStart, errLeft, source.Start(ctx)); err != nil {
		s.t.Fatal(err)
	}

	s.mustRun(0, "await '! virsh list --all --name | grep -x app'")
	s.mustRun(1, "await 'virsh domstate app | grep running'")
}
