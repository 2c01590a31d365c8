package failure

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/journal"
	"headroom/agent/platform"
	"headroom/internal/names"
)

const (
	// returnWindow is for how long after its start an agent may ask whether its host had failed.
	returnWindow = 10 * time.Minute
	// clockMargin allows for the clocks of the hosts that have seen the failure end.
	clockMargin = time.Minute
	// leftOffLifetime is when a guest is forgotten that is not among those which are shut off on this host.
	leftOffLifetime = 24 * time.Hour
	// ownGuestsKey is the only key of leftOff.stored.
	ownGuestsKey = "guests"
)

// guestName identifies a guest of this host. VM or Reference may be empty.
type guestName struct {
	VM        string `json:"vm,omitempty"`
	Name      string `json:"name"`
	Reference string `json:"reference,omitempty"`
}

func (g guestName) isShutOffAs(other platform.OtherGuest) bool {
	switch {
	case other.Kind != platform.GuestShutOff:
		return false
	case g.Reference != "" && other.Reference != "":
		return names.MatchesReference(g.Reference, other.Reference)
	default:
		return g.Name == other.Name
	}
}

// stoppedGuest ran until this host failed, and has not been seen to run since.
type stoppedGuest struct {
	guestName

	// Since is when the host was back.
	Since time.Time `json:"since"`
	// IsShutOff is true if the platform has last listed it as shut off on this host.
	IsShutOff bool `json:"shut_off,omitempty"`
}

// ownGuests is what this host needs to know after its own failure. The journal stores it.
type ownGuests struct {
	BootID string `json:"boot_id,omitempty"`
	// Running is emptied when the agent stops in order, as it does before a reboot.
	Running []guestName    `json:"running,omitempty"`
	Stopped []stoppedGuest `json:"stopped,omitempty"`
}

// leftOff follows the guests of this host that a failure has stopped. Only its atomic fields are for other goroutines than Run.
type leftOff struct {
	ownGuests

	stored    *journal.Map[string, packed]
	startedAt time.Time
	// hasAsked is true once the peers were asked for this host's failure, and askedAt is when for their guests.
	hasAsked bool
	askedAt  time.Time
	names    atomic.Pointer[[]string]
	// isAcknowledged is true until Run has forgotten the guests.
	isAcknowledged atomic.Bool
}

// open concludes that the host has failed if its agent was cut short, unless the host has not booted since.
func (l *leftOff) open(j journal.Journal, bootID string) (err error) {
	l.stored, err = journal.OpenMap[string, packed](j, "failure/own/")
	if err != nil {
		return err
	}

	if text, isStored := l.stored.Load()[ownGuestsKey]; isStored {
		known, err := text.unpack[ownGuests]()
		if err != nil {
			return fmt.Errorf("read the guests that ran on this host: %w", err)
		}

		l.ownGuests = *known
	}

	l.startedAt = time.Now()

	if isSameBoot := bootID != "" && bootID == l.BootID; !isSameBoot {
		for _, g := range l.Running {
			l.addStopped(g, l.startedAt)
		}

		l.BootID, l.Running = bootID, nil
	}

	l.publishNames()

	return nil
}

func (l *leftOff) addStopped(g guestName, since time.Time) {
	isKnown := slices.ContainsFunc(l.Stopped, func(known stoppedGuest) bool {
		return known.Name == g.Name && known.Reference == g.Reference
	})

	if !isKnown && len(l.Stopped) < maxGuests {
		l.Stopped = append(l.Stopped, stoppedGuest{guestName: g, Since: since.UTC()})
	}
}

func (l *leftOff) publishNames() {
	var list []string

	for _, g := range l.Stopped {
		if g.IsShutOff {
			list = append(list, g.Name)
		}
	}

	slices.SortFunc(list, names.Compare)
	l.names.Store(&list)
}

// save writes to the journal only after a change.
func (l *leftOff) save() error {
	text, err := pack(l.ownGuests)
	if err != nil {
		return err
	}

	l.stored.Edit(func(all map[string]packed) { all[ownGuestsKey] = text })

	return l.stored.Flush()
}

// ListLeftOff names the guests that ran until a host failed, and are still shut off on this one.
func (w *Watcher) ListLeftOff() []string { return *w.leftOff.names.Load() }

// AcknowledgeLeftOff lets those guests count as off on purpose.
func (w *Watcher) AcknowledgeLeftOff() {
	w.leftOff.isAcknowledged.Store(true)
	w.leftOff.names.Store(new([]string))
}

