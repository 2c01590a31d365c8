package proxmox

import (
	"bytes"
	"fmt"
	"math"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent"
	"headroom/agent/api"
)

// assessPair assesses newPlainPair after a change. Its nodes have 8 cores with SMT, and its VMs 8 steady vCPUs.
func assessPair(t *testing.T, edit func(c *Cluster, first, second *guest)) (result api.AssessResult) {
	synctest.Test(t, func(t *testing.T) {
		c := newPlainPair()
		for _, g := range c.listAll() {
			c.hardware[g.node] = hardware{cores: 8, threads: 16, memoryMiB: 64 << 10}
			g.cores, g.meanCPU, g.peakCPU, g.dailySwing = 8, 0.05, 0.1, 0
		}
		edit(c, c.guests[100], c.guests[101])
		result = assessWith(t, c, func(*http.Request) error { return nil })
	})
	return result
}

func TestEmptyTwinTakesANodeWithSMT(t *testing.T) {
	r := assessPair(t, func(_ *Cluster, first, second *guest) {
		first.meanCPU, second.meanCPU, second.node = 0.66, 0.66, "pve1"
	})

	node := r.Report.Assessment.Balance[0]
	if !r.Capacity.Fits || math.Abs(*node.PeakCPUUse-0.66) > 0.01 || math.Abs(*node.PeakCPU-0.864) > 0.01 {
		t.Errorf("use %.2f, demand %.2f: %s", *node.PeakCPUUse, *node.PeakCPU, r.Capacity.Summary())
	}
}

func TestNodeKeepsThePeakOfAGuestThatLeft(t *testing.T) {
	r := assessPair(t, func(_ *Cluster, first, _ *guest) {
		first.meanCPU, first.formerNode, first.movedAt = 0.75, "pve2", time.Now().Add(-2*day)
	})

	if peak := *r.Report.Assessment.Balance[1].PeakCPUUse; math.Abs(peak-0.4) > 0.01 {
		t.Errorf("pve2 peaked at %.2f, want 0.4", peak)
	}
}

func TestShortStatisticsMakeTheVerdictUncertain(t *testing.T) {
	for want, edit := range map[string]func(c *Cluster, _, _ *guest){
		"repeat the assessment later": func(c *Cluster, _, _ *guest) { c.rrdAge = day },
		"lack more than a day":        func(c *Cluster, _, _ *guest) { c.rrdGap = rrdGap{time.Now().Add(-6 * day), time.Now().Add(-day)} },
		"Those on pve2 cover 8": func(c *Cluster, _, _ *guest) {
			c.hardware["pve1"] = hardware{cores: 8, threads: 16, memoryMiB: 64 << 10, joinedAt: time.Now().Add(-day)}
		},
	} {
		got := assessPair(t, edit).Findings.Unknowns
		if len(got) != 1 || !got[0].AffectsFailover || !strings.Contains(got[0].Text, want) {
			t.Errorf("%+v, want %q", got, want)
		}
	}
}

func TestRecentGapTakesNoCapacity(t *testing.T) {
	r := assessPair(t, func(c *Cluster, first, second *guest) {
		first.meanCPU, second.meanCPU = 0.5, 0.5
		c.rrdGap = rrdGap{time.Now().Add(-2 * time.Hour), time.Now().Add(-10 * time.Minute)}
	})

	if !r.Capacity.Fits || len(r.Findings.Unknowns) > 0 {
		t.Errorf("%s %+v", r.Capacity.Summary(), r.Findings.Unknowns)
	}
}

func TestCloneInheritsNoHistory(t *testing.T) {
	for status, wantSized := range map[string]int{"OK": 1, "VM is protected": 2} {
		r := assessPair(t, func(c *Cluster, first, _ *guest) {
			first.createdAt, first.reusesID, first.config["meta"] = time.Now(), true, "creation-qemu=9.2.0,ctime=1000"
			deletion := c.addTask("pve2", "qmdestroy", "root@pam", first.vmid)
			deletion.status, deletion.ended = status, time.Now()
		})

		if got := r.Report.Assessment.SizedVMs; got != wantSized {
			t.Errorf("after a deletion that ended with %q, %d VMs are sized", status, got)
		}
	}
}

func TestPageCacheIsNoLeak(t *testing.T) {
	a := assessPair(t, func(_ *Cluster, first, second *guest) {
		first.freedMiB, first.cacheMiBPerDay, second.freedMiB = 100, 100, 6<<10
	}).Report.Assessment

	unjudged := a.UnjudgedMemory
	if len(a.Growing)+len(a.Undersized) > 0 || len(unjudged) != 1 || unjudged[0].Reason != api.UnjudgedPageCache || a.Oversized[0].SuggestedMiB != 3<<10 {
		t.Errorf("%+v", a)
	}
}

func TestKSMTakesNoCapacityAndShrinksNoVM(t *testing.T) {
	for _, mergedMiB := range []int{0, 20 << 10} {
		r := assessPair(t, func(c *Cluster, _, _ *guest) {
			for _, g := range c.listAll() {
				g.memoryMiB, g.usedMiB, g.mergedMiB, g.peakCPU, g.config["balloon"] = 28<<10, 26<<10, mergedMiB, 1, 0
			}
		})

		if !r.Capacity.Fits || len(r.Report.Assessment.Oversized) > 0 {
			t.Errorf("with %d MiB merged: %s %+v", mergedMiB, r.Capacity.Summary(), r.Report.Assessment.Oversized)
		}
	}
}

