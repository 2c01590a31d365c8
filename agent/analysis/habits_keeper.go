package analysis

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"headroom/agent/cluster"
	"headroom/agent/driver"
	"headroom/agent/platform"
	"headroom/agent/recording"
	"headroom/agent/records"
	"headroom/agent/state"
	"headroom/agent/work"
	"headroom/internal/names"
	"headroom/planner"
	"headroom/predict/longterm"
)

const (
	firstRound     = 2 * time.Second
	habitsInterval = 30 * time.Second
	// learnedFor is for how long a habit serves. The planner has the last week of a running guest anyway.
	learnedFor = 24 * time.Hour
	// guestPause lies between the reads of two guests' histories.
	guestPause = 20 * time.Millisecond
	// departureSlack is for how long the catalog may still see a guest that has migrated away.
	departureSlack = time.Minute
)

// habitsOptions is what a Keeper is made from.
type habitsOptions struct {
	Store interface {
		Store
		records.Store
	}
	Summaries *summaryKeeper
	Logger    *slog.Logger
	Location  *time.Location
	View      func() *state.Snapshot
	// ListEntries returns the catalog, the most recently seen first.
	ListEntries func() []catalogEntry
	Mesh        cluster.Transport // nil: the host stands alone
	ListHosts   func() []cluster.Host
	ListOffline func(ctx context.Context, id string) ([]platform.Domain, error)
}

// Habits is safe for concurrent use. AddToHost and FindLoad do not use the store.
type Habits struct {
	opts habitsOptions
	// listed has the keys of the guests at the last complete round, and whether each ran. Only Run uses it.
	listed   map[key]bool
	listedAt time.Time
	// sought has since when the peers are asked for the place of each new guest. Only Run uses it.
	sought map[key]time.Time

	mu       sync.Mutex
	guests   map[key]*guest
	changed  map[string]bool    // IDs of guests that must be learned again
	arrivals map[string]arrival // by ID

	noting sync.Mutex // held while a note is changed
}

// key names a guest both while it runs and while it is off: by its number under a manager, or else by its name.
type key string

// newKey drops the kind of a reference, which only a running container has.
func newKey(reference, name string) key {
	return key(cmp.Or(names.FindVMID(reference), reference, name))
}

// guest is what was learned. It never changes.
type guest struct {
	entry     catalogEntry
	learnedAt time.Time
	habit     longterm.Habit
	load      *longterm.Load
	memoryMiB float64
	// hasLeft is true if it migrated away when it last ran. What is defined here is then a standby.
	hasLeft bool
	// isReleased is true if an operator has released its place since it last ran.
	isReleased bool
	stays      string
	rules      *longterm.Rules
}

// newHabits returns a Keeper. It knows nothing before Run.
func newHabits(o habitsOptions) *Habits {
	return &Habits{
		opts:     o,
		sought:   map[key]time.Time{},
		guests:   map[key]*guest{},
		changed:  map[string]bool{},
		arrivals: map[string]arrival{},
	}
}

// Run learns until ctx ends.
func (k *Habits) Run(ctx context.Context) error {
	if k.opts.Mesh != nil {
		cluster.Handle(k.opts.Mesh, methodPlaces, k.answerPlaces)
	}

	work.Repeat(ctx, firstRound, habitsInterval, k.learnGuests)
	return nil
}

// LearnRecording takes the place of Run in an assessment, whose guests all run.
func (k *Habits) LearnRecording(recorded *recording.Host, now time.Time) {
	for id, g := range recorded.Guests {
		k.setGuest(newKey("", id), &guest{entry: catalogEntry{ID: id, IsRunning: true}, load: g.LearnLoad(now)})
	}
}

// Relearn must be called when older data was added to the history of a guest.
func (k *Habits) Relearn(id string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.changed[id] = true
}

func (k *Habits) takeChanged() map[string]bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	changed := k.changed
	k.changed = map[string]bool{}
	return changed
}

// listGuests returns whether each guest of a view runs. Templates are left out.
func listGuests(v *state.Snapshot) map[key]bool {
	isRunning := map[key]bool{}
	for _, g := range v.OtherGuests {
		if g.Kind == platform.GuestShutOff && !g.IsTemplate {
			isRunning[newKey(g.Reference, g.Name)] = false
		}
	}
	for i := range v.VMs {
		if dom := &v.VMs[i].Domain; dom.State == platform.Running {
			isRunning[newKey(dom.Reference, dom.Name)] = true
		}
	}
	return isRunning
}

