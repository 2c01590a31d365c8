package capacity

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"headroom/agent/cluster"
	"headroom/agent/records"
	"headroom/agent/safety"
	"headroom/internal/ha"
	"headroom/internal/names"
	"headroom/planner"
	"headroom/planner/packing"
)

// compareRequest asks a host whether it could run a VM, whatever room it has. Nothing follows from it.
type compareRequest struct {
	Need planner.Need `json:"need"`
	// IsNew says that the VM does not run yet.
	IsNew bool `json:"is_new,omitempty"`
	// IsStart asks only whether the VM would start. The answer of an agent that knows this repeats it.
	IsStart bool `json:"is_start,omitempty"`
}

type compareAnswer struct {
	Problem string `json:"problem,omitempty"` // empty: it could
	// MissingDisks are the sources of those disks of a new VM that the host does not have.
	MissingDisks []string `json:"missing_disks,omitempty"`
	// Space is what the VM's local disks would take there.
	Space []packing.PoolSpace `json:"space,omitempty"`
	// Unchecked is as in planner.Offer.
	Unchecked []string `json:"unchecked,omitempty"`
	IsStart   bool     `json:"is_start,omitempty"`

	hasExpired bool // the caller had no time left
	hasFailed  bool // the host has not answered
}

// compareConcurrently checks some VMs as the answer to a probe would, but for room, load and the VMs that run here.
func (s *Surveyor) compareConcurrently(ctx context.Context, requests []compareRequest) []compareAnswer {
	answers := make([]compareAnswer, len(requests))
	var wg sync.WaitGroup
	for i, r := range requests {
		wg.Go(func() {
			if r.IsStart {
				answers[i] = s.compareStart(ctx, r.Need)
				return
			}
			if !r.IsNew {
				answers[i] = s.compareMigration(ctx, r.Need)
				return
			}
			if s.opts.Definitions == nil {
				return
			}
			problems, missing := s.opts.Definitions.CompareDefinition(ctx, r.Need)
			answers[i] = compareAnswer{Problem: strings.Join(problems, "; "), MissingDisks: missing}
		})
	}
	wg.Wait()
	return answers
}

func (s *Surveyor) compareMigration(ctx context.Context, need planner.Need) compareAnswer {
	refusals, unchecked := s.opts.Cluster.SurveyNeed(ctx, need)
	answer := compareAnswer{Problem: records.JoinRefusals(refusals), Unchecked: unchecked}
	if answer.Problem != "" {
		return answer
	}
	var err error
	if answer.Space, err = s.FindPoolSpace(ctx, need); err != nil {
		answer.Problem = "its free pool space is not known: " + err.Error()
	}
	return answer
}

// FindPoolSpace returns what the disks of another host's VM would take here.
func (s *Surveyor) FindPoolSpace(ctx context.Context, need planner.Need) (pools []packing.PoolSpace, err error) {
	if !slices.ContainsFunc(need.Disks, func(d planner.Disk) bool { return d.Image != nil || d.File != nil }) {
		return nil, nil
	}
	reported, err := s.opts.PoolSpace(ctx, need)
	for _, pool := range reported {
		pools = append(pools, packing.PoolSpace(pool))
	}
	return pools, err
}

// askCompare puts each request to its host. One that does not answer has that as its problem.
func (s *Surveyor) askCompare(ctx context.Context, targets []planner.HostID, requests []compareRequest) []compareAnswer {
	pending := map[planner.HostID][]int{} // indexes of requests
	for i, id := range targets {
		pending[id] = append(pending[id], i)
	}
	answers := make([]compareAnswer, len(requests))
	ask := func(ctx context.Context, h cluster.Host) (struct{}, error) {
		own := make([]compareRequest, len(pending[h.ID]))
		for k, i := range pending[h.ID] {
			own[k] = requests[i]
		}
		for k, answer := range s.askHostToCompare(ctx, h.ID, own) {
			answers[pending[h.ID][k]] = answer
		}
		return struct{}{}, nil
	}
	for _, r := range cluster.AskAll(ctx, s.opts.Hosts.Select(slices.Collect(maps.Keys(pending))...), CompareTime, ask) {
		if r.Missing == nil {
			continue
		}
		for _, i := range pending[r.Host.ID] {
			answers[i] = newFailedComparison(r.Missing)
			answers[i].hasExpired = ctx.Err() != nil
		}
	}
	return answers
}

