package power

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"headroom/agent/api"
	"headroom/agent/capacity"
	"headroom/agent/cluster"
	"headroom/agent/config"
	"headroom/agent/events"
	"headroom/agent/maintenance"
	"headroom/agent/peers"
	"headroom/agent/work"
	"headroom/internal/names"
	"headroom/planner"
	"headroom/planner/packing"
)

// Switch is the machine that the agent runs on.
type Switch interface {
	// BootID differs after each boot.
	BootID() string
	// FindPendingReboot describes a reboot that is scheduled; empty: there is none.
	FindPendingReboot() string
	// WhyStaysOn names a guest or a server of storage that runs here, or an inhibitor; empty: there is none. The
	// processes of some VMs do not count.
	WhyStaysOn(vmPIDs []int) string
	// ListPorts returns the hardware addresses at which Wake-on-LAN may reach this host.
	ListPorts() []string
	// SwitchOff asks for the machine to be switched off, and for its clock to start it after a time. It returns
	// nil if the machine is going down.
	SwitchOff(ctx context.Context, alarmIn time.Duration) error
	// Wake tries once to start another host: by a command, or without one by Wake-on-LAN.
	Wake(ctx context.Context, command []string, name string, ports []string) error
}

// Options is what a Service is made from.
type Options struct {
	peers.Self
	Switch       Switch // nil: the host can neither sleep nor wake another
	Book         *Book
	Surveyor     *capacity.Surveyor
	Reservations *capacity.Reservations
	Drainer      *maintenance.Drainer
	Shutdown     *maintenance.ShutdownJudge
	Events       *events.Stream
	Config       func() config.Power

	// Host returns this host as it is now, and Risk what its last round has found.
	Host func() planner.Host
	Risk func() planner.CoreSeconds
	// VMPIDs returns the processes of the VMs in Host.
	VMPIDs func() []int
	// CertificateEnds returns when that of this host does; zero: it has none.
	CertificateEnds func() time.Time
	// AwaitLeases returns when Host has each lease that was admitted before the call.
	AwaitLeases func(context.Context) error
	// JoinHost takes a host into the gossip, by its address. It may be nil.
	JoinHost func(ctx context.Context, addr string)
	// Alarm raises one that counts for this host. That of a sleeper does not: all hosts would count it.
	Alarm func(text string)
}

// Service is an api.PowerService. Make it with New. All methods may be called from any goroutine.
type Service struct {
	opts    Options
	started time.Time
	// isBack says that this is the first boot after a sleep.
	isBack bool

	// deciding is held for each step of this host's way to sleep, and guards the fields up to the next.
	deciding sync.Mutex
	attempt  *attempt // nil: it is not on that way
	failures int      // attempts in a row that were given up
	// The host looks at itself from lookAt on, and weighs a sleep from weighAt on. After it has given up it waits for retryAt.
	lookAt, weighAt, retryAt time.Time
	// isUnweighed says that the reason in status is none of a weighing, and goes with its cause.
	isUnweighed bool

	// status is what others are shown, and isClaiming is as in packing.Power.
	status     atomic.Pointer[status]
	isClaiming atomic.Bool

	waker waker
}

// status is a snapshot of this host's way to sleep.
type status struct {
	state api.PowerState
	// maySleep is as in packing.Power.
	maySleep  bool
	whyAwake  string
	isAdvised bool
	// isAnnounced is true once the event for that advice has been published.
	isAnnounced bool
}

// tickTime is the time between two looks at what is due.
const tickTime = 5 * time.Second

// New returns a Service. A restart of the agent ends the way to sleep, whether the host has slept or not.
func New(o Options) (*Service, error) {
	s := &Service{opts: o, started: time.Now(), waker: newWaker()}
	s.status.Store(&status{state: api.PowerAwake})
	s.weighAt = s.started.Add(weighRounds * o.Round / 3)
	if err := o.Commands.EndSleepDrain(); err != nil {
		return nil, err
	}
	if o.Switch == nil {
		return s, nil
	}
	if o.Mesh == nil {
		return s, errors.Join(o.Book.forgetCluster(), o.Hosts.ForgetSleeps())
	}
	var err error
	s.isBack, err = o.Book.noteStart(o.Switch.BootID(), s.started)
	return s, err
}

