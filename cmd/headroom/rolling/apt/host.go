// Package apt is the built-in update of a host with apt: its shell commands, and the readers of their output.
// Package rolling decides when each runs. Begin at Host.Inspect.
package apt

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"headroom/internal/cephjson"
	"headroom/internal/shell"
)

// maxOutput bounds what is read of a command. The OSD map of a large cluster takes some MiB.
const maxOutput = 32 << 20

//go:embed inspect.sh
var inspectScript string

// Host runs a script as root with "sh -eu" and LC_ALL=C, and writes its standard output to out.
type Host func(ctx context.Context, script string, out io.Writer) error

// State is what an update has to know of a host.
type State struct {
	// Preparations are due before the host may go down. They omit what somebody has set already.
	Preparations []Change
	// Holds keep back the packages that all hosts must upgrade together.
	Holds []Change

	Condition
}

// Condition is the part of a State that does not need Ceph, which may be restarting.
type Condition struct {
	// BootID tells the machine from any other.
	BootID string
	// RebootReason is empty if the host needs no reboot.
	RebootReason string
	// FutileReason is one that an earlier reboot has not removed.
	FutileReason string
	// bootState is what a reboot depends on.
	bootState string
	// Unfinished are the packages that are not fully installed.
	Unfinished []string
	// RunsOldCeph is true if the program of a running daemon has been replaced.
	RunsOldCeph bool
}

func (f facts) findCondition() Condition {
	return Condition{
		BootID:       f.findFirst("boot"),
		RebootReason: f.findFirst("reboot"),
		FutileReason: f.findFirst("futile"),
		bootState:    f.findFirst("boot_state"),
		Unfinished:   f["unfinished"],
		RunsOldCeph:  f.findFirst("old_ceph") != "",
	}
}

// rebootNote has the boot ID and the bootState before the last reboot.
const rebootNote = "/var/log/headroom-reboot"

// NoteReboot lets a later Condition tell that the coming reboot has not helped.
func (h Host) NoteReboot(ctx context.Context, before Condition) error {
	if before.bootState == "" {
		return nil
	}

	return h(ctx, "echo "+shell.Quote(before.BootID+" "+before.bootState)+" >"+rebootNote, io.Discard)
}

// boundedBuffer fails for more than maxOutput bytes.
type boundedBuffer struct{ content bytes.Buffer }

func (b *boundedBuffer) Write(p []byte) (int, error) {
	if b.content.Len()+len(p) > maxOutput {
		return 0, errors.New("the output is too long")
	}

	return b.content.Write(p)
}

// ReadOutput runs a script, and returns its standard output.
func (h Host) ReadOutput(ctx context.Context, script string) (string, error) {
	var out boundedBuffer

	err := h(ctx, script, &out)

	return out.content.String(), err
}

// facts are the values of inspect.sh by their keys.
type facts map[string][]string

func (f facts) findFirst(key string) string {
	if len(f[key]) == 0 {
		return ""
	}

	return f[key][0]
}

// plainName matches the names of nodes and packages. No command takes one for an option.
var plainName = regexp.MustCompile(`^\w[\w.+:-]{0,254}$`)

func (h Host) readFacts(ctx context.Context) (facts, error) {
	out, err := h.ReadOutput(ctx, "held_prefix="+heldPrefix+"\nreboot_note="+rebootNote+"\n"+inspectScript)
	if err != nil {
		return nil, fmt.Errorf("inspect the host: %w", err)
	}

	found := facts{}
	for line := range strings.Lines(out) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		found[key] = append(found[key], value)
	}

	for _, name := range append([]string{found.findFirst("node")}, found["hold"]...) {
		if !plainName.MatchString(name) {
			return nil, fmt.Errorf("inspect the host: %.70q is no name of a node or a package", name)
		}
	}

	return found, nil
}

// ReadCondition is Inspect for State.Condition alone.
func (h Host) ReadCondition(ctx context.Context) (Condition, error) {
	found, err := h.readFacts(ctx)
	return found.findCondition(), err
}

// lockPause is the time between two tries for the lists of packages, which a daily timer locks for a while.
const lockPause = 5 * time.Second

// RefreshLists runs Refresh. That has no option to wait for a lock.
func (h Host) RefreshLists(ctx context.Context) error {
	for {
		err := h(ctx, Refresh, io.Discard)
		if err == nil || !strings.Contains(err.Error(), "Could not get lock") {
			return err
		}

		select {
		case <-time.After(lockPause):
		case <-ctx.Done():
			return err
		}
	}
}

// Inspect changes nothing.
func (h Host) Inspect(ctx context.Context) (State, error) {
	found, err := h.readFacts(ctx)
	if err != nil {
		return State{}, err
	}

	state := State{Condition: found.findCondition()}
	if len(found["hold"]) > 0 {
		state.Holds = []Change{{Kind: Hold, Subjects: found["hold"]}}
	}

	osds, err := h.listUnprotectedOSDs(ctx, found["osd"])
	if err != nil {
		return State{}, err
	}

	if len(osds) > 0 {
		state.Preparations = append(state.Preparations, Change{Kind: NoOut, Subjects: osds})
	}

	node := found.findFirst("node")

	isDue, err := needsMaintenanceMode(found.findFirst("ha"), node)
	if isDue {
		state.Preparations = append(state.Preparations, Change{Kind: MaintenanceMode, Subjects: []string{node}})
	}

	return state, err
}

const dumpOSDs = "ceph --connect-timeout 30 osd dump --format json"

// listUnprotectedOSDs names those of a host's OSDs that lack their own flag noout. That flag is independent of the
// one of the cluster or of a CRUSH bucket, so an operator's stay as they are.
func (h Host) listUnprotectedOSDs(ctx context.Context, ids []string) (names []string, _ error) {
	if len(ids) == 0 {
		return nil, nil
	}

	out, err := h.ReadOutput(ctx, dumpOSDs)
	if err != nil {
		const remedy = "to set noout, a host with OSDs needs the ceph command and the admin keyring"
		return nil, fmt.Errorf("%s: `%s`: %w", remedy, dumpOSDs, err)
	}

	var dump struct {
		OSDs []struct {
			ID    int      `json:"osd"`
			State []string `json:"state"`
		} `json:"osds"`
	}
	if json.Unmarshal(cephjson.Repair([]byte(out)), &dump) != nil || dump.OSDs == nil {
		return nil, fmt.Errorf("the output of `%s` is not understood", dumpOSDs)
	}

	for _, osd := range dump.OSDs {
		id := strconv.Itoa(osd.ID)
		if slices.Contains(ids, id) && !slices.Contains(osd.State, "noout") {
			names = append(names, "osd."+id)
		}
	}

	return names, nil
}

// needsMaintenanceMode reads the status of Proxmox VE's HA manager. Without resources that manager is idle, and
// would leave the command in its queue. A disarmed one refuses it.
func needsMaintenanceMode(managerStatus, node string) (bool, error) {
	if managerStatus == "" {
		return false, nil
	}

	var status struct {
		Services map[string]json.RawMessage            `json:"service_status"`
		Nodes    map[string]string                     `json:"node_status"`
		Requests map[string]map[string]json.RawMessage `json:"node_request"`
		Disarm   map[string]json.RawMessage            `json:"disarm"`
	}
	if err := json.Unmarshal([]byte(managerStatus), &status); err != nil {
		return false, fmt.Errorf("/etc/pve/ha/manager_status is not understood: %w", err)
	}

	isSet := status.Nodes[node] == "maintenance" || status.Requests[node]["maintenance"] != nil

	return len(status.Services) > 0 && !isSet && status.Disarm == nil, nil
}
