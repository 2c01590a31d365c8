package maintenance

import (
	"context"
	"net/netip"
	"slices"
	"sync/atomic"

	"headroom/agent/api"
	"headroom/agent/ceph"
	"headroom/agent/cluster"
	"headroom/agent/drbd"
	"headroom/agent/driver"
	"headroom/agent/host"
	"headroom/agent/platform"
	"headroom/agent/state"
	"headroom/internal/ha"
	"headroom/internal/names"
)

// ShutdownOptions are the sources of a Judge's facts.
type ShutdownOptions struct {
	View          func() state.Snapshot
	HostInfo      func() *platform.HostInfo
	ListLivePeers func() []cluster.Host
	Mesh          cluster.Transport // nil: the host stands alone
	OwnAdmission  func() (admission api.Admission, reason string)
	// ListServers and ListVMProcesses are nil for a simulated host.
	ListServers     func() ([]host.StorageServer, error)
	ListVMProcesses func() ([]host.VMProcess, error)
	// ReadDRBD is called only if ListServers finds DRBD.
	ReadDRBD func(context.Context) ([]drbd.Resource, error)
	// ListTasks is that of driver.TaskLister, or nil.
	ListTasks func(context.Context) ([]driver.Task, error)
	// CephSources are tried in order, until one is set up.
	CephSources []ceph.Source
	// IdentifyHost and ProbeCeph fill a ceph.Question.
	IdentifyHost func() ceph.Host
	ProbeCeph    func(context.Context, netip.AddrPort) bool
}

// ShutdownJudge is safe for concurrent use. Make it with New.
type ShutdownJudge struct {
	opts ShutdownOptions
	// lastCheck holds the latest check of the storage, unless one is running.
	lastCheck chan storageCheck
	lastScan  atomic.Pointer[serverScan]
	ceph      atomic.Pointer[ceph.Health] // nil: not known
	// hadCephDaemons is true if the last answer of Ceph had daemons on this host.
	hadCephDaemons atomic.Bool
}

// newShutdownJudge returns a Judge. It asks nothing yet.
func newShutdownJudge(o ShutdownOptions) *ShutdownJudge {
	j := &ShutdownJudge{opts: o, lastCheck: make(chan storageCheck, 1)}
	j.lastCheck <- storageCheck{}
	return j
}

// JudgeReboot says whether the host may go offline now for some minutes. refreshView reports whether the platform has
// listed its guests and votes anew. It is called last, because the storage may be slow to answer.
func (j *ShutdownJudge) JudgeReboot(ctx context.Context, refreshView func() bool) api.ShutdownVerdict {
	verdict := j.judgeStorage(ctx)
	tasks := j.listTasks(ctx) // before the guests, because a task may start one as it ends
	isConfirmed := refreshView()
	votes := j.judgeQuorum(ctx, isConfirmed)
	effect := rebootEffect{
		losesQuorum:      len(votes) > 0,
		stopsCephDaemons: len(verdict.CephDaemons) > 0 || j.recallServers().hasCeph(),
	}

	guests := j.judgeGuests(isConfirmed)
	unlisted := j.judgeUnlistedVMs(len(guests) > 0)

	obstacles := slices.Concat(guests, unlisted, tasks.listObstacles(effect), j.judgeBalancer(), votes, verdict.Obstacles)
	verdict.Obstacles = append([]api.ShutdownObstacle{}, obstacles...)
	return verdict
}

// judgeLongAbsence says whether the host may stay offline once a drain has moved its VMs. The cluster must then
// tolerate a further failure, so any storage server is an obstacle. It waits for neither the platform nor the storage.
func (j *ShutdownJudge) judgeLongAbsence() (verdict api.ShutdownVerdict) {
	add := func(cause api.ShutdownCause, risk api.ShutdownRisk, text string) {
		if text != "" {
			verdict.Obstacles = append(verdict.Obstacles, api.ShutdownObstacle{Cause: cause, Risk: risk, Text: text})
		}
	}
	if running := listRunning(j.opts.View().OtherGuests); len(running) > 0 {
		add(api.NeededByGuests, api.ShutdownHarmful, "it runs "+names.ListFew(running)+", which headroom does not move")
	}
	verdict.Obstacles = append(verdict.Obstacles, j.judgeBalancer()...)
	scan := j.recallServers()
	for _, server := range scan.found {
		add(api.NeededByStorage, api.ShutdownDegraded, "it "+server.Kind.Describe())
	}
	verdict.Obstacles = append(verdict.Obstacles, scan.describeFailure()...)
	add(api.NeededByPlatform, api.ShutdownDegraded, j.opts.HostInfo().WhyStaysOn)
	add(api.NeededByQuorum, api.ShutdownDegraded, j.checkLongAbsence().Reason)
	return verdict
}

// WhyStaysOn returns the first obstacle of JudgeLongAbsence; empty: there is none.
func (j *ShutdownJudge) WhyStaysOn() string {
	if obstacles := j.judgeLongAbsence().Obstacles; len(obstacles) > 0 {
		return obstacles[0].Text
	}
	return ""
}

// CountMissingVoters returns how many more hosts must be online for the quorum to survive a failure without this one.
func (j *ShutdownJudge) CountMissingVoters() int { return j.checkLongAbsence().MissingHosts }

// countSpareVoters returns how many voters, this one among them, may stay offline together; nil: it does not vote.
func (j *ShutdownJudge) countSpareVoters() *int {
	spare := j.opts.HostInfo().SpareVotes
	if spare == nil {
		return nil
	}
	return new(max(0, *spare-int(cluster.OneFailure)))
}

// tallyVotes returns the votes as of the last inventory.
func (j *ShutdownJudge) tallyVotes() ha.Votes { return j.opts.HostInfo().Votes }

func (j *ShutdownJudge) judgeGuests(isConfirmed bool) []api.ShutdownObstacle {
	now := j.opts.View()
	running := listRunning(state.OmitGuests(now.OtherGuests, now.Host.VMs))
	for i := range now.Host.VMs {
		running = append(running, now.Host.VMs[i].Name)
	}
	obstacle := api.ShutdownObstacle{Cause: api.NeededByGuests, Risk: api.ShutdownHarmful, Remedy: "wait until its drain has emptied it"}
	switch {
	case len(running) > 0:
		obstacle.Text = "it runs " + names.ListFew(running)
	case len(now.Host.Leases)+len(now.Host.Incoming)+len(now.Host.Outgoing) > 0:
		obstacle.Text = "it takes part in a migration"
	case !isConfirmed || !now.HasVMs:
		obstacle.Text = UnconfirmedGuests
		obstacle.Remedy = "run `headroom doctor` on it"
	default:
		return nil
	}
	return []api.ShutdownObstacle{obstacle}
}

// UnconfirmedGuests says why a host that seems empty does not count as such.
const UnconfirmedGuests = "the platform has not confirmed that no guest is left"

func listRunning(guests []platform.OtherGuest) (running []string) {
	for _, guest := range guests {
		if guest.Runs() {
			running = append(running, guest.Name)
		}
	}
	return running
}
