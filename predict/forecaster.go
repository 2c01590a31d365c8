package predict

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// Forecaster forecasts one series. It must not be used by two goroutines at a time.
type Forecaster struct {
	config       Config
	series       *series
	lags         []lag
	members      []member // members[0] is naive
	scorecards   []*scorecard
	calibrations []*peakCalibration
	peakTables   *peakTables
	blend        *blend
	rise         *rise // no member if forecasts cover a season
	chosen       int

	publishedScores *scorecard
	conformal       conformal
	stepCoverage    runningMoments
	peakCoverage    runningMoments
	peakOutcome     *PeakOutcome // that the last sample completed
	shiftDetector   cusum
	hotSpots        hotSpotState

	// The forecasts of the members, and the one that Forecast returns (the published
	// one). They are those of the last whole step, or of the last sample if Forecast was
	// called since.
	memberSteps   [][]Quantiles
	memberPeaks   []Quantiles
	memberKnown   []bool
	published     []Quantiles
	publishedPeak Quantiles
	publishedOK   bool
	stale         bool
}

// New returns a Forecaster that has seen nothing yet. The error names the setting that is
// out of bounds.
func New(c Config) (*Forecaster, error) {
	c, err := c.withDefaults()
	if err != nil {
		return nil, err
	}
	s, lags := newSeries(c), scoredLags(c)
	withPeak := slices.Concat(lags, lags[len(lags)-1:])
	f := &Forecaster{config: c, series: s, lags: lags, rise: newRise(s), peakTables: newPeakTables(c.Horizon),
		publishedScores: newScorecard(withPeak), published: make([]Quantiles, c.Horizon), publishedPeak: unknownQuantiles()}
	f.members = newMembers(c, s, lags)
	f.blend = newBlend(f)
	f.members = append(f.members, f.blend)
	if !c.coversSeason() {
		f.members = append(f.members, f.rise)
	}
	for range f.members {
		f.scorecards = append(f.scorecards, newScorecard(withPeak))
		f.calibrations = append(f.calibrations, newPeakCalibration(lags[len(lags)-1]))
		f.memberSteps = append(f.memberSteps, make([]Quantiles, c.Horizon))
	}
	f.memberPeaks = make([]Quantiles, len(f.members))
	f.memberKnown = make([]bool, len(f.members))
	return f, nil
}

// newMembers returns the members that the blend combines, naive first.
func newMembers(c Config, s *series, lags []lag) []member {
	members := []member{newNaive(s, lags), newDecayingHistogram(s)}
	if !c.coversSeason() { // over a season the others only add to the loss
		members = []member{newNaive(s, lags), newSES(s, lags), newHolt(s, lags),
			newDecayingHistogram(s), newTheta(s, lags), newAR(s, lags), newARIMA(c, s, lags)}
	}
	var days *similarDay
	if c.Season > 0 && c.Season/c.Interval <= maxSimilarSamples {
		days = newSimilarDay(c, s)
		members = append(members, days)
	}
	if c.Season > 0 && (days == nil || !c.coversSeason()) {
		members = append(members, newSeasonal(c, s, lags))
	}
	if c.LSTM {
		members = append(members, newLSTM(s, lags, days))
	}
	return members
}

// Config returns the configuration with its defaults filled in.
func (f *Forecaster) Config() Config { return f.config }

// Observe takes the next sample, one for each Config.Interval, in any unit. NaN is a
// missing sample. A value that is negative, infinite or above 1e30 is a broken reading
// and counts as missing.
func (f *Forecaster) Observe(x float64) {
	if !(x >= 0 && x <= maxDemand) {
		x = math.NaN()
	} else if x < 1/maxDemand {
		x = 0 // its square is 0
	}
	f.series.addSample(x)
	f.peakOutcome = nil
	whole := f.series.atStepEnd()
	if whole {
		f.scoreDueForecasts()
	}
	for _, m := range f.members {
		m.Observe(x)
	}
	if whole {
		f.storeForecasts()
		f.chooseMember()
	}
	f.detectShift(x)
	f.stale = true
	if whole {
		f.combineForecasts()
		f.publishedScores.storeForecast(f.series.t, f.published, f.publishedPeak, f.publishedOK)
		f.hotSpots.recordExceedance(f.config, f.publishedPeak)
		f.stale = false
	}
}

// storeForecasts keeps every member's forecast until the outcome is known.
func (f *Forecaster) storeForecasts() {
	t, peak := f.series.t, f.series.recentPeak()
	for i := range f.members {
		f.calibrations[i].addPeak(t, peak)
		f.calibrations[i].storeMedian(t, f.updateMember(i))
		f.scorecards[i].storeForecast(t, f.memberSteps[i], f.memberPeaks[i], f.memberKnown[i])
	}
}

