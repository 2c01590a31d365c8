package proxmox

import (
	"fmt"
	"net/http"
	"os"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"headroom/agent/platform"
)

// storagesWithSpace serves as both the cluster's resources and the configuration.
const storagesWithSpace = `[
	{"storage":"thin","node":"a","content":"rootdir","vgname":"my-vg","thinpool":"data","status":"available","maxdisk":100,"disk":"40"},
	{"storage":"thin","node":"b","content":"rootdir","status":"available","maxdisk":100,"disk":99},
	{"storage":"backups","node":"a","content":"backup,iso","status":"available","maxdisk":100,"disk":99},
	{"storage":"ceph","node":"a","content":"images,rootdir","plugintype":"rbd","status":"available","maxdisk":100,"disk":9},
	{"storage":"dead","node":"a","content":"images","plugintype":"nfs","status":"unknown"},
	{"storage":"lun","node":"a","content":"images","plugintype":"iscsi","status":"available","maxdisk":0},
	{"storage":"san","node":"a","content":"images","plugintype":"lvm","vgname":"san","shared":1,"status":"available","maxdisk":100,"disk":100},
	{"storage":"files","node":"a","content":"images","path":"/srv","status":"available","maxdisk":97,"disk":24}]`

func TestStoragePools(t *testing.T) {
	m := newNode(t, answers{"storage": storagesWithSpace, "resources": storagesWithSpace,
		"lvmthin": `[{"vg":"my-vg","lv":"data","metadata_size":"10","metadata_used":9},{"vg":"other","lv":"data","metadata_size":5}]`})
	m.locator.Root = m.root
	for file, text := range map[string]string{
		"proc/self/mountinfo":       "1 0 8:0 / / ro - ext4 /dev/sda rw\n",
		"sys/block/dm-1/dm/name":    "my--vg-data_tdata",
		"sys/block/dm-1/slaves/sdb": "",
		"sys/class/block/other":     "",
	} {
		writeFile(t, m, file, text, 0o600)
	}
	for _, device := range []string{"dm-1", "sdb"} {
		if err := os.Symlink("../../block/"+device, m.root+"/sys/class/block/"+device); err != nil {
			t.Fatal(err)
		}
	}
	readFirst(t, m)
	want := []platform.StoragePool{
		{Name: "ceph", Location: "ceph", IsShared: true, IsEstimated: true, Capacity: 100, Used: 9},
		{Name: "dead", Location: "dead", IsShared: true, Unknown: platform.SpaceNoAnswer},
		{Name: "files", Location: "files", Key: "8:0", Capacity: 97, Used: 24},
		{Name: "lun", Location: "lun", IsShared: true, Unknown: platform.SpaceNotReported},
		{Name: "san", Location: "san", IsShared: true, IsThick: true, Capacity: 100, Used: 100},
		{Name: "thin", Location: "thin", Key: "lvm:my-vg/data", Devices: []string{"sdb"}, Capacity: 100, Used: 40, MetadataCapacity: 10, MetadataUsed: 9},
	}
	got, err := m.StoragePools(t.Context())
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Error(diff, err)
	}
}

func TestFreeSpaceOfADirectoryComesFromItsFileSystem(t *testing.T) {
	api := answers{"storage": `[{"storage":"files","path":"/"}]`}
	m := newNode(t, api)
	readFirst(t, m)
	var stat unix.Statfs_t
	if err := unix.Statfs(m.root, &stat); err != nil {
		t.Fatal(err)
	}
	total := stat.Blocks * uint64(stat.Frsize)
	api["resources"] = fmt.Sprintf(`[{"storage":"files","node":"a","content":"images","status":"available","maxdisk":%d}]`, total)
	if pool, err := m.EstimatePool(t.Context(), "files"); err != nil || pool.Free >= pool.Capacity {
		t.Errorf("%+v, %v", pool, err)
	}
}

// hungLVM is a node on which lvs never returns.
type hungLVM struct {
	answers
	hungWorkers int
}

func (h *hungLVM) RoundTrip(r *http.Request) (*http.Response, error) {
	if path.Base(r.URL.Path) != "lvmthin" {
		return h.answers.RoundTrip(r)
	}
	h.hungWorkers++
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestHungLVMOccupiesOneWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := &hungLVM{answers: answers{"storage": storagesWithSpace, "resources": storagesWithSpace}}
		m := newNode(t, api)
		readFirst(t, m)
		for minute := range 60 {
			if minute == 6 { // pvestatd hangs too, and its figures have expired
				api.answers["resources"] = `[{"storage":"thin","node":"a","content":"images","status":"unknown"}]`
			}
			if _, err := m.StoragePools(t.Context()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
		}
		if api.hungWorkers != 1 {
			t.Errorf("%d workers hang, want 1", api.hungWorkers)
		}
	})
}

// oldContentFilter refuses the content types that came with version 9.3, as earlier versions do.
type oldContentFilter struct{ answers }

func (a oldContentFilter) RoundTrip(r *http.Request) (*http.Response, error) {
	reply, err := a.answers.RoundTrip(r)
	if strings.Contains(r.URL.Query().Get("content"), "-vol") {
		reply.StatusCode = http.StatusBadRequest
	}

	return reply, err
}

func TestPoolIsMeasuredBeforeVersion93(t *testing.T) {
	api := answers{"storage": `[{"storage":"local-lvm","type":"lvmthin","active":1,"avail":60,"total":100}]`}

	pool, err := newNode(t, oldContentFilter{api}).MeasurePool(t.Context(), "local-lvm")
	if err != nil || pool.Free != 60 {
		t.Errorf("%+v, %v", pool, err)
	}
}