// learnGuests reads the history of the guests that have come, stopped or changed, and once a day that of all.
func (k *Habits) learnGuests(ctx context.Context) {
	v := k.opts.View()
	if !v.HasVMs {
		return
	}

	listed := listGuests(v)
	k.noteNewcomers(v.OtherGuests)
	k.seekPlaces(ctx, listed)
	k.confirmArrivals(ctx)

	changed := k.takeChanged()
	if len(changed) == 0 && maps.Equal(listed, k.listed) && time.Since(k.listedAt) < time.Hour {
		return
	}
	k.listed, k.listedAt = listed, time.Now()

	isSeen := map[key]bool{}
	for _, e := range k.listKnownGuests() {
		name := newKey(e.Reference, e.Name)
		_, isHere := listed[name]
		if !isHere || isSeen[name] || e.hasLapsed() {
			continue
		}

		isSeen[name] = true
		if !changed[e.ID] && k.isCurrent(name, &e) {
			continue
		}
		if !driver.Sleep(ctx, guestPause) {
			return
		}
		learned, err := k.learnGuest(ctx, e, time.Now().In(k.opts.Location))
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			k.opts.Logger.Warn("cannot read the usual hours and older peaks of a guest", "vm", e.Name, "err", err)
		}
		k.setGuest(name, learned)
	}
	k.noteTies(&v.Host)

	k.mu.Lock()
	defer k.mu.Unlock()
	isPaused := func(g *guest) bool { return state.FindVM(&v.Host, planner.VMID(g.entry.ID)) != nil }
	maps.DeleteFunc(k.guests, func(name key, g *guest) bool { return !isSeen[name] && !isPaused(g) })
}

func (k *Habits) isCurrent(name key, e *catalogEntry) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	g := k.guests[name]
	return g != nil && g.entry.ID == e.ID && g.entry.IsRunning == e.IsRunning && time.Since(g.learnedAt) < learnedFor
}

func (k *Habits) setGuest(name key, g *guest) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.guests[name] = g

	if a := k.arrivals[g.entry.ID]; a.Key != "" {
		a.awaitedUntil = time.Time{}
		k.arrivals[g.entry.ID] = a
	}
}

func (e *catalogEntry) hasLapsed() bool {
	return !e.IsRunning && time.Since(e.LastSeen) > longterm.LapsesAfter
}

// AddToHost gives a host's VMs their habits, and sets its guests that are off.
func (k *Habits) AddToHost(h *planner.Host, others []platform.OtherGuest) {
	k.mu.Lock()
	defer k.mu.Unlock()

	byID := make(map[planner.VMID]*guest, len(k.guests))
	for _, g := range k.guests {
		byID[planner.VMID(g.entry.ID)] = g
	}
	for i := range h.VMs {
		vm := &h.VMs[i]
		if g := byID[vm.ID]; g != nil {
			vm.UsualHours, vm.OlderLoad = g.habit.IfRunning, g.load
			delete(byID, vm.ID)
		}
	}

	var off []longterm.OffGuest
	for _, other := range others {
		g := k.guests[newKey(other.Reference, other.Name)]
		isOff := other.Kind == platform.GuestShutOff && g != nil && byID[planner.VMID(g.entry.ID)] != nil
		if !isOff || other.IsTemplate {
			continue
		}

		if place := g.findPlace(other.Name); place != nil {
			off = append(off, *place)
		}
	}

	h.OffGuests = longterm.NewOffGuests(k.appendAwaited(off, h), time.Now())
}

// findPlace returns nil if the guest is not expected back here.
func (g *guest) findPlace(name string) *longterm.OffGuest {
	if g.habit.IfOff == nil || g.hasLeft || g.isReleased {
		return nil
	}

	place := longterm.OffGuest{
		ID:        g.entry.ID,
		Name:      name,
		VCPUs:     g.entry.LatestSize().VCPUs,
		MemoryMiB: g.memoryMiB,
		Hours:     *g.habit.IfOff,
		Load:      g.load,
		Until:     g.entry.LastSeen.Add(longterm.LapsesAfter).UTC(),
		Stays:     g.stays,
		Rules:     g.rules,
	}

	return new(place.CutTexts())
}

// FindLoad returns the older load of a guest that is or just was on this host; nil: it is not known.
func (k *Habits) FindLoad(id string) *longterm.Load {
	if g := k.findGuest(id); g != nil {
		return g.load
	}
	return nil
}

// findGuest returns nil if nothing was learned of the guest.
func (k *Habits) findGuest(id string) *guest {
	k.mu.Lock()
	defer k.mu.Unlock()

	for _, g := range k.guests {
		if g.entry.ID == id {
			return g
		}
	}
	return nil
}
