package planner

import (
	"cmp"
	"slices"
	"time"

	"headroom/planner/internal/risk"
)

// Limit names a setting that restrains the objective if an operator asks for it.
type Limit string

// The limits, by their names in the configuration.
const (
	LimitHigh           Limit = "high"
	LimitLow            Limit = "low"
	LimitGainFactor     Limit = "gain_factor"
	LimitMinGain        Limit = "min_gain_core_s"
	LimitMinGainShare   Limit = "min_gain_share"
	LimitCooldown       Limit = "cooldown"
	LimitReturnAfter    Limit = "return_after"
	LimitMaxJitter      Limit = "max_jitter"
	LimitMigrationCores Limit = "migration_cores"
	LimitMaxCopyTime    Limit = "max_copy_time"
)

// wishes are the limits that an operator has set beside the objective; 0: none.
type wishes struct {
	high, low, gainFactor, minGainShare float64
	minGain                             CoreSeconds
	cooldown, returnAfter, jitter       time.Duration
}

var defaultPolicy = DefaultPolicy()

// wishes returns the limits that bind.
func (p *Policy) wishes() wishes {
	d := &defaultPolicy
	return wishes{
		high:         ifBinding(p, LimitHigh, p.High, d.High),
		low:          ifBinding(p, LimitLow, p.Low, d.Low),
		gainFactor:   ifBinding(p, LimitGainFactor, p.GainFactor, d.GainFactor),
		minGain:      ifBinding(p, LimitMinGain, p.MinGain, d.MinGain),
		minGainShare: ifBinding(p, LimitMinGainShare, p.MinGainShare, d.MinGainShare),
		cooldown:     ifBinding(p, LimitCooldown, p.Cooldown, d.Cooldown),
		returnAfter:  ifBinding(p, LimitReturnAfter, p.ReturnAfter, d.ReturnAfter),
		jitter:       ifBinding(p, LimitMaxJitter, p.MaxJitter, d.MaxJitter),
	}
}

// ifBinding returns the value of a limit that is in Policy.Binding or differs from its default, and else 0.
func ifBinding[T comparable](p *Policy, l Limit, v, byDefault T) T {
	if slices.Contains(p.Binding, l) {
		return v
	}
	return unlessDefault(v, byDefault)
}

func unlessDefault[T comparable](v, byDefault T) (wish T) {
	if v != byDefault {
		return v
	}
	return wish
}

// LoadLimits returns the share of its cores from which on a host may move VMs away, and that up to
// which it takes VMs without a doubt. Unless an operator has set them, both are where risk begins.
func (p Policy) LoadLimits() (high, low float64) {
	w := p.wishes()
	return cmp.Or(w.high, risk.Begins), cmp.Or(w.low, risk.Begins)
}

// requiredGain is what a move of that cost must gain, if any move must gain least.
func (p *Policy) requiredGain(cost, least CoreSeconds) CoreSeconds {
	return max(least, cost, CoreSeconds(ifBinding(p, LimitGainFactor, p.GainFactor, defaultPolicy.GainFactor))*cost)
}
