package proxmox

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"headroom/agent/driver"
	"headroom/agent/managed"
	"headroom/agent/platform"
)

// The guest has last reported at the start of synctest's clock.
const fullStatus = `{"vmid":100,"pid":7,"maxmem":4294967296,
"ballooninfo":{"actual":2147483648,"total_mem":2097152000,"free_mem":1048576,"mem_swapped_in":8192,"last_update":946684800},
"blockstat":{"ide2":{},"pflash0":{},"scsi1":{},"scsi2":{},
"scsi0":{"rd_operations":1,"wr_operations":2,"rd_bytes":10,"wr_bytes":20,"rd_total_time_ns":1,"wr_total_time_ns":2,"flush_total_time_ns":4}}}`

func TestCountersAreReadAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newNode(t, answers{"qemu": "[" + fullStatus + "]",
			"storage": `[{"storage":"ceph","type":"rbd"},{"storage":"thin","type":"lvmthin","vgname":"pve"}]`,
			"config":  `{"ide2":"none,media=cdrom","scsi0":"ceph:a,iops_rd=90,iops_wr=50,iops_max=9,mbps=1.5","scsi1":"thin:b","scsi2":"hidden:c"}`})
		m.locator.Root = m.root
		for _, file := range []string{"proc/self/mountinfo", "dev/pve/other", "sys/class/block/other"} {
			writeFile(t, m, file, "1 0 8:0 / / rw - ext4 /dev/sda rw\n", 0o600)
		}
		if err := errors.Join(os.Symlink("../sdb", m.root+"/dev/pve/b"), os.Symlink("../../block/sdb", m.root+"/sys/class/block/sdb")); err != nil {
			t.Fatal(err)
		}
		poll := func() {
			ctx, cancel := context.WithTimeout(t.Context(), counterPause+time.Second)
			defer cancel()
			m.readings.Run(ctx, driver.Agent{}, counterPause, m.fetchReadings)
		}
		id := readFirst(t, m).ID
		at := time.Now().Add(counterPause)
		poll()
		want := []platform.DiskStats{
			{Target: "scsi0", At: at, Requests: 3, Bytes: 30, Time: 7, WriteTime: 2, FlushTime: 4,
				SharedStorage: "ceph", Protocol: platform.ProtocolCeph, MaxIOPS: 50, MaxBytesPerSecond: 3 << 19,
				Writes: 2, WrittenBytes: 20, Origin: "7", Location: "ceph",
				Limits: platform.IOLimits{Read: platform.IOLimit{IOPS: 90}, Write: platform.IOLimit{IOPS: 50},
					Total: platform.IOLimit{BytesPerSecond: 3 << 19}}},
			{Target: "scsi1", At: at, Devices: []string{"sdb"}, Origin: "7", Location: "thin"},
			{Target: "scsi2", At: at, Origin: "7", Location: "hidden"},
		}
		if diff := cmp.Diff(want, m.Counters().Disks[id]); diff != "" {
			t.Error(diff)
		}
		if got := m.Counters().Memory[id]; got.AvailableMiB != 2000 || got.UnusedMiB != 1 || got.SwapInBytes != 8192 || !got.HasSwapCounter {
			t.Errorf("memory: %+v", got)
		}
		if dom := readFirst(t, m); dom.MemoryMiB != 2048 || dom.MaxMemoryMiB != 4096 {
			t.Errorf("the guest has %v of %v MiB", dom.MemoryMiB, dom.MaxMemoryMiB)
		}
		time.Sleep(managed.MaxCounterAge)
		if got := m.Counters(); len(got.Disks) > 0 {
			t.Errorf("old counters are used: %+v", got)
		}
		poll()
		if got := m.Counters(); len(got.Memory) > 0 || len(got.Disks) == 0 {
			t.Errorf("with a stale report of the guest: %+v", got)
		}
	})
}

func TestQEMUThatDoesNotAnswerIsTheCauseOfItsGap(t *testing.T) {
	for status, want := range map[string]platform.CounterGap{
		fullStatus: platform.NoGap,
		`{"vmid":100,"pid":7,"qmpstatus":"running","running-qemu":"10.0.13"}`: platform.NoGap,
		`{"vmid":100,"pid":7,"qmpstatus":"running"}`:                          platform.QEMUHangs,
	} {
		m := newNode(t, answers{"qemu": "[" + status + "]"})
		id := readFirst(t, m).ID

		got, err := m.fetchReadings(t.Context())
		if err != nil || got.counters.Gaps[id] != want {
			t.Errorf("%s: the gaps are %v, %v", status, got.counters.Gaps, err)
		}
	}
}

func FuzzCounters(f *testing.F) {
	f.Add(fullStatus, "a:b,iops=5,mbps_rd=NaN")
	m := New()
	m.locator.Root = f.TempDir()
	f.Fuzz(func(t *testing.T, text, setting string) {
		var status monitorStatus
		_ = json.Unmarshal([]byte(text), &status)
		status.Balloon.convert()
		m.details["a"] = details{config: map[string]word{"scsi0": word(setting)}}
		for _, disk := range m.describeDrives("a", &status, nil, time.Now()) {
			if !(disk.MaxIOPS >= 0 && disk.MaxBytesPerSecond >= 0) {
				t.Errorf("%+v", disk)
			}
		}
	})
}

func TestNVMeOverFabricsIsSharedBlockStorage(t *testing.T) {
	const drive = "san:nvme-eui.0025388b,size=10G"

	m := newNode(t, answers{})
	storages := []storage{{Name: "san", Type: "nvmeof"}}

	protocol, _ := m.findAccess(drive, storages)
	if location := m.locateDrive(drive, storages); !location.IsShared || protocol != platform.ProtocolBlock {
		t.Errorf("%+v, reached by %q", location, protocol)
	}
}
