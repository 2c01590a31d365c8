package machines

import "testing"

func TestCrashInAnEBPFProgramIsRelated(t *testing.T) {
	const end = "\nKernel panic - not syncing: Fatal exception in interrupt\n"
	for console, want := range map[string]bool{
		"hv1 login:":                                     false,
		"RIP: 0010:svm_vcpu_run+0x2c1 [kvm_amd]":         false,
		"RIP: 0010:svm_vcpu_run+0x2c1 [kvm_amd]" + end:   true,
		"RIP: 0010:bpf_prog_6deef7357e7b4530_walk" + end: false,
	} {
		if got := isUnrelatedCrash(console); got != want {
			t.Errorf("%q: unrelated crash %v, want %v", console, got, want)
		}
	}
}

func TestOnlyCrashesOfGuestsAreFound(t *testing.T) {
	for line, isCrash := range map[string]bool{
		"[ 1269.116661] qemu-system-x86_64: qemu-system-x86: potentially unexpected fatal signal 11.": true,
		"KVM: entry failed, hardware error 0xffffffff":                                                true,
		"(XEN) d3v0 Triple fault - invoking HVM shutdown action 1":                                    true,
		`msg="Failed migration on target" err="Failed restoring checkpoint: Monitor is disconnected"`: true,
		"[ 1269.116661] headroom: headroom: potentially unexpected fatal signal 6.":                   false,
		"qemu-system-x86_64: terminating on signal 15 from pid 512 (/usr/sbin/libvirtd)":              false,
		"qemu-system-x86_64: load of migration failed: Input/output error":                            false,
		"shutting down, reason=crashed":                                                               false,
		`msg="Failed migration on source" err="Instance has backups"`:                                 false,
	} {
		want := ""
		if isCrash {
			want = line
		}
		if got := findGuestCrashes("before\n" + line + "\nafter\n"); got != want {
			t.Errorf("%q: found %q", line, got)
		}
	}
}
