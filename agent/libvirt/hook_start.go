package libvirt

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"headroom/agent/api"
	"headroom/agent/libvirt/hypervisor"
	"headroom/internal/shell"
)

// startRefusal begins the only output of the program for which the hook's script fails a start.
const startRefusal = "headroom refuses to start"

// overrideLifetime keeps a forgotten override from permitting a later start.
const overrideLifetime = 10 * time.Minute

// StartAgent is the part of the local agent's interface that the hook uses before a start.
type StartAgent interface {
	CheckStart(ctx context.Context, r api.StartRequest) (api.StartReply, error)
}

// IsStart reports whether the arguments of the hook are those before libvirt starts a QEMU process.
func IsStart(args []string) bool {
	return len(args) >= 3 && args[1] == "prepare" && args[2] == "begin"
}

// CheckStart returns a refusal if a VM on another host has a disk open that the starting VM would write to. In every
// other case, also after any error, it returns "". An override in the directory overrideDir permits one start.
func CheckStart(ctx context.Context, name string, description io.Reader, agent StartAgent, overrideDir string) string {
	override := filepath.Join(overrideDir, "allow-start."+filepath.Base(name))
	if takeOverride(override) {
		return ""
	}

	ctx, cancel := context.WithTimeout(ctx, hookTimeout)
	defer cancel()

	writer, _ := askForWriter(ctx, description, agent) // what is not known permits the start
	if writer == nil {
		return ""
	}

	const refusal = "%s %s: VM %q on %s has its disk %s open, and two writers would corrupt it. " +
		"Shut that VM down, or to start this one once within ten minutes anyway, run `sudo touch %s`"

	return fmt.Sprintf(refusal, startRefusal, name, writer.VMName, writer.Host, writer.Target, shell.Quote(override))
}

// takeOverride removes an override, and reports whether it was there and recent.
func takeOverride(path string) bool {
	info, err := os.Stat(path)
	if err != nil {
		return false
	}

	return os.Remove(path) == nil && time.Since(info.ModTime()) < overrideLifetime
}

func askForWriter(ctx context.Context, description io.Reader, agent StartAgent) (*api.DiskWriter, error) {
	definition, err := readDescription(ctx, description)
	if err != nil {
		return nil, err
	}

	disks, err := hypervisor.KeepWrittenDisks(definition)
	if err != nil {
		return nil, err
	}

	reply, err := agent.CheckStart(ctx, api.StartRequest{Definition: disks})

	return reply.Writer, err
}
