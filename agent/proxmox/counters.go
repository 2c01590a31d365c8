package proxmox

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"headroom/agent/host"
	"headroom/agent/managed"
	"headroom/agent/platform"
	"headroom/internal/units"
)

const (
	// counterPause is the time between two full lists. Each makes the node query the monitors of all its VMs.
	counterPause = 20 * time.Second
	// layoutAge is how long the storage configuration is used to locate disks.
	layoutAge = 10 * time.Minute
)

// sharedTypes are the storage types that are shared whatever their configuration says.
var sharedTypes = []string{"nfs", "cifs", "cephfs", "rbd", "glusterfs", "iscsi", "iscsidirect", "zfs", "drbd", "nvmeof"}

// monitorStatus is what a VM's QEMU adds to its status. It needs only VM.Audit.
type monitorStatus struct {
	PID     number               `json:"pid"`
	State   string               `json:"qmpstatus"`
	Version string               `json:"running-qemu"`
	Machine string               `json:"running-machine"`
	Balloon balloonInfo          `json:"ballooninfo"`
	Drives  map[string]blockStat `json:"blockstat"` // by the key in the configuration
}

// hasAnswered cannot use State: Proxmox VE says "running" for a QEMU that does not answer.
func (s *monitorStatus) hasAnswered() bool {
	return s.Version != "" || len(s.Drives) > 0 || s.Balloon.Actual > 0
}

// balloonInfo is in bytes. Without a driver in the guest, it has only Actual.
type balloonInfo struct {
	Actual     number  `json:"actual"`
	Total      number  `json:"total_mem"`
	Free       *number `json:"free_mem"`
	SwappedIn  *number `json:"mem_swapped_in"`
	LastUpdate number  `json:"last_update"` // Unix time
}

type blockStat struct {
	Reads        number `json:"rd_operations"`
	Writes       number `json:"wr_operations"`
	Flushes      number `json:"flush_operations"`
	ReadBytes    number `json:"rd_bytes"`
	WrittenBytes number `json:"wr_bytes"`
	ReadTime     number `json:"rd_total_time_ns"`
	WriteTime    number `json:"wr_total_time_ns"`
	FlushTime    number `json:"flush_total_time_ns"`
}

// readings are the result of one full list.
type readings struct {
	counters platform.Readings
	byPID    map[number]monitorStatus
}

// Counters implements managed.Manager.
func (m *Manager) Counters() platform.Readings { return m.readings.Last().counters }

func (m *Manager) fetchReadings(ctx context.Context) (readings, error) {
	c, _ := m.cluster.Last()
	list, err := m.list.Last()
	if err != nil || len(list.running) == 0 {
		return readings{}, nil // Domains reports the error
	}
	at := time.Now() // the monitors are queried at once, and the answer then waits for any that hangs
	all, err := getFromAPI[[]monitorStatus](ctx, m, "/nodes/"+url.PathEscape(c.node)+"/qemu?full=1")
	if err != nil {
		return readings{}, err
	}
	out := readings{counters: managed.NewCounters(), byPID: map[number]monitorStatus{}}
	for _, status := range all {
		out.byPID[status.PID] = status
	}
	storages, _ := m.readStorageConfig(ctx, layoutAge) // without it, the disks' locations are unknown
	for i := range list.running {
		g := &list.running[i]
		status, isListed := out.byPID[g.PID]
		switch {
		case !isListed:
			out.counters.Gaps[g.id] = platform.PlatformFails
		case !status.hasAnswered():
			out.counters.Gaps[g.id] = platform.QEMUHangs
		}

		if memory, ok := status.Balloon.convert(); ok {
			out.counters.Memory[g.id] = memory
		}
		if disks := m.describeDrives(g.id, &status, storages, at); len(disks) > 0 {
			out.counters.Disks[g.id] = disks
		}
	}
	return out, nil
}

// convert reports false if the guest's figures are missing or stale. They do not say how much memory is cache.
func (b balloonInfo) convert() (platform.MemoryStats, bool) {
	updated := time.Unix(int64(b.LastUpdate), 0)
	if b.Total <= 0 || b.Free == nil || *b.Free < 0 || time.Since(updated) > managed.MaxCounterAge {
		return platform.MemoryStats{}, false
	}
	stats := platform.MemoryStats{AvailableMiB: float64(b.Total) / units.MiB, UsedMiB: math.NaN(), UnusedMiB: float64(*b.Free) / units.MiB, UpdatedAt: updated}
	if b.SwappedIn != nil && *b.SwappedIn >= 0 {
		stats.SwapInBytes, stats.HasSwapCounter = uint64(*b.SwappedIn), true
	}
	return stats, true
}

