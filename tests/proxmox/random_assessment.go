package proxmox

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"headroom/agent"
	"headroom/agent/api"
	"headroom/tests/proxmox/judge"
)

// Comparison has the N+1 verdicts of installed agents and of an assessment on one random cluster.
type Comparison struct {
	Version int
	Storage judge.Storage
	// Nodes counts the verdicts, and Tolerated those that the agents call OK.
	Nodes, Tolerated int
	// The assessment denies Cautious of the agents' OKs, and gives Hopeful that they deny. The judge refutes Wrong of its OKs.
	Cautious, Hopeful, Wrong int
	// IsEqual means the same headline, and the same verdict for each node.
	IsEqual bool
	// NamesDoubt means that the assessment calls its verdict uncertain.
	NamesDoubt bool
}

// CompareAssessment draws the cluster of PlayRandom, and adds a random CPU load and the cache of ZFS. The agents may
// migrate, and the assessment's token only reads.
func CompareAssessment(t *testing.T, seed uint64) (out Comparison) {
	random := rand.New(rand.NewPCG(seed, 0))
	j := judge.New(judge.Draw(random))
	simulate(t, j.Nodes, func(s *simulation) {
		s.buildSite(j.Site)
		s.change(func() { s.addHardware(j.Site, random) })
		s.startAgents()
		installed, err := s.operator.Capacity(s.ctx, api.CapacityQuery{})
		if err != nil {
			t.Fatal(err)
		}
		s.change(func() { s.rights, s.rrdAge = auditorRights, 8*24*time.Hour }) // a shorter history makes each verdict uncertain
		assessed, err := s.assessWithoutAgents(s.ctx, 0)
		if err != nil || len(assessed.Capacity.Hosts) != len(j.Nodes) || len(installed.Hosts) != len(j.Nodes) {
			t.Fatalf("%v; missing: %v and %v", err, assessed.Capacity.Silent, installed.Silent)
		}
		if out = compareVerdicts(j, &installed, &assessed); !out.IsEqual {
			t.Logf("agents: %+v\nassessment: %+v", installed.Hosts, assessed.Capacity.Hosts)
		}
	})
	return out
}

func (s *simulation) addHardware(site *judge.Site, random *rand.Rand) {
	highest := []float64{calmCPU, 0.2, 0.4}[random.IntN(3)]
	for _, g := range s.listAll() {
		g.meanCPU = calmCPU + random.Float64()*(highest-calmCPU)
	}
	for _, n := range site.Nodes {
		h := hardware{cores: judge.NodeCores, threads: judge.NodeCores, memoryMiB: n.MemoryMiB}
		if site.Storage == judge.ZFS {
			h.zfsCacheMiB = n.MemoryMiB / 10 // the installer's limit
		}
		s.hardware[n.Name] = h
		s.hosts[n.Name].kernel.zfsCacheMiB = h.zfsCacheMiB
	}
}

func (c *Cluster) assessWithoutAgents(ctx context.Context, reportPeriod time.Duration) (api.AssessResult, error) {
	return agent.AssessProxmox(ctx, api.AssessRequest{AssessAccess: c.newAssessAccess(), ReportPeriod: reportPeriod, NoteProgress: func(string) {}})
}

func (c *Cluster) newAssessAccess() api.AssessAccess {
	return api.AssessAccess{URL: c.nodes[0], Token: token, Transport: directTransport{c.newHandler(c.nodes[0])}}
}

func compareVerdicts(j *judge.Judge, installed *api.Capacity, assessed *api.AssessResult) Comparison {
	out := Comparison{Version: j.Version, Storage: j.Storage, Nodes: len(j.Nodes)}
	for i, loss := range assessed.Capacity.Hosts {
		isTolerated := installed.Hosts[i].Fits
		out.Tolerated += toNumber(isTolerated)
		out.Cautious += toNumber(isTolerated && !loss.Fits)
		out.Hopeful += toNumber(!isTolerated && loss.Fits)
		out.Wrong += toNumber(loss.Fits && !j.CanRestart(loss.Name))
	}
	out.IsEqual = out.Cautious+out.Hopeful == 0 && installed.Summary() == assessed.Capacity.Summary()
	out.NamesDoubt = slices.ContainsFunc(assessed.Findings.Unknowns, func(u api.AssessUnknown) bool { return u.AffectsFailover })
	return out
}
