package peers

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"headroom/agent/cluster"
	"headroom/internal/blocker"
	"headroom/mesh"
	"headroom/planner"
	"headroom/predict/longterm"
)

// A host knows only its own VMs. So before it takes one that must run in another zone than some others, it asks
// all hosts of its zone. It first notes a claim, which they see when they ask in turn: of two such VMs that are
// offered to one zone at the same moment, at least one is refused.

// claimTime is how long after its probe such a VM may get a lease, and keeps the others from the zone.
const claimTime = 15 * time.Second

// zoneQuestion asks a host for a VM of some zone groups, other than one.
type zoneQuestion struct {
	VM     planner.VMID `json:"vm"`
	Groups []string     `json:"groups"`
	// Hours are the usual ones of the VM; nil: all.
	Hours *longterm.Hours `json:"hours,omitempty"`
}

// zoneConflict is the answer; the zero value: there is none.
type zoneConflict struct {
	VM   planner.VMID `json:"vm,omitempty"`
	Name string       `json:"name,omitempty"`
	// IsClaim says that it was only offered a place. Stays says that it cannot leave, and IsGuest that a forced
	// drain has put it there.
	IsClaim bool `json:"is_claim,omitempty"`
	Stays   bool `json:"stays,omitempty"`
	IsGuest bool `json:"is_guest,omitempty"`
	// OffGuest names one that is off, if there is no other. It refuses no VM.
	OffGuest string `json:"off_guest,omitempty"`

	host string // its name
	err  error  // why that has not answered
}

// zoneClaims are the VMs of zone groups to which this host has just offered a place.
type zoneClaims struct {
	mu   sync.Mutex
	byVM map[needKey]probedNeed // guarded by mu
}

func (z *zoneClaims) add(need planner.Need) {
	z.mu.Lock()
	defer z.mu.Unlock()
	if z.byVM == nil {
		z.byVM = map[needKey]probedNeed{}
	}
	addNeed(
		z.byVM,
		planner.Need{VM: need.VM, From: need.From, Name: need.Name, Rules: planner.Rules{AntiAffinity: need.AntiAffinity}},
		time.Now(),
		claimTime,
		maxHostProbes,
	)
}

func (z *zoneClaims) remove(need *planner.Need) {
	z.mu.Lock()
	defer z.mu.Unlock()
	delete(z.byVM, needKey{need.VM, need.From})
}

func (z *zoneClaims) list() (out []planner.Need) {
	z.mu.Lock()
	defer z.mu.Unlock()
	for p := range maps.Values(z.byVM) {
		if time.Since(p.at) <= claimTime {
			out = append(out, p.need)
		}
	}
	return out
}

// entersZone says whether the move of a VM to this host has to be checked against the other hosts of its zone.
func (c *Cluster) entersZone(need *planner.Need) bool {
	rule := planner.NewZoneRule(need.VM, need.AntiAffinity)
	if need.Forced || len(rule.Groups) == 0 {
		return false
	}
	return rule.Applies(cluster.Select(c.ListHosts(), need.From)[0].Zone, c.opts.Zone)
}

func (c *Cluster) sharesZone(h cluster.Host) bool { return strings.EqualFold(h.Zone, c.opts.Zone) }

// hasClaim says whether a VM may still get the lease that its probe has found possible.
func (c *Cluster) hasClaim(need *planner.Need) bool {
	return !c.entersZone(need) || slices.ContainsFunc(c.claims.list(), func(n planner.Need) bool { return n.VM == need.VM && n.From == need.From })
}

// checkZone returns what the other hosts of this zone have against a VM that enters it, and its Need.OffZoneRival.
func (c *Cluster) checkZone(ctx context.Context, need *planner.Need) (out []planner.Refusal, offRival string) {
	rivals, offRival := c.askZone(ctx, zoneQuestion{need.VM, planner.NewZoneRule(need.VM, need.AntiAffinity).Groups, need.UsualHours})
	for _, r := range rivals {
		refusal := planner.RefuseZone(r.Name, r.host)
		switch {
		case r.err != nil:
			refusal = planner.Refusal{Kind: planner.RefuseUnhealthy,
				Text: fmt.Sprintf("must not share a zone with some VMs, and %s of this zone does not say whether it has one: %v", r.host, r.err)}
		case r.IsClaim:
			refusal = planner.Refusal{Kind: planner.RefuseConcurrency, Text: fmt.Sprintf("%s may be about to enter this zone at %s", r.Name, r.host)}
		}
		out = append(out, refusal)
	}
	return out[:min(len(out), 3)], offRival
}

