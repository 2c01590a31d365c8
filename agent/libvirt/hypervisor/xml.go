package hypervisor

import (
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"slices"
	"strings"

	"libvirt.org/go/libvirtxml"

	"headroom/agent/platform"
	"headroom/agent/rules"
	"headroom/internal/blocker"
	"headroom/internal/guestcmd"
	"headroom/internal/guestspec"
)

// parseDomain parses the description of a domain. If headroom's metadata is malformed, the
// domain is not migratable. Package definition says whether its devices let it move.
func parseDomain(text string) (platform.Domain, error) {
	var x libvirtxml.Domain
	if err := x.Unmarshal(text); err != nil {
		if syntax := (*xml.SyntaxError)(nil); errors.As(err, &syntax) { // which may quote a password
			err = fmt.Errorf("no XML in line %d", syntax.Line)
		}
		return platform.Domain{}, fmt.Errorf("parse domain: %w", err)
	}
	d := platform.Domain{ID: x.UUID, Name: x.Name}
	d.Control, d.StopHazard = guestcmd.Guest{Tool: guestcmd.Virsh, Reference: x.UUID}, whyNoStop(&x)
	if x.VCPU != nil {
		d.VCPUs = int(x.VCPU.Value)
		if x.VCPU.Current > 0 {
			d.VCPUs = int(x.VCPU.Current)
		}
	}
	if x.Memory != nil {
		d.MaxMemoryMiB = inMiB(x.Memory.Value, x.Memory.Unit)
	} else if x.CPU != nil && x.CPU.Numa != nil { // libvirt adds the sum when the VM is defined
		for _, c := range x.CPU.Numa.Cell {
			d.MaxMemoryMiB += inMiB(c.Memory, c.Unit)
		}
	}
	d.MemoryMiB = d.MaxMemoryMiB
	if x.CurrentMemory != nil {
		d.MemoryMiB = inMiB(x.CurrentMemory.Value, x.CurrentMemory.Unit)
	}
	d.HugePageKiB = hugePageSize(x.MemoryBacking)
	d.HasSharedMemory = hasSharedMemory(&x)
	if x.CPU != nil && (x.CPU.Mode == "host-passthrough" || x.CPU.Mode == "maximum") {
		d.CPUModel = hostModel
	}
	if x.OS != nil && x.OS.Type != nil {
		d.MachineType = x.OS.Type.Machine
	}
	if x.Metadata != nil {
		var err error
		if d.Metadata, err = findMetadata(x.Metadata.XML); err != nil {
			d.Block(err.Error())
		}
		rules.NoteContradictions(&d)
		if manager := managerOf(x.Metadata.XML); manager != "" {
			d.StopHazard = manager + " manages it"
			d.AddBlocker(blocker.New(blocker.TiedToHost, d.StopHazard).WithRemedy("move it with " + manager))
		}
	}
	d.Terraform = readTerraform(&x)
	readHardware(&d, &x)
	readPlacement(&d, &x)
	if x.Devices != nil {
		for _, card := range x.Devices.Interfaces { // before their networks hide what they are
			if card.Source != nil && card.Source.Direct != nil && card.Target != nil {
				d.Macvtaps = append(d.Macvtaps, card.Target.Dev)
			}
		}
		if err := nameNetworks(x.Devices.Interfaces, text); err != nil {
			return platform.Domain{}, fmt.Errorf("parse domain: %w", err)
		}
		readDevices(&d, x.Devices)
	}
	return d, nil
}

// nameNetworks restores the networks of libvirt that the interfaces were defined with. While
// a VM runs, libvirt shows what its host's network consists of, such as a bridge. That of
// another host may have another name, and libvirt looks only for the network there.
func nameNetworks(list []libvirtxml.DomainInterface, text string) error {
	var x struct {
		Interfaces []struct {
			Source struct {
				Network string `xml:"network,attr"`
			} `xml:"source"`
		} `xml:"devices>interface"`
	}
	if err := xml.Unmarshal([]byte(text), &x); err != nil {
		return err
	}
	for i := range list {
		if name := x.Interfaces[i].Source.Network; name != "" {
			list[i].Source = &libvirtxml.DomainInterfaceSource{Network: &libvirtxml.DomainInterfaceSourceNetwork{Network: name}}
		}
	}
	return nil
}

