package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// Calls is what a host's libvirtd has done in some time.
type Calls struct {
	// Served is the number of calls from its clients.
	Served int
	// Commands are the names of those that it has sent to QEMU, in order.
	Commands []string
}

var monitorCommand = regexp.MustCompile(`QEMU_MONITOR_SEND_MSG.*"execute":"([^"]+)"`)

// CountCalls reads libvirtd's own log of the time in which during runs. That log slows libvirtd down.
func (h *Host) CountCalls(ctx context.Context, during func()) (Calls, error) {
	administer := func(command string) (string, error) {
		return h.Exec(ctx, "virt-admin", "-q", "-c", "libvirtd:///system", command)
	}
	outputs, err := administer("daemon-log-outputs")
	if err != nil {
		return Calls{}, err
	}
	outputs = strings.TrimSpace(strings.Replace(outputs, "Logging outputs:", "", 1))

	path := filepath.Join(h.Dir(), "calls.log")
	_, err = administer("daemon-log-outputs 1:file:" + path + "; daemon-log-filters '1:rpc.netserverprogram 2:qemu.qemu_monitor 3:*'")
	if err != nil {
		return Calls{}, err
	}

	during()
	text, readErr := os.ReadFile(path)
	_, err = administer(fmt.Sprintf("daemon-log-filters ''; daemon-log-outputs '%s'", outputs))

	const clientCall = "virNetServerProgramDispatch:"
	const remoteProgram = "prog=536903814" // not that of virt-admin
	var calls Calls
	for line := range strings.Lines(string(text)) {
		if strings.Contains(line, clientCall) && strings.Contains(line, remoteProgram) {
			calls.Served++
		}
		command := monitorCommand.FindStringSubmatch(line)
		if command != nil {
			calls.Commands = append(calls.Commands, command[1])
		}
	}
	return calls, errors.Join(readErr, err, os.Remove(path))
}
