package proxmox

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/proxmox/judge"
)

var equalNodes = []judge.Node{{Name: "h0", MemoryMiB: 64 << 10}, {Name: "h1", MemoryMiB: 64 << 10}, {Name: "h2", MemoryMiB: 64 << 10}}

// startVMsWith puts a VM on h0 for each configuration, from vm100 on, and starts the agents.
func (s *simulation) startVMsWith(configs ...object) {
	spec := &judge.Guest{Node: "h0", Cores: 2, LimitMiB: 8192, UsedMiB: 8192}
	s.change(func() { s.moreStorages = []object{cephStorage} })

	for i, config := range configs {
		s.failOn(s.addGuest(100+i, fmt.Sprint("vm", 100+i), func(g *guest) {
			configureGuest(g, spec)
			configureDisk(g, spec, judge.Ceph)
			maps.Copy(g.config, config)
		}))
	}
	s.startAgents()
}

func (s *simulation) previewFirstNode() api.DrainPlan {
	plan, err := s.clientOf("h0").PreviewDrain(s.ctx, api.DrainRequest{})
	s.failOn(err)
	return plan
}

func TestEqualNodesAcceptEachOthersVMs(t *testing.T) {
	simulate(t, equalNodes, func(s *simulation) {
		s.startVMsWith(
			object{"hugepages": "2", "numa": 1},
			object{"hugepages": "any", "numa": 1},
			object{"affinity": "0-1"},
			object{"numa0": "cpus=0-1,hostnodes=0,policy=bind", "numa": 1},
			object{"cpu": "host", "sockets": 2},
			object{"cpu": "EPYC-Rome"},
		)

		if plan := s.previewFirstNode(); !plan.Fits {
			t.Errorf("%+v", plan.Moves)
		}
	})
}

func TestMissingPinnedCPURefuses(t *testing.T) {
	simulate(t, equalNodes, func(s *simulation) {
		s.startVMsWith(object{"affinity": "500"})

		if plan := s.previewFirstNode(); plan.Fits || !strings.Contains(fmt.Sprint(plan.Moves), "pinned to CPU 500") {
			t.Errorf("%+v", plan.Moves)
		}
	})
}

func TestPrintedAcceptanceLetsOneVMLeave(t *testing.T) {
	simulate(t, equalNodes, func(s *simulation) {
		s.startVMsWith(object{"args": "-drive file=/mnt/a"}, object{"args": "-drive file=/mnt/a"})

		refusals := fmt.Sprint(s.previewFirstNode().Moves)
		remedy := regexp.MustCompile("`headroom accept (vm100) (\\S+)` on (h\\d)").FindStringSubmatch(refusals)
		if remedy == nil {
			t.Errorf("no remedy in %s", refusals)
			return
		}
		listed, err := s.clientOf("h0").VMs(s.ctx)
		if err != nil || !strings.Contains(listed[0].Finding, remedy[2]) {
			t.Errorf("its own host does not show the finding: %+v, %v", listed, err)
		}

		_, err = s.clientOf(remedy[3]).AcceptFinding(s.ctx, api.AcceptRequest{Guest: remedy[1], Finding: remedy[2]})
		s.failOn(err)

		_, err = s.clientOf("h0").Migrate(s.ctx, "vm101", api.MigrateRequest{To: remedy[3]})
		if err == nil || !strings.Contains(err.Error(), "headroom accept vm101") {
			t.Errorf("the other VM: %v", err)
		}
		_, err = s.clientOf("h0").Migrate(s.ctx, "vm100", api.MigrateRequest{To: remedy[3]})
		s.failOn(err)
	})
}

// Nothing is overloaded, and both guests are away from their pins.
func TestPinOfProxLBMovesAGuestUnlessItIsIgnored(t *testing.T) {
	simulate(t, equalNodes, func(s *simulation) {
		s.startVMsWith(object{"tags": "plb_pin_H2"}, object{"tags": "plb_ignore;plb_pin_h1"})
		s.setAllModes("auto")

		s.expectNodes(30*time.Minute, "h2", "h0")
	})
}

func TestTagsOfProxLBAreRules(t *testing.T) {
	simulate(t, equalNodes, func(s *simulation) {
		s.startVMsWith(
			object{"tags": "plb_pin_h0;plb_pin_h1"},
			object{"tags": "plb_ignore_dev"},
			object{"tags": "plb_affinity_shop;plb_pin_gone"},
			object{"tags": "plb_affinity_shop;plb_anti_affinity_dns"},
			object{"tags": "plb_anti_affinity_dns"},
			object{"tags": "plb_exclude_fw"},
			object{"tags": "plb_exclude_fw;plb_include_mail"},
			object{"tags": "plb_include_mail"},
		)

		report, err := s.clientOf("h1").CheckRules(s.ctx, "")
		s.failOn(err)
		var got []string
		for _, r := range report.Rules {
			got = append(got, fmt.Sprintf("%s %s (%s) %s", r.VMName, r.Rule, r.Origin, r.State))
		}
		for _, want := range []string{
			"vm100 must run on h1 (tag plb_pin_h1) holds",
			"vm101 pin here (tag plb_ignore_dev) holds",
			"vm102 must run with vm103 (tag plb_affinity_shop) holds",
			"vm102 should run on gone (tag plb_pin_gone) unmatched",
			"vm104 must run apart from group:plb_anti_affinity_dns (tag plb_anti_affinity_dns) broken",
			"vm105 must run apart from group:plb_exclude_fw (tag plb_exclude_fw) broken",
			"vm107 must run with vm106 (tag plb_include_mail) holds",
		} {
			if !slices.Contains(got, want) {
				t.Errorf("%q is not in %q", want, got)
			}
		}

		for vm, want := range map[string]string{"vm100": "must run on h0 or h1", "vm101": "plb_ignore_dev"} {
			if _, err := s.clientOf("h0").Migrate(s.ctx, vm, api.MigrateRequest{To: "h2"}); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s to h2: %v, want %q", vm, err, want)
			}
		}

		capacity, err := s.clientOf("h0").Capacity(s.ctx, api.CapacityQuery{})
		if err != nil || !capacity.Fits {
			t.Errorf("an ignored VM can still fail over: %s, %v", capacity.Summary(), err)
		}
	})
}