// ParseIncoming parses the description that libvirt's hook gets of an incoming VM. It sets
// only ID, name and metadata. If headroom's metadata is malformed, the error wraps
// ErrMetadata.
func ParseIncoming(text string) (platform.Domain, error) {
	var x libvirtxml.Domain
	if err := x.Unmarshal(text); err != nil {
		return platform.Domain{}, fmt.Errorf("parse domain: %w", err)
	}
	d := platform.Domain{ID: x.UUID, Name: x.Name}
	if d.ID == "" {
		return platform.Domain{}, fmt.Errorf("VM %q has no UUID", d.Name)
	}
	if x.Metadata == nil {
		return d, nil
	}
	var err error
	if d.Metadata, err = findMetadata(x.Metadata.XML); err != nil {
		return platform.Domain{}, fmt.Errorf("VM %s: %w", d.Name, err)
	}
	return d, nil
}

// hostModel in Domain.CPUModel stands for the CPU of this host. The driver replaces it by
// the model.
const hostModel = "host"

// readDevices sets interfaces and disks.
func readDevices(d *platform.Domain, x *libvirtxml.DomainDeviceList) {
	for i := range x.Interfaces {
		addInterface(d, &x.Interfaces[i])
	}
	for i := range x.Disks {
		addDisk(d, &x.Disks[i])
	}
}

// addInterface adds an interface and its network.
func addInterface(d *platform.Domain, x *libvirtxml.DomainInterface) {
	tap := ""
	if x.Target != nil {
		tap = x.Target.Dev
	}
	s := x.Source
	var name string
	switch {
	case s == nil: // of a type that the parser does not know
	case s.Network != nil:
		name = s.Network.Network
	case s.Bridge != nil:
		name = bridgePrefix + s.Bridge.Bridge
	case s.Direct != nil: // macvtap
		name = directPrefix + s.Direct.Dev
	case s.VHostUser != nil:
		tap = "" // the name is not that of an interface of the host
	}
	if tap != "" {
		d.Taps = append(d.Taps, tap)
	}
	if name != "" && !slices.Contains(d.Networks, name) {
		d.Networks = append(d.Networks, name)
	}
}

// addDisk adds a disk, and the images that it is based on. identifyDisks finds out later
// whether other hosts can open them.
func addDisk(d *platform.Domain, x *libvirtxml.DomainDisk) {
	out := platform.Disk{ReadOnly: x.ReadOnly != nil, Image: findImage(x)}
	if x.Target != nil {
		out.Target = x.Target.Dev
	}
	if x.Driver != nil {
		out.Cache, out.Format = x.Driver.Cache, x.Driver.Type
	}
	if x.Mirror != nil {
		d.AddBlocker(blocker.New(blocker.Job, "block copy of "+out.Target))
	}
	readSource(&out, x.Source)
	if out.Format == "" && out.Source != "" && out.Pool == "" { // of a volume, libvirt may probe it
		out.Format = guestspec.FormatRaw
	}
	d.Disks = append(d.Disks, out)
	for b := x.BackingStore; b != nil && b.Source != nil; b = b.BackingStore {
		image := platform.Disk{Target: out.Target, ReadOnly: true, IsBacking: true}
		if b.Format != nil {
			image.Format = b.Format.Type
		}
		if readSource(&image, b.Source); image.Source != "" {
			d.Disks = append(d.Disks, image)
		}
	}
}

func readSource(disk *platform.Disk, s *libvirtxml.DomainDiskSource) {
	switch {
	case s == nil: // an empty drive
	case s.File != nil:
		disk.Source = s.File.File
	case s.Block != nil:
		disk.Source = s.Block.Dev
	case s.Dir != nil:
		disk.Source = s.Dir.Dir
	case s.Volume != nil:
		disk.Source, disk.Pool = s.Volume.Volume, s.Volume.Pool
	case s.Network != nil:
		disk.Source = s.Network.Protocol + ":" + s.Network.Name
		disk.Identity = platform.NetworkIdentity + disk.Source
	}
}

