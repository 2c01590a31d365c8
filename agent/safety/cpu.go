package safety

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"

	"headroom/agent/platform"
	"headroom/internal/guestspec"
)

// guestFlags are the CPU features that a running guest cannot lose, as Linux names them. The other flags in
// /proc/cpuinfo describe power management, mitigations or the kernel itself. They change with kernel and microcode
// updates, so comparing them would stop a rolling upgrade.
var guestFlags = strings.Fields(`
	3dnowprefetch abm adx aes amx_bf16 amx_int8 amx_tile avx avx2 avx512_4fmaps avx512_4vnniw avx512_bf16
	avx512_bitalg avx512_fp16 avx512_vbmi2 avx512_vnni avx512_vp2intersect avx512_vpopcntdq avx512bw avx512cd
	avx512dq avx512er avx512f avx512ifma avx512pf avx512vbmi avx512vl avx_vnni bmi1 bmi2 clflushopt clwb clzero
	cx16 f16c fma fma4 fsgsbase gfni hle invpcid lahf_lm misalignsse movbe movdir64b movdiri nx pcid pclmulqdq
	pdpe1gb pku pni popcnt rdpid rdrand rdseed rdtscp rtm serialize sha_ni smap smep sse4_1 sse4_2 sse4a ssse3
	tbm tsxldtrk vaes vpclmulqdq xgetbv1 xop xsave xsavec xsaveopt xsaves

	asimd asimddp asimdfhm asimdhp asimdrdm atomics bf16 crc32 dcpop fcma flagm fphp i8mm ilrcpc jscvt lrcpc
	paca pacg pmull rng sha1 sha2 sha3 sha512 sm3 sm4 sve sve2
`)

// Processor describes the CPU of a host.
type Processor struct {
	// Model is vendor, family and model, joined by hyphens. CPUs of one model can differ in their flags.
	Model string
	// Flags are those that matter to a guest.
	Flags []string
}

// ReadProcessor returns the CPU of this host.
var ReadProcessor = sync.OnceValue(func() Processor {
	text, _ := os.ReadFile("/proc/cpuinfo") // a host without it meets no claim
	return ParseProcessor(string(text))
})

// ParseProcessor reads the first entry of /proc/cpuinfo.
func ParseProcessor(cpuinfo string) Processor {
	first, _, _ := strings.Cut(cpuinfo, "\n\n")
	var model, flags []string
	for line := range strings.Lines(first) {
		key, value, _ := strings.Cut(line, ":")
		switch strings.TrimSpace(key) {
		case "vendor_id", "cpu family", "model", "CPU implementer", "CPU part":
			model = append(model, strings.TrimSpace(value))
		case "flags", "Features":
			flags = strings.Fields(value)
		}
	}
	flags = slices.DeleteFunc(flags, func(name string) bool { return !slices.Contains(guestFlags, name) })
	return Processor{Model: strings.Join(model, "-"), Flags: flags}
}

func (p Processor) vendor() string {
	vendor, _, _ := strings.Cut(p.Model, "-")
	return vendor
}

// ClaimVendor restricts a running VM to the vendor of this CPU. Whatever its CPU type, it may crash on another vendor's.
func (p Processor) ClaimVendor(dom *platform.Domain) {
	if vendor := p.vendor(); vendor != "" {
		addClaim(dom, guestspec.Claim{Kind: kindVendor, Value: vendor})
	}
}

// PassesHostCPU reports whether a value of QEMU's -cpu option gives the guest all features of its host.
func PassesHostCPU(option string) bool {
	model, _, _ := strings.Cut(option, ",")
	return model == "host" || model == "max"
}

// withoutSeparators makes QEMU's and Linux's spellings of a flag equal, such as sse4.1 and sse4_1.
var withoutSeparators = strings.NewReplacer("_", "", "-", "", ".", "")

// ClaimFlags records the flags of this CPU that a VM gets from a value of QEMU's -cpu option.
// Those that a named model implies are not known.
func (p Processor) ClaimFlags(dom *platform.Domain, option string) {
	p.claimNamedType(dom, option)

	switches := map[string]bool{}
	for _, property := range strings.Split(option, ",")[1:] {
		name, value, _ := strings.Cut(strings.TrimPrefix(property, "+"), "=")
		isOff := strings.HasPrefix(name, "-") || value == "off" || value == "false" || value == "no"
		switches[withoutSeparators.Replace(name)] = !isOff
	}
	var used []string
	for _, name := range p.Flags {
		isOn, isSet := switches[withoutSeparators.Replace(name)]
		if isOn || !isSet && PassesHostCPU(option) {
			used = append(used, name)
		}
	}
	if len(used) > 0 {
		addClaim(dom, guestspec.Claim{Kind: kindFlags, Value: strings.Join(used, " ")})
	}
}

// HasFlagsOf reports whether this CPU has each flag that a value of QEMU's -cpu option adds with a plus sign.
func (p Processor) HasFlagsOf(option string) bool {
	own := strings.Fields(withoutSeparators.Replace(strings.Join(p.Flags, " ")))

	return !slices.ContainsFunc(strings.Split(withoutSeparators.Replace(option), ",+")[1:], func(name string) bool {
		return !slices.Contains(own, name)
	})
}

// checkClaim returns an error unless this CPU meets a claim of ClaimVendor or ClaimFlags.
func (p Processor) checkClaim(claim guestspec.Claim) error {
	if claim.Kind == kindVendor {
		if claim.Value == p.vendor() {
			return nil
		}
		return fmt.Errorf("it runs on a processor of %.40s, and this host has one of %s: "+
			"a VM may crash after a live move between vendors", claim.Value, p.vendor())
	}
	used := strings.Fields(claim.Value)
	var missing []string
	for _, name := range guestFlags { // a later release may claim flags that this one does not read
		if slices.Contains(used, name) && !slices.Contains(p.Flags, name) {
			missing = append(missing, name)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return NewFeatureError(strings.Join(missing, ", "))
}

// NewFeatureError refuses a VM because the destination's CPU lacks some features.
func NewFeatureError(missing string) error {
	return fmt.Errorf("the processor lacks features that the guest uses: %s. "+
		"Give the VM a CPU model that all hosts have, and start it again", missing)
}