// describeDrives leaves out CDs, and drives that are not in the configuration as it was last read.
func (m *Manager) describeDrives(id string, status *monitorStatus, storages []storage, at time.Time) (out []platform.DiskStats) {
	config := m.detailsOf(id).config
	for _, key := range slices.Sorted(maps.Keys(status.Drives)) {
		drive, setting := status.Drives[key], string(config[key])
		if setting == "" || findProperty(setting, "media") == "cdrom" {
			continue
		}
		stats := platform.DiskStats{
			Target:       key,
			At:           at,
			Requests:     uint64(drive.Reads + drive.Writes),
			Bytes:        uint64(drive.ReadBytes + drive.WrittenBytes),
			Time:         time.Duration(drive.ReadTime + drive.WriteTime + drive.FlushTime),
			Writes:       uint64(drive.Writes),
			WrittenBytes: uint64(drive.WrittenBytes),
			WriteTime:    time.Duration(drive.WriteTime),
			FlushTime:    time.Duration(drive.FlushTime),
			Flushes:      uint64(drive.Flushes),
			Origin:       fmt.Sprint(status.PID),
		}
		stats.SetLimits(platform.IOLimits{Read: findLimit(setting, "_rd"), Write: findLimit(setting, "_wr"), Total: findLimit(setting, "")})
		if volume := findDriveVolume(setting); !filepath.IsAbs(volume) {
			stats.Location, _, _ = strings.Cut(volume, ":")
		}
		location := m.locateDrive(setting, storages)
		stats.Devices = location.Devices
		if location.IsShared {
			stats.SharedStorage = location.Name
			stats.Protocol, stats.SharedPath = m.findAccess(setting, storages)
		}
		out = append(out, stats)
	}
	return out
}

// findLimit returns a drive's limit for the direction that a suffix of its properties names.
func findLimit(setting, suffix string) (limit platform.IOLimit) {
	read := func(name string) float64 {
		value, _ := strconv.ParseFloat(findProperty(setting, name+suffix), 64) // 0 is no limit
		return value
	}
	limit = limit.Tighten(platform.IOLimit{IOPS: read("iops"), BytesPerSecond: read("bps")})
	return limit.Tighten(platform.IOLimit{BytesPerSecond: read("mbps") * units.MiB})
}

func findDriveVolume(setting string) string {
	volume, _, _ := strings.Cut(setting, ",")
	return cmp.Or(findProperty(setting, "file"), volume)
}

func (m *Manager) locateDrive(setting string, storages []storage) host.DiskLocation {
	volume := findDriveVolume(setting)
	storageName, name, _ := strings.Cut(volume, ":")
	s, _ := pickStorage(storages, storageName) // a hidden one has no path
	switch {
	case s.IsShared != 0 || slices.Contains(sharedTypes, s.Type) || findProperty(setting, "shared") == "1":
		return host.DiskLocation{Name: storageName, IsShared: true}
	case filepath.IsAbs(volume):
		return m.locator.Locate(volume)
	case s.Type == "zfspool":
		return m.locator.LocateDataset(string(s.Pool))
	case s.VolumeGroup != "":
		return m.locator.Locate(filepath.Join("/dev", string(s.VolumeGroup), name))
	}
	return m.locator.Locate(filepath.Join(s.Path, "images"))
}

// findAccess returns how the node reaches a drive on shared storage.
func (m *Manager) findAccess(setting string, storages []storage) (protocol platform.StorageProtocol, sharedPath string) {
	volume := findDriveVolume(setting)
	storageName, name, _ := strings.Cut(volume, ":")
	s, _ := pickStorage(storages, storageName) // a hidden one has neither
	switch {
	case filepath.IsAbs(volume):
		sharedPath = volume
	case s.VolumeGroup != "":
		sharedPath = filepath.Join("/dev", string(s.VolumeGroup), name)
	case s.Type == "zfs", s.Type == "nvmeof": // ZFS over iSCSI, and NVMe over TCP
		return platform.ProtocolBlock, ""
	default:
		sharedPath = s.Path
	}
	return cmp.Or(host.FindProtocol(s.Type), m.locator.FindProtocolOfPath(sharedPath)), sharedPath
}
