package vms

import (
	"math"
	"strings"
	"testing"
	"time"

	"headroom/agent/platform"
	"headroom/bpf"
)

// fakeLinks has the taps that its map has.
type fakeLinks struct {
	Links
	taps map[string]bpf.LinkStats
}

func (l *fakeLinks) Stats(name string) (bpf.LinkStats, bool) {
	s, ok := l.taps[name]
	return s, ok
}

func TestTapsOfAVMAreSummed(t *testing.T) {
	all := bpf.LinkStats{RxBytes: 10, TxBytes: 20, RxPackets: 30, TxPackets: 40, RxDropped: 50, TxDropped: 60}
	links := &fakeLinks{taps: map[string]bpf.LinkStats{"vnet0": all, "vnet1": all}}
	v := &trackedVM{VM: VM{Domain: platform.Domain{Taps: []string{"vnet0", "vnet1"}}, Rates: unknownRates()}}
	v.readTaps(links, time.Second)
	if !v.tapsRead || !math.IsNaN(v.Rates.Network.Rx) {
		t.Errorf("rates of a single reading: %+v", v.Rates.Network)
	}
	links.taps["vnet1"] = bpf.LinkStats{RxBytes: 20, TxBytes: 40, RxPackets: 60, TxPackets: 80, RxDropped: 100, TxDropped: 120}
	v.readTaps(links, 2*time.Second)
	if want := (NetworkRates{Rx: 20, Tx: 10, RxPackets: 40, TxPackets: 30, RxDrops: 60, TxDrops: 50}); v.Rates.Network != want {
		t.Errorf("%+v, want %+v", v.Rates.Network, want)
	}
	delete(links.taps, "vnet0")
	v.Rates = unknownRates()
	v.readTaps(links, 3*time.Second)
	if v.tapsRead || !math.IsNaN(v.Rates.Network.Rx) {
		t.Errorf("one tap of two is taken for all: %+v", v.Rates.Network)
	}
}

func TestMacvtapCountsAsTheGuest(t *testing.T) {
	links := &fakeLinks{taps: map[string]bpf.LinkStats{"macvtap0": {}}}
	v := &trackedVM{VM: VM{Domain: platform.Domain{Taps: []string{"macvtap0"}, Macvtaps: []string{"macvtap0"}}}}
	v.readTaps(links, time.Second)
	links.taps["macvtap0"] = bpf.LinkStats{RxBytes: 10, TxBytes: 20, RxPackets: 30, TxPackets: 40, RxDropped: 50, TxDropped: 60}
	v.readTaps(links, 2*time.Second)
	if want := (NetworkRates{Rx: 10, Tx: 20, RxPackets: 30, TxPackets: 40, RxDrops: 50, TxDrops: 60}); v.Rates.Network != want {
		t.Errorf("%+v, want %+v", v.Rates.Network, want)
	}
}

func TestNetworkDisksAreNotZero(t *testing.T) {
	rbd, local := platform.Disk{Source: "rbd:vms/web", Identity: "network:rbd:vms/web"}, platform.Disk{Source: "/srv/a.raw"}
	for _, c := range []struct {
		disks     []platform.Disk
		isCounted bool
	}{
		{[]platform.Disk{rbd, {Source: "/srv/seed.iso", ReadOnly: true}}, false},
		{[]platform.Disk{{Source: "web", Pool: "ceph", Identity: "rbd/mon:6789/vms/web"}}, false},
		{[]platform.Disk{rbd, local}, true},
	} {
		v := &trackedVM{VM: VM{Domain: platform.Domain{State: platform.Running, Disks: c.disks}}}
		for i := range 2 {
			v.addSample(&bpf.Sample{Valid: true, At: time.Duration(i) * time.Second}, 1)
		}
		absent := strings.Join(new(Monitor).absentSignals(v), "\n")
		if math.IsNaN(v.Rates.DiskWrite) == c.isCounted || !strings.Contains(absent, "disk: ") {
			t.Errorf("%+v: writes %v bytes/s; absent: %s", c.disks, v.Rates.DiskWrite, absent)
		}
	}
}
