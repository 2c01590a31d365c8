package state

import (
	"cmp"
	"fmt"

	"headroom/agent/config"
	"headroom/agent/platform"
	"headroom/planner"
)

// settings are the configuration that holds now, and the planner's policy that follows
// from it. They are never changed, only replaced as a whole.
type settings struct {
	config config.Config
	policy planner.Policy
}

// portShare is the share of a port's speed that a copy is assumed to reach.
const portShare = 0.9

// newSettings returns the settings of a host whose migration link carries portSpeed bytes/s; 0: not known. Until a
// copy has measured a link, its speed is the configured one, or else that of the port.
func newSettings(c config.Config, portSpeed float64) (*settings, error) {
	p, err := policyOf(c)
	if portSpeed > 0 && p.Bandwidth == planner.DefaultPolicy().Bandwidth {
		p.Bandwidth = planner.BytesPerSecond(portShare * portSpeed)
	}

	if limit := c.Migration.Bandwidth; limit > 0 {
		p.BandwidthLimit = planner.BytesPerSecond(limit)
		p.Bandwidth = min(p.Bandwidth, p.BandwidthLimit)
	}

	return &settings{config: c, policy: p}, err
}

// Config returns the configuration that holds now. Do not change it, and do not keep it.
func (h *Host) Config() *config.Config { return &h.settings.Load().config }

// Policy returns the planner's policy that holds now. Do not keep it.
func (h *Host) Policy() planner.Policy {
	s := h.settings.Load()
	p := s.policy
	if h.connection.IsManaged {
		p = managedPolicy(s, h.Info())
	}

	p.Mode = h.findSetMode(s)
	if h.whyAdviseOnly() != "" {
		p.Mode = planner.ModeAdvise
	}

	if balancer := h.Info().Balancer; balancer != nil {
		p.Strategy, p.OtherBalancer = planner.StrategyRelieve, balancer.Name
	}

	return p
}

// Reload takes over the settings of next that can change while the agent runs, and logs
// which others wait for a restart. If there is an error, the old settings stay. Call it
// from one goroutine.
func (h *Host) Reload(next config.Config) error {
	c := *h.Config()
	changed, waiting := c.Reload(next)
	s, err := newSettings(c, h.opts.FindLinkSpeed())
	if err != nil {
		return err
	}

	h.settings.Store(s)
	h.dropOutdatedMode()
	h.opts.Logger.Info("configuration reloaded", "changed", changed)
	if len(waiting) > 0 {
		h.opts.Logger.Warn("some changed settings need a restart of the agent; until then the old values apply",
			"settings", waiting)
	}

	return nil
}

// drainConcurrency is how many migrations of a drain or a relief may run at once, unless the operator sets a limit.
const drainConcurrency = 4

// policyOf returns the planner's policy for a configuration. To add a planner setting,
// add it to config.Planner and planner.Policy, and copy it here.
func policyOf(c config.Config) (planner.Policy, error) {
	pl := c.Planner
	p := planner.Policy{
		Mode:                  planner.Mode(c.Agent.Mode),
		MovePrice:             planner.CoreSeconds(pl.MovePrice),
		AutoConverge:          c.Migration.AutoConverge,
		Strategy:              planner.Strategy(pl.Strategy),
		AwakePrice:            planner.CoreSeconds(pl.AwakePrice),
		WaivesFailover:        pl.WaivesFailover,
		High:                  pl.High,
		Low:                   pl.Low,
		GainFactor:            pl.GainFactor,
		MinGain:               planner.CoreSeconds(pl.MinGain),
		MinGainShare:          pl.MinGainShare,
		ContentionProbability: pl.ContentionProbability,
		SlotProbability:       c.Slots.Probability,

		Cooldown:    pl.Cooldown.Duration,
		ReturnAfter: pl.ReturnAfter.Duration,
		MaxDrainOutgoing: cmp.Or(
			pl.MaxOutgoing,
			drainConcurrency,
		),
		MaxDrainIncoming: cmp.Or(pl.MaxIncoming, drainConcurrency),
		MaxOutgoing: cmp.Or(
			pl.MaxOutgoing,
			1,
		),
		MaxIncoming:    cmp.Or(pl.MaxIncoming, 1),
		MaxJitter:      pl.MaxJitter.Duration,
		RefusalBackoff: pl.RefusalBackoff.Duration,
		MaxDigestAge:   pl.MaxDigestAge.Duration,
		MaxOfferAge:    pl.MaxOfferAge.Duration,
		MaxRTT:         pl.MaxRTT.Duration,

		Bandwidth:       planner.BytesPerSecond(pl.Bandwidth),
		DirtyShare:      pl.DirtyShare,
		MaxDirtyRatio:   pl.MaxDirtyRatio,
		MaxRounds:       pl.MaxRounds,
		MaxCopyTime:     pl.MaxCopyTime.Duration,
		TargetBlackout:  c.Migration.TargetBlackout.Duration,
		BlackoutBase:    pl.BlackoutBase.Duration,
		MaxBlackout:     pl.MaxBlackout.Duration,
		MigrationCores:  planner.Cores(pl.MigrationCores),
		LinkCores:       planner.Cores(pl.LinkCores),
		PartnerCores:    planner.Cores(pl.PartnerCores),
		PreferenceCores: planner.Cores(pl.PreferenceCores),
		RiskFailure:     pl.RiskFailure,
		MaxConsidered:   pl.MaxConsidered,
		MaxRefused:      pl.MaxRefused,
	}
	for _, key := range c.BindingLimits() {
		p.Binding = append(p.Binding, planner.Limit(key))
	}

	for _, s := range c.Slots.Classes {
		p.SlotClasses = append(
			p.SlotClasses,
			planner.SlotClass{Name: s.Name, VCPU: planner.Cores(s.VCPU), Memory: planner.MiB(s.MemoryMiB)},
		)
	}

	var errQuiet, errBalanceQuiet error
	p.Quiet, errQuiet = parseQuietHours(pl.QuietHours)
	p.BalanceQuiet, errBalanceQuiet = parseQuietHours(pl.BalanceQuietHours)
	if err := cmp.Or(errQuiet, errBalanceQuiet, p.Validate()); err != nil {
		return p, fmt.Errorf("planner settings: %w", err)
	}

	return p, nil
}

func parseQuietHours(periods []string) (hours []planner.QuietHours, _ error) {
	for _, text := range periods {
		q, err := config.ParseQuietHours(text)
		if err != nil {
			return nil, err
		}

		hours = append(hours, planner.QuietHours(q))
	}

	return hours, nil
}

// throttledDirtyRatio is Policy.MaxDirtyRatio under a manager: QEMU slows a VM down that writes more than half of what is sent.
const throttledDirtyRatio = 0.5

// managedPolicy returns the policy for the copies of a manager. They have auto-converge, and use neither the ports of
// the VMs nor migration.bandwidth_bytes_per_s.
func managedPolicy(s *settings, info *platform.HostInfo) planner.Policy {
	p := s.policy
	p.AutoConverge, p.MaxDirtyRatio = true, min(p.MaxDirtyRatio, throttledDirtyRatio)
	p.Bandwidth = planner.BytesPerSecond(s.config.Planner.Bandwidth)
	if info.CopySpeed > 0 && p.Bandwidth == planner.DefaultPolicy().Bandwidth {
		p.Bandwidth = planner.BytesPerSecond(portShare * info.CopySpeed)
	}

	p.BandwidthLimit = planner.BytesPerSecond(info.CopyLimit)
	if p.BandwidthLimit > 0 {
		p.Bandwidth = min(p.Bandwidth, p.BandwidthLimit)
	}

	return p
}
