package e2e

import (
	"fmt"
	"strings"
	"testing"

	"headroom/tests/lab"
	"headroom/tests/lab/cluster"
	"headroom/tests/lab/labtest"
)

// The source has 1,850 MiB and two VMs of 1,024 MiB. Copying the nearly empty one first would get the other killed.
//
//ci:disks
func TestSharedMemoryKillsNoNeighbour(t *testing.T) {
	c := newSmallHosts(t, 1.5, 1850)
	for name, backing := range map[string]string{"shared": "<source type='memfd'/><access mode='shared'/>", "full": "<allocation mode='immediate'/>"} {
		change := strings.NewReplacer("<os>", "<memoryBacking>"+backing+"</memoryBacking><os>")
		createVMs(t, c, 0, lab.VMOptions{Name: name, Demand: "constant:0.05", Memory: 1024, Change: change})
	}
	startAfterBoot(t, c, "advise", nil)
	source := c.Nodes[0]
	waitReady(t, source.Client, c.Nodes[1].Client)

	for _, command := range []string{"doctor shared", "migrate shared h1 --wait"} {
		out, err := source.Headroom(t.Context(), strings.Fields(command)...)
		t.Log(out, err)

		text := strings.Join(strings.Fields(fmt.Sprint(out, err)), " ")
		if !strings.Contains(text, "copying its shared memory") {
			t.Errorf("headroom %s does not name the source's memory", command)
		}
	}
	checkRunsOn(t, c, "full", "h0")

	awaitAnswer(t, source, "drain --force --wait --timeout 4m", "drained and empty")
	checkRunsOn(t, c, "full", "h1")
	checkRunsOn(t, c, "shared", "h1")
}

// newSmallHosts makes a lab of its own, because a host's memory limit cannot be undone.
func newSmallHosts(t *testing.T, cores float64, limitsMiB ...int) *cluster.Cluster {
	c := labtest.Start(t, labtest.Options{Hosts: 2, Quota: cores, HasDemands: true})

	for i, mib := range limitsMiB {
		if err := c.Lab.Host(i).LimitMemory(t.Context(), mib, 1); err != nil {
			t.Fatal(err)
		}
	}

	return c
}
