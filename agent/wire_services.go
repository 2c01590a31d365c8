package agent

import (
	"context"
	"time"

	"headroom/agent/advice"
	"headroom/agent/api"
	"headroom/agent/capacity"
	"headroom/agent/ceph"
	"headroom/agent/config"
	"headroom/agent/drbd"
	"headroom/agent/failure"
	"headroom/agent/health"
	"headroom/agent/maintenance"
	"headroom/agent/peers"
	"headroom/agent/platform"
	"headroom/agent/power"
	"headroom/agent/scheduler"
	"headroom/agent/state"
	"headroom/agent/storage"
	"headroom/agent/vms"
	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/packing"
)

// This file builds the parts that need the driver.

func (a *Agent) describeSelf() peers.Self {
	o := &a.opts

	return peers.Self{
		ID:         o.ID,
		Name:       o.Name,
		Round:      o.Config.Planner.Round.Duration,
		Logger:     o.Logger,
		View:       a.state,
		Commands:   a.state.Commands,
		Notifier:   a.announcer,
		Journal:    o.Journal,
		Migrations: a.records.Migrations,
		Mesh:       o.Mesh,
		Cluster:    a.cluster,
		Hosts:      a.hosts,
	}
}

func (a *Agent) describeStorage() []api.StoragePool {
	return storage.Describe(a.storage.Pools(), a.opts.Name, a.state.FindVMName)
}

func (a *Agent) openCapacityAndMaintenance(self peers.Self, describer *scheduler.Describer) (err error) {
	report := &maintenance.ReportBuilder{
		Policy:          a.state.Policy,
		DescribePower:   func() *packing.Power { return a.power.DescribeForReport() },
		DescribeMachine: a.state.DescribeMachine,
		AddIdentities:   func(r *packing.HostReport) { a.failures.CompleteReport(r) },
	}

	a.capacity, err = capacity.Open(capacity.Options{
		Self:           self,
		Zone:           a.opts.Config.Mesh.Zone,
		Audit:          a.records.Audit,
		Own:            report,
		ReadConditions: a.readConditions,
		Clock:          a.opts.Store.Clock(),
		PoolSpace:      a.driver.PoolSpace,
		Definitions:    a.driver.Features().Definitions,
		ListStorage:    a.describeStorage,
		GatherLevels:   a.analysis.Queries.GatherLevels,
		AwaitLeases:    a.driver.AwaitLeases,
		ReleasePlace:   a.analysis.Habits.ReleasePlace,
		ReadDefinition: describer.ReadDefinition,
		RememberRepair: func(steps []api.PlanMove) { a.advisor.RememberRepair(steps) },
		ListFailures: func(ctx context.Context, r capacity.Reports) []api.HostFailure {
			return a.failures.ListFates(ctx, r)
		},
		WakeHost: func(ctx context.Context, id planner.HostID) error { return a.power.WakeForPlace(ctx, id) },
	})
	if err != nil {
		return err
	}

	a.failures, err = failure.Open(failure.Options{
		Self:         self,
		Driver:       a.driver,
		Surveyor:     a.capacity.Surveyor,
		Reservations: a.capacity.Reservations,
		Own:          report,
		ListRunning: func() []platform.Domain {
			domains, _ := a.state.ListRunningDomains() // those that are missing count as not seen
			return domains
		},
		HostInfo:         a.state.Info,
		RefreshInventory: func() { a.source.RefreshInventory() },
		NoteRecovery: func(guest *platform.Domain, failed planner.HostID) {
			a.maintenance.Returner.NoteRecovery(guest, failed)
		},
		BootID: a.opts.readBootID(),
	})
	if err != nil {
		return err
	}

	describeOffline := func(dom *platform.Domain) planner.VM {
		guest := describer.DescribeOffline(dom)
		guest.Place = a.analysis.Habits.FindPlace(dom.ID, dom.Name)

		return guest
	}

	a.maintenance, err = maintenance.Open(maintenance.Options{
		Self:              self,
		Driver:            a.driver,
		Capacity:          a.capacity,
		Shutdown:          a.newShutdownOptions(),
		Report:            report,
		CurrentHost:       a.state.CurrentHost,
		DescribeOffline:   describeOffline,
		StartOffline:      a.migrator.StartForOperator,
		StartReturn:       a.migrator.StartProbed,
		RequestRound:      a.inbox.RequestRound,
		CanSendGuests:     a.state.CanSendGuests,
		CheckJournalSpace: a.opts.Journal.CheckSpace,
		ExplainNoReturn:   a.findings.ExplainNoReturn,
		ListUpdatedHosts:  func() []string { return a.source.ListUpdatedHosts() },
	})

	return err
}

func (a *Agent) newShutdownOptions() maintenance.ShutdownOptions {
	options := maintenance.ShutdownOptions{
		View:          a.state.Current,
		HostInfo:      a.state.Info,
		ListLivePeers: a.hosts.ListLivePeers,
		Mesh:          a.opts.Mesh,
		OwnAdmission:  a.admission.FindAdmission,
		ListTasks:     a.driver.ListTasks,
		IdentifyHost:  ceph.IdentifyThisHost,
		ProbeCeph:     ceph.Probe,
		ReadDRBD:      drbd.ReadResources,
	}

	if source := a.driver.Features().Ceph; source != nil {
		options.CephSources = append(options.CephSources, source)
	}

	if host, isReal := a.opts.Switch.(*power.Machine); isReal { // a simulated host serves no storage
		options.ListServers = host.ListStorageServers
		options.CephSources = append(options.CephSources, ceph.NewKeySource())

		if !a.opts.Simulated { // the VMs of this machine are not those of a simulated hypervisor
			options.ListVMProcesses = host.ListVMProcesses
		}
	}

	return options
}

