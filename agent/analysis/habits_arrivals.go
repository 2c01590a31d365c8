package analysis

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"headroom/agent/cluster"
	"headroom/agent/platform"
	"headroom/agent/state"
	"headroom/internal/names"
	"headroom/planner"
	"headroom/predict/longterm"
)

// A guest that migrates while it is off brings its place along, because its new host learns nothing before it runs.
// After a migration by another tool, the new host asks its peers.

const (
	kindArrival  = "guest-arrival"
	methodPlaces = "find-places" // the keys of guests -> []placeOffer
	// arrivalTime is how long a guest may take to be listed on its new host, and no longer on its former one.
	arrivalTime = 2 * time.Minute
	// maxSought is how many guests one request names.
	maxSought   = 32
	maxArrivals = 2000
)

// arrival is the place that a guest has brought along. The JSON form is stored.
type arrival struct {
	Place longterm.OffGuest `json:"place"`
	// Key is empty until the platform has confirmed that it has the guest.
	Key key `json:"key,omitempty"`

	// awaitedUntil is zero once the guest is among those that were learned. Until then its place counts by itself.
	awaitedUntil time.Time
}

// placeOffer is the place of a guest that has left the answering host, in that host's cores.
type placeOffer struct {
	Key       key               `json:"key"`
	Place     longterm.OffGuest `json:"place"`
	CoreSpeed float64           `json:"core_speed,omitempty"`
}

func (a *arrival) findLastRun() time.Time { return a.Place.Until.Add(-longterm.LapsesAfter) }

// asEntry stands for the entry that a guest only gets by running here.
func (a *arrival) asEntry() catalogEntry {
	size := guestSize{VCPUs: a.Place.VCPUs, MemoryMiB: a.Place.MemoryMiB}

	return catalogEntry{
		ID:        a.Place.ID,
		Name:      a.Place.Name,
		Reference: string(a.Key),
		LastSeen:  a.findLastRun(),
		Sizes:     []guestSize{size},
		brought:   &a.Place,
	}
}

// loadArrivals reads those from before a restart.
func (k *Habits) loadArrivals() error {
	stored, err := k.opts.Store.Records(kindArrival, time.Time{}, "", maxArrivals)
	if err != nil {
		return fmt.Errorf("read the usual hours of guests that have migrated here: %w", err)
	}

	for _, record := range stored {
		var a arrival
		if json.Unmarshal(record.Value, &a) != nil {
			continue
		}

		if a.Key == "" {
			a.awaitedUntil = time.Now().Add(arrivalTime)
		}

		k.arrivals[record.ID] = a
	}

	return nil
}

// FindPlace returns the place that a guest of this host has while it is off; nil: none.
func (k *Habits) FindPlace(id, name string) *longterm.OffGuest {
	if g := k.findGuest(id); g != nil {
		return g.findPlace(name)
	}

	k.mu.Lock()
	defer k.mu.Unlock()

	if a := k.arrivals[id]; time.Now().Before(a.awaitedUntil) {
		return &a.Place
	}

	return nil
}

// ReceivePlace keeps the place of a guest that has just arrived. coreSpeed is that of its former host.
func (k *Habits) ReceivePlace(place longterm.OffGuest, coreSpeed float64) {
	source := planner.Host{CoreSpeed: coreSpeed}
	place.Load = place.Load.Scale(source.CoresPerCore(k.opts.View().Host.CoreSpeed))

	if latest := time.Now().Add(longterm.LapsesAfter).UTC(); place.Until.After(latest) {
		place.Until = latest
	}

	k.saveArrival(arrival{Place: place, awaitedUntil: time.Now().Add(arrivalTime)})
}

// AddArrivals adds the places that have arrived since AddToHost, so that they count as soon as their leases end.
func (k *Habits) AddArrivals(h *planner.Host) {
	k.mu.Lock()
	defer k.mu.Unlock()

	if all := k.appendAwaited(slices.Clip(h.OffGuests), h); len(all) > len(h.OffGuests) {
		h.OffGuests = longterm.NewOffGuests(all, time.Now())
	}
}

// appendAwaited adds the places of the guests that have arrived, and were not learned yet. The caller holds mu.
func (k *Habits) appendAwaited(places []longterm.OffGuest, h *planner.Host) []longterm.OffGuest {
	for id, a := range k.arrivals {
		isListed := slices.ContainsFunc(places, func(g longterm.OffGuest) bool { return g.ID == id })
		if time.Now().Before(a.awaitedUntil) && !isListed && state.FindVM(h, planner.VMID(id)) == nil {
			places = append(places, a.Place)
		}
	}

	return places
}

func (k *Habits) saveArrival(a arrival) {
	k.mu.Lock()
	_, isKnown := k.arrivals[a.Place.ID]
	isKept := isKnown || len(k.arrivals) < maxArrivals

	if isKept {
		k.arrivals[a.Place.ID], k.changed[a.Place.ID] = a, true
	}

	k.mu.Unlock()

	if value, err := json.Marshal(a); err == nil && isKept {
		_ = k.opts.Store.PutRecord(kindArrival, time.Now(), a.Place.ID, value) // the history reports its own failures
	}
}

// listArrivals forgets those that have lapsed, or that the platform has not confirmed.
func (k *Habits) listArrivals() []arrival {
	k.mu.Lock()
	defer k.mu.Unlock()

	maps.DeleteFunc(k.arrivals, func(_ string, a arrival) bool {
		return time.Now().After(a.Place.Until) || a.Key == "" && time.Now().After(a.awaitedUntil)
	})

	return slices.Collect(maps.Values(k.arrivals))
}

