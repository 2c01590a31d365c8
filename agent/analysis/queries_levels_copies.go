package analysis

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"headroom/agent/cluster"
	"headroom/agent/history"
	"headroom/agent/trend"
)

// The load that a host has carried must still count after it has left. So each host keeps copies of the hourly levels
// of the next hosts by name, and takes over their copies of absent hosts. A copy never loses an hour of the year, and
// restores the levels of a host whose history was damaged.

const (
	kindLevels  = "host-levels"
	copiedPeers = 2
	// A copy is rounded before its last exactHours.
	exactHours = 90 * 24
	// The record of a copy is dated at most renewedHours back, so that it does not expire within the year.
	renewedHours = 30 * 24
	// The first copies are made after firstCopy, and later ones every copyInterval.
	firstCopy    = 2 * time.Minute
	copyInterval = 6 * time.Hour
	// maxAbsentHosts with maxAbsentHours together fit into one message. They are among the latest maxCopies.
	maxAbsentHosts = 12
	maxAbsentHours = 5 * trend.MaxHours
	maxCopies      = 64
)

var copyMethod = method[trend.Host]{"history-copy", (*Service).answerCopy}

// storedCopy has the records with the levels of one host, the newest first.
type storedCopy struct {
	hostID  string
	records []history.Record
}

// listLevelCopies returns the newest first.
func (s *Service) listLevelCopies() (copies []storedCopy, _ error) {
	stored, err := s.opts.Store.Records(kindLevels, time.Time{}, "", maxCopies)
	if err != nil {
		return nil, fmt.Errorf("read the history of other hosts: %w", err)
	}

	for _, record := range stored {
		id, _, _ := strings.Cut(record.ID, epochMark)

		i := slices.IndexFunc(copies, func(c storedCopy) bool { return c.hostID == id })
		if i < 0 {
			i, copies = len(copies), append(copies, storedCopy{hostID: id})
		}

		copies[i].records = append(copies[i].records, record)
	}

	return copies, nil
}

// readCopy returns the zero value if there is none of a host.
func readCopy(copies []storedCopy, hostID string) trend.Host {
	i := slices.IndexFunc(copies, func(c storedCopy) bool { return c.hostID == hostID })
	if i < 0 {
		return trend.Host{}
	}

	return mergeLevels(copies[i].records)
}

// answerCopy returns the copy of the host whose ID is in place of the request's VM.
func (s *Service) answerCopy(_ context.Context, r request) (trend.Host, error) {
	copies, err := s.listLevelCopies()
	return readCopy(copies, r.VM), err
}

// askForOwnCopies returns what the live peers have of this host's levels. Unless there is only one peer, two must
// know an hour, so that none can invent one. Once all hosts have answered, they have nothing new for a copyInterval.
func (s *Service) askForOwnCopies(ctx context.Context) []trend.Host {
	if time.Since(s.gotOwnCopiesAt) < copyInterval {
		return nil
	}

	peers := cluster.Filter(s.listHosts(), func(h cluster.Host) bool { return h.CanAnswer() && !h.IsSelf })
	r := request{Grid: newYearGrid(), VM: string(s.opts.ID)}

	copies := copyMethod.askHosts(ctx, s, r, peers...).ListAnswers()
	if len(copies) > 0 && len(copies) == len(s.listHosts())-1 {
		s.gotOwnCopiesAt = time.Now()
	}

	if len(s.listHosts()) <= 2 {
		return copies
	}

	copies = slices.DeleteFunc(copies, func(h trend.Host) bool { return len(h.Measured.Cores) == 0 })

	var common []trend.Host

	for i, first := range copies {
		for _, second := range copies[:i] {
			common = append(common, first.KeepCommon(second, trend.HourOf(time.Now())))
		}
	}

	return common
}

// copyLevels renews the copies. One that fails is made up for by the next call.
func (s *Service) copyLevels(ctx context.Context) {
	live := cluster.Filter(s.listHosts(), cluster.Host.CanAnswer)
	self := slices.IndexFunc(live, func(h cluster.Host) bool { return h.IsSelf })
	next := slices.Concat(live[self+1:], live[:max(0, self)])
	answered, absent, _ := s.askLevels(ctx, next[:min(len(next), copiedPeers)])

	copies, err := s.listLevelCopies()
	if err != nil {
		return // the history reports its own failures
	}

	now := trend.HourOf(time.Now())
	renewed := map[string]trend.Host{}

	for _, c := range copies {
		if trend.HourOf(c.records[0].At) < now-2*renewedHours {
			renewed[c.hostID] = mergeLevels(c.records)
		}
	}

	for i, told := range slices.Concat(answered, absent) {
		known, isRenewed := renewed[told.ID]
		if !isRenewed {
			known = readCopy(copies, told.ID)
		}

		switch isFromOwner := i < len(answered); {
		case findLastHour(told, now) <= findLastHour(known, now):
		case isFromOwner:
			renewed[told.ID] = told.FillGaps(known, now)
		case !hasHost(live, told.ID):
			known.ID, known.Name, known.CoreSpeed = told.ID, told.Name, cmp.Or(known.CoreSpeed, told.CoreSpeed)
			renewed[told.ID] = known.FillGaps(told, now)
		}
	}

	for _, h := range renewed {
		s.saveCopy(h, now)
	}
}

func hasHost(hosts []cluster.Host, id string) bool {
	return slices.ContainsFunc(hosts, func(h cluster.Host) bool { return string(h.ID) == id })
}

// findLastHour returns when the measured hours of the last year end; 0: there are none.
func findLastHour(h trend.Host, now trend.Hour) trend.Hour {
	year := h.Measured.Trim(now-trend.MaxHours, now)
	if len(year.Cores) == 0 {
		return 0
	}

	return year.End()
}

func (s *Service) saveCopy(h trend.Host, now trend.Hour) {
	h.Measured = h.Measured.Trim(now-trend.MaxHours, now)
	h.Imported = h.Imported.Trim(now-trend.MaxHours, h.Measured.First)

	if len(h.Measured.Cores) == 0 || strings.Contains(h.ID, epochMark) {
		return
	}

	h.Measured.RoundBefore(now - exactHours)
	h.Imported.RoundBefore(now - exactHours)
	s.saveLevels(kindLevels, max(h.Measured.End(), now-renewedHours).Time(), h)
}

// readAbsentLevels returns the latest copies of hosts that have left, sleep or are down.
func (s *Service) readAbsentLevels() (absent []trend.Host, _ error) {
	copies, err := s.listLevelCopies()
	if err != nil {
		return nil, err
	}

	live := cluster.Filter(s.listHosts(), cluster.Host.CanAnswer)
	hours := 0

	for _, c := range copies {
		if hasHost(live, c.hostID) || len(absent) == maxAbsentHosts {
			continue
		}

		h := mergeLevels(c.records)

		hours += len(h.Measured.Cores) + len(h.Imported.Cores)
		if hours > maxAbsentHours {
			break
		}

		if h.ID != "" {
			absent = append(absent, h)
		}
	}

	return absent, nil
}
