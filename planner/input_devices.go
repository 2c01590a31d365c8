package planner

// Disk is a disk of a VM, with what tells it from any other disk.
type Disk struct {
	Target   string `json:"target"`         // name in the guest, such as vda
	Source   string `json:"source"`         // path, or volume of Pool
	Pool     string `json:"pool,omitempty"` // storage pool
	Identity string `json:"identity"`       // equal on every host that opens the same disk
	// Image is set if only the VM's host has the disk, which then has to move with the VM.
	Image *Image `json:"image,omitempty"`
	// File says how the disk gets to a destination. The planner only passes it on.
	File *DiskFile `json:"file,omitempty"`
}

// DiskFile describes a local file or a logical volume that migrates with its VM.
type DiskFile struct {
	Path   string `json:"path"` // on the source, also of a volume
	Format string `json:"format"`
	// Backing is the path on the source of the image on which it is based; "" for none.
	Backing       string `json:"backing,omitempty"`
	BackingFormat string `json:"backing_format,omitempty"`
	// Length is that of a file that is sent as it is, and Data the part of it outside of holes. Both are 0 for a
	// disk that the VM writes to while it migrates.
	Length int64 `json:"length,omitempty"`
	Data   int64 `json:"data,omitempty"`
	// IsDevice means that it is a logical volume.
	IsDevice bool `json:"device,omitempty"`
	// KeepsPath means that an image on shared storage is based on it, and names it by its path.
	KeepsPath bool `json:"keeps_path,omitempty"`
}

// Image is the file of a disk that moves with its VM.
type Image struct {
	Format    string `json:"format"`
	Size      int64  `json:"size"`      // of the disk that the VM sees, in bytes
	Allocated int64  `json:"allocated"` // bytes that the file takes
}

// Hardware is what a guest sees of its machine, besides CPUModel and MachineType. The planner
// only passes it on: the destination's hypervisor compares it.
type Hardware struct {
	Platform string  `json:"platform,omitempty"` // Host.Platform of its host
	Type     string  `json:"type,omitempty"`     // of the virtual machine, such as "kvm"
	Arch     string  `json:"arch,omitempty"`
	CPU      string  `json:"cpu,omitempty"`   // the processor with its features, as the hypervisor describes it
	Files    []File  `json:"files,omitempty"` // firmware and the like, which must be there
	TPM      bool    `json:"tpm,omitempty"`   // an emulated one
	Claims   []Claim `json:"claims,omitempty"`
}

// Claim is something else that a VM needs of a host, such as a secret or a free port. The
// hypervisors of both hosts know what it means.
type Claim struct {
	Kind   string `json:"kind"`
	Value  string `json:"value,omitempty"`
	Place  string `json:"place,omitempty"`
	Detail string `json:"detail,omitempty"`
	Saved  bool   `json:"saved,omitempty"`
	// Element is the part of the VM's definition to which the acceptance of a finding is bound.
	Element string `json:"element,omitempty"`
}

// File is a file of a host.
type File struct {
	Path string `json:"path"`
	Size int64  `json:"size"`
	// VirtualSize is that of a qcow2 image, and otherwise 0.
	VirtualSize int64 `json:"virtual_size,omitempty"`
}
