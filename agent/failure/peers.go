package failure

import (
	"context"
	"slices"
	"time"

	"headroom/agent/cluster"
	"headroom/internal/names"
	"headroom/planner"
)

const (
	methodWitness = "failure-witness" // witnessRequest -> witnessAnswer
	askTimeout    = 5 * time.Second
	// askRounds is the time between two requests to all peers of a small cluster, while a host is unreachable.
	askRounds = 3
	// maxRostersPerAnswer keeps an answer within the size of a message.
	maxRostersPerAnswer = 2
	// maxOutages is how many unreachable hosts are followed.
	maxOutages = 64
)

// witnessRequest has the unreachable hosts, each with the time of the caller's roster.
type witnessRequest struct {
	Hosts map[planner.HostID]time.Time `json:"hosts"`
}

// witnessAnswer is what one host knows itself.
type witnessAnswer struct {
	// Running has the IDs and the references of its guests.
	Running []string `json:"running,omitempty"`
	// Rosters are those that are later than the caller's.
	Rosters map[planner.HostID]storedRoster `json:"rosters,omitempty"`
	Proofs  map[planner.HostID]proof        `json:"proofs,omitempty"`
}

// proof is why a host runs no guests. It only holds for the outage that has followed one roster.
type proof struct {
	RosterAt time.Time `json:"roster_at,omitzero"`
	IsFenced bool      `json:"fenced,omitempty"`
	// StatedAt is only set by the host on which the operator has made the statement.
	StatedAt time.Time `json:"stated_at,omitzero"`

	witness string
}

// testimony is what the peers have last answered.
type testimony struct {
	at      time.Time
	running map[string]string // as in evidence
	proofs  map[planner.HostID][]proof
}

func (w *Watcher) answerWitness(_ context.Context, _ planner.HostID, r witnessRequest) (witnessAnswer, error) {
	answer := witnessAnswer{
		Running: w.listOwnGuests(),
		Rosters: map[planner.HostID]storedRoster{},
		Proofs:  *w.proofs.Load(),
	}

	for id, roster := range w.rosters.Load() {
		if known, isAsked := r.Hosts[id]; isAsked && roster.At.After(known) &&
			len(answer.Rosters) < maxRostersPerAnswer {
			answer.Rosters[id] = roster
		}
	}

	return answer, nil
}

func (w *Watcher) listOwnGuests() (keys []string) {
	for _, dom := range names.First(w.opts.ListRunning(), maxGuests) {
		if !dom.Incoming {
			keys = append(keys, dom.ID, dom.Reference)
		}
	}

	return keys
}

// isTestimonyDue keeps the requests of a host from growing with the cluster. Only the one that reports the problems
// between hosts always asks often.
func (w *Watcher) isTestimonyDue() bool {
	peers := w.opts.Hosts.ListLivePeers()
	pause := askRounds * w.opts.Round

	if slices.ContainsFunc(peers, func(h cluster.Host) bool { return h.ID < w.opts.ID }) {
		pause *= time.Duration(max(1, len(peers)/keepers))
	}

	return time.Since(w.testimony.at) >= pause
}

// askWitnesses renews the testimony, and adopts later rosters of the unreachable hosts.
func (w *Watcher) askWitnesses(ctx context.Context, absent []cluster.Host) {
	request := witnessRequest{Hosts: map[planner.HostID]time.Time{}}
	for _, h := range absent {
		request.Hosts[h.ID] = w.rosters.Load()[h.ID].At
	}

	next := testimony{at: time.Now(), running: map[string]string{}, proofs: map[planner.HostID][]proof{}}
	peers := w.opts.Hosts.ListLivePeers()

	for _, reply := range cluster.CallAll[witnessAnswer](ctx, w.opts.Mesh, peers, askTimeout, methodWitness, request) {
		for _, key := range names.First(reply.Answer.Running, 2*maxGuests) {
			next.running[key] = reply.Host.Name
		}

		for _, h := range absent {
			w.adoptRoster(h.ID, reply.Answer.Rosters[h.ID])

			if p, isGiven := reply.Answer.Proofs[h.ID]; isGiven {
				p.witness = reply.Host.Name
				next.proofs[h.ID] = append(next.proofs[h.ID], p)
			}
		}
	}

	w.testimony = next
}

func (w *Watcher) adoptRoster(id planner.HostID, roster storedRoster) {
	if roster.At.After(w.rosters.Load()[id].At) && roster.readReport() != nil {
		w.rosters.Edit(func(all map[planner.HostID]storedRoster) { all[id] = roster })
	}
}

// adoptProofs takes the word of peers, unless this host's platform contradicts it.
func (o *outage) adoptProofs(proofs []proof, e *evidence) {
	for _, p := range proofs {
		if e.isOnline() || !p.RosterAt.Equal(e.rosterAt) {
			continue
		}

		o.IsFenced = o.IsFenced || p.IsFenced && e.isOffline()
		if o.StatedAt.IsZero() && !p.StatedAt.IsZero() {
			o.StatedAt, o.StatedOn = p.StatedAt, p.witness
		}
	}
}
