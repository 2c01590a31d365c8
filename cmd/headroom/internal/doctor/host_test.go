package doctor

import (
	"errors"
	"strings"
	"testing"

	"headroom/agent/platform"
	"headroom/bpf"
)

// TestOldKernelIsNoProblem checks that only what an administrator can mend is a warning.
func TestOldKernelIsNoProblem(t *testing.T) {
	ok := newOK("sampler", "tier iter")
	if f := addTierFailures([]bpf.TierFailure{{Tier: bpf.TierSyscall, Err: errors.Join(bpf.ErrNotSupported, errors.New("kfunc"))}},
		ok); f.Grade != platform.GradeOK || strings.Contains(f.What, "kfunc") {
		t.Errorf("an old kernel: %+v", f)
	}
	if f := addTierFailures([]bpf.TierFailure{{Tier: bpf.TierSyscall, Err: bpf.ErrNotPermitted}}, ok); f.Grade != platform.GradeWarn {
		t.Errorf("a missing capability: %+v", f)
	}
}
