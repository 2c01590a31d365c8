package ceph

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"headroom/internal/cephjson"
)

// maxPoolBytes keeps sums from overflowing.
const maxPoolBytes = 1 << 60

// PoolSpace is in bytes before replication.
type PoolSpace struct {
	Capacity, Used int64
	// IsQuota is true if a quota sets Capacity. Otherwise Ceph estimates it from the fullest OSD that is up.
	IsQuota bool
	// IsFull is true if Ceph blocks writes, because of a quota or a full OSD.
	IsFull bool
}

// poolUsage is a pool in the reply to df.
type poolUsage struct {
	Name  string `json:"name"`
	Stats struct {
		Stored    uint64 `json:"stored"`
		Objects   uint64 `json:"objects"`
		Available uint64 `json:"max_avail"`
	} `json:"stats"`
}

// poolLimits is a pool in the reply to osd dump.
type poolLimits struct {
	Name       string `json:"pool_name"`
	Flags      string `json:"flags_names"`
	MaxBytes   uint64 `json:"quota_max_bytes"`
	MaxObjects uint64 `json:"quota_max_objects"`
}

// ReadSpace returns the pools for which Ceph has figures, by name. It contacts no OSD.
func (s *Session) ReadSpace() (map[string]PoolSpace, error) {
	df, err := s.AskMonitor(Command{Prefix: "df"})
	if err != nil {
		return nil, err
	}
	dump, err := s.AskMonitor(Command{Prefix: "osd dump"})
	if err != nil {
		return nil, err
	}
	return parseSpace(df, dump)
}

func parseSpace(df, dump []byte) (map[string]PoolSpace, error) {
	var usage struct{ Pools []poolUsage }
	var limits struct{ Pools []poolLimits }
	if err := errors.Join(json.Unmarshal(cephjson.Repair(df), &usage), json.Unmarshal(cephjson.Repair(dump), &limits)); err != nil {
		return nil, fmt.Errorf("decode the space of Ceph's pools: %w", err)
	}
	limitsByName := map[string]poolLimits{}
	for _, pool := range limits.Pools {
		limitsByName[pool.Name] = pool
	}
	spaces := map[string]PoolSpace{}
	for _, pool := range usage.Pools {
		space := pool.applyLimits(limitsByName[pool.Name])
		if pool.Stats.Available > 0 || space.IsFull { // nothing is available either while all OSDs are down
			spaces[pool.Name] = space
		}
	}
	return spaces, nil
}

func (p *poolUsage) applyLimits(limits poolLimits) PoolSpace {
	used := min(p.Stats.Stored, maxPoolBytes)
	estimate := used + min(p.Stats.Available, maxPoolBytes)
	capacity := estimate
	if limits.MaxBytes > 0 {
		capacity = min(capacity, limits.MaxBytes)
	}
	if limits.MaxObjects > 0 && p.Stats.Objects > 0 && used > 0 {
		objectBytes := float64(used) / float64(p.Stats.Objects)
		capacity = min(capacity, uint64(min(objectBytes*float64(limits.MaxObjects), maxPoolBytes)))
	}
	return PoolSpace{
		Capacity: int64(max(capacity, 1)),
		Used:     int64(used),
		IsQuota:  capacity < estimate,
		IsFull:   slices.Contains(strings.Split(limits.Flags, ","), "full"),
	}
}
