package hypervisor

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"headroom/agent/platform"
	"headroom/internal/names"
)

// errUnproven means that nothing tells a disk from one of the same name on another host.
var errUnproven = errors.New("the disk has no identity that other hosts share")

// IdentifyWrittenDisks returns the UUID and the name of a VM that is about to start, and those of its disks that another
// host could be proven to use. It never calls libvirt.
func (d *Libvirt) IdentifyWrittenDisks(ctx context.Context, definition string) (platform.Domain, error) {
	reduced, err := parseWrittenDisks(definition)
	if err != nil {
		return platform.Domain{}, err
	}

	dom := platform.Domain{ID: reduced.UUID, Name: reduced.Name}

	for _, element := range reduced.Devices.Disks {
		disk, err := d.identifyWrittenDisk(ctx, newWrittenSource(element.Target.Dev, element.Source))
		if err == nil {
			dom.WrittenDisks = append(dom.WrittenDisks, disk)
		}
	}

	return dom, nil
}

func (d *Libvirt) identifyWrittenDisk(ctx context.Context, source writtenSource) (platform.WrittenDisk, error) {
	if source.pool != "" {
		if err := source.resolveVolume(filepath.Join(d.o.RunDir, "..", "storage")); err != nil {
			return platform.WrittenDisk{}, err
		}
	}

	if source.path == "" {
		return identifyNetworkSource(ctx, source)
	}

	identify := func() (platform.WrittenDisk, error) { return d.finder.identifyWrittenPath(ctx, source) }

	return lookAtStorage(ctx, d, &platform.Disk{Source: source.path}, identify)
}

// identifyNetworkSource knows no server on a socket or a loopback address, since each host may have its own there.
func identifyNetworkSource(ctx context.Context, source writtenSource) (platform.WrittenDisk, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()

	servers, fsid := source.storage.findServers()
	addresses := resolveServers(ctx, servers)

	if len(addresses) == 0 && fsid == "" {
		return platform.WrittenDisk{}, errUnproven
	}

	protocol := source.storage.Protocol
	name := string(protocol) + ":" + source.name

	if len(servers) > 0 && servers[0].port != "" && !haveStandardPorts(protocol, servers[:1]) &&
		protocol != protocolRBD {
		name += ":" + servers[0].port
	}

	disk := newWrittenDisk(source.target, name, addresses)
	disk.Cluster = platform.NewDigest(fsid)

	return disk, nil
}

// identifyWrittenPath ignores libvirt.shared_paths: the operator's word that a directory is shared is no proof.
func (f diskIdentifier) identifyWrittenPath(ctx context.Context, source writtenSource) (platform.WrittenDisk, error) {
	f.sharedPaths = nil

	id, err := f.Identify(&platform.Disk{Source: source.path})
	if err != nil {
		return platform.WrittenDisk{}, err
	}

	if clusterNames, inode := splitCephIdentity(id); len(clusterNames) > 0 {
		return newWrittenDisk(source.target, "cephfs:"+inode, clusterNames), nil
	}

	if !strings.HasPrefix(id, "nfs") {
		return newWrittenDisk(source.target, id, nil), nil
	}

	// The replica of an NFS server has the same file handles.
	mount, err := mountOf(source.path, f.mountTable)
	if err != nil {
		return platform.WrittenDisk{}, err
	}

	addresses := resolveServers(ctx, findNFSServer(mount.VFSOptions))
	if len(addresses) == 0 {
		return platform.WrittenDisk{}, errUnproven
	}

	return newWrittenDisk(source.target, id, addresses), nil
}

// findNFSServer returns the address that the kernel uses for a mount.
func findNFSServer(options string) []server {
	for option := range strings.SplitSeq(options, ",") {
		address, isAddress := strings.CutPrefix(option, "addr=")
		if isAddress && net.ParseIP(address) != nil {
			return []server{{host: address}}
		}
	}

	return nil
}

func newWrittenDisk(target, name string, servers []string) platform.WrittenDisk {
	disk := platform.WrittenDisk{Name: platform.NewDigest(name), Target: target}
	for _, server := range names.First(servers, platform.MaxDiskServers) {
		disk.Servers = append(disk.Servers, platform.NewDigest(server))
	}

	return disk
}

// openedDisks has the written disks of running VMs as they were first identified. A process keeps what it has opened,
// even if a name or an address changes.
type openedDisks struct {
	mu   sync.Mutex
	byID map[string]processDisks // guarded by mu
}

type processDisks struct {
	pid   int
	disks map[writtenSource]platform.WrittenDisk
}

func (o *openedDisks) recall(dom *platform.Domain) map[writtenSource]platform.WrittenDisk {
	o.mu.Lock()
	defer o.mu.Unlock()

	if known := o.byID[dom.ID]; known.pid == dom.PID {
		return known.disks
	}

	return nil
}

func (o *openedDisks) remember(dom *platform.Domain, disks map[writtenSource]platform.WrittenDisk) {
	o.mu.Lock()
	defer o.mu.Unlock()

	if o.byID == nil {
		o.byID = map[string]processDisks{}
	}

	o.byID[dom.ID] = processDisks{pid: dom.PID, disks: disks}
}

func (o *openedDisks) keepOnly(listed []domainRef) {
	o.mu.Lock()
	defer o.mu.Unlock()

	deleteUnlisted(o.byID, listed)
}

// addWrittenDisks sets those of a VM. Its disks and their claims must have been identified.
func (d *Libvirt) addWrittenDisks(ctx context.Context, dom *platform.Domain, sources writtenSources) {
	known := d.opened.recall(dom)
	present := map[writtenSource]platform.WrittenDisk{}

	// An image that a snapshot has turned into a base, as during a backup, is still the VM's own.
	for _, source := range slices.Concat(sources.tops, sources.bases) {
		disk, isKnown := known[source]
		if !isKnown && slices.Contains(sources.tops, source) && isOnSharedStorage(dom, source.target) {
			var err error

			disk, err = d.identifyWrittenDisk(ctx, source)
			isKnown = err == nil
		}

		if isKnown {
			present[source] = disk
			dom.WrittenDisks = append(dom.WrittenDisks, d.addImageID(dom, source, disk))
		}
	}

	d.opened.remember(dom, present)
}

// isOnSharedStorage is also false if the disk's path no longer leads to the file that the VM has open.
func isOnSharedStorage(dom *platform.Domain, target string) bool {
	return slices.ContainsFunc(dom.Disks, func(disk platform.Disk) bool {
		return disk.Target == target && !disk.ReadOnly && disk.Identity != ""
	})
}

// addImageID adds what Ceph itself has said about an RBD image, if the agent can log in.
func (d *Libvirt) addImageID(
	dom *platform.Domain,
	source writtenSource,
	disk platform.WrittenDisk,
) platform.WrittenDisk {
	for image, id := range d.networkDisks.recallImages(dom) {
		isTopImage := image.Target == source.target && strings.HasSuffix(source.name, "/"+image.Image)
		if isTopImage && !image.IsPending {
			disk.Cluster = platform.NewDigest(id.FSID)
			disk.Image = platform.NewDigest(id.ImageID)
		}
	}

	return disk
}
