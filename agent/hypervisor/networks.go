package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"libvirt.org/go/libvirt"
	"libvirt.org/go/libvirtxml"
)

// Equal names on two hosts may be different networks: each host has a "default" of its own. A VM
// keeps its connections only if its network leads out of both hosts, and to the same place as far
// as they can tell. The source keeps a VM whose network ends at its host, unless the owner lets it
// go. For each other network it makes a claim, which the destination compares with its own.

// Beginnings of those Domain.Networks that are not libvirt's.
const bridgePrefix, directPrefix = "bridge:", "direct:"

// privateLink is the Detail of a claim whose network may end at its host. Otherwise the Detail
// has the network's tags.
const privateLink, tagSeparator = "private", ", "

// reachMaxAge is how long the lists of domains use what was found out about a network.
const reachMaxAge = 10 * time.Second

// reachCache remembers the host's networks for reachMaxAge.
type reachCache struct {
	mu     sync.Mutex
	at     time.Time        // guarded by mu
	links  hostLinks        // guarded by mu
	byName map[string]reach // guarded by mu
}

// addLinkClaims adds a claim for each network of a running VM, or keeps the VM here.
func (d *Libvirt) addLinkClaims(ctx context.Context, dom *Domain, maxAge time.Duration) {
	for _, name := range dom.Networks {
		r, err := d.findReach(ctx, name, maxAge)
		switch {
		case err != nil:
			dom.Block(fmt.Sprintf("it is not known where its network %s leads: %v", name, err))
		case r.private == "":
			addClaim(&dom.Hardware, claimLink, name, strings.Join(r.tags, tagSeparator))
		case dom.Metadata.LeavesPrivateNetworks:
			addClaim(&dom.Hardware, claimLink, name, privateLink)
		default:
			dom.Block(fmt.Sprintf("its network %s ends at this host (%s), so it would lose its connections: "+
				`connect it to a bridge with an uplink, or allow that with <policy private-networks="leave"/> in its metadata`, name, r.private))
		}
	}
}

// checkLink compares a network of another host's VM with the one of that name here.
func (d *Libvirt) checkLink(ctx context.Context, c Claim) error {
	r, err := d.findReach(ctx, c.Value, 0)
	if err != nil {
		return fmt.Errorf("it is not known where the network %s leads here: %w", c.Value, err)
	}
	return r.checkClaim(c)
}

func (r reach) checkClaim(c Claim) error {
	switch {
	case r.down != "":
		return fmt.Errorf("the network %s does not work here (%s): bring it up", c.Value, r.down)
	case c.Detail == privateLink:
	case r.private != "":
		return fmt.Errorf("the network %s ends at this host (%s), unlike at the VM's: connect it as it is there", c.Value, r.private)
	case c.Detail != "" && isOtherNetwork(r.tags, strings.Split(c.Detail, tagSeparator)):
		return fmt.Errorf("the network %s is %s here, and %s at the VM's host: connect it as it is there",
			c.Value, strings.Join(r.tags, tagSeparator), c.Detail)
	}
	return nil
}

// findReach says where one of Domain.Networks leads on this host.
func (d *Libvirt) findReach(ctx context.Context, name string, maxAge time.Duration) (reach, error) {
	c := &d.reaches
	c.mu.Lock()
	if time.Since(c.at) >= maxAge {
		links, err := readLinks()
		if err != nil {
			c.mu.Unlock()
			return reach{}, err
		}
		c.at, c.links, c.byName = time.Now(), links, map[string]reach{}
	}
	links, byName := c.links, c.byName
	r, known := byName[name]
	c.mu.Unlock()
	if known {
		return r, nil
	}
	if bridge, ok := strings.CutPrefix(name, bridgePrefix); ok {
		return links.reachOfBridge(bridge), nil
	}
	if device, ok := strings.CutPrefix(name, directPrefix); ok {
		return links.reachOfDevices(device), nil
	}
	x, err := askDriver(ctx, d, "describe networks", func(c *libvirt.Connect) (*libvirtxml.Network, error) { return readNetwork(c, name) })
	switch {
	case isMissing(err), errors.Is(err, errInactive):
		r = reach{down: "libvirt has no such network, or has not started it"}
		if x != nil { // its VMs keep what it was
			r.private = links.reachOfNetwork(x).private
		}
	case err != nil:
		return reach{}, err
	default:
		r = links.reachOfNetwork(x)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	byName[name] = r
	return r, nil
}

var errInactive = errors.New("the network is not started")

// readNetwork returns the definition of one of libvirt's networks, also with errInactive.
func readNetwork(c *libvirt.Connect, name string) (*libvirtxml.Network, error) {
	network, err := c.LookupNetworkByName(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = network.Free() }() // fails only for a network that is not one
	text, err := network.GetXMLDesc(0)
	if err != nil {
		return nil, err
	}
	var x libvirtxml.Network
	if err := x.Unmarshal(text); err != nil {
		return nil, err
	}
	active, err := network.IsActive()
	if err == nil && !active {
		err = errInactive
	}
	return &x, err
}

// reachOfNetwork looks at what one of libvirt's networks consists of.
func (all hostLinks) reachOfNetwork(x *libvirtxml.Network) reach {
	switch {
	case x.Forward != nil && (x.Forward.Mode == "nat" || x.Forward.Mode == ""):
		r := reach{private: "it uses NAT"} // whatever its bridge has: the host knows the connections
		if x.Bridge != nil {
			r.down = all.reachOfBridge(x.Bridge.Name).down
		}
		return r
	case x.Bridge != nil && x.Bridge.Name != "": // also isolated and routed ones, which a site may join
		return all.reachOfBridge(x.Bridge.Name)
	case x.Forward == nil:
		return reach{private: "it is isolated"}
	}
	var devices []string
	for _, i := range x.Forward.Interfaces {
		devices = append(devices, i.Dev)
	}
	for _, pf := range x.Forward.PFs {
		devices = append(devices, pf.Dev)
	}
	return all.reachOfDevices(devices...)
}
