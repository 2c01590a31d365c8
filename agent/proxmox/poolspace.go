package proxmox

import (
	"cmp"
	"context"
	"net/url"
	"path/filepath"
	"slices"
	"time"

	"headroom/agent/platform"
)

const (
	// spaceAge is how long the space of the storages is kept.
	spaceAge = 110 * time.Second
	// thinRetryPause outlasts the five minutes for which a storage counts as available after pvestatd has begun to hang.
	thinRetryPause = 10 * time.Minute
)

// thinPoolList is the last list of the thin pools. Only fetchSpace uses it.
type thinPoolList struct {
	pools  []thinPool
	nextAt time.Time
}

// thinPool is a thin pool of LVM. Listing them needs only Sys.Audit.
type thinPool struct {
	VolumeGroup  word   `json:"vg"`
	Name         word   `json:"lv"`
	MetadataSize number `json:"metadata_size"` // bytes
	MetadataUsed number `json:"metadata_used"`
}

// StoragePools implements platform.StorageMeter for the storages that may hold disks of guests.
func (m *Manager) StoragePools(ctx context.Context) ([]platform.StoragePool, error) {
	if c, _ := m.cluster.Last(); c.node == "" {
		return nil, nil // Domains reports the error
	}
	return m.space.Get(ctx, spaceAge, m.fetchSpace)
}

func (m *Manager) fetchSpace(ctx context.Context) (pools []platform.StoragePool, _ error) {
	statuses, err := m.readStorageStatus(ctx)
	statuses = slices.DeleteFunc(statuses, func(s storage) bool { return !s.holdsGuests })
	if err != nil || len(statuses) == 0 {
		return nil, err
	}
	configs, err := m.readStorageConfig(ctx, layoutAge)
	if err != nil {
		return nil, err
	}
	m.subtractReserved(ctx, statuses)
	slices.SortFunc(statuses, func(a, b storage) int { return cmp.Compare(a.Name, b.Name) })
	for _, status := range statuses {
		pool := platform.StoragePool{
			Name:        string(status.Name),
			Location:    string(status.Name),
			IsShared:    status.isShared(),
			IsEstimated: status.Type == "rbd" || status.Type == "cephfs",
			IsThick:     status.Type == "lvm",
			Capacity:    int64(status.Used + status.Free), // the total includes reserved blocks
			Used:        int64(status.Used),
		}
		switch config, err := pickStorage(configs, pool.Name); {
		case status.IsActive == 0:
			pool.Unknown = platform.SpaceNoAnswer
		case status.Total <= 0: // as for plain iSCSI
			pool.Unknown = platform.SpaceNotReported
		case err == nil && !pool.IsShared:
			m.addLocalFacts(ctx, &pool, &config)
		}
		pools = append(pools, pool)
	}
	return pools, nil
}

func (m *Manager) addLocalFacts(ctx context.Context, pool *platform.StoragePool, config *storage) {
	switch {
	case config.Type == "zfspool":
		pool.Key = "zfs:" + string(config.Pool)
	case config.VolumeGroup != "":
		pool.Key = "lvm:" + string(config.VolumeGroup+"/"+config.ThinPool)
		if config.ThinPool != "" {
			m.addMetadata(ctx, pool, config)
		}
	}
	if !m.isRemote() {
		m.locatePool(pool, config)
	}
}

func (m *Manager) locatePool(pool *platform.StoragePool, config *storage) {
	switch {
	case config.Type == "zfspool":
		pool.Devices = m.locator.LocateDataset(string(config.Pool)).Devices
	case config.VolumeGroup != "":
		pool.Devices = m.locator.LocateVolumeGroup(string(config.VolumeGroup), string(config.ThinPool)).Devices
	case config.Path != "":
		dir := filepath.Join(config.Path, cmp.Or(findOption(config.Directories, "images"), "images"))
		pool.Key = m.locator.FindFileSystem(dir).Key
		pool.Devices = m.locator.Locate(dir).Devices
	}
}

func (m *Manager) addMetadata(ctx context.Context, pool *platform.StoragePool, config *storage) {
	for _, thin := range m.listThinPools(ctx) {
		if thin.VolumeGroup == config.VolumeGroup && thin.Name == config.ThinPool {
			pool.MetadataCapacity = int64(thin.MetadataSize)
			pool.MetadataUsed = int64(thin.MetadataUsed)
		}
	}
}

// listThinPools makes pvedaemon run lvs, which is the only source for the use of metadata. It is called only while
// pvestatd, which runs lvs too, reports a thin pool. So with the pause after a failure, at most one worker hangs in it.
func (m *Manager) listThinPools(ctx context.Context) []thinPool {
	list := &m.thinPools
	if time.Now().Before(list.nextAt) {
		return list.pools
	}
	c, _ := m.cluster.Last()
	pools, err := getFromAPI[[]thinPool](ctx, m, "/nodes/"+url.PathEscape(c.node)+"/disks/lvmthin")
	if err != nil {
		list.nextAt = time.Now().Add(thinRetryPause)
		return list.pools // a failure must not end a warning
	}
	*list = thinPoolList{pools: pools, nextAt: time.Now().Add(spaceAge / 2)}
	return pools
}
