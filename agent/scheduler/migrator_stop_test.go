package scheduler

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent/driver"
	"headroom/agent/migration"
	"headroom/planner"
)

// slowDriver has one migration, whose switchover is stalled at first.
type slowDriver struct {
	driver.Driver

	stallEnds, migrationEnds time.Time
}

func (d slowDriver) Features() driver.Features { return driver.Features{Switchovers: d} }

func (d slowDriver) IsSwitchoverStalled(context.Context) bool { return time.Now().Before(d.stallEnds) }

func (d slowDriver) Snapshot() (now migration.Snapshot) {
	if time.Now().Before(d.migrationEnds) {
		now.Outgoing = []planner.VMID{"web"}
	}

	return now
}

func TestStopOutlastsOnlyAStalledSwitchover(t *testing.T) {
	for name, c := range map[string]struct{ stall, migration, want time.Duration }{
		"a short copy":            {0, time.Minute, time.Minute},
		"a long copy":             {0, time.Hour, stopPatience},
		"hung storage":            {time.Hour - time.Second, time.Hour, time.Hour},
		"a copy that has resumed": {5 * time.Minute, time.Hour, 5 * time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()

			var m Migrator

			m.opts.Driver = slowDriver{stallEnds: began.Add(c.stall), migrationEnds: began.Add(c.migration)}
			m.opts.Logger = slog.New(slog.DiscardHandler)

			isExtended := make(chan bool, 1)
			timer := time.AfterFunc(stopPatience+time.Second, func() { isExtended <- m.IsStopExtended() })

			m.FinishMigrations(t.Context())

			if took := time.Since(began); took != c.want {
				t.Errorf("%s: the stop has taken %s, want %s", name, took, c.want)
			}

			if !timer.Stop() && !<-isExtended {
				t.Errorf("%s: systemd would kill the agent", name)
			}
		})
	}
}