// inMiB converts a size with a unit of libvirt, in any case; no unit means KiB.
func inMiB(value uint, unit string) float64 {
	per := map[string]float64{"b": 1, "byte": 1, "bytes": 1, "kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12,
		"": 1 << 10, "k": 1 << 10, "kib": 1 << 10, "m": 1 << 20, "mib": 1 << 20, "g": 1 << 30, "gib": 1 << 30, "t": 1 << 40, "tib": 1 << 40}
	return float64(value) * per[strings.ToLower(unit)] / (1 << 20)
}

// findMetadata finds and decodes headroom's element in the metadata of a domain.
func findMetadata(inner string) (platform.Metadata, error) {
	dec := xml.NewDecoder(strings.NewReader("<all>" + inner + "</all>"))
	for depth := 0; ; {
		start := dec.InputOffset()
		tok, err := dec.Token()
		if err != nil {
			return platform.Metadata{}, nil // there is none
		}
		switch t := tok.(type) {
		case xml.StartElement:
			if depth == 1 && t.Name.Space == platform.MetadataURI {
				if err := dec.Skip(); err != nil {
					return platform.Metadata{}, fmt.Errorf("%w: %w", platform.ErrMetadata, err)
				}
				return platform.DecodeMetadata(("<all>" + inner)[start:dec.InputOffset()])
			}
			depth++
		case xml.EndElement:
			depth--
		}
	}
}

// parseCapabilities returns the host's UUID, CPU model, machine types and NUMA nodes.
func parseCapabilities(text string) (platform.HostInfo, error) {
	var x libvirtxml.Caps
	if err := x.Unmarshal(text); err != nil {
		return platform.HostInfo{}, fmt.Errorf("parse capabilities: %w", err)
	}
	h := platform.HostInfo{UUID: x.Host.UUID, Nodes: numaNodes(&x.Host)}
	if x.Host.CPU != nil {
		h.CPUModel = x.Host.CPU.Arch + "/" + x.Host.CPU.Model
		if s := x.Host.CPU.Signature; s != nil {
			h.Processor = fmt.Sprintf("%s-%d-%d.%d", x.Host.CPU.Vendor, s.Family, s.Model, s.Stepping)
		}
	}
	for _, m := range x.Host.SecModel {
		h.SecurityModels = append(h.SecurityModels, m.Name)
	}
	for i := range x.Guests {
		arch := &x.Guests[i].Arch
		addMachineTypes(&h, arch.Machines)
		for j := range arch.Domains { // those of KVM, if they differ
			addMachineTypes(&h, arch.Domains[j].Machines)
		}
	}
	return h, nil
}

// withoutStepping returns a HostInfo.Processor without the revision of its chip. Revisions with
// other features have other names in libvirt.
func withoutStepping(processor string) string {
	model, _, _ := strings.Cut(processor, ".")
	return model
}

func addMachineTypes(h *platform.HostInfo, machines []libvirtxml.CapsGuestMachine) {
	for _, m := range machines {
		if !slices.Contains(h.MachineTypes, m.Name) {
			h.MachineTypes = append(h.MachineTypes, m.Name)
		}
	}
}

// hasSharedMemory reports whether any of a VM's memory is a file or shared.
func hasSharedMemory(x *libvirtxml.Domain) bool {
	backing := cmp.Or(x.MemoryBacking, &libvirtxml.DomainMemoryBacking{})
	isFile := backing.MemorySource != nil && backing.MemorySource.Type != "anonymous"
	isShared := backing.MemoryAccess != nil && backing.MemoryAccess.Mode == "shared"

	isSharedCell := func(c libvirtxml.DomainCell) bool { return c.MemAccess == "shared" }
	return isFile || isShared || x.CPU != nil && x.CPU.Numa != nil && slices.ContainsFunc(x.CPU.Numa.Cell, isSharedCell)
}
