package libvirt

import (
	"context"
	"fmt"
	"slices"
	"time"

	"headroom/agent/api"
	"headroom/agent/cluster"
	"headroom/agent/libvirt/hypervisor"
	"headroom/agent/platform"
	"headroom/internal/names"
	"headroom/planner"
	"headroom/planner/negotiate"
	"headroom/planner/packing"
)

const (
	methodDiskWriters = "disk-writers" // writersRequest -> writersAnswer
	// writersTimeout ends before that of the hook, so that a slow host does not hide the answer of another one.
	writersTimeout = 1500 * time.Millisecond
	// maxWriterRequests is how many requests of peers are answered at a time.
	maxWriterRequests = 4
	maxAskedDisks     = 256
	maxWriterName     = 100 // bytes
)

// writersRequest has the disks of a VM that is about to start on the asking host.
type writersRequest struct {
	VM    planner.VMID           `json:"vm"`
	Disks []platform.WrittenDisk `json:"disks"`
}

// writersAnswer names a VM that has one of these disks open. It is empty if there is none.
type writersAnswer struct {
	VMName string `json:"vm_name,omitempty"`
	// Disk is an index into the disks of the request.
	Disk int `json:"disk,omitempty"`
}

// FindDiskWriter implements driver.StartGuard. It must not call this host's libvirt, which waits for the answer.
func (d *Driver) FindDiskWriter(ctx context.Context, definition string) (*api.DiskWriter, error) {
	if d.agent.Mesh == nil {
		return nil, nil
	}

	ctx, cancel := context.WithTimeout(ctx, writersTimeout)
	defer cancel()

	dom, err := d.hv.IdentifyWrittenDisks(ctx, definition)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}

	defer d.starting.begin(dom)()

	disks := names.First(dom.WrittenDisks, maxAskedDisks)

	request := writersRequest{VM: planner.VMID(dom.ID), Disks: disks}
	if len(disks) == 0 || d.isArriving(ctx, request.VM) {
		return nil, nil
	}

	peers := d.agent.Hosts.ListLivePeers()
	for _, reply := range cluster.CallAll[writersAnswer](ctx, d.agent.Mesh, peers, writersTimeout, methodDiskWriters, request) {
		answer := reply.Answer
		if answer.VMName != "" && 0 <= answer.Disk && answer.Disk < len(disks) {
			return &api.DiskWriter{
				Host:   reply.Host.Name,
				VMName: packing.CutText(answer.VMName, maxWriterName),
				Target: disks[answer.Disk].Target,
			}, nil
		}
	}

	return nil, nil
}

// isArriving reports whether headroom is migrating a VM to this host. libvirt calls its hook for that start too.
func (d *Driver) isArriving(ctx context.Context, vm planner.VMID) bool {
	lease, _ := d.FindLease(ctx, vm) // zero after an error
	return lease.State == negotiate.DestIncoming
}

func (d *Driver) answerDiskWriters(ctx context.Context, _ planner.HostID, r writersRequest) (writersAnswer, error) {
	if len(r.Disks) > maxAskedDisks {
		return writersAnswer{}, fmt.Errorf("more than %d disks", maxAskedDisks)
	}

	ctx, cancel := context.WithTimeout(ctx, writersTimeout)
	defer cancel()

	release, err := d.writerRequests.Acquire(ctx)
	if err != nil {
		return writersAnswer{}, err
	}
	defer release()

	// Of two simultaneous starts on one disk, both are refused.
	waiting, answered := d.starting.list()
	for i := range waiting {
		if disk := findWrittenDisk(&waiting[i], r.Disks); disk >= 0 {
			return writersAnswer{VMName: waiting[i].Name, Disk: disk}, nil
		}
	}

	domains, err := d.listPossibleWriters(ctx, len(waiting) > 0)
	if err != nil {
		return writersAnswer{}, err
	}

	for _, dom := range slices.Concat(domains, answered) {
		disk := findWrittenDisk(&dom, r.Disks)
		if disk >= 0 && d.keepsWriting(ctx, dom.ID, r.VM) {
			return writersAnswer{VMName: dom.Name, Disk: disk}, nil
		}
	}

	return writersAnswer{}, nil
}

// listPossibleWriters asks libvirt, because a VM may just have started. While that waits for its own hook, the last list
// has to do: otherwise two hosts that start VMs would wait for each other.
func (d *Driver) listPossibleWriters(ctx context.Context, isInHook bool) ([]platform.Domain, error) {
	if last := d.listed.Load(); isInHook && last != nil {
		return *last, nil
	}

	return d.hv.PollDomains(ctx)
}

// findWrittenDisk returns the index of a disk that a VM writes to, or -1.
func findWrittenDisk(dom *platform.Domain, disks []platform.WrittenDisk) int {
	for i := range disks {
		disks[i].Servers = names.First(disks[i].Servers, platform.MaxDiskServers)

		for _, own := range dom.WrittenDisks {
			if own.IsSame(&disks[i]) {
				return i
			}
		}
	}

	return -1
}

// keepsWriting reports whether a VM of this host has a process now, and is not the source of the one that starts.
func (d *Driver) keepsWriting(ctx context.Context, id string, starting planner.VMID) bool {
	dom, exists, err := d.hv.LookupState(ctx, id)
	if err != nil || !exists || !dom.State.Live() {
		return false
	}

	if planner.VMID(id) != starting {
		return true
	}

	job, err := d.hv.Progress(ctx, id)

	return err == nil && !(job.Active && job.Kind == hypervisor.JobMigrationOut)
}
