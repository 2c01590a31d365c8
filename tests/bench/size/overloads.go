package main

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"headroom/tests/bench/report"
	"headroom/tests/bench/runner"
	"headroom/tests/sites"
)

const (
	partOneHost   = "one-host"
	partFourHosts = "four-hosts"
	partYoung     = "young"

	seeds        = 3
	denseVMs     = 100
	youngServers = 8
)

// overload is the result of one seed. That of partYoung only has Seconds and IsRelieved, which refer to the first migration.
type overload = sites.Relief

func listOverloadParts() []part {
	relieve := func(sources int) func(*sites.Site, uint64) overload {
		return func(s *sites.Site, seed uint64) overload {
			return s.PlayRelief(seed, sites.ReliefSize{Sources: sources, VMs: denseVMs})
		}
	}
	playYoung := func(s *sites.Site, seed uint64) (o overload) {
		o.Seconds, o.IsRelieved = s.PlayYoungOverload(seed, youngServers)
		return o
	}
	return []part{newOverloadPart(partOneHost, relieve(1)), newOverloadPart(partFourHosts, relieve(4)), newOverloadPart(partYoung, playYoung)}
}

func newOverloadPart(name string, play func(s *sites.Site, seed uint64) overload) part {
	return part{name, func(ctx context.Context) (out result, err error) {
		for seed := uint64(1); seed <= seeds && ctx.Err() == nil; seed++ {
			hasPassed := runner.RunTest(name, func(t *testing.T) {
				sites.Run(t, "auto", func(s *sites.Site) {
					s.UseDefaults()
					out.Overloads = append(out.Overloads, play(s, seed))
				})
			})
			if !hasPassed {
				return out, fmt.Errorf("seed %d has failed", seed)
			}
		}
		return out, ctx.Err()
	}}
}

// reportOverloads fails if the agents have not reacted to an overload.
func reportOverloads(page *report.Page, results map[string]*result, out *figures) (err error) {
	slowest := map[string]*float64{}
	var reliefRows, youngRows string
	var strays int
	for _, name := range []string{partOneHost, partFourHosts, partYoung} {
		if results[name] == nil {
			continue
		}
		slowest[name] = new(0.0)
		for i, o := range results[name].Overloads {
			if !o.IsRelieved {
				err = errors.Join(err, fmt.Errorf("%s, seed %d: no relief within %.0f s", name, i+1, o.Seconds))
			}
			*slowest[name] = max(*slowest[name], o.Seconds)
			strays = max(strays, o.StrayMoves)
			if name == partYoung {
				youngRows += fmt.Sprintf("| %d | %.0f |\n", i+1, o.Seconds)
				continue
			}
			reliefRows += fmt.Sprintf("| %s | %d | %.0f | %.0f | %d | %d | %.0f |\n",
				name, i+1, o.Seconds, o.LinkSeconds, o.Migrations, o.StrayMoves, o.LostCoreSeconds)
		}
	}
	out.OneHostReliefS, out.FourHostsReliefS, out.YoungOverloadS = slowest[partOneHost], slowest[partFourHosts], slowest[partYoung]
	if results[partFourHosts] != nil {
		out.StrayMoves = &strays
	}
	if reliefRows != "" {
		page.ShowSection("Relief", "Hosts with 100 VMs each rise to 130 % at once, beside free capacity, at 25 Gbit/s and with default settings. "+
			"Relief ends when no host is overloaded. A stray migration goes to another overloaded host.",
			"| site | seed | relief (s) | the link needs (s) | migrations | stray | lost core-seconds |\n"+
				"| --- | --: | --: | --: | --: | --: | --: |\n"+reliefRows)
	}
	if youngRows != "" {
		page.ShowSection("Young VMs", "VMs that live for 100 s keep a host at 140 %, beside an empty one.",
			"| seed | until the first migration (s) |\n| --: | --: |\n"+youngRows)
	}
	return err
}
