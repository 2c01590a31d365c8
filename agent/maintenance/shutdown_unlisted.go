package maintenance

import (
	"fmt"

	"headroom/agent/api"
	"headroom/internal/finding"
)

// judgeUnlistedVMs returns an obstacle for each VM that no drain will move, such as a QEMU that was started by hand.
// Once the platform lists no guest, every VM is such a one.
func (j *ShutdownJudge) judgeUnlistedVMs(hasListedGuests bool) (obstacles []api.ShutdownObstacle) {
	if j.opts.ListVMProcesses == nil {
		return nil
	}

	processes, err := j.opts.ListVMProcesses()
	if err != nil {
		text := "it may run VMs that the platform does not list (" + cleanText(err.Error()) + ")"

		return []api.ShutdownObstacle{newUnlistedVM("", text, "let the agent read /proc")}
	}

	for _, vm := range processes {
		if vm.IsFromPlatform && hasListedGuests {
			continue
		}

		name := cleanText(vm.Name)
		text := fmt.Sprintf("it runs the VM %s (%s, process %d), which the platform does not list",
			name, cleanText(vm.Program), vm.PID)

		obstacle := newUnlistedVM(name, text, "shut that VM down")
		obstacle.AcceptIf = "the reboot may end it"
		obstacles = append(obstacles, obstacle)
	}

	return obstacles
}

func newUnlistedVM(name, text, remedy string) api.ShutdownObstacle {
	return api.ShutdownObstacle{
		ID:     finding.NewID(finding.UnlistedVM, name),
		Cause:  api.NeededByGuests,
		Risk:   api.ShutdownHarmful,
		Text:   text,
		Remedy: remedy,
	}
}
