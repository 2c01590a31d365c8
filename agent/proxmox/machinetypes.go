package proxmox

import (
	"context"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
)

// machineTypesAge is how long an update of QEMU may go unnoticed.
const machineTypesAge = 2 * time.Minute

// machineType is one that the node's QEMU has.
type machineType struct {
	ID string `json:"id"`
}

// versionedMachine leaves out Proxmox VE's revision, such as "+pve1", which older releases do not list.
var versionedMachine = regexp.MustCompile(`^([a-z0-9-]+-)\d+\.\d+`)

// readMachineTypes ignores a failure: the destination's QEMU then has the last word.
func (m *Manager) readMachineTypes(ctx context.Context, node string) {
	if m.isRemote() {
		return
	}

	_, _ = m.machineTypes.Get(ctx, machineTypesAge, func(ctx context.Context) ([]machineType, error) {
		types, _ := getFromAPI[[]machineType](ctx, m, "/nodes/"+url.PathEscape(node)+"/capabilities/qemu/machines")
		return types, nil
	})
}

// lacksMachineType is true only if the node lists other versions of a machine, and not that one.
func (m *Manager) lacksMachineType(running string) bool {
	parts := versionedMachine.FindStringSubmatch(running)
	if parts == nil {
		return false
	}

	types, _ := m.machineTypes.Last()
	isRelated := func(t machineType) bool { return strings.HasPrefix(t.ID, parts[1]) }
	isSame := func(t machineType) bool { return versionedMachine.FindString(t.ID) == parts[0] }

	return slices.ContainsFunc(types, isRelated) && !slices.ContainsFunc(types, isSame)
}