// adoptStoppedGuests follows the guests of a failed host that were moved here, and have not started.
func (w *Watcher) adoptStoppedGuests(c *openCase) {
	others := w.opts.HostInfo().OtherGuests

	for i := range c.Guests {
		g := &c.Guests[i]
		name := guestName{VM: g.VM, Name: g.Name, Reference: g.Reference}

		isDown := g.Reference != "" && g.WasLost && g.State != api.GuestRecovered
		if isDown && !g.IsAdopted && slices.ContainsFunc(others, name.isShutOffAs) {
			g.IsAdopted = true
			w.leftOff.addStopped(name, time.Now())
		}
	}
}

// checkOwnGuests notes which guests run, and which are still off after a failure of this host.
func (w *Watcher) checkOwnGuests(ctx context.Context) {
	if len(w.opts.View.Host().Missing) > 0 { // the platform's lists may be empty or old
		return
	}

	l := &w.leftOff
	l.Running = w.nameRunningGuests()

	if l.isAcknowledged.Swap(false) {
		l.Stopped = slices.DeleteFunc(l.Stopped, func(g stoppedGuest) bool { return g.IsShutOff })
		l.publishNames()
	}

	others := w.opts.HostInfo().OtherGuests
	if slices.ContainsFunc(others, func(g platform.OtherGuest) bool { return g.Kind == platform.GuestShutOff }) {
		w.askForOwnFailure(ctx)
	}

	if len(l.Stopped) == 0 {
		return
	}

	running := slices.Concat(w.listOwnGuests(), w.askForRunningGuests(ctx))
	isRunning := func(key string) bool { return key != "" && slices.Contains(running, key) }

	l.Stopped = slices.DeleteFunc(l.Stopped, func(g stoppedGuest) bool {
		return isRunning(g.VM) || isRunning(g.Reference) || !g.IsShutOff && time.Since(g.Since).Abs() > leftOffLifetime
	})

	for i := range l.Stopped {
		g := &l.Stopped[i]
		g.IsShutOff = slices.ContainsFunc(others, g.isShutOffAs)
	}

	l.publishNames()
}

func (w *Watcher) nameRunningGuests() (guests []guestName) {
	for _, dom := range names.First(w.opts.ListRunning(), maxGuests) {
		if !dom.Incoming {
			guests = append(guests, guestName{VM: dom.ID, Name: dom.Name, Reference: dom.Reference})
		}
	}

	slices.SortFunc(guests, func(a, b guestName) int { return strings.Compare(a.VM, b.VM) })

	return guests
}

// askForOwnFailure asks the peers once. They know of a failure while this agent was stopped, and of recovered guests.
func (w *Watcher) askForOwnFailure(ctx context.Context) {
	l := &w.leftOff
	if l.hasAsked || time.Since(l.startedAt) >= returnWindow || len(w.chooseKeepers()) == 0 {
		return
	}

	l.hasAsked = true
	failures := w.ListIncidents(ctx, "", api.Period{From: l.startedAt.Add(-clockMargin)})

	own := slices.IndexFunc(failures, func(f api.HostFailure) bool { return f.Host == w.opts.Name })
	if own < 0 {
		return
	}

	for _, g := range failures[own].Guests {
		if g.State != api.GuestRecovered {
			l.addStopped(guestName{VM: g.VM, Name: g.Name, Reference: g.Reference}, l.startedAt)
			continue
		}

		l.Stopped = slices.DeleteFunc(l.Stopped, func(stopped stoppedGuest) bool { return stopped.VM == g.VM })
	}
}

// askForRunningGuests returns the IDs of the peers' guests, once in some rounds. A VM that an operator has started
// elsewhere is still defined here on libvirt.
func (w *Watcher) askForRunningGuests(ctx context.Context) (ids []string) {
	l := &w.leftOff
	if time.Since(l.askedAt) < retryRounds*w.opts.Round || w.opts.Driver.Traits().IsManaged {
		return nil
	}

	l.askedAt = time.Now()
	peers := w.opts.Hosts.ListLivePeers()
	replies := cluster.CallAll[witnessAnswer](ctx, w.opts.Mesh, peers, askTimeout, methodWitness, witnessRequest{})

	for _, answer := range replies.ListAnswers() {
		ids = append(ids, names.First(answer.Running, 2*maxGuests)...)
	}

	return ids
}
