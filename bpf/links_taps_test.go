package bpf

import (
	"fmt"
	"os"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

func readLinks(t *testing.T, l *Links) {
	t.Helper()
	if err := l.Read(); err != nil {
		t.Fatal(err)
	}
}

func readStats(t *testing.T, l *Links, name string) LinkStats {
	t.Helper()
	readLinks(t, l)
	got, ok := l.Stats(name)
	if !ok {
		t.Fatalf("%s is missing", name)
	}
	return got
}

func TestTapsCountFramesAndDrops(t *testing.T) {
	inOwnNamespace(t)
	l := openLinks(t)
	busy, idle := newTap(t, "vnet0"), newTap(t, "vnet1")
	if busy.sendFrames(3, 100) != 0 {
		t.Fatal("a tap that is down takes frames")
	}
	if got := readStats(t, l, "vnet0"); got.RxDropped != 3 || got.RxPackets != 0 {
		t.Errorf("3 frames to a tap that is down: %+v", got)
	}
	runIP(t, "link", "set", "vnet0", "up", "txqueuelen", "4")
	onEachCPU(t, func() {
		busy.sendFrames(50, 200)
		busy.receiveFrames(t, 20, 300) // the queue has room for 4
	})
	got := readStats(t, l, "vnet0")
	frames := uint64(50 * runtime.NumCPU())
	if got.RxPackets != frames || got.RxBytes != frames*200 && got.RxBytes != frames*(200-14) {
		t.Errorf("%d frames of 200 bytes from the guest: %+v", frames, got)
	}
	if got.TxPackets == 0 || got.TxBytes < 300*4 || got.TxDropped == 0 {
		t.Errorf("more frames to the guest than its queue holds: %+v", got)
	}
	if got := readStats(t, l, "vnet1"); got != (LinkStats{}) {
		t.Errorf("nobody uses %s: %+v", idle.name, got)
	}
	if l.Len() != 3 {
		t.Errorf("%d interfaces, want vnet0, vnet1 and lo", l.Len())
	}
}

// onEachCPU runs f on each CPU that this thread may use.
func onEachCPU(t *testing.T, f func()) {
	t.Helper()
	var all unix.CPUSet
	if err := unix.SchedGetaffinity(0, &all); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.SchedSetaffinity(0, &all) }()
	for cpu := range runtime.NumCPU() {
		var one unix.CPUSet
		one.Set(cpu)
		if err := unix.SchedSetaffinity(0, &one); err != nil {
			t.Fatal(err)
		}
		f()
	}
}

func TestTapsAddedRemovedAndRenamed(t *testing.T) {
	inOwnNamespace(t)
	l := openLinks(t)
	want := func(names ...string) {
		t.Helper()
		readLinks(t, l)
		if l.Len() != len(names)+1 {
			t.Errorf("%d interfaces, want lo and %v", l.Len(), names)
		}
		for _, name := range names {
			got, ok := l.Stats(name)
			if !ok || got.RxDropped != uint64(len(name)) {
				t.Errorf("%s: %v, %+v", name, ok, got)
			}
		}
	}
	// To recognise a tap by its counters, let it drop as many frames as its name has
	// letters.
	make := func(name string) *testTap {
		dev := newTap(t, name)
		dev.sendFrames(len(name), 60)
		return dev
	}
	want()
	first := make("a")
	make("vnet")
	want("a", "vnet")
	make("vnet2")
	first.remove()
	want("vnet", "vnet2")
	want("vnet", "vnet2")
	runIP(t, "link", "set", "vnet", "name", "tap9")
	for range nameRefreshReads {
		readLinks(t, l)
	}
	want("tap9", "vnet2")
	if _, ok := l.Stats("vnet"); ok {
		t.Error("the old name of a tap is still known")
	}
}

// The namespace is that of the thread that opened the links, whichever thread reads.
func TestLinksStayInTheirNamespace(t *testing.T) {
	outside := openLinks(t)
	inOwnNamespace(t)
	l := openLinks(t)
	name := fmt.Sprintf("t%d", os.Getpid())
	newTap(t, name)
	readLinks(t, outside)
	if _, ok := outside.Stats(name); ok {
		t.Error("reads a tap of another namespace")
	}
	done := make(chan error)
	go func() { done <- l.Read() }() // on a thread of the first namespace
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if _, ok := l.Stats(name); !ok {
		t.Error("does not read the tap of its own namespace")
	}
}
