package agent

import (
	"context"
	"path/filepath"
	"time"

	"headroom/agent/acceptance"
	"headroom/agent/admission"
	"headroom/agent/analysis"
	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/config"
	"headroom/agent/driver"
	"headroom/agent/health"
	"headroom/agent/notify"
	"headroom/agent/peers"
	"headroom/agent/platform"
	"headroom/agent/records"
	"headroom/agent/safety"
	"headroom/agent/scheduler"
	"headroom/agent/state"
	"headroom/agent/storage"
	"headroom/agent/vms"
	"headroom/mesh"
	"headroom/planner"
)

// This file builds the parts up to the driver.

// openState reads what this host has kept.
func (a *Agent) openState() (err error) {
	o := &a.opts

	if a.statement, err = acceptance.OpenStatement(o.Journal, o.Mesh != nil); err != nil {
		return err
	}

	a.state, err = state.OpenHost(state.HostOptions{
		ID:               o.ID,
		Name:             o.Name,
		Config:           o.Config,
		Logger:           o.Logger,
		Journal:          o.Journal,
		IsJournalDamaged: o.journalDamage != nil,
		FindLinkSpeed:    func() float64 { return findLinkSpeed(o) },
		FindFormerName:   func(id string) string { return a.records.Migrations.FindVMName(id) },
	})
	if err != nil {
		return err
	}

	a.storage = storage.OpenSpaceWatcher(o.Store, o.Logger)
	if a.records, err = records.Load(o.Store, o.Logger); err != nil {
		return err
	}

	a.admission, err = admission.Open(admission.Options{
		State:      a.state,
		Journal:    o.Journal,
		Migrations: a.records.Migrations,
		BootID:     o.readBootID(),
		Logger:     o.Logger,
	})
	if err != nil {
		return err
	}

	a.hosts, err = cluster.Open(cluster.Options{
		Self:          o.ID,
		Name:          o.Name,
		Zone:          o.Config.Mesh.Zone,
		Mesh:          o.Mesh,
		Journal:       o.Journal,
		WasRevoked:    o.wasRevoked,
		OwnAdmission:  a.admission.FindAdmission,
		SharesProcess: o.sharesProcess,
	})

	return err
}

// readBootID returns "" if the host does not tell.
func (o *Options) readBootID() string {
	if o.Switch == nil {
		return ""
	}

	return o.Switch.BootID()
}

func (o *Options) wasRevoked(id planner.HostID) bool {
	m, ok := o.Mesh.(*mesh.Mesh)
	return ok && m.WasRevoked(mesh.HostID(id))
}

// openHealth returns the monitor's checker, which is not connected yet.
func (a *Agent) openHealth() (_ *health.Checker, err error) {
	o := &a.opts
	interval := health.ChooseInterval(o.Config.Planner.Round.Duration)

	a.notifier, err = notify.Open(notify.Options{
		Name:         o.Name,
		Mesh:         o.Mesh,
		Hosts:        a.hosts,
		Journal:      o.Journal,
		Logger:       o.Logger,
		Settings:     func() config.Events { return a.state.Config().Events },
		ReadTarget:   notify.Read,
		GatherTime:   interval + interval/6, // every host checks once in that time
		ListProblems: func() []api.HealthProblem { return a.health.Health().Problems },
	})
	if err != nil {
		return nil, err
	}

	damage := health.Damage{Journal: o.journalDamage, ReadStoreError: o.Store.Err, Mesh: o.Mesh}
	if o.historyReplaced {
		damage.MovedHistory = filepath.Join(o.Config.Agent.DataDir, "history.damaged")
	}

	checker := health.NewChecker(damage)

	a.health, err = health.Open(health.Options{
		ID:                 o.ID,
		Name:               o.Name,
		Interval:           interval,
		Mesh:               o.Mesh,
		Hosts:              a.hosts,
		Journal:            o.Journal,
		Logger:             o.Logger,
		Publish:            a.events.Publish,
		Notify:             a.notifier.Enqueue,
		AcknowledgeLeftOff: func() { a.failures.AcknowledgeLeftOff() },
		FindProblems:       checker.FindProblems,
		HasEnded:           checker.HasEnded,
		FindDamage:         damage.FindProblems,
		DescribeHost:       checker.DescribeHost,
		ListSleepingHosts:  func() []api.Sleeper { return a.power.Power().Sleepers },
		LacksData:          func() bool { return !a.state.Published().Host.Complete },
		IsRolling:          func() bool { return a.source.IsRolling() },
	})
	if err != nil {
		return nil, err
	}

	a.announcer = &health.Announcer{
		State:   a.state,
		Monitor: a.health,
		Events:  a.events,
		Records: a.records,
		Gate:    a.admission.Gate,
		Logger:  o.Logger,
	}

	return checker, nil
}

