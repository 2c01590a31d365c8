package api

import "context"

// StartRequest is the question of libvirt's hook before a VM starts on this host.
type StartRequest struct {
	// Definition is the XML of the VM. Only its UUID and its disks are needed.
	Definition string `json:"definition"`
}

// StartReply says whether a VM may start.
type StartReply struct {
	// Writer is absent unless another host has proven to use one of the disks.
	Writer *DiskWriter `json:"writer,omitempty"`
}

// DiskWriter is a running or paused VM on another host that has a disk of the starting VM open.
type DiskWriter struct {
	Host   string `json:"host"`
	VMName string `json:"vm_name"`
	// Target is the name of that disk in the starting VM.
	Target string `json:"target"`
}

var startRoutes = []route{{
	pattern:  "POST /starting",
	access:   forLocalAdmins,
	id:       "checkStart",
	summary:  "Does a VM on another host write to a disk of this VM? Libvirt’s qemu hook asks this",
	failures: []int{400},
	handler:  answerBody(useMigrations, withContext(MigrationService.CheckStart)),
}}

// CheckStart asks whether a VM may start on this host, as libvirt's hook does.
func (c *Client) CheckStart(ctx context.Context, r StartRequest) (StartReply, error) {
	return post[StartReply](ctx, c, "/starting", r)
}