func TestSizesGoBothWays(t *testing.T) {
	for age, isProvisional := range map[time.Duration]bool{8 * day: true, 0: false} {
		a := assessPair(t, func(c *Cluster, first, second *guest) {
			c.rrdAge, first.meanCPU, first.dailySwing, second.meanCPU = age, 0.6, 0.65, 0.001
		}).Report.Assessment

		if len(a.Undersized) != 1 || len(a.Idle) != 1 || a.Undersized[0].Name != "vm100" || a.Idle[0].Name != "vm101" {
			t.Fatalf("undersized %+v, idle %+v", a.Undersized, a.Idle)
		}
		if a.Undersized[0].IsProvisional != isProvisional || a.Oversized[0].IsProvisional != isProvisional {
			t.Errorf("after %v: %+v, %+v", age, a.Undersized, a.Oversized)
		}
	}
}

func TestRunwayUsesTheYearOfTheNodes(t *testing.T) {
	for _, version := range []int{8, 9} {
		for _, growth := range []float64{0, 0.04} {
			r := assessPair(t, func(c *Cluster, first, _ *guest) {
				c.version, c.rrdAge, c.monthlyGrowth, first.meanCPU, first.dailySwing = version, 0, growth, 0.4, 0.7
			}).Capacity.Runway

			cpu := r.Trends[0]
			if r.HistoryDays < 350 || math.Abs(30*cpu.PerDay/cpu.Level-growth) > growth/10 {
				t.Errorf("version %d, growth of %g: %v", version, growth, r.Explain())
			}
		}
	}
}

func TestAgentsUseTheYearOfTheNodes(t *testing.T) {
	simulate(t, equalNodes, func(s *simulation) {
		s.failOn(s.addGuest(100, "web", func(g *guest) { g.meanCPU = 0.5 }))
		s.change(func() { s.rrdAge, s.monthlyGrowth, s.hardware["h0"] = 0, 0.04, hardware{threads: 16} })
		s.startAgents()
		time.Sleep(2 * time.Minute)

		c, err := s.operator.Capacity(s.ctx, api.CapacityQuery{})
		s.failOn(err)
		if c.Runway.HistoryDays < 350 || !c.Runway.HasGrowth() {
			t.Error(c.Runway.Explain())
		}
	})
}

func TestAllRepliesTogetherHaveALimit(t *testing.T) {
	padding := bytes.Repeat([]byte(" "), 10<<20)
	for _, padded := range []string{"/config", "/rrddata"} {
		mock := Standalone{Nodes: 1, Guests: 12, Version: 9}.buildCluster().newHandler("pve1")
		pad := func(w http.ResponseWriter, r *http.Request) {
			mock.ServeHTTP(w, r)
			if strings.HasSuffix(r.URL.Path, padded) {
				_, _ = w.Write(padding) // to a buffer
			}
		}

		access := api.AssessAccess{URL: "pve1", Token: token, Transport: directTransport{http.HandlerFunc(pad)}}
		_, err := agent.AssessProxmox(t.Context(), api.AssessRequest{AssessAccess: access, NoteProgress: func(string) {}})
		if !strings.Contains(fmt.Sprint(err), "the replies together") {
			t.Errorf("%s: %v", padded, err)
		}
	}
}

// Four nodes have allocated 110 % of their memory, and use half of it. The CPU of the first is saturated.
// Each guest fits into the margin of the automatic ceiling.
func TestOvercommittedClusterIsJudgedByItsUse(t *testing.T) {
	for _, version := range []int{8, 9} {
		synctest.Test(t, func(t *testing.T) {
			c := Standalone{Nodes: 4, Guests: 56, Version: version}.buildCluster()
			c.rrdAge, c.storageGrowth = 16*day, 0
			for i, g := range c.listAll() {
				g.node, g.createdAt, g.uptime = c.nodes[i%4], time.Time{}, month
				g.memoryMiB, g.usedMiB, g.cores, g.meanCPU, g.dailySwing = 11<<10, 4<<10, 2, 0.05, 0
				if g.node == "pve1" {
					g.meanCPU = 0.55
				}
				for _, setting := range immobileSettings {
					delete(g.config, setting[0])
				}
				c.hardware[g.node] = hardware{cores: 16, threads: 16, memoryMiB: 128 << 10}
			}

			r := assessWith(t, c, func(*http.Request) error { return nil })

			runway, steps := r.Capacity.Runway, r.Report.Assessment.Plan.Steps
			hasFailover := r.Capacity.Fits || r.Capacity.HoldsAtMeasuredUse()
			if !hasFailover || runway.Extension != nil || runway.State != api.RunwayNoTrend || runway.Margin.Memory == 0 || len(steps) == 0 {
				t.Errorf("version %d: %s %v; %d migrations", version, r.Capacity.Summary(), runway.Explain(), len(steps))
			}
			if strings.Contains(fmt.Sprint(r.Findings.Unknowns), "is estimated from the peaks") != (version == 8) {
				t.Errorf("version %d: %v", version, r.Findings.Unknowns)
			}
		})
	}
}
