package health

import (
	"fmt"
	"maps"
	"slices"

	"headroom/agent/platform"
	"headroom/internal/names"
	"headroom/planner/packing"
)

const (
	// maxWrittenDisks limits HostFacts.WrittenDisks, so that the facts of a host fit into one answer.
	maxWrittenDisks = 512
	// maxNamesakeDisks is how many disks of one name are compared with each other.
	maxNamesakeDisks = 128
	maxTargetBytes   = 16
)

// diskWriter is one disk of a running VM.
type diskWriter struct {
	platform.WrittenDisk
	vmID, vmName, host string
}

func (w *diskWriter) String() string {
	return fmt.Sprintf("%s of %s on %s", packing.CutText(w.Target, maxTargetBytes), w.vmName, w.host)
}

// addWrittenDisks notes the disks of a VM that runs and does not migrate.
func (f *HostFacts) addWrittenDisks(vm *platform.Domain) {
	if len(vm.WrittenDisks) == 0 || f.writtenDiskCount+len(vm.WrittenDisks) > maxWrittenDisks {
		return
	}

	if f.WrittenDisks == nil {
		f.WrittenDisks = map[string][]platform.WrittenDisk{}
	}

	f.WrittenDisks[vm.ID] = vm.WrittenDisks
	f.writtenDiskCount += len(vm.WrittenDisks)
}

// listWriters returns the disks of a host in a stable order.
func (a *answer) listWriters() (writers []diskWriter) {
	for _, id := range slices.Sorted(maps.Keys(a.WrittenDisks)) {
		for _, disk := range a.WrittenDisks[id] {
			disk.Servers = names.First(disk.Servers, platform.MaxDiskServers)
			writers = append(writers, diskWriter{WrittenDisk: disk, vmID: id, vmName: a.RunningVMs[id], host: a.name})
		}
	}

	return names.First(writers, maxWrittenDisks)
}

// findSecondWriters leaves two copies of one VM to findDuplicateVMs.
func (s *clusterSurvey) findSecondWriters() (found []Problem) {
	byName := map[platform.Digest][]diskWriter{}
	isReported := map[platform.Digest]bool{}

	for i := range s.answers {
		for _, writer := range s.answers[i].listWriters() {
			earlier := byName[writer.Name]
			if isReported[writer.Name] || len(earlier) == maxNamesakeDisks {
				continue
			}

			byName[writer.Name] = append(earlier, writer)

			first := slices.IndexFunc(earlier, func(w diskWriter) bool {
				return w.vmID != writer.vmID && w.IsSame(&writer.WrittenDisk)
			})
			if first < 0 {
				continue
			}

			isReported[writer.Name] = true
			found = append(found, Problem{
				Code:    DiskWrittenTwice,
				Subject: string(writer.Name),
				Text:    fmt.Sprintf("two running VMs write to one disk: %s, and %s", &earlier[first], &writer),
			})
		}
	}

	return found
}

// writesTo reports whether a host has the disk that a problem is about.
func (a *answer) writesTo(subject string) bool {
	return slices.ContainsFunc(a.listWriters(), func(w diskWriter) bool { return string(w.Name) == subject })
}
