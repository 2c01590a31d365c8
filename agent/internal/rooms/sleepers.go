package rooms

import (
	"context"
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/names"
	"headroom/agent/orders"
	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/room"
)

// This file has what package power needs of the rooms, and what the answers say of hosts that sleep. A sleeper is not
// silent, since it has no VMs. It is no room either, until it has been woken.

// Sleepers is what the rooms need of package power.
type Sleepers struct {
	// Describe returns the Power of this host's sheet.
	Describe func() *room.Power
	// ListSheets returns the room of the hosts that are being woken, and of those that could be.
	ListSheets func() (booting, sleeping []*room.Sheet)
	// Wake begins to wake a host for a new VM.
	Wake func(context.Context, planner.HostID) error
}

// Survey is all that the awake hosts tell.
type Survey struct {
	// Cluster asks the hosts until the context of the survey ends.
	Cluster *room.Cluster
	Sheets  []*room.Sheet
	Silent  []api.SilentHost
	// HasSilentLivePeer says that a silent host is alive by gossip.
	HasSilentLivePeer bool
}

// Survey asks all hosts. With asSleeper this one counts as one that may sleep, whatever its mode.
func (s *Service) Survey(ctx context.Context, asSleeper bool) (Survey, error) {
	peers := s.ListPeers()
	g, err := s.gatherSheets(ctx, peers, room.Query{Profiles: true, Devices: true})
	if err != nil {
		return Survey{}, err
	}
	var own *ownDrain
	if i := slices.IndexFunc(g.sheets, s.isOwn); i >= 0 && asSleeper && g.sheets[i].Power != nil {
		g.sheets[i].Power.MaySleep, own = true, s.newOwnDrain(orders.Drain{}, s.opts.Cluster.List())
	}
	out := Survey{Cluster: s.newComparer(&g, own).newCluster(ctx), Sheets: g.sheets, Silent: g.silent}
	out.HasSilentLivePeer = slices.ContainsFunc(peers, func(m mesh.Member) bool {
		return m.Status == mesh.StatusAlive && slices.ContainsFunc(g.silent, func(h api.SilentHost) bool { return h.Host == m.Name })
	})
	return out, nil
}

// KeepToPlan lets the drain that is ordered next follow a plan, as it does after a dry run.
func (s *Service) KeepToPlan(plan room.DrainPlan) {
	s.lastPreview.Store(&datedPlan{plan, orders.Drain{OrderedAt: time.Now()}})
}

// listSleeperNames returns the hosts that sleep, sorted.
func (s *Service) listSleeperNames() (asleep []string) {
	for _, m := range s.opts.Cluster.Members() {
		if m.Status == mesh.StatusAsleep {
			asleep = append(asleep, m.Name)
		}
	}
	slices.Sort(asleep)
	return asleep
}

// listSleeperNotes says of an answer that it has left out the hosts that sleep, and when they are woken.
func (s *Service) listSleeperNotes(when string) []string {
	asleep := s.listSleeperNames()
	if len(asleep) == 0 {
		return nil
	}
	return []string{"Asleep, and not counted as room: " + names.ListFew(asleep) + ". A sleeper is woken " + when + "."}
}

// addSleeperTo adds to the refusal of a place that a sleeper has the room. An order to hold slots wakes that host.
func (s *Service) addSleeperTo(ctx context.Context, refusal error, p *placing, needs []planner.Need, isOrder bool) error {
	booting, sleeping := s.opts.Sleepers.ListSheets()
	if len(booting)+len(sleeping) == 0 {
		return refusal
	}
	with := *p
	with.sheets = slices.Clone(p.sheets)
	var needed []*room.Sheet
	left := countUnplaced(s.placeVMs(ctx, p, needs))
	for _, sheet := range slices.Concat(booting, sleeping) {
		with.sheets = append(with.sheets, sheet)
		if now := countUnplaced(s.placeVMs(ctx, &with, needs)); now < left {
			needed, left = append(needed, sheet), now
		} else {
			with.sheets = with.sheets[:len(with.sheets)-1]
		}
	}
	if left > 0 || len(needed) == 0 {
		return refusal
	}
	var hosts []string
	for _, sheet := range needed {
		if hosts = append(hosts, sheet.Name); !isOrder {
			continue
		}
		if err := s.opts.Sleepers.Wake(ctx, sheet.ID); err != nil {
			return fmt.Errorf("%w; %s has the room, and is not woken: %w", refusal, sheet.Name, err)
		}
	}
	if isOrder {
		return fmt.Errorf("%w; there is room on %s, which is being woken: ask again in some minutes", refusal, names.ListFew(hosts))
	}
	return fmt.Errorf("%w; there is room on %s, which is asleep: add --reserve, or run `headroom power wake %s`", refusal, names.ListFew(hosts), hosts[0])
}

func countUnplaced(all []room.Placement) (n int) {
	for i := range all {
		if len(all[i].Choices) == 0 {
			n++
		}
	}
	return n
}
