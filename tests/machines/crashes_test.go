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