// The methods of calls between hosts.
const (
	methodAsleep        = "asleep"   // notice -> nothing
	methodWake          = "wake"     // wakeRequest -> nothing
	methodGreet         = "greet"    // greeting -> whether the host is awake
	methodSleepingHosts = "sleepers" // nothing -> testimony
)

// Run answers other hosts, and does what is due, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	m := s.opts.Mesh
	if m == nil || s.opts.Switch == nil {
		return nil
	}
	cluster.Handle(m, methodAsleep, s.answerNotice)
	cluster.Handle(m, methodWake, s.answerWake)
	cluster.Handle(m, methodGreet, s.answerGreeting)
	cluster.Handle(m, methodSleepingHosts, s.answerSleepingHosts)
	var wg sync.WaitGroup
	for _, tend := range []func(context.Context){s.tendSleep, s.tendSleepingHosts, s.tendNeeds} {
		wg.Go(func() { work.Repeat(ctx, tickTime, tickTime, tend) })
	}
	wg.Go(func() { work.Repeat(ctx, 2*tickTime, time.Hour, s.compareSleepingHosts) })
	wg.Wait()
	s.waker.attempts.Wait()
	return nil
}

// DescribeForReport returns what the other hosts need to know of this one to choose a sleeper; nil: it cannot wake one.
func (s *Service) DescribeForReport() *packing.Power {
	if s.opts.Switch == nil {
		return nil
	}
	return &packing.Power{MaySleep: s.status.Load().maySleep, IsClaiming: s.isClaiming.Load(),
		StaysFor: packing.StayAwake(s.opts.Book.load().Wakes, time.Now())}
}

// AddToHost closes this host to VMs while it powers itself off.
func (s *Service) AddToHost(host *planner.Host) {
	host.ArrivalsFail = cmp.Or(host.ArrivalsFail, s.whyClosed())
}

// whyClosed says why this host takes no VM, even if an operator ends its drain; empty: there is no such reason.
func (s *Service) whyClosed() string {
	if s.status.Load().state == api.PowerSwitchingOff {
		return "the host is powering itself off"
	}
	return ""
}

// Power says whether this host may sleep, and which others do.
func (s *Service) Power() api.Power {
	now, kept := s.status.Load(), s.opts.Book.load()
	out := api.Power{State: now.state, MaySleep: s.opts.Config().MaySleep, WhyAwake: now.whyAwake, IsAdvised: now.isAdvised, Sleepers: []api.Sleeper{}}
	if t := kept.WakeTest; t != nil {
		out.Trial = &api.PassedTrial{At: t.At, BootS: t.BootTime.Seconds()}
	}
	for _, r := range s.opts.Hosts.ListSleeping() {
		one := api.Sleeper{ID: string(r.ID), Name: r.Name, Since: r.Since, WakesItselfAt: r.AlarmAt, ShutOff: r.ShutOff}
		if w := r.Wake; w != nil {
			one.WakingSince, one.Reason = &w.Since, w.Reason
			if w.HasFailed {
				one.Problem = describeFailure(r)
			}
		}
		out.Sleepers = append(out.Sleepers, one)
	}
	slices.SortFunc(out.Sleepers, func(a, b api.Sleeper) int { return names.Compare(a.Name, b.Name) })
	return out
}

// The kinds of events.
const (
	eventSleep  = "sleep" // of this host's own way
	eventAsleep = "asleep"
	eventWaking = "waking"
	eventAwake  = "awake"
	eventAlarm  = "alarm"
)

func (s *Service) publishEvent(kind, host, text string) {
	s.opts.Logger.Info(text)
	s.opts.Events.Publish(api.Event{Kind: kind, Host: host, Text: text})
}
