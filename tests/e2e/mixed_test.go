package e2e

import (
	"fmt"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/lab/cluster"
	"headroom/tests/lab/labtest"
	"headroom/tests/testutil"
	"headroom/tests/testutil/require"
)

// maintainAll fails unless its command has run for all three hosts, each time on an empty one.
// It has a check, because an earlier test may have left a Gluster server on a host.
const maintainAll = `maintain --no-reboot --force --timeout 2m --check true \
	--exec '$PROGRAM vms --on $HEADROOM_HOST >vms; ! grep " running " vms && echo $HEADROOM_HOST >>maintained'
	test $(sort -u maintained | wc -l) = 3`

// TestMixedReleasesApplyAPlanAndMaintainHosts has the VMs on an agent of the last release and on a current one.
// One of both computes the plan and supplies the client. The empty host runs the other program.
//
//ci:measured
func TestMixedReleasesApplyAPlanAndMaintainHosts(t *testing.T) {
	require.Asked(t, require.History)
	release := buildRelease(t, testutil.LastRelease)
	for planning, name := range []string{"the release plans", "the current program plans"} {
		t.Run(name, func(t *testing.T) {
			c := requireLab(t)
			useProgram(t, c.Nodes[0], release)
			useProgram(t, c.Nodes[2], c.Nodes[1-planning].Program)
			labtest.StartAgents(t, c, "advise", makeQuickSettings(fillTwoHosts(t, c)))
			if err := c.IssueCredentials(t.Context()); err != nil {
				t.Fatal(err)
			}
			client := c.Nodes[planning]
			plan := awaitPlanOfTwoHosts(t, client)
			runAsOperator(t, c, client, "approve --plan "+plan.ID)
			checkPlanIsApplied(t, c, plan)

			runAsOperator(t, c, client, maintainAll)
			checkPlanIsApplied(t, c, plan)
		})
	}
}

func useProgram(t *testing.T, n *cluster.Node, program string) {
	usual := n.Program
	n.Program = program
	t.Cleanup(func() { n.Program = usual })
}

func awaitPlanOfTwoHosts(t *testing.T, n *cluster.Node) (plan api.ClusterPlan) {
	t.Helper()
	var err error
	defer func() { t.Logf("the last plan: %+v, %v", plan, err) }()
	waitFor(t, 2*time.Minute, "the plan has a step for each full host", func() bool {
		plan, err = n.Client.ClusterPlan(t.Context())
		return err == nil && len(plan.Steps) == 2 && plan.Steps[0].Move.From != plan.Steps[1].Move.From
	})
	return plan
}

// runAsOperator runs the program of a node with an operator certificate. The shell interprets the arguments.
func runAsOperator(t *testing.T, c *cluster.Cluster, n *cluster.Node, arguments string) {
	t.Helper()
	const template = "cd %s; export XDG_STATE_HOME=$PWD HEADROOM_CREDENTIALS=%s PROGRAM=%s; timeout 600 $PROGRAM %s"
	script := fmt.Sprintf(template, t.TempDir(), c.Credentials(), n.Program, arguments)
	out, err := n.Host.Command(t.Context(), "sh", "-ec", script).CombinedOutput()
	t.Logf("$ headroom %s\n%s", arguments, out)
	if err != nil {
		t.Fatal(err)
	}
}

// checkPlanIsApplied checks that each VM of fillTwoHosts works, and has moved only as planned.
func checkPlanIsApplied(t *testing.T, c *cluster.Cluster, plan api.ClusterPlan) {
	t.Helper()
	hosts := map[string]string{}
	for i := range fillingVMs {
		hosts[fmt.Sprint("vm", i)] = c.Nodes[i%2].Host.Name()
	}
	for _, step := range plan.Steps {
		hosts[step.Move.VMs[0].Name] = step.Move.To.Name
	}
	for vm, host := range hosts {
		checkRunsOn(t, c, vm, host)
	}
}
