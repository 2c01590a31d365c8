package capacity

import (
	"encoding/json"
	"hash/crc64"
	"time"

	"headroom/agent/api"
	"headroom/agent/platform"
	"headroom/agent/state"
	"headroom/internal/blocker"
	"headroom/internal/guestspec"
	"headroom/internal/ha"
	"headroom/internal/units"
	"headroom/planner"
	"headroom/planner/packing"
	"headroom/planner/risk"
)

// A revision covers what operators, platforms and agents decide. It leaves out what is measured, which never stops
// changing: a survey renews that with each step of the history, and at once if a shortage begins or ends.

// Conditions are the facts of a host that its planner does not know.
type Conditions struct {
	IsFull      [units.Resources]bool
	Acceptances []api.Acceptance
	// HistoryChanges counts imports and backfills.
	HistoryChanges uint64

	Votes             ha.Votes
	StaysOn           string
	MaySleep          bool
	HypervisorVersion string

	// HAScheduler, HAOpen and HAResources are those of the platform's HA manager.
	HAScheduler ha.Scheduler
	HAOpen      []string
	HAResources map[planner.VMID]*ha.Resource
}

type hostFacts struct {
	Conditions

	Guests      []guestFacts
	OtherGuests []platform.OtherGuest
	OffGuests   []string
	Arriving    []planner.VMID
	Outgoing    []planner.VMID

	Policy       planner.Policy
	Quiet        blocker.QuietPeriods
	Reservations []packing.Reservation
	Drain        state.Drain
	PlannedDrain state.Drain

	// Gates are the reasons why the host sends or takes no VMs.
	Gates                 []string
	Missing               []string
	IsStable              bool
	IsStartingGuests      bool
	CPUs                  int
	Pools, Networks       []string
	HasTrafficLimit       [2]bool
	AdvisedVM, AdvisedFor string
	Answers               []planner.Answer
	OverloadedSince       time.Time
}

type guestFacts struct {
	ID        planner.VMID
	Name      string
	VCPUs     int
	CPULimit  planner.Cores
	Memory    planner.MiB
	Suspended bool

	Policy       planner.VMPolicy
	Requirements planner.Requirements
	Blockers     []blocker.Code
	Home         planner.Home
	Backup       *guestspec.BackupCoverage
	ZoneRival    string

	IsMeasured     bool
	HasJustArrived bool
	HasFarForecast bool
	// KnownDays grows when the history is read or imported.
	KnownDays int
}

var revisionTable = crc64.MakeTable(crc64.ECMA)

// ReadRevision returns that of this host. It is 0 if it is not known, which counts as a change.
func (s *Surveyor) ReadRevision() packing.Revision {
	checksum := crc64.New(revisionTable)
	if err := json.NewEncoder(checksum).Encode(s.listFacts()); err != nil {
		return 0
	}

	return packing.Revision(checksum.Sum64())
}

func (s *Surveyor) listFacts() *hostFacts {
	host, policy, remembered := s.opts.View.Host(), s.opts.View.Policy(), s.opts.View.State()

	facts := &hostFacts{
		Conditions:       s.opts.ReadConditions(),
		OtherGuests:      s.opts.View.OtherGuests(),
		Outgoing:         host.Outgoing,
		Policy:           policy,
		Quiet:            policy.FindQuietPeriods(time.Now()),
		Reservations:     s.listHolds(),
		Gates:            []string{host.Paused, host.ArrivalsFail, host.Avoided},
		Missing:          host.Missing,
		IsStable:         host.View.Stable,
		IsStartingGuests: host.IsStartingGuests,
		CPUs:             host.CPUs,
		Pools:            host.Pools,
		Networks:         host.Networks,
		HasTrafficLimit:  [2]bool{host.TrafficLimits.Disk > 0, host.TrafficLimits.Network > 0},
		AdvisedVM:        string(remembered.AdvisedVM),
		AdvisedFor:       string(remembered.AdvisedHost),
		Answers:          remembered.Answers,
		OverloadedSince:  remembered.OverloadedSince,
	}

	facts.Drain, _ = s.opts.Commands.Draining()
	facts.PlannedDrain, _ = s.opts.Commands.PlannedDrain()

	for i := range host.VMs {
		facts.Guests = append(facts.Guests, listGuestFacts(&host.VMs[i]))
	}

	for i := range host.OffGuests {
		facts.OffGuests = append(facts.OffGuests, host.OffGuests[i].ID)
	}

	for i := range host.Leases {
		facts.Arriving = append(facts.Arriving, host.Leases[i].Need.VM)
	}

	for i := range host.Incoming {
		facts.Arriving = append(facts.Arriving, host.Incoming[i].Need.VM)
	}

	return facts
}

func listGuestFacts(vm *planner.VM) guestFacts {
	facts := guestFacts{
		ID:             vm.ID,
		Name:           vm.Name,
		VCPUs:          vm.VCPUs,
		CPULimit:       vm.CPULimit,
		Suspended:      vm.Suspended,
		Policy:         vm.Policy,
		Requirements:   vm.Requirements,
		Home:           vm.Home,
		Backup:         vm.Backup,
		ZoneRival:      vm.ZoneRival,
		IsMeasured:     vm.Measured && vm.CPU.Ready,
		HasJustArrived: vm.HasJustArrived,
		HasFarForecast: vm.Far.CPU.Ready,
		KnownDays:      min(len(vm.Observed.CPU.Past), planner.PastSteps) / risk.DaySteps,
	}

	if !vm.IsContainer() { // that of a container is measured
		facts.Memory = vm.Memory
	}

	for _, b := range vm.Blockers {
		facts.Blockers = append(facts.Blockers, b.Code)
	}

	facts.Requirements.Disks = nil // a local disk grows with each write
	for _, disk := range vm.Disks {
		disk.Image, disk.File = nil, nil
		facts.Requirements.Disks = append(facts.Requirements.Disks, disk)
	}

	return facts
}
