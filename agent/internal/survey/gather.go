package survey

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"headroom/agent/api"
	"headroom/agent/internal/hostcall"
	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/room"
)

const (
	// gatherTime and gatherBytes are what all hosts together may take for their sheets.
	gatherTime  = 8 * time.Second
	gatherBytes = 256 << 20
)

func (s *Surveyor) answerSheet(_ context.Context, _ mesh.HostID, body []byte) ([]byte, error) {
	var q room.Query
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, fmt.Errorf("decode the request: %w", err)
	}
	sheet, err := s.DescribeSelf()
	if err != nil {
		return nil, err
	}
	return sheet.EncodePage(q)
}

// Reports has the capacity reports of the hosts that have answered.
type Reports struct {
	Sheets      []*room.Sheet
	Unreachable []api.SilentHost // sorted by name
	// UnreachableInZone has one unreachable host of each zone, by the zone's name in lower case.
	UnreachableInZone map[string]string
	// HasTooOld is true if a host is among the unreachable ones because its agent cannot report its capacity.
	HasTooOld bool
	// HasUnknownLiveHost is true if a host that is alive and could report its capacity has not.
	HasUnknownLiveHost bool

	speed float64 // of this host's cores
}

// Gather asks some peers and this host for their sheets.
func (s *Surveyor) Gather(ctx context.Context, peers []mesh.Member, q room.Query) (Reports, error) {
	done, err := s.asking.Acquire(ctx)
	if err != nil {
		return Reports{}, err
	}
	defer done()
	ctx, cancel := context.WithTimeout(ctx, gatherTime)
	defer cancel()
	sheets, errs := make([]*room.Sheet, len(peers)+1), make([]error, len(peers)+1)
	var bytes atomic.Int64
	awaitPeers := hostcall.StartAll(slices.All(peers), func(i int, m mesh.Member) { sheets[i], errs[i] = s.askSheet(ctx, &m, q, &bytes) })
	sheets[len(peers)], errs[len(peers)] = s.DescribeSelf()
	awaitPeers()
	out := Reports{Unreachable: []api.SilentHost{}, speed: s.node.Host().CoreSpeed, UnreachableInZone: map[string]string{}}
	for i, m := range append(slices.Clip(peers), mesh.Member{Name: s.node.Name}) {
		if errs[i] != nil {
			out.Unreachable = append(out.Unreachable, api.SilentHost{Host: m.Name, Problem: errs[i].Error()})
			isTooOld := errors.Is(errs[i], hostcall.ErrTooOld)
			out.HasTooOld = out.HasTooOld || isTooOld
			out.HasUnknownLiveHost = out.HasUnknownLiveHost || m.Status == mesh.StatusAlive && !isTooOld
			if m.Tags.Zone != "" {
				out.UnreachableInZone[strings.ToLower(m.Tags.Zone)] = m.Name
			}
		} else {
			out.Sheets = append(out.Sheets, sheets[i])
		}
	}
	slices.SortFunc(out.Unreachable, func(a, b api.SilentHost) int { return strings.Compare(a.Host, b.Host) })
	s.node.Hosts.Remember(out.Sheets)
	return out, nil
}

func (s *Surveyor) askSheet(ctx context.Context, m *mesh.Member, q room.Query, bytes *atomic.Int64) (*room.Sheet, error) {
	if m.Status != mesh.StatusAlive {
		return nil, explainAbsence(m)
	}
	sheet, err := room.ReadSheet(q, func(q room.Query) ([]byte, error) {
		page, err := hostcall.CallRaw(ctx, s.node.Mesh, planner.HostID(m.ID), methodSheet, q)
		if bytes.Add(int64(len(page))) > gatherBytes {
			return nil, fmt.Errorf("the answers of all hosts together have more than %d MiB", gatherBytes>>20)
		}
		return page, err
	})
	if err != nil {
		return nil, err
	}
	sheet.ID, sheet.Name, sheet.Zone = planner.HostID(m.ID), m.Name, m.Tags.Zone
	return sheet, nil
}

// NewCluster returns the cluster of some reports. It takes each host to have the processor and the disks of each VM.
func (s *Surveyor) NewCluster(g *Reports) *room.Cluster {
	return room.NewCluster(g.Sheets, g.speed, s.node.Policy(), time.Now())
}

// explainAbsence says why a host that is not alive is not asked.
func explainAbsence(m *mesh.Member) error {
	what := "its agent is stopped"
	if m.Status == mesh.StatusFailed {
		what = "gossip says that it has failed"
	}
	return fmt.Errorf("%s, and its VMs may still be running; if it is gone permanently, use `headroom revoke`", what)
}

// DescribeUnreachable continues a sentence with the first host that is missing.
func DescribeUnreachable(silent []api.SilentHost) string {
	if len(silent) == 0 {
		return ""
	}
	return fmt.Sprintf("; hosts that gave no answer: %d, such as %s (%s)", len(silent), silent[0].Host, silent[0].Problem)
}