func newFailedComparison(err error) compareAnswer {
	return compareAnswer{Problem: "has not compared the VM's processor and disks: " + err.Error(), hasFailed: true}
}

// Source is what this host knows about the migrations of its own VMs.
type Source interface {
	// WhyNotTo says what this host has against a migration; empty: nothing, or the VM is not its own.
	WhyNotTo(vm planner.VMID, to planner.HostID) string
}

// Comparer asks the hosts about the VMs of one question to the cluster.
type Comparer struct {
	s   *Surveyor
	g   *Reports
	own Source // nil: the question is not about this host's drain
	// unchecked has the hosts that have not reported the devices of a VM, as one that lacks data.
	unchecked map[planner.HostID]bool
	space     map[route][]packing.PoolSpace
	// skipped has the names of the hosts that have left a check out, by their warning.
	skipped map[string][]string
	// cached has the problem that each comparison has found; nil: none is cached.
	cached     map[comparison]string
	starts     map[startKey]map[planner.HostID]ha.Refusal
	hasExpired bool
	hasFailed  bool
}

// comparison identifies a packing.Question.
type comparison struct {
	route
	mayShare bool
	isBoot   bool
}

func identifyQuestion(q packing.Question) comparison {
	return comparison{route{q.VM.Need.VM, q.Host}, q.MayShare, q.IsBoot}
}

// route is the migration of a VM to a host.
type route struct {
	vm planner.VMID
	to planner.HostID
}

// NewComparer returns a Comparer for some reports. own may be nil.
func (s *Surveyor) NewComparer(g *Reports, own Source) *Comparer {
	return &Comparer{s: s, g: g, own: own, unchecked: map[planner.HostID]bool{}, space: map[route][]packing.PoolSpace{}, skipped: map[string][]string{},
		starts: map[startKey]map[planner.HostID]ha.Refusal{}}
}

// NewCachingComparer returns a Comparer whose clusters share the hosts' answers.
func (s *Surveyor) NewCachingComparer(g *Reports) *Comparer {
	c := s.NewComparer(g, nil)
	c.cached = map[comparison]string{}
	return c
}

// HasExpired reports whether a VM was kept from a host only because there was no time left to ask. A packing that leaves
// VMs out then proves nothing.
func (c *Comparer) HasExpired() bool { return c.hasExpired }

// HasFailed reports whether a host has not answered although there was time. It is worth asking again.
func (c *Comparer) HasFailed() bool { return c.hasFailed }

// NewCluster returns the cluster of the sheets, which asks its hosts until ctx ends.
func (c *Comparer) NewCluster(ctx context.Context) *packing.Cluster { return c.newClusterFor(ctx, nil) }

// newClusterFor is NewCluster with what the hosts have said of a new VM.
func (c *Comparer) newClusterFor(ctx context.Context, ofNewVM map[planner.HostID]string) *packing.Cluster {
	sources := map[planner.VMID]*packing.HostReport{}
	for _, report := range c.g.Received {
		for i := range report.VMs {
			if vm := &report.VMs[i]; sources[vm.Need.VM] == nil || !vm.Arrives {
				sources[vm.Need.VM] = report
			}
		}
	}
	findSpace := func(vm planner.VMID, to planner.HostID) []packing.PoolSpace { return c.space[route{vm, to}] }
	checkStarts := func(vms []*packing.VM) []map[planner.HostID]ha.Refusal { return c.checkStarts(ctx, vms) }
	return c.s.NewCluster(c.g).WithSpace(findSpace).WithStartCheck(checkStarts).WithComparer(func(questions []packing.Question) []string {
		answers := c.askQuestions(ctx, questions, sources)
		for i, q := range questions {
			if q.VM.Need.VM == "" {
				answers[i] = ofNewVM[q.Host]
			}
		}
		return answers
	})
}

