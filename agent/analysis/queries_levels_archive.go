package analysis

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"headroom/agent/cluster"
	"headroom/agent/history"
	"headroom/agent/trend"
)

// The history keeps 90 days by default, and the runway needs a year. So each host keeps its hourly totals in a record.
// Each epoch of its clock writes another record, so that the year before a wrong time never replaces the real one.

const (
	kindArchive = "own-levels"
	// maxArchives is of how many epochs the records are read.
	maxArchives = 16
)

// archiveLevels renews that record, and fills its gaps from the peers' copies. The next call makes up for a failure.
func (s *Service) archiveLevels(ctx context.Context) {
	self := cluster.Filter(s.listHosts(), func(h cluster.Host) bool { return h.IsSelf })
	answered, _, _ := s.askLevels(ctx, self)

	for _, own := range answered {
		for _, copied := range s.askForOwnCopies(ctx) {
			own = own.FillGaps(copied, trend.HourOf(time.Now()))
		}

		s.saveLevels(kindArchive, time.Now(), own)
	}
}

// readArchivedLevels fails if the store does, because a record without the older hours would replace this one.
func (s *Service) readArchivedLevels() (archived trend.Host, _ error) {
	stored, err := s.opts.Store.Records(kindArchive, time.Time{}, "", maxArchives)
	if err != nil {
		return trend.Host{}, err
	}

	return mergeLevels(stored), nil
}

// mergeLevels returns the levels in some records of one host, the newest first. It skips those that cannot be read.
func mergeLevels(records []history.Record) (merged trend.Host) {
	for _, record := range records {
		var h trend.Host

		switch {
		case json.Unmarshal(record.Value, &h) != nil:
		case merged.ID == "":
			merged = h
		default:
			merged = merged.FillGaps(h, trend.HourOf(time.Now()))
		}
	}

	return merged
}

// epochMark separates the host's ID from the epoch in the ID of a record. The first epoch has neither.
const epochMark = " in epoch "

func (s *Service) saveLevels(kind string, at time.Time, h trend.Host) {
	id := h.ID
	if epoch := s.opts.Store.Clock().Epoch(); epoch > 0 {
		id = fmt.Sprint(id, epochMark, epoch)
	}

	value, err := json.Marshal(h)
	if err == nil {
		_ = s.opts.Store.PutRecord(kind, at, id, value) // the history reports its own failures
	}
}
