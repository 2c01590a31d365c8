package hypervisor

import (
	"encoding/xml"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"

	"libvirt.org/go/libvirtxml"

	"headroom/agent/platform"
)

// writtenSource is a disk that a VM does not expect to share, as its definition names it. It is a volume of a pool, a
// path, or a name on a network storage.
type writtenSource struct {
	target       string
	pool, volume string
	path         string
	storage      networkStorage
	name         string
}

// isWrittenAlone is false for a transient disk, whose image is only read.
func isWrittenAlone(disk *libvirtxml.DomainDisk) bool {
	isMedium := disk.Device == "cdrom"
	isComplete := disk.Source != nil && disk.Target != nil

	return isComplete && !isMedium && disk.ReadOnly == nil && disk.Shareable == nil && disk.Transient == nil
}

// parseWrittenDisks returns a definition that has only the VM's UUID, its name, and the sources of the disks that it writes alone.
func parseWrittenDisks(definition string) (*libvirtxml.Domain, error) {
	var full libvirtxml.Domain
	if err := full.Unmarshal(definition); err != nil {
		return nil, fmt.Errorf("parse domain: %w", err)
	}

	reduced := &libvirtxml.Domain{UUID: full.UUID, Name: full.Name, Devices: &libvirtxml.DomainDeviceList{}}
	if full.Devices == nil {
		return reduced, nil
	}

	for _, disk := range full.Devices.Disks {
		if isWrittenAlone(&disk) {
			kept := libvirtxml.DomainDisk{Source: disk.Source, Target: disk.Target, BackingStore: disk.BackingStore}
			reduced.Devices.Disks = append(reduced.Devices.Disks, kept)
		}
	}

	return reduced, nil
}

// KeepWrittenDisks reduces a definition to what IdentifyWrittenDisks needs. That leaves out its passwords.
func KeepWrittenDisks(definition string) (string, error) {
	reduced, err := parseWrittenDisks(definition)
	if err != nil {
		return "", err
	}

	return reduced.Marshal()
}

// writtenSources has the images that a VM writes to, and those on which they are based.
type writtenSources struct{ tops, bases []writtenSource }

func listWrittenSources(definition string) (sources writtenSources) {
	reduced, err := parseWrittenDisks(definition)
	if err != nil {
		return sources // parseDomain reports the error
	}

	for _, disk := range reduced.Devices.Disks {
		sources.tops = append(sources.tops, newWrittenSource(disk.Target.Dev, disk.Source))

		for base := disk.BackingStore; base != nil && base.Source != nil; base = base.BackingStore {
			sources.bases = append(sources.bases, newWrittenSource(disk.Target.Dev, base.Source))
		}
	}

	return sources
}

func newWrittenSource(target string, element *libvirtxml.DomainDiskSource) writtenSource {
	source := writtenSource{target: target}

	switch {
	case element.File != nil:
		source.path = element.File.File
	case element.Block != nil:
		source.path = element.Block.Dev
	case element.Volume != nil:
		source.pool = element.Volume.Pool
		source.volume = element.Volume.Volume
	case element.Network != nil:
		network := element.Network
		source.name = network.Name
		source.storage = networkStorage{Protocol: diskProtocol(network.Protocol), Servers: joinMonitors(network.Hosts)}

		if network.Config != nil {
			source.storage.ConfigFile = network.Config.File
		}
	}

	return source
}

// resolveVolume replaces a volume by its path or its network name. It reads the state file of the pool, because libvirt
// cannot be asked while it waits for its hook.
func (s *writtenSource) resolveVolume(stateDir string) error {
	if !filepath.IsLocal(s.pool) {
		return os.ErrNotExist
	}

	text, err := os.ReadFile(filepath.Join(stateDir, s.pool+".xml"))
	if err != nil {
		return err
	}

	var state struct {
		Pool libvirtxml.StoragePool `xml:"pool"`
	}
	if err := xml.Unmarshal(text, &state); err != nil {
		return err
	}

	pool := &state.Pool
	isRemote := platform.IsNetworkPool(pool.Type) || diskProtocol(pool.Type) == iSCSI

	switch {
	case isRemote && pool.Source != nil:
		s.useNetworkPool(pool)
	case pool.Target != nil:
		s.path = filepath.Join(pool.Target.Path, s.volume)
	}

	return nil
}

// useNetworkPool gives an RBD volume the name that a disk of the type "network" has for it.
func (s *writtenSource) useNetworkPool(pool *libvirtxml.StoragePool) {
	var hosts []libvirtxml.DomainDiskSourceHost
	for _, host := range pool.Source.Host {
		hosts = append(hosts, libvirtxml.DomainDiskSourceHost{Name: host.Name, Port: host.Port})
	}

	parts := []string{pool.Source.Name}
	if pool.Source.Dir != nil {
		parts = append(parts, pool.Source.Dir.Path)
	}

	for _, device := range pool.Source.Device {
		parts = append(parts, device.Path)
	}

	s.storage = networkStorage{Protocol: diskProtocol(pool.Type), Servers: joinMonitors(hosts)}
	s.name = path.Join(slices.Concat(parts, []string{s.volume})...)
}