// updateForecast makes the published forecast that of the last sample. Members that are
// switched off take no part in it; they forecast only at the end of each step.
func (f *Forecaster) updateForecast() {
	if !f.stale {
		return
	}
	for i := range f.members {
		if i == 0 || i == f.chosen || !f.scorecards[i].off {
			f.updateMember(i)
		}
	}
	f.combineForecasts()
	f.stale = false
}

// updateMember takes the present forecast of member i. It returns the highest median of
// the steps, NaN when there is no forecast.
func (f *Forecaster) updateMember(i int) (top float64) {
	f.memberKnown[i] = f.members[i].Forecast(f.config.Horizon, f.memberSteps[i])
	if !f.memberKnown[i] {
		f.memberPeaks[i] = unknownQuantiles()
		return math.NaN()
	}
	f.memberPeaks[i] = f.memberPeak(i)
	return highestMedian(f.memberSteps[i])
}

func (f *Forecaster) memberPeak(i int) (q Quantiles) {
	if p, ok := f.members[i].(peakForecaster); ok && p.forecastPeak(&q) {
		return q
	}
	return f.calibrations[i].peakQuantiles(f.memberSteps[i], f.peakTables)
}

// scoreDueForecasts scores every forecast whose outcome became known with the last
// sample.
func (f *Forecaster) scoreDueForecasts() {
	t := f.series.t
	fade := math.Exp2(-1 / float64(scoreHalfLife*f.config.Horizon))
	for _, c := range f.scorecards {
		c.discountAll(fade)
	}
	f.publishedScores.discountAll(fade)
	for a := range f.publishedScores.lags {
		var base, q Quantiles
		if !f.scorecards[0].readDueForecast(a, t, &base) {
			continue
		}
		y, what := f.series.stepMean(0), forSteps
		if a == len(f.lags) {
			y, what = f.series.recentPeak(), forPeak
		}
		if math.IsNaN(y) {
			continue
		}
		naive, weight := pinballLoss(&base, y), float64(f.publishedScores.lags[a].stride)
		for _, c := range f.scorecards {
			if c.readDueForecast(a, t, &q) {
				c.addLoss(pinballLoss(&q, y), naive, weight)
				c.addLevelLosses(what, &q, &base, y, weight)
			}
		}
		if f.publishedScores.readDueForecast(a, t, &q) {
			f.publishedScores.addLoss(pinballLoss(&q, y), naive, weight)
			f.updateCoverage(a, &q, y)
		}
	}
	for _, c := range f.scorecards[1:] {
		c.updateEnabled()
	}
}

// scoreHalfLife is the half-life of scores, in horizons.
const scoreHalfLife = 8

// updateCoverage learns from outcome y of the published forecast q at scored horizon a.
func (f *Forecaster) updateCoverage(a int, q *Quantiles, y float64) {
	l := f.publishedScores.lags[a]
	what := forSteps
	if a == len(f.lags) {
		what = forPeak
	}
	f.conformal.adjustShifts(what, q, y, l.outcomeWeight())
	covered := 0.0
	if y <= q[3] {
		covered = 1
	}
	if what == forPeak {
		f.peakCoverage.add(covered, coverageMemory)
		f.peakOutcome = &PeakOutcome{Forecast: *q, Peak: y}
		return
	}
	f.stepCoverage.add(covered, coverageMemory)
}

// PeakOutcome is a forecast of the peak over a whole horizon, and the peak that came.
type PeakOutcome struct {
	Forecast Quantiles
	Peak     float64
}

// PeakOutcome returns the forecast whose outcome became known with the last sample, or nil.
func (f *Forecaster) PeakOutcome() *PeakOutcome { return f.peakOutcome }

// coverageMemory is the number of outcomes over which the coverage is averaged.
const coverageMemory = 500

// chooseMember takes the blend, unless that loses clearly to naive. Then it takes naive
// until the blend has recovered.
func (f *Forecaster) chooseMember() {
	b := f.blendIndex()
	r := f.scorecards[b].lossRatio()
	switch {
	case !f.memberKnown[b] || r > leaveBlend:
		f.chosen = 0
	case !(r >= backToBlend):
		f.chosen = b
	}
}

const (
	leaveBlend  = 1.3 // loss of the blend over naive's
	backToBlend = 1.05
)

