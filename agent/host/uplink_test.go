package host

import (
	"slices"
	"strings"
	"testing"
)

// TestUplinkIsThatOfTheVMs: the host has a second card for its storage.
func TestUplinkIsThatOfTheVMs(t *testing.T) {
	for files, want := range map[string][]string{
		"br0/brif/eno1 br0/brif/vnet0 brceph/brif/ens2":                 {"eno1"},
		"br0/brif/eno1 br0/brif/vif1.0 vif1.0/device brceph/brif/ens2":  {"eno1"},
		"br0/brif/eno1 br0/brif/vnet0 br1/brif/ens2 br1/brif/vnet1":     {"eno1", "ens2"},
		"ovs-system/lower_eno1 ovs-system/lower_vnet0 brceph/brif/ens2": {"eno1"},
		"macvtap0/macvtap macvtap0/lower_eno1 brceph/brif/ens2":         {"eno1"},
		"br0/brif/eno1":                  {"eno1"},
		"br0/brif/eno1 brceph/brif/ens2": nil,
	} {
		m := newFixture().with(fixture{"sys/class/net/eno1/device/x": "", "sys/class/net/eno1/speed": "1000\n",
			"sys/class/net/ens2/device/x": "", "sys/class/net/ens2/speed": "25000\n"})
		for file := range strings.FieldsSeq(files) {
			m["sys/class/net/"+file+"/x"] = ""
		}
		if got, err := m.reader(t, "").FindUplinks(); !slices.Equal(got.Names, want) || (err != nil) != (want == nil) {
			t.Errorf("%s: %+v, %v; want %v", files, got, err, want)
		}
	}
}
