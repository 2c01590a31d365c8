package rolling

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"headroom/agent/api"
	"headroom/internal/finding"
	"headroom/internal/shell"
)

// ProblemKey identifies a problem of the cluster.
type ProblemKey struct {
	Code    string `json:"code"`
	HostID  string `json:"host_id,omitempty"`
	Subject string `json:"subject,omitempty"`
}

func keyOf(p *api.HealthProblem) ProblemKey { return ProblemKey{p.Code, p.HostID, p.Subject} }

func (c *Conductor) listProblemKeys(ctx context.Context) (keys []ProblemKey, _ error) {
	health, err := c.Client.Health(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the cluster's health: %w", err)
	}
	for _, p := range health.Problems {
		keys = append(keys, keyOf(&p))
	}
	return keys, nil
}

// drainEffects are the warnings that a drain can cause while its VMs are away. packaging/ansible/gates.yml has the same list.
var drainEffects = []string{"n_plus_1_lost", "contention", "rule_broken", "drain_stuck", "approval_waiting", "memory_overcommit_too_low",
	"storage_space_low", "thin_metadata_low", "replication_broken"}

// isPresent is false for a problem that is no longer found, and only stays listed in case it returns.
func isPresent(p *api.HealthProblem) bool { return p.NeedsAttention() && p.ClearSince.IsZero() }

// knewAtStart reports whether the run began with a warning. A replication job migrates with its guest, and keeps its ID.
func (r *Record) knewAtStart(p *api.HealthProblem) bool {
	return slices.ContainsFunc(r.Warnings, func(known ProblemKey) bool {
		isSameJob := p.Code == "replication_broken" && known.Code == p.Code && known.Subject == p.Subject
		return isSameJob || known == keyOf(p)
	})
}

// isBlockedBy reports whether a problem keeps the run from going on.
func (r *Record) isBlockedBy(p *api.HealthProblem) bool {
	switch {
	case !isPresent(p):
		return false
	case p.Severity != api.SeverityWarning:
		return true
	case r.knewAtStart(p):
		return false
	case p.Code == "ceph_degraded": // it outlasts a recovery, and the verdict of each host asks Ceph anew
		return false
	case p.Code == "backup_lost": // a guest without backups raises it by returning from a host that a job covers
		return false
	case p.Code == "ha_cannot_recover": // it ends while the run has stopped such a guest, and then begins anew
		return false
	case p.Code == "memory_low": // a drain may fill a host, and each dry run checks the memory of its destinations
		return false
	case p.Code == "n_plus_1_lost": // it begins and ends minutes after its cause, and each host's dry run checks the capacity
		return false
	}
	hasVMsAway := slices.ContainsFunc(r.Hosts, func(h HostRecord) bool { return h.isUnderWay() || len(h.Away) > 0 })
	return !hasVMsAway || !slices.Contains(drainEffects, p.Code)
}

// checkGates returns why the maintenance of a host must not go on now. The site check may take long, so the cluster
// is checked after it.
func (c *Conductor) checkGates(ctx context.Context, h *HostRecord) error {
	if c.Check != nil {
		if err := c.Check(ctx, h.target()); err != nil {
			return fmt.Errorf("the site check fails: %w", err)
		}
	}
	if err := c.refreshMembers(ctx); err != nil {
		return err
	}
	if err := c.announce(ctx, c.listAwake()); err != nil {
		return err
	}
	return c.checkCluster(ctx, h)
}

// unsettledError is an obstacle that usually passes by itself, as after the restart of an agent.
type unsettledError struct{ error }

// checkCluster asks each host itself, because gossip and health lag behind a failure.
func (c *Conductor) checkCluster(ctx context.Context, current *HostRecord) error {
	hosts := c.listAwake()
	if err := c.checkHealth(ctx, hosts); err != nil {
		return err
	}
	errs := c.askEach(hosts, func(m api.Member, client *api.Client) error {
		status, err := client.Status(ctx)
		if errors.Is(err, api.ErrUnsupportedRelease) {
			return err
		}
		if err != nil {
			return unsettledError{fmt.Errorf("%s does not answer: %w", m.Name, err)}
		}
		isCurrent := current.Name == m.Name
		if d := &status.Drain; d.Draining && !d.ForSleep && !(isCurrent && c.record.ownsDrain(d)) {
			return describeOtherDrain(m.Name, d)
		}
		if !status.Ready {
			return unsettledError{fmt.Errorf("%s is not ready: %s", m.Name, strings.Join(status.NotReady, "; "))}
		}
		for _, p := range status.Problems {
			if p.HostID == m.ID && p.Severity == api.SeverityCritical && isPresent(&p) {
				return c.newObstacle(ctx, &p)
			}
		}
		if isCurrent {
			return nil
		}
		return c.checkStaysOnline(&status)
	})

	// No waiting helps with an old agent, so another host's obstacle must not hide it.
	if i := slices.IndexFunc(errs, func(err error) bool { return errors.Is(err, api.ErrUnsupportedRelease) }); i >= 0 {
		return errs[i]
	}

	return cmp.Or(errs...)
}