// openPlanningServices builds what plans for the whole cluster, and what lets this host sleep.
func (a *Agent) openPlanningServices(self peers.Self) error {
	a.advisor = advice.New(advice.Options{
		Self:     self,
		Surveyor: a.capacity.Surveyor,
		Failover: a.capacity.Failover,
		Host:     a.state.CurrentHost,
		Start:    a.migrator.ApplyAdvice,
	})

	book, err := power.OpenBook(self.Journal)
	if err != nil {
		return err
	}

	var joinHost func(context.Context, string)
	if m, ok := a.opts.Mesh.(*mesh.Mesh); ok {
		m.SetSleepers(a.hosts.ListSleepingMembers)
		joinHost = m.JoinHost
	}

	a.power, err = power.New(power.Options{
		Self:            self,
		Switch:          a.opts.Switch,
		Book:            book,
		Surveyor:        a.capacity.Surveyor,
		Reservations:    a.capacity.Reservations,
		Drainer:         a.maintenance.Drainer,
		Shutdown:        a.maintenance.Shutdown,
		Events:          a.events,
		Config:          func() config.Power { return a.state.Config().Power },
		Host:            a.state.CurrentHost,
		Risk:            func() planner.CoreSeconds { return a.state.Published().Risk },
		CertificateEnds: func() time.Time { return a.opts.Mesh.Stats().CertificateExpires },
		AwaitLeases:     a.driver.AwaitLeases,
		JoinHost:        joinHost,
		Alarm:           func(text string) { a.announcer.Alarm("", text) },
		VMPIDs: func() (pids []int) {
			for _, vm := range a.state.ListVMs() {
				pids = append(pids, vm.Domain.PID)
			}

			return pids
		},
	})

	return err
}

func (a *Agent) buildScheduler(self peers.Self, describer *scheduler.Describer) {
	o := &a.opts

	a.poller = &scheduler.Poller{
		State:       a.state,
		Driver:      a.driver,
		Inbox:       a.inbox,
		Announcer:   a.announcer,
		Space:       a.storage,
		Shared:      storage.NewSharedWatcher(a.driver.Features().CephProber),
		Logger:      o.Logger,
		ReadStatus:  o.Host.Status,
		Uplinks:     o.Uplinks,
		FindUplinks: o.FindUplinks,
	}

	a.migrator.Connect(scheduler.MigratorOptions{
		Self:        self,
		State:       a.state,
		Driver:      a.driver,
		Describer:   describer,
		Inbox:       a.inbox,
		Announcer:   a.announcer,
		Records:     a.records,
		Admission:   a.admission,
		Maintenance: a.maintenance,
		Habits:      a.analysis.Habits,
		ReadStatus:  o.Host.Status,
	})

	a.loop = scheduler.NewLoop(scheduler.LoopOptions{
		Self:      self,
		State:     a.state,
		Driver:    a.driver,
		Inbox:     a.inbox,
		Describer: describer,
		Migrator:  a.migrator,
		Mesh:      o.Mesh,
		Store:     o.Store,
		Records:   a.records,
		Announcer: a.announcer,
		Health:    a.health,
		Admission: a.admission,
		Failover:  a.capacity.Failover,
		Shutdown:  a.maintenance.Shutdown,
		Advisor:   a.advisor,
		Habits:    a.analysis.Habits,
		Shared:    a.poller.Shared,
		Random:    o.Random,
		Monitor: vms.Options{
			Sampler:   o.Sampler,
			Features:  o.SamplerFeatures,
			Processes: o.Processes,
			Links:     o.Links,
			Store:     newSampleStore(o.Store, a.mirror),
		},
	})
}

// connectParts completes those that were built before the parts that they read.
func (a *Agent) connectParts(self peers.Self, checker *health.Checker) {
	a.state.Connect(state.Connection{
		IsManaged:        a.driver.Traits().IsManaged,
		WhyUnconfirmed:   func() string { return a.statement.FindHold().String() },
		ListMigrations:   a.driver.Snapshot,
		ListReservations: a.capacity.Reservations.ListHolds,
		Contributors: []state.Contributor{
			// The first reason why the host takes no VMs is the one that operators see.
			state.NewContributor(a.admission.AddToHost),
			state.NewContributor(a.power.AddToHost),
			a.cluster.AddToHost,
			// Each of these reads the leases, migrations and VMs as those before it have left them.
			a.migrator.AddToHost,
			state.NewContributor(a.admission.MarkWaitingCopies),
			state.NewContributor(a.state.AddSwap),
			state.NewContributor(a.analysis.Habits.AddArrivals),
			state.NewContributor(a.maintenance.AddHomes),
			state.NewContributor(a.capacity.Zones.AddToHost),
			state.NewContributor(a.maintenance.Drainer.AddToHost),
		},
	})

	checker.Connect(health.CheckerOptions{
		Self:                 self,
		State:                a.state,
		Source:               a.source,
		Driver:               a.driver,
		Decisions:            a.records.Decisions,
		Gate:                 a.admission.Gate,
		Failover:             a.capacity.Failover,
		Shutdown:             a.maintenance.Shutdown,
		Shared:               a.poller.Shared,
		ListStorage:          a.describeStorage,
		ListLeftOff:          a.failures.ListLeftOff,
		FindDeliveryProblems: a.notifier.FindProblems,
		ReachesAPeer:         a.health.ReachesAPeer,
		LacksSerfKey:         a.opts.Config.Serf.Listen != "" && a.opts.SerfKey == "",
	})
}
