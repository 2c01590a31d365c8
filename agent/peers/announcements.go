package peers

import (
	"context"
	"errors"
	"fmt"

	"headroom/agent/api"
	"headroom/agent/migration"
	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// The kinds of announcements, which are gossiped to all hosts.
const (
	migrationStarted = "migration-started"
	migrationDone    = "migration-done"
	migrationFailed  = "migration-failed"
	clusterPaused    = "paused"
	clusterResumed   = "resumed"
)

const eventBuffer = 1024

// followEvents passes the cluster's events on until ctx ends.
func (c *Cluster) followEvents(ctx context.Context) error {
	events, unsubscribe := c.opts.Mesh.Subscribe(eventBuffer)
	defer unsubscribe()
	for {
		select {
		case <-ctx.Done():
			return nil
		case ev, open := <-events:
			if !open {
				return errors.New("the connection to the cluster has ended")
			}
			c.handleEvent(ctx, ev)
		}
	}
}

func (c *Cluster) handleEvent(ctx context.Context, ev mesh.Event) {
	out := api.Event{At: ev.At.UTC(), Kind: ev.Kind, Host: c.HostName(planner.HostID(ev.Host)), Text: ev.Text}
	if n := ev.Announcement; n != nil {
		if n.Kind == clusterPaused || n.Kind == clusterResumed { // published once the peer has confirmed it
			c.handlePauseHint(ctx, planner.HostID(n.Host), n.Version, n.Kind == clusterPaused)
			return
		}
		out.VM, out.VMName, out.Kind, out.Detail = n.VM, n.Detail, n.Kind, n
		out.Text = fmt.Sprintf("%s: %s -> %s", n.Detail, n.From, n.To)
	}
	c.opts.Events.Publish(out)
}

// AnnounceMigration gossips that a migration from this host has started, succeeded or
// failed. Other updates are not announced.
func (c *Cluster) AnnounceMigration(u migration.Update, m api.Migration) {
	n := mesh.Announcement{VM: m.VM, From: m.From, To: m.To, Attempt: m.Attempt, Detail: m.VMName}
	switch {
	case u.Done == nil && u.State == string(negotiate.SourceMigrating):
		n.Kind = migrationStarted
	case u.Done == nil || u.Done.Outcome == negotiate.OutcomeRefused:
		return
	case u.Done.Outcome == negotiate.OutcomeMoved:
		n.Kind = migrationDone
	default:
		n.Kind = migrationFailed
	}
	c.announce(n)
}

// announce gossips an announcement, in the background because that may take long.
func (c *Cluster) announce(n mesh.Announcement) {
	if c.opts.Mesh == nil {
		return
	}
	c.background.Go(func() {
		if err := c.opts.Mesh.Announce(n); err != nil {
			c.log.Warn("announcement not sent", "kind", n.Kind, "err", err)
		}
	})
}
