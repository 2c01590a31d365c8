package libvirt

import (
	"context"
	"fmt"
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

	id, disks, err := d.hv.IdentifyWrittenDisks(ctx, definition)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}

	request := writersRequest{VM: planner.VMID(id), Disks: names.First(disks, maxAskedDisks)}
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

// answerDiskWriters lists the VMs afresh, because one may just have started or stopped.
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

	domains, err := d.hv.PollDomains(ctx)
	if err != nil {
		return writersAnswer{}, err
	}

	for i := range domains {
		dom := &domains[i]

		disk := findWrittenDisk(dom, r.Disks)
		if disk >= 0 && d.keepsWriting(ctx, dom.ID, r.VM) {
			return writersAnswer{VMName: dom.Name, Disk: disk}, nil
		}
	}

	return writersAnswer{}, nil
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