// FindZoneRival names a VM on another host of this zone because of which one of this host has to leave the zone;
// empty: there is none. Of two that may move, it is for the one with the greater ID to leave.
func (c *Cluster) FindZoneRival(ctx context.Context, vm *planner.VM) string {
	rule := planner.NewZoneRule(vm.ID, vm.Policy.AntiAffinity)
	if !rule.Applies("", c.opts.Zone) {
		return ""
	}
	isGuest := vm.IsForcedGuest(c.opts.ID)
	rivals, _ := c.askZone(ctx, zoneQuestion{VM: vm.ID, Groups: rule.Groups})
	for _, r := range rivals {
		if r.err == nil && !r.IsClaim && (isGuest || !r.IsGuest && (r.Stays || r.VM < vm.ID)) {
			return r.Name + " on " + r.host
		}
	}
	return ""
}

// askZone returns the rivals of a VM on the other hosts of this zone, with the hosts that do not answer, and a rival that is off.
func (c *Cluster) askZone(ctx context.Context, question zoneQuestion) (antiAffineVMs []zoneConflict, offRival string) {
	inZone := cluster.FilterPeers(c.ListHosts(), func(h cluster.Host) bool { return h.MayRunVMs() && c.sharesZone(h) })
	for _, r := range cluster.CallAll[zoneConflict](ctx, c.opts.Mesh, inZone, callTimeout/2, methodZone, question) {
		offRival = cmp.Or(offRival, fmt.Sprintf("%.100s", r.Answer.OffGuest))
		antiAffineVM := r.Answer
		antiAffineVM.Name = fmt.Sprintf("%.100s", cmp.Or(antiAffineVM.Name, string(antiAffineVM.VM)))
		antiAffineVM.host, antiAffineVM.err = r.Host.Name, r.Err()
		if antiAffineVM.Name != "" || antiAffineVM.err != nil {
			antiAffineVMs = append(antiAffineVMs, antiAffineVM)
		}
	}
	return antiAffineVMs, offRival
}

// answerZone names a VM of the groups that this host has, gets, or has just offered a place.
func (c *Cluster) answerZone(_ context.Context, _ mesh.HostID, body []byte) ([]byte, error) {
	var q zoneQuestion
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, fmt.Errorf("decode the request: %w", err)
	}
	claims := c.claims.list() // first: a claim may become a lease meanwhile
	h := c.opts.Host()
	if len(h.Missing) > 0 {
		return nil, fmt.Errorf("missing data: %s", h.Missing[0])
	}
	q.Groups = q.Groups[:min(len(q.Groups), maxHostProbes)]
	rule := planner.ZoneRule{VM: q.VM, Groups: q.Groups}
	if rival, isFound := rule.FindRival(&h); isFound {
		conflict := zoneConflict{VM: rival.ID, Name: rival.Name, IsGuest: true}
		if vm := rival.Running; vm != nil {
			conflict.Stays = vm.Policy.Pin != "" || len(vm.FindBlockers(blocker.Optional)) > 0
			conflict.IsGuest = vm.IsForcedGuest(h.ID)
		}
		return json.Marshal(conflict)
	}
	for _, n := range claims {
		if rule.Excludes(n.VM, n.AntiAffinity) {
			return json.Marshal(zoneConflict{VM: n.VM, Name: n.Name, IsClaim: true, IsGuest: true})
		}
	}

	asked := planner.Need{VM: q.VM, Rules: planner.Rules{AntiAffinity: q.Groups}, UsualHours: q.Hours}
	return json.Marshal(zoneConflict{OffGuest: asked.FindOffZoneRival(h.OffGuests)})
}