// openAnalysis builds what copies the history, and what derives something from it.
func (a *Agent) openAnalysis() (err error) {
	o := &a.opts
	if a.mirror, err = newMirror(a.state, o.Logger); err != nil {
		return err
	}

	far := &vms.FarForecaster{
		History:   o.Store,
		Models:    o.Store,
		Resources: vms.ForecastResources(o.Config.Planner),
		List:      a.state.ListVMs,
		Location:  time.Local,
		Logger:    o.Logger,
		Results:   a.inbox.FarForecasts,
	}

	a.analysis, err = analysis.OpenSet(analysis.Options{
		ID:          o.ID,
		Name:        o.Name,
		Mesh:        o.Mesh,
		Store:       o.Store,
		Interval:    o.Config.Sampling.Interval.Duration,
		Decisions:   a.records.Decisions,
		Migrations:  a.records.Migrations,
		Logger:      o.Logger,
		IsSimulated: o.Simulated,
		Recorded:    (*analysis.Recording)(o.recordedPressure),
		View:        a.state.Published,
		HostName:    func(id planner.HostID) string { return a.cluster.HostName(id) },
		ListHosts:   a.hosts.List,
		ListOffline: func(ctx context.Context, id string) ([]platform.Domain, error) {
			return a.driver.ListOffline(ctx, id)
		},
		ListFailures: func(ctx context.Context, guest string, p api.Period) []api.HostFailure {
			return a.failures.ListIncidents(ctx, guest, p)
		},
		AdviceExpiry: func() time.Duration { return a.state.Config().Planner.ApprovalExpires.Duration },
	}, far)

	return err
}

func (a *Agent) newCluster() *peers.Cluster {
	o := &a.opts

	return peers.New(peers.Options{
		ID:        o.ID,
		Name:      o.Name,
		Zone:      o.Config.Mesh.Zone,
		Simulated: o.Simulated,
		Mesh:      o.Mesh,
		Policy:    a.state.Policy,
		Logger:    o.Logger,
		Events:    a.events,
		Offers:    a.records.Offers,
		Orders:    a.state.Commands,
		Hosts:     a.hosts,

		Host:           a.state.CurrentHost,
		HostWithLeases: a.state.HostWithLeases,
		ReceiveMessage: a.migrator.ReceiveMessage,
		Processor:      func() string { return a.state.Info().Processor },
		Read:           func(ctx context.Context, target string) api.Reply { return a.source.Read(ctx, target) },

		Models:     a.inbox.Models,
		History:    o.Store,
		OlderLoads: a.analysis.Habits,
		Relearn:    a.analysis.Relearn,

		CompareDisks: func(ctx context.Context, need planner.Need) []string {
			return a.driver.CompareDisks(ctx, need)
		},
		CompareHardware: func(ctx context.Context, need planner.Need) []string {
			return a.driver.CompareHardware(ctx, need)
		},
		CheckAccess: func(ctx context.Context, need planner.Need, depth safety.Depth) safety.Verdict {
			return a.driver.CheckAccess(ctx, need, depth)
		},
		HasProcessorOf: func(need *planner.Need) bool {
			hardware := driver.HardwareOf(need)
			return hardware.HasProcessor(a.state.Info().Processor)
		},
		AddVoterState: func(tags *mesh.Tags) {
			tags.LacksArbiter = a.state.Info().LacksArbiter
			tags.IsRebootPending = a.maintenance.Shutdown.IsReliedOn() && a.power.FindPendingReboot() != ""
		},
	})
}

// openDriver opens the driver and the accepted findings. It returns what describes the driver's guests.
func (a *Agent) openDriver() (_ *scheduler.Describer, err error) {
	o := &a.opts

	var accepted *acceptance.Findings
	if !o.sharesProcess { // an assessment leaves no agent on which to run `headroom accept`
		if accepted, err = acceptance.Open(o.Journal, o.Name); err != nil {
			return nil, err
		}
	}

	a.driver, err = o.openDriver(driver.Agent{
		ID:         o.ID,
		Config:     a.state.Config,
		Policy:     a.state.Policy,
		Logger:     o.Logger,
		Journal:    o.Journal,
		Cluster:    a.cluster,
		Hosts:      a.hosts,
		Accepted:   accepted,
		UpgradedAt: a.statement.UpgradedAt(),
		Mesh:       o.Mesh,
		ReadStatus: o.Host.Status,
		SpareCores: func() float64 { return a.state.Published().CountSpareCores() },

		NoteCompression:     a.inbox.NoteCompression,
		Notify:              a.migrator.HandleUpdate,
		NoteProgress:        a.migrator.NoteProgress,
		NoteOthersMigration: a.migrator.NoteOthersMigration,
		NoteMigratedAway:    a.migrator.NoteMigratedAway,
		NoteMigratedHere:    a.admission.Gate.NoteArrival,
		SendKnowledge:       a.migrator.SendKnowledge,
		RequestInventory:    a.inbox.RequestInventory,

		Alarm:     a.announcer.Alarm,
		NoteDeath: a.announcer.NoteDeath,
		Publish:   a.events.Publish,

		LacksHistory:  a.analysis.LacksHistory,
		ImportHistory: analysis.Importer{Store: o.Store, Relearn: a.analysis.Relearn}.Import,
		NoteYear:      a.analysis.Queries.NoteYear,
	})
	if err != nil {
		return nil, err
	}

	// A standalone host migrates nothing, and no tool manages a simulated guest.
	if !a.driver.Traits().HidesTerraform || o.Mesh == nil || o.Simulated {
		a.statement = nil
	}

	a.findings = acceptance.New(acceptance.Options{
		ID:               o.ID,
		Accepted:         accepted,
		Statement:        a.statement,
		Mesh:             o.Mesh,
		Hosts:            a.hosts,
		Files:            a.driver.Features().Files,
		ListRunning:      a.state.ListRunningDomains,
		RefreshInventory: func() { a.source.RefreshInventory() },
		ListOffline: func(ctx context.Context) ([]platform.Domain, error) {
			return a.driver.ListOffline(ctx, "")
		},
	})

	return &scheduler.Describer{
		State:           a.state,
		Driver:          a.driver,
		Accepted:        accepted,
		Statement:       a.statement,
		ParseDefinition: parseDefinition,
	}, nil
}
