package display

import (
	"strings"
	"testing"

	"headroom/agent/api"
)

func TestSizeAdviceNamesItsPeakAndItsBasis(t *testing.T) {
	for want, vm := range map[string]api.OversizedVM{
		"0.23 cores, so 2 vCPUs would do instead of 16: the least": {VCPUs: 16, PeakCores: 0.23, SuggestedVCPUs: 2},
		"instead of 16: the peak plus 30 %":                        {VCPUs: 16, PeakCores: 4, SuggestedVCPUs: 6},
		"instead of 16: the peak and its CPU wait plus 30 %":       {VCPUs: 16, PeakCores: 4, SuggestedVCPUs: 8},
		"3 GiB, so 4 GiB would do instead of 32 GiB: the peak plus": {
			MemoryMiB: 32768, PeakMiB: new(3072.0), SuggestedMiB: 4096},
	} {
		got := ListSizeFindings(&api.SizeFindings{Oversized: []api.OversizedVM{vm}})[""][0].Text
		if !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestVMWithoutAdviceIsFineOrTooYoung(t *testing.T) {
	vm, judged := &api.VM{ID: "db", Measured: true}, []string{"db"}
	unjudged := []api.UnjudgedVM{{VM: "db"}}

	for name, c := range map[string]struct {
		found api.SizeFindings
		want  string
	}{
		"judged":            {api.SizeFindings{Judged: judged}, "Its size is fine"},
		"young":             {api.SizeFindings{Judged: []string{}}, "Its size is not judged yet"},
		"no balloon driver": {api.SizeFindings{Judged: judged, UnjudgedMemory: unjudged}, "Its number"},
		"no findings yet":   {api.SizeFindings{}, ""},
		"a host is missing": {api.SizeFindings{Judged: judged, Missing: []api.SilentHost{{}}}, ""},
	} {
		if got := ExplainNoSizeFinding(&c.found, vm); !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
