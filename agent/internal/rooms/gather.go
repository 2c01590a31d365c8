package rooms

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"headroom/agent/api"
	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/room"
)

const (
	maxCalls = 128 // at a time, for one question
	// gatherTime and gatherBytes are what all hosts together may take for their sheets.
	gatherTime  = 8 * time.Second
	gatherBytes = 256 << 20
	maxProblem  = 400 // bytes of another host's error that are shown
)

// ErrTooOld says that another host does not know a method.
var ErrTooOld = errors.New("its agent is too old for this question: upgrade it")

// refusedError is another host's answer that it does not do what it was asked to.
type refusedError struct{ text string }

func (e refusedError) Error() string { return e.text }

// startCalls runs call for each host, maxCalls at a time. It returns a function that waits for the last ones.
func startCalls[K, V any](hosts iter.Seq2[K, V], call func(K, V)) (await func()) {
	var calls errgroup.Group
	calls.SetLimit(maxCalls)
	for k, v := range hosts {
		calls.Go(func() error {
			call(k, v)
			return nil
		})
	}
	return func() { _ = calls.Wait() } // none fails
}

// sendRequest calls another host with a request as JSON.
func (s *Service) sendRequest(ctx context.Context, to planner.HostID, method string, request any) ([]byte, error) {
	if s.opts.Mesh == nil {
		return nil, errors.New(s.opts.Cluster.WhyAlone())
	}
	body, err := json.Marshal(request)
	if err != nil {
		return nil, fmt.Errorf("encode the request: %w", err)
	}
	body, err = s.opts.Mesh.Call(ctx, mesh.HostID(to), method, body)
	var remote *mesh.RemoteError
	switch {
	case errors.As(err, &remote) && remote.Code == http.StatusNotFound:
		return nil, ErrTooOld
	case errors.As(err, &remote):
		return nil, refusedError{room.CutText(remote.Text, maxProblem)}
	case err != nil:
		return nil, fmt.Errorf("it does not answer: %w", err)
	}
	return body, nil
}

// describeSelf returns this host's sheet. Without all its data it has none.
func (s *Service) describeSelf() (*room.Sheet, error) {
	now := time.Now()
	h, holds := s.hostWithHolds(now)
	if len(h.Missing) > 0 {
		return nil, errors.New("missing data: " + h.Missing[0])
	}
	h.VMs = slices.DeleteFunc(slices.Clone(h.VMs), func(vm planner.VM) bool { return s.hasJustLeft(&vm) }) // or it would need a second place
	sheet := room.NewSheet(h, holds, s.opts.Policy(), now)
	guests := s.opts.OtherGuests()
	sheet.Absence, sheet.Containers, sheet.ShutOff = s.describeAbsence(), nameGuests(guests, true), nameGuests(guests, false)
	sheet.Power = s.opts.Sleepers.Describe()
	order, _ := s.findOrder()
	s.newOwnDrain(order, nil).markVMs(sheet)
	return sheet, nil
}

func (s *Service) answerSheet(_ context.Context, _ mesh.HostID, body []byte) ([]byte, error) {
	var q room.Query
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, fmt.Errorf("decode the request: %w", err)
	}
	sheet, err := s.describeSelf()
	if err != nil {
		return nil, err
	}
	return sheet.EncodePage(q)
}

// gathered is the sheets of the hosts that have answered.
type gathered struct {
	sheets []*room.Sheet
	silent []api.SilentHost // sorted by name
	speed  float64          // of this host's cores
	// silentInZone has one silent host of each zone, by the zone's name in lower case.
	silentInZone map[string]string
	// hasTooOld says that one of the silent hosts is so because it cannot tell about its room.
	hasTooOld bool
}

// gatherSheets asks some peers and this host for their sheets.
func (s *Service) gatherSheets(ctx context.Context, peers []mesh.Member, q room.Query) (gathered, error) {
	done, err := takeTurn(ctx, s.asking)
	if err != nil {
		return gathered{}, err
	}
	defer done()
	ctx, cancel := context.WithTimeout(ctx, gatherTime)
	defer cancel()
	sheets, errs := make([]*room.Sheet, len(peers)+1), make([]error, len(peers)+1)
	var bytes atomic.Int64
	awaitPeers := startCalls(slices.All(peers), func(i int, m mesh.Member) { sheets[i], errs[i] = s.askSheet(ctx, &m, q, &bytes) })
	sheets[len(peers)], errs[len(peers)] = s.describeSelf()
	awaitPeers()
	out := gathered{silent: []api.SilentHost{}, speed: s.opts.Host().CoreSpeed, silentInZone: map[string]string{}}
	for i, m := range append(slices.Clip(peers), mesh.Member{Name: s.opts.Name}) {
		if errs[i] != nil {
			out.silent = append(out.silent, api.SilentHost{Host: m.Name, Problem: errs[i].Error()})
			out.hasTooOld = out.hasTooOld || errors.Is(errs[i], ErrTooOld)
			if m.Tags.Zone != "" {
				out.silentInZone[strings.ToLower(m.Tags.Zone)] = m.Name
			}
		} else {
			out.sheets = append(out.sheets, sheets[i])
		}
	}
	slices.SortFunc(out.silent, func(a, b api.SilentHost) int { return strings.Compare(a.Host, b.Host) })
	s.noteAnswered(&out)
	return out, nil
}

func (s *Service) askSheet(ctx context.Context, m *mesh.Member, q room.Query, bytes *atomic.Int64) (*room.Sheet, error) {
	if m.Status != mesh.StatusAlive {
		return nil, explainAbsence(m)
	}
	sheet, err := room.ReadSheet(q, func(q room.Query) ([]byte, error) {
		page, err := s.sendRequest(ctx, planner.HostID(m.ID), methodSheet, q)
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

func (s *Service) newCluster(g *gathered) *room.Cluster {
	return room.NewCluster(g.sheets, g.speed, s.opts.Policy(), time.Now())
}