func (c *Comparer) askQuestions(ctx context.Context, questions []packing.Question, sources map[planner.VMID]*packing.HostReport) []string {
	out := make([]string, len(questions))
	var places []int
	var targets []planner.HostID
	var requests []compareRequest
	for i, q := range questions {
		if why, isCached := c.cached[identifyQuestion(q)]; isCached {
			out[i] = why
			continue
		}
		from := sources[q.VM.Need.VM]
		if c.own != nil && !q.IsBoot {
			out[i] = c.own.WhyNotTo(q.VM.Need.VM, q.Host)
		}
		if out[i] != "" || from == nil || from.ID == q.Host { // after an imagined migration, a VM can return to its real host
			continue
		}
		if q.VM.Devices == nil {
			c.unchecked[from.ID] = true
			continue
		}
		need := q.VM.NeedWithDevices()
		need.From, need.Forced = from.ID, q.MayShare
		if q.IsBoot {
			need = safety.ReduceToBoot(need)
		}
		places, targets, requests = append(places, i), append(targets, q.Host), append(requests, compareRequest{Need: need})
	}
	for k, answer := range c.s.askCompare(ctx, targets, requests) {
		why := answer.Problem
		out[places[k]] = why
		c.hasExpired = c.hasExpired || answer.hasExpired
		c.noteFailure(answer)
		if c.cached != nil && !answer.hasExpired {
			c.cached[identifyQuestion(questions[places[k]])] = why
		}
		c.noteSkipped(targets[k], answer.Unchecked)
		if len(answer.Space) > 0 {
			c.space[route{requests[k].Need.VM, targets[k]}] = answer.Space
		}
	}
	return out
}

func (c *Comparer) noteFailure(answer compareAnswer) {
	c.hasFailed = c.hasFailed || answer.hasFailed && !answer.hasExpired
}

func (c *Comparer) noteSkipped(host planner.HostID, warnings []string) {
	for _, warning := range warnings {
		if name := c.s.opts.Cluster.HostName(host); !slices.Contains(c.skipped[warning], name) {
			c.skipped[warning] = append(c.skipped[warning], name)
		}
	}
}

// ListNotes says what the answer takes for granted.
func (c *Comparer) ListNotes() (notes []string) {
	for _, id := range slices.Sorted(maps.Keys(c.unchecked)) {
		notes = append(notes, c.s.opts.Cluster.HostName(id)+" has not reported the processors and disks of all its VMs: they are assumed to be compatible.")
	}
	for _, warning := range slices.Sorted(maps.Keys(c.skipped)) {
		slices.Sort(c.skipped[warning])
		notes = append(notes, fmt.Sprintf("On %s, %s.", names.ListFew(c.skipped[warning]), warning))
	}
	return notes[:min(len(notes), maxNotes)]
}

// compareNewVM asks all hosts about a VM that does not run yet, and returns why each could not start it. A disk
// that no host has is taken to be made with the VM.
func (s *Surveyor) compareNewVM(ctx context.Context, g *Reports, need planner.Need) (problems map[planner.HostID]string, notes []string) {
	var targets []planner.HostID
	for _, report := range g.Received {
		targets = append(targets, report.ID)
	}
	answers := s.askCompare(ctx, targets, slices.Repeat([]compareRequest{{Need: need, IsNew: true}}, len(targets)))
	problems = map[planner.HostID]string{}
	for i, answer := range answers {
		problems[targets[i]] = answer.Problem
	}
	for _, disk := range need.Disks {
		lacks := func(a compareAnswer) bool { return slices.Contains(a.MissingDisks, disk.Source) }
		if !slices.ContainsFunc(answers, lacks) {
			continue
		}
		if !slices.ContainsFunc(answers, func(a compareAnswer) bool { return !lacks(a) }) {
			notes = append(notes, fmt.Sprintf("No host has the disk %s: create it before the VM starts.", disk.Source))
			continue
		}
		for i, answer := range answers {
			if lacks(answer) && problems[targets[i]] == "" {
				problems[targets[i]] = fmt.Sprintf("does not have the disk %s (%s)", disk.Target, disk.Source)
			}
		}
	}
	return problems, notes
}
