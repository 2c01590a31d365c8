package hypervisor

import (
	"context"
	"slices"

	"libvirt.org/go/libvirtxml"

	"headroom/agent/ceph"
	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/internal/guestspec"
)

// listNetworkDisks returns the network disks of both definitions of a VM. saved may be "".
func listNetworkDisks(live, saved string) []networkDisk {
	disks := parseNetworkDisks(live)
	for _, disk := range parseNetworkDisks(saved) {
		if !slices.Contains(disks, disk) {
			disk.IsPending = true
			disks = append(disks, disk)
		}
	}
	return disks
}

func parseNetworkDisks(text string) (disks []networkDisk) {
	var x libvirtxml.Domain
	if err := x.Unmarshal(text); err != nil || x.Devices == nil {
		return nil // parseDomain reports the error
	}
	for _, rbd := range listRBDDisks(&x) {
		access, pool := rbd.login.access, rbd.image.Pool
		disks = append(disks, networkDisk{Target: rbd.target, Image: rbd.image.Name, networkStorage: networkStorage{
			Protocol: protocolRBD, Servers: access.Monitors, Pool: pool.Name, Namespace: pool.Namespace,
			ConfigFile: access.ConfigFile, User: access.User, SecretUUID: rbd.login.secretUUID, SecretUsage: rbd.login.secretUsage,
		}})
	}
	for i := range x.Devices.Disks {
		disk := &x.Devices.Disks[i]
		top := &libvirtxml.DomainDiskBackingStore{Source: disk.Source, BackingStore: disk.BackingStore}
		for l := top; l != nil && l.Source != nil && disk.Target != nil; l = l.BackingStore {
			if source := l.Source.Network; source != nil && diskProtocol(source.Protocol) != protocolRBD {
				storage := networkStorage{Protocol: diskProtocol(source.Protocol), Servers: joinMonitors(source.Hosts)}
				disks = append(disks, networkDisk{Target: disk.Target.Dev, networkStorage: storage})
			}
		}
	}
	return disks
}

// identifyRBDImage is an identifyFunc.
func (d *Libvirt) identifyRBDImage(ctx context.Context, disk networkDisk) (ceph.ImageID, error) {
	access := ceph.Access{Monitors: disk.Servers, ConfigFile: disk.ConfigFile, User: disk.User}
	session, err := d.connectToCeph(ctx, rbdLogin{access: access, secretUUID: disk.SecretUUID, secretUsage: disk.SecretUsage})
	if err != nil {
		return ceph.ImageID{}, err
	}
	defer session.Close()
	return session.IdentifyImage(ceph.Image{Pool: ceph.PoolName{Name: disk.Pool, Namespace: disk.Namespace}, Name: disk.Image})
}

func (d *Libvirt) addNetworkDiskClaims(ctx context.Context, dom *platform.Domain, all *definitions, inspected inspection) {
	depth := safety.DepthSurvey
	if inspected == inspectAll {
		depth = safety.DepthExact
	}
	d.networkDisks.ClaimDisks(ctx, dom, all.networkDisks, depth)
}

// CheckAccess checks that this host reaches the network disks of another host's VM. Its warnings also say what
// CompareHardware cannot check of the VM's networks.
func (d *Libvirt) CheckAccess(ctx context.Context, claims []guestspec.Claim, depth safety.Depth) safety.Verdict {
	if len(claims) > maxClaims {
		return safety.Verdict{} // CompareHardware refuses it
	}
	verdict := d.networkDisks.CheckClaims(ctx, claims, depth)
	verdict.AddUncheckedNetworks(ctx, claims, func(ctx context.Context, name string) (safety.Reach, error) {
		return d.findReach(ctx, name, reachMaxAge)
	})
	return verdict
}
