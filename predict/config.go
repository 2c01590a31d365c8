package predict

import (
	"fmt"
	"time"
)

const (
	defaultHorizon    = 12
	defaultWarmup     = 20
	maxHorizon        = 288            // steps
	maxPerStep        = 120            // samples in a step
	maxHorizonSamples = 4096           // samples in the horizon
	maxStep           = 24 * time.Hour // longest step
	maxSeason         = 32 * 24 * time.Hour
	maxDemand         = 1e30 // larger values are broken readings
)

// Config says what a Forecaster observes and what it forecasts.
type Config struct {
	// Interval is the time between two calls of Observe. Default: Step.
	Interval time.Duration
	// Step is the length of one forecast step. It is a multiple of Interval, at most 120
	// times as long.
	Step time.Duration
	// Horizon is the number of steps to forecast, 1 to 288. Default: 12.
	Horizon int
	// Warmup is the number of samples that a forecast needs to be Ready, 3 to 10000.
	// Default: 20.
	Warmup int
	// MaxGap is how many samples in a row may be missing before the forecast is no longer
	// Ready. Default: one step, at least 5 samples.
	MaxGap int
	// Season is the length of a pattern that repeats, usually a day. It switches on the
	// members seasonal and, with at most 2016 samples in a season, similar-day. It is a
	// multiple of Interval, at most 32 days. 0 is off.
	Season time.Duration
	// LSTM switches on the recurrent network. It costs about as much as all other members
	// together.
	LSTM bool
	// Level is the demand above which HotSpots reports "exceed", in the unit of the
	// series. 0 is off.
	Level float64
	// HotSpots reports "exceed" when the 0.9 quantile of the peak was above Level in
	// ExceedOf of the last ExceedWithin steps. Default: 3 of 5.
	ExceedOf, ExceedWithin int
}

// NextDayInterval is the time between two samples of a forecaster with the configuration
// NextDay, and NextDayStep the length of its steps.
const (
	NextDayInterval = 5 * time.Minute
	NextDayStep     = 15 * time.Minute
)

// NextDay returns the configuration that forecasts the next day of a series, with its daily
// pattern, from samples of five minutes. It needs a day of samples.
func NextDay() Config {
	const day = 24 * time.Hour
	return Config{Interval: NextDayInterval, Step: NextDayStep, Horizon: int(day / NextDayStep), Warmup: int(day / NextDayInterval), Season: day, LSTM: true}
}

// withDefaults fills in the defaults and checks the bounds.
func (c Config) withDefaults() (Config, error) {
	if c.Interval == 0 {
		c.Interval = c.Step
	}
	c.Horizon = orDefault(c.Horizon, defaultHorizon)
	c.Warmup = orDefault(c.Warmup, defaultWarmup)
	c.ExceedOf = orDefault(c.ExceedOf, 3)
	c.ExceedWithin = orDefault(c.ExceedWithin, 5)
	switch {
	case c.Step <= 0 || c.Step > maxStep:
		return c, fmt.Errorf("predict: step of %v is not within 0 and %v: set Config.Step", c.Step, maxStep)
	case c.Interval < 0 || c.Step%c.Interval != 0:
		return c, fmt.Errorf("predict: step of %v is not a multiple of the sampling interval of %v", c.Step, c.Interval)
	case c.perStep() > maxPerStep:
		return c, fmt.Errorf("predict: %d samples in a step, at most %d: use a longer sampling interval", c.perStep(), maxPerStep)
	case c.Horizon < 1 || c.Horizon > maxHorizon:
		return c, fmt.Errorf("predict: horizon of %d steps is not within 1 and %d", c.Horizon, maxHorizon)
	case c.horizonSamples() > maxHorizonSamples:
		return c, fmt.Errorf("predict: horizon of %d samples, at most %d: use a longer sampling interval or fewer steps", c.horizonSamples(), maxHorizonSamples)
	case c.Warmup < 3 || c.Warmup > 10000:
		return c, fmt.Errorf("predict: warm-up of %d samples is not within 3 and 10000", c.Warmup)
	case c.MaxGap < 0 || c.MaxGap > 1<<20:
		return c, fmt.Errorf("predict: gap of %d samples is not within 0 and %d", c.MaxGap, 1<<20)
	case c.Season < 0 || c.Season > maxSeason || c.Season%c.Interval != 0 || c.Season > 0 && c.Season < 4*c.Step:
		return c, fmt.Errorf("predict: season of %v is not within 4 steps and %v, or not a multiple of the sampling interval", c.Season, maxSeason)
	case !(c.Level >= 0 && c.Level <= maxDemand):
		return c, fmt.Errorf("predict: level %g is not within 0 and %g", c.Level, maxDemand)
	case c.ExceedOf < 1 || c.ExceedOf > c.ExceedWithin || c.ExceedWithin > 64:
		return c, fmt.Errorf("predict: exceed %d of %d: want 1 <= of <= within <= 64", c.ExceedOf, c.ExceedWithin)
	}
	c.MaxGap = orDefault(c.MaxGap, max(5, c.perStep()))
	return c, nil
}

func (c Config) perStep() int { return int(c.Step / c.Interval) }

// coversSeason says whether forecasts reach over a whole season. Then it is the pattern
// that tells what comes, and not a climb or a new level that begins now.
func (c Config) coversSeason() bool {
	return c.Season > 0 && c.Step*time.Duration(c.Horizon) >= c.Season
}

// horizonSamples returns the number of samples in the horizon.
func (c Config) horizonSamples() int { return c.Horizon * c.perStep() }

func orDefault(v, byDefault int) int {
	if v == 0 {
		return byDefault
	}
	return v
}
