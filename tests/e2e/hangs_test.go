package e2e

import (
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/lab"
)

//ci:measured
func TestHungVMsHideNoCountersOfOthers(t *testing.T) {
	s := prepareStorageSite(t)
	createVMs(t, s.c, 0, lab.VMOptions{Name: "healthy", Demand: "constant:0.1"})
	s.startAgents(nil)

	findVM := func(name string) api.VM {
		list, _ := s.c.Nodes[0].Client.VMs(t.Context())
		if i := slices.IndexFunc(list, func(vm api.VM) bool { return vm.Name == name }); i >= 0 {
			return list[i]
		}
		return api.VM{}
	}
	isMeasured := func() bool { return findVM("app").DiskIOPS != nil && findVM("healthy").MemoryUsedMiB != nil }
	isBlamed := func(name string) bool {
		absent := strings.Join(findVM(name).Absent, "\n")
		return strings.Contains(absent, "memory: QEMU does not answer") && !strings.Contains(absent, "balloon")
	}

	s.mustRun(0, "for vm in app app1 app2 app3; do image $vm.qcow2 1; define $vm; start $vm; done")
	waitFor(t, 2*time.Minute, "the healthy VMs have counters", isMeasured)

	const signal = "for vm in app1 app2 app3; do kill -$signal $(cat /run/libvirt/qemu/$vm.pid); done"
	s.mustRun(0, "signal=STOP; "+signal)
	defer s.mustRun(0, "signal=CONT; "+signal)

	measuredAt := time.Now()
	waitFor(t, 5*time.Minute, "health lists the hung VMs", func() bool {
		if isMeasured() {
			measuredAt = time.Now()
		}
		if time.Since(measuredAt) > 15*time.Second { // the measurement of a dirty rate can displace a reading
			t.Fatalf("other VMs hang, and healthy ones lack counters: %q, %q", findVM("app").Absent, findVM("healthy").Absent)
		}

		health, _ := s.c.Nodes[0].Client.Health(t.Context())
		return len(slices.DeleteFunc(health.Problems, func(p api.HealthProblem) bool { return p.Code != "vm_hung" })) == 3
	})
	if !isBlamed("app1") || !isBlamed("app2") || !isBlamed("app3") {
		t.Errorf("a hung VM lacks %q", findVM("app1").Absent)
	}
}
