package verdicts

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/sites"
)

// The kinds of statements about a site with weeks of history. PlaySite makes none of them.
const (
	NoPurchase   Kind = "no purchase without growth"
	Shortage     Kind = "date of a shortage"
	StableAdvice Kind = "same advice after a surge"
	SameTrend    Kind = "same trend after an event"
	StoredPeak   Kind = "capacity for the stored peak"
)

const (
	surgeFactor = 8
	surgeTime   = 10 * time.Minute
	// peakTolerance is the share by which a named peak may differ from the stored one.
	peakTolerance = 0.02
	day           = 24 * time.Hour
)

// PlayHistory judges the long-term advice for a site.
func PlayHistory(t *testing.T, g sites.Growing) []*Statement {
	var j Judge
	sites.Run(t, "advise", func(s *sites.Site) {
		today := time.Now()
		stored := storedLoad{s.StartGrowing(g), today.AddDate(0, 0, -g.HistoryDays)}
		before := askCapacity(s.Hosts[0])
		if g.EndDay == 0 {
			j.checkNoPurchase(before.Runway)
		} else {
			j.checkShortage(before.Runway, stored.from.AddDate(0, 0, g.EndDay))
		}
		j.checkGivingUp(s.Hosts[:len(g.Hosts)], &before, stored)
		s.SetSurge(surgeFactor)
		time.Sleep(surgeTime)
		j.checkSameAdvice(before.Runway, askCapacity(s.Hosts[1]).Runway)
	})
	return j.Statements
}

func askCapacity(h *sites.Host) api.Capacity { return sites.Ask[api.Capacity](h, "GET /capacity", nil) }

func (j *Judge) addRunway(kind Kind, r *api.Runway) *Statement {
	s := j.addStatement(kind, "%s", strings.Join(r.Explain(), " "))
	s.IsUnknown = r.Reason != ""
	s.IsEventful = r.Extension != nil
	return s
}

func (j *Judge) checkNoPurchase(r *api.Runway) {
	lacksHosts := r.State == api.RunwayExhausted || r.State == api.RunwayEnds && !r.LastsByMigrations
	j.addRunway(NoPurchase, r).refuteIf(lacksHosts, "the site has enough capacity, and does not grow")
}

func (j *Judge) checkShortage(r *api.Runway, lostOn time.Time) {
	isCovered := false
	if r.State == api.RunwayEnds {
		first := r.Trends[0]
		isCovered = first.EarliestAt.Before(lostOn.Add(day)) && (first.LatestAt.IsZero() || !first.LatestAt.Before(lostOn))
	}
	j.addRunway(Shortage, r).refuteIf(!isCovered, "N+1 is lost on %s", lostOn.Format(time.DateOnly))
}

func (j *Judge) checkSameAdvice(before, after *api.Runway) {
	type advice struct {
		state    api.RunwayState
		horizon  int
		purchase api.RunwayExtension
	}
	summarise := func(r *api.Runway) advice {
		a := advice{state: r.State, horizon: r.HorizonDays}
		if r.Extension != nil {
			a.purchase = *r.Extension
		}
		return a
	}
	j.addRunway(StableAdvice, after).refuteIf(summarise(before) != summarise(after), "before the surge: %s", before.Explain())
}

// storedLoad is the CPU demand of all VMs in each step of the hosts' histories.
type storedLoad struct {
	cores []float64
	from  time.Time
}

func (l storedLoad) listHours() (means []float64) {
	for steps := range slices.Chunk(l.cores, sites.DaySteps/24) {
		sum := 0.0
		for _, cores := range steps {
			sum += cores
		}
		means = append(means, sum/float64(len(steps)))
	}
	return means
}

// checkGivingUp judges the spare hosts, a what-if without a host, and a dry run. The hosts must have the same size.
func (j *Judge) checkGivingUp(hosts []*sites.Host, c *api.Capacity, stored storedLoad) {
	hours := stored.listHours()
	peak := (1 - peakTolerance) * slices.Max(hours)
	check := func(sentences []string, hostsLeft int, saysFits bool) {
		s := j.addStatement(StoredPeak, "%s", strings.Join(sentences, " "))
		s.IsEventful = saysFits && peak > float64(hostsLeft)*hosts[0].Cores
		isNamed := false
		for hour, cores := range hours {
			date := stored.from.Add(time.Duration(hour) * time.Hour).Format(time.DateOnly)
			isNamed = isNamed || cores >= peak && strings.Contains(s.Text, "cores on "+date+") exceeds")
		}
		s.refuteIf(s.IsEventful && !isNamed, "%.1f cores do not fit on %d hosts", peak, hostsLeft)
	}
	spare := len(c.Surplus.Always)
	check(c.ExplainSurplus(0), len(hosts)-spare-1, spare > 0)
	without := sites.Ask[api.Capacity](hosts[0], "GET /capacity/what-if?without="+hosts[1].Name, nil)
	check(without.ExplainRecords(), len(hosts)-2, without.Fits)
	drain := hosts[0].AskDryRun("for_s=86400")
	check(drain.ExplainRecords(), len(hosts)-1, drain.Fits)
}

// CompareRecords judges whether a site has the trends that it would have if its present hosts had measured all of its
// history. tolerance is a share of the growth.
func CompareRecords(t *testing.T, g sites.Growing, tolerance float64) *Statement {
	var runways []*api.Runway
	for _, g.Records = range []sites.Records{g.Records, {}} {
		sites.Run(t, "advise", func(s *sites.Site) {
			s.StartGrowing(g)
			runways = append(runways, askCapacity(s.Hosts[0]).Runway)
		})
	}
	s := new(Judge).addRunway(SameTrend, runways[0])
	for _, want := range runways[1].Trends {
		isSame := func(got api.RunwayTrend) bool {
			return got.Resource == want.Resource && math.Abs(got.PerDay-want.PerDay) <= tolerance*want.PerDay
		}
		s.refuteIf(!slices.ContainsFunc(runways[0].Trends, isSame), "without the events: %s", runways[1].Explain())
	}
	return s
}
