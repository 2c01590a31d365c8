package machines

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Enter runs a shell command on a machine that another process has started, with this
// process's standard input and outputs. The machine is hv1 or, if several groups have one,
// GROUP/hv1 with the group's ID.
func Enter(machine, command string) error {
	group, name, hasGroup := strings.Cut(machine, "/")
	if !hasGroup {
		group, name = "[0-9]*", machine
	}
	var number int
	if _, err := fmt.Sscanf(name, "hv%d", &number); err != nil {
		return fmt.Errorf("machine %q: want a name such as hv1", machine)
	}
	monitors, err := filepath.Glob("/proc/" + group + "/root" + runDir + "/" + name + ".monitor")
	if err != nil {
		return err
	}
	var pid int                     // a process of the group
	namespaces := map[string]bool{} // each group has one
	for _, path := range monitors {
		var found int
		if _, err := fmt.Sscanf(path, "/proc/%d/", &found); err != nil {
			return err
		}
		if namespace, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/mnt", found)); err == nil { // it may have ended
			pid, namespaces[namespace] = found, true
		}
	}
	switch {
	case len(namespaces) == 0:
		return fmt.Errorf("%s does not run: start it with `machines up`", machine)
	case len(namespaces) > 1:
		return fmt.Errorf("%d groups have a machine %[2]s: say GROUP/%[2]s, with the number that `machines up` has printed", len(namespaces), name)
	}
	g := &Group{init: &exec.Cmd{Process: &os.Process{Pid: pid}}}
	m := &Machine{group: g, number: number}
	cmd := g.Command(context.Background(), append(m.sshArgs(), command)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	return cmd.Run()
}