// checkStaysOnline returns why a peer cannot be relied on while another host is offline. The agents' check of the
// quorum knows both facts too, but only by gossip.
func (c *Conductor) checkStaysOnline(peer *api.Status) error {
	if err := checkNoRebootPending(peer); err != nil {
		return fmt.Errorf("%w: wait for it, or cancel it there", err)
	}
	if peer.Drain.Quorum.LacksArbiter {
		obstacle := api.ShutdownObstacle{ID: finding.ID(finding.QuorumOutage), Cause: api.NeededByQuorum, Risk: api.ShutdownHarmful,
			Text: peer.HostName + " does not get the QDevice's vote", Remedy: "repair corosync-qdevice there"}
		if peer.Drain.Quorum.IsHarmless {
			obstacle.Risk = api.ShutdownDegraded
		}
		return c.enforceVerdict(api.ShutdownVerdict{Obstacles: []api.ShutdownObstacle{obstacle}})
	}
	return nil
}

func describeProblem(p *api.HealthProblem) error {
	return fmt.Errorf("%s %s: %s (%s; a silenced problem does not block)", p.Severity, p.Code, p.Summary(), cmp.Or(p.Remedy, "see `headroom health`"))
}

func describeOtherDrain(host string, d *api.Drain) error {
	remedy := fmt.Sprintf("end that with `headroom undrain --return --on %[1]s`, or add --skip %[1]s", shell.Quote(host))
	if strings.HasPrefix(d.Reason, reasonPrefix) {
		remedy = "continue that run on the machine that began it; or, once its command has ended, " + remedy
	}
	return fmt.Errorf("%s has another drain (%s): %s", host, cmp.Or(d.Reason, "no reason given"), remedy)
}

func (c *Conductor) checkHealth(ctx context.Context, hosts []api.Member) error {
	health, err := c.Client.Health(ctx)
	if err != nil {
		return fmt.Errorf("read the cluster's health: %w", err)
	}
	if health.CheckedAt.IsZero() {
		return unsettledError{errors.New("the cluster's health has not been checked yet")}
	}
	for _, p := range health.Problems {
		switch {
		case slices.Contains(c.Skipped, p.Host):
		case p.Code == string(api.CauseEarlierRelease) && p.ClearSince.IsZero(): // no waiting or silence helps
			return fmt.Errorf("the agent of %s %w: %s", p.Host, api.ErrUnsupportedRelease, api.UpgradeRemedy)
		case c.record.isBlockedBy(&p):
			return c.newObstacle(ctx, &p)
		}
	}
	for _, m := range hosts {
		if slices.Contains(health.Unchecked, m.Name) {
			return unsettledError{fmt.Errorf("the health of %s is not known", m.Name)}
		}
	}
	return nil
}

// newObstacle returns an unsettledError if a host answers that gossip or a copy of the cluster's health still calls unreachable.
func (c *Conductor) newObstacle(ctx context.Context, p *api.HealthProblem) error {
	obstacle := describeProblem(p)
	if p.Code != "host_unreachable" {
		return obstacle
	}

	if _, err := c.clientOf(p.Host).Status(ctx); err != nil {
		return obstacle
	}
	return unsettledError{obstacle}
}

// checkHost returns why a host cannot be maintained by this run at all.
func (c *Conductor) checkHost(h *HostRecord, status *api.Status) error {
	d := &status.Drain
	switch {
	case c.Reboots && c.IsLocal != nil && c.IsLocal(status):
		return newStop(Blocked, "%s conducts this run, and must not reboot: use another machine, or add --skip %s", h.Name, shell.Quote(h.Name))
	case d.EmptyBy != nil || d.Draining && !d.ForSleep && !c.record.ownsDrain(d):
		return newStop(Blocked, "%v", describeOtherDrain(h.Name, d))
	}
	return nil
}
