package hypervisor

import (
	"testing"

	"libvirt.org/go/libvirt"
)

func TestMeasuringTouchesNoMissingPage(t *testing.T) {
	const sampling, bitmap = libvirt.DOMAIN_DIRTYRATE_MODE_PAGE_SAMPLING, libvirt.DOMAIN_DIRTYRATE_MODE_DIRTY_BITMAP
	for within, want := range map[string]libvirt.DomainDirtyRateCalcFlags{
		"": sampling,
		"<memoryBacking><source type='memfd'/></memoryBacking>":                               bitmap,
		"<memoryBacking><access mode='shared'/></memoryBacking>":                              bitmap,
		"<cpu><numa><cell id='0' memory='1' memAccess='shared'/></numa></cpu>":                bitmap,
		"<memoryBacking><source type='memfd'/><allocation mode='immediate'/></memoryBacking>": sampling,
		"<memoryBacking><hugepages/><access mode='shared'/></memoryBacking>":                  sampling,
	} {
		if got, err := chooseDirtyRateMode("<domain type='kvm'>" + within + "</domain>"); err != nil || got != want {
			t.Errorf("%s: mode %d, %v; want %d", within, got, err, want)
		}
		if _, err := chooseDirtyRateMode("<domain type='qemu'>" + within + "</domain>"); (err != nil) != (want == bitmap) {
			t.Errorf("%s without KVM: %v", within, err)
		}
	}
}