// combineForecasts makes the published forecast from that of the chosen member. It
// calibrates the quantiles and raises them where demand climbs now. The medians of the
// steps stay as they are: coverage does not depend on them, and a climb is no more likely
// to go on than to end.
func (f *Forecaster) combineForecasts() {
	f.publishedOK = f.memberKnown[f.chosen]
	if !f.publishedOK {
		f.publishedPeak = unknownQuantiles()
		return
	}
	copy(f.published, f.memberSteps[f.chosen])
	f.publishedPeak = f.memberPeaks[f.chosen]
	if !f.config.coversSeason() {
		for h := range f.published {
			f.conformal.applyShifts(forSteps, &f.published[h])
		}
		f.conformal.applyShifts(forPeak, &f.publishedPeak)
	}
	if r := f.riseIndex(); f.rises(r) {
		for h := range f.published {
			median := f.published[h][0]
			f.published[h].raiseTo(&f.memberSteps[r][h])
			f.published[h][0] = median
		}
		f.publishedPeak.raiseTo(&f.memberPeaks[r])
	}
	for h := range f.published {
		f.publishedPeak.raiseTo(&f.published[h])
	}
}

// blendIndex returns the place of the blend. It comes after the members that it combines.
func (f *Forecaster) blendIndex() int { return f.blend.blended }

// riseIndex returns the place of the rise, or -1.
func (f *Forecaster) riseIndex() int { return slices.Index(f.members, member(f.rise)) }

// rises says whether member r, the rise, sees one that counts.
func (f *Forecaster) rises(r int) bool { return r >= 0 && f.memberKnown[r] && !f.scorecards[r].off }

// Forecast returns the present forecast. The caller may keep it: it shares no memory with
// the Forecaster.
func (f *Forecaster) Forecast() Forecast {
	out := f.ForecastWithoutMembers()
	shares := f.memberWeights()
	out.Members = make([]MemberStatus, len(f.members))
	for i, m := range f.members {
		out.Members[i] = f.memberStatus(i, m.Name(), shares[i])
	}
	return out
}

// ForecastWithoutMembers is Forecast without Members, which take most of its time.
func (f *Forecaster) ForecastWithoutMembers() Forecast {
	f.updateForecast()
	out := Forecast{Step: f.config.Step, Peak: f.publishedPeak, Method: f.methodName(),
		Skill: 1 - f.publishedScores.lossRatio(), Coverage: math.NaN(), PeakCoverage: math.NaN(),
		Observed: int(f.series.observed), Missing: int(f.series.missing)}
	if math.IsInf(out.Skill, 0) {
		out.Skill = math.NaN()
	}
	if f.publishedOK {
		out.Steps = slices.Clone(f.published)
	}
	if f.rises(f.riseIndex()) {
		out.Rise = f.rise.steadyClimb(float64(f.series.perStep * f.series.horizon))
	}
	if f.stepCoverage.n >= minCovered {
		out.Coverage = f.stepCoverage.mean
	}
	if f.peakCoverage.n >= minCovered {
		out.PeakCoverage = f.peakCoverage.mean
	}
	out.Why = f.notReadyReason()
	out.Ready = out.Why == ""
	return out
}

// minCovered is the number of outcomes that must be known before a coverage is shown.
const minCovered = 10

func (f *Forecaster) methodName() string {
	name := f.members[f.chosen].Name()
	if f.rises(f.riseIndex()) {
		name += "+rise"
	}
	return name
}

// notReadyReason says why the forecast must not be acted on. It is empty when the
// forecast is ready.
func (f *Forecaster) notReadyReason() string {
	s := f.series
	switch {
	case s.observed < int64(f.config.Warmup):
		return fmt.Sprintf("warming up: %d of %d samples seen", s.observed, f.config.Warmup)
	case s.gap > f.config.MaxGap:
		return fmt.Sprintf("no sample for %v", time.Duration(s.gap)*f.config.Interval)
	case !f.publishedOK:
		return "no step is complete yet"
	}
	return ""
}

func (f *Forecaster) memberStatus(i int, name string, share float64) MemberStatus {
	c := f.scorecards[i]
	st := MemberStatus{Name: name, Loss: math.NaN(), Ratio: c.lossRatio(), Weight: share, Off: c.off}
	if c.weight >= minScored {
		st.Loss = c.loss / c.weight
	}
	switch {
	case c.off && st.Ratio < 1:
		st.Why = fmt.Sprintf("was less accurate than naive, and is not clearly better yet: its trailing loss is %.3g times naive's", st.Ratio)
	case c.off:
		st.Why = fmt.Sprintf("loses to naive at every level: its trailing loss is %.3g times naive's", st.Ratio)
	case !f.memberKnown[i]:
		st.Why = "has no forecast now"
	}
	return st
}

// memberWeights returns the weights of the members in the present forecast.
func (f *Forecaster) memberWeights() (out [maxMembers]float64) {
	if !f.publishedOK {
		return out
	}
	if b, ok := f.members[f.chosen].(*blend); ok {
		return b.meanWeights()
	}
	out[f.chosen] = 1
	return out
}
