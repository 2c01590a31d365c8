package incus

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"headroom/agent/internal/driver/managed"
	"headroom/planner"
)

func TestContainerIsCheckedBeforeItIsStopped(t *testing.T) {
	for want, change := range map[string]func(*instance){
		"<nil>":                    func(in *instance) { delete(in.Config, stateful) },
		"ephemeral":                func(in *instance) { in.IsEphemeral = true },
		"is shut off now":          func(in *instance) { in.Status = "Stopped" },
		"it is paused":             func(in *instance) { in.Status = "Frozen" },
		"running on hv2":           func(in *instance) { in.Location = "hv2" },
		"the VM is running on hv1": func(in *instance) { in.Type = "virtual-machine" },
		"cluster.evacuate is stop": func(in *instance) { in.Config["cluster.evacuate"] = "stop" },
		"--with-disks":             func(in *instance) { in.Devices["root"]["pool"] = "local" },
		"belongs to this host":     func(in *instance) { in.Devices["gpu"] = device{"type": "gpu"} },
	} {
		in := newWeb()
		in.Type = "container"
		change(&in)
		m, _ := newFake(t, in)
		if _, err := m.ListOffline(t.Context(), ""); err != nil {
			t.Fatal(err)
		}
		err := m.CheckOfflineMigration(t.Context(), managed.Request{Reference: "shop/web", To: "hv2", Method: planner.MethodRestart})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestStoppedTwinOfARunningVMHasItsOwnID(t *testing.T) {
	twin := newWeb()
	twin.Name, twin.Status = "old", "Stopped"
	m, _ := newFake(t, newWeb(), twin)
	if guests, err := m.ListOffline(t.Context(), ""); err != nil || len(guests) != 1 || guests[0].ID == idOf(&twin) {
		t.Errorf("%+v, %v", guests, err)
	}
}

func TestFailedShutdownIsReported(t *testing.T) {
	m, d := newFake(t, newWeb())
	d.answers["/1.0/instances/web/state"] = `{"id":"stop"}`
	d.answers["/1.0/operations/stop/wait"] = `{"status":"Failure","err":"Failed shutting down instance"}`
	if err := m.StopGuest(t.Context(), "shop/web"); !errors.Is(err, managed.ErrRefused) {
		t.Error(err)
	}
}