// confirmArrivals finds the guests of the received places. No place is larger than its guest.
func (k *Habits) confirmArrivals(ctx context.Context) {
	for _, a := range k.listArrivals() {
		if a.Key != "" {
			continue
		}

		if dom := k.findOffline(ctx, a.Place.ID); dom != nil {
			a.Key = newKey(dom.Reference, dom.Name)
			a.Place.MemoryMiB = min(a.Place.MemoryMiB, dom.MaxMemoryMiB)
			a.Place.VCPUs = min(a.Place.VCPUs, dom.VCPUs)
			k.saveArrival(a)
		}
	}
}

// findOffline returns nil if the platform does not describe the guest now.
func (k *Habits) findOffline(ctx context.Context, id string) *platform.Domain {
	domains, _ := k.opts.ListOffline(ctx, id)

	i := slices.IndexFunc(domains, func(dom platform.Domain) bool { return dom.ID == id })
	if i < 0 {
		return nil
	}

	return &domains[i]
}

// listKnownGuests returns the catalog with the guests that have not run since they arrived, the latest first.
func (k *Habits) listKnownGuests() []catalogEntry {
	entries := k.opts.ListEntries()

	for _, a := range k.listArrivals() {
		own := slices.IndexFunc(entries, func(e catalogEntry) bool { return e.ID == a.Place.ID })

		switch {
		case a.Key == "":
		case own < 0:
			entries = append(entries, a.asEntry())
		case !entries[own].IsRunning && entries[own].LastSeen.Before(a.findLastRun().Add(departureSlack)):
			entries[own] = a.asEntry()
		}
	}

	slices.SortStableFunc(entries, func(a, b catalogEntry) int { return b.LastSeen.Compare(a.LastSeen) })

	return entries
}

// noteNewcomers begins to seek the places of the guests that have appeared shut off. Of those that the agent finds at
// its start, a guest without a manager may be a second definition of one that another host has.
func (k *Habits) noteNewcomers(others []platform.OtherGuest) {
	for _, g := range others {
		name := newKey(g.Reference, g.Name)
		_, wasListed := k.listed[name]
		isNew := !wasListed && (k.listed != nil || g.Reference != "")

		if isNew && g.Kind == platform.GuestShutOff && !g.IsTemplate {
			k.sought[name] = time.Time{}
		}
	}
}

// seekPlaces asks the peers for some rounds, since the former host of a guest may still list it.
func (k *Habits) seekPlaces(ctx context.Context, isRunning map[key]bool) {
	maps.DeleteFunc(k.sought, func(name key, since time.Time) bool {
		runs, isListed := isRunning[name]
		return runs || !isListed || !since.IsZero() && time.Since(since) > arrivalTime
	})

	asked := names.First(slices.Sorted(maps.Keys(k.sought)), maxSought)
	if len(asked) == 0 || k.opts.Mesh == nil {
		return
	}

	for _, name := range asked {
		if k.sought[name].IsZero() {
			k.sought[name] = time.Now()
		}
	}

	peers := cluster.Filter(k.opts.ListHosts(), func(h cluster.Host) bool { return h.CanAnswer() && !h.IsSelf })
	replies := cluster.CallAll[[]placeOffer](ctx, k.opts.Mesh, peers, callTimeout, methodPlaces, asked)

	var offers []placeOffer
	for _, answer := range replies.ListAnswers() {
		offers = append(offers, names.First(answer, maxSought)...)
	}

	slices.SortFunc(offers, func(a, b placeOffer) int { return b.Place.Until.Compare(a.Place.Until) })

	for _, offer := range offers {
		_, isSought := k.sought[offer.Key]
		if isSought && offer.Place.IsValid() && k.isOfferOf(ctx, &offer) {
			delete(k.sought, offer.Key)
			k.ReceivePlace(offer.Place, offer.CoreSpeed)
		}
	}
}

// isOfferOf reports whether the guest that was asked for has the ID of the offered place, and has not brought one.
func (k *Habits) isOfferOf(ctx context.Context, offer *placeOffer) bool {
	hasBrought := slices.ContainsFunc(k.listArrivals(), func(a arrival) bool {
		return a.Place.ID == offer.Place.ID && !a.Place.Until.Before(offer.Place.Until)
	})
	if hasBrought {
		return false
	}

	dom := k.findOffline(ctx, offer.Place.ID)

	return dom != nil && newKey(dom.Reference, dom.Name) == offer.Key
}

// answerPlaces returns those of the guests that were off here, and are no longer defined.
func (k *Habits) answerPlaces(ctx context.Context, _ planner.HostID, asked []key) (offers []placeOffer, _ error) {
	v := k.opts.View()
	if !v.HasVMs {
		return nil, nil
	}

	listed, entries := listGuests(v), k.listKnownGuests()

	for _, name := range names.First(asked, maxSought) {
		i := slices.IndexFunc(entries, func(e catalogEntry) bool { return newKey(e.Reference, e.Name) == name })
		if _, isHere := listed[name]; isHere || i < 0 || entries[i].IsRunning || entries[i].hasLapsed() {
			continue
		}

		g, err := k.learnGuest(ctx, entries[i], time.Now().In(k.opts.Location))
		if err != nil {
			return nil, err
		}

		if place := g.findPlace(g.entry.Name); place != nil {
			offers = append(offers, placeOffer{Key: name, Place: *place, CoreSpeed: v.Host.CoreSpeed})
		}
	}

	return offers, nil
}
