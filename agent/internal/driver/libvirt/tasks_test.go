package libvirt

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"headroom/agent/internal/driver"
	"headroom/agent/platform"
)

func TestProcessOnTheDiskOfAShutOffVMIsATask(t *testing.T) {
	image, err := os.Create(filepath.Join(t.TempDir(), "task-test.qcow2"))
	if err != nil {
		t.Fatal(err)
	}
	defer image.Close()
	reader := exec.CommandContext(t.Context(), "sleep", "60")
	reader.Stdin = image
	if err := reader.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = reader.Wait() }) // it is killed

	for _, c := range []struct {
		state  platform.State
		disk   platform.Disk
		isTask bool
	}{
		{platform.ShutOff, platform.Disk{Source: image.Name()}, true},
		{platform.ShutOff, platform.Disk{Pool: "default", Source: "task-test.qcow2"}, true},
		{platform.ShutOff, platform.Disk{Source: image.Name(), ReadOnly: true}, false},
		{platform.Running, platform.Disk{Source: image.Name()}, false},
	} {
		tasks, err := findTasks("/", mapShutOffDisks([]platform.Domain{{Name: "db", State: c.state, Disks: []platform.Disk{c.disk}}}))
		isFound := slices.ContainsFunc(tasks, func(task driver.Task) bool { return task.ID == fmt.Sprint(reader.Process.Pid) })
		if err != nil || isFound != c.isTask {
			t.Errorf("%+v: %v, %v", c, tasks, err)
		}
	}
}
