package hypervisor

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"libvirt.org/go/libvirt"

	"headroom/agent/libvirt/definition"
	"headroom/agent/platform"
	"headroom/agent/safety"
	"headroom/internal/guestspec"
)

// A VM has two definitions, that with which it runs and the saved one for its next start.
// libvirt sends both to the destination, whose tunnel checks them. The source makes the same
// check first, so that a VM which would be refused does not count as movable.

// definitions is what the definitions of a VM mean for its migration.
type definitions struct {
	blocker string
	// liveBlocker applies while the VM runs.
	liveBlocker string
	cpu         cpuRequest
	claims      []guestspec.Claim
	saved       *platform.Domain // nil if none is sent
	states      []savedState

	networkDisks   []networkDisk
	writtenSources writtenSources
}

// inspectDefinitions checks the definitions of a VM as libvirt would send them. saved may be "".
func inspectDefinitions(live, saved string, throughTunnel bool) (out definitions, err error) {
	for i, text := range []string{live, saved} {
		all, err := definition.Inspect(text)
		if err != nil {
			return out, err
		}
		for _, found := range all {
			isSaved := i > 0
			why := found.Blocker
			if why != "" && isSaved {
				why = "by its saved definition (virsh dumpxml --inactive), " + why
			}
			out.blocker = cmp.Or(out.blocker, why)
			if !isSaved {
				out.liveBlocker = found.LiveBlocker
			}

			out.addClaims(found.Claims, isSaved)
			out.addFindings(&found, throughTunnel)
		}
	}
	if saved != "" && throughTunnel {
		dom, err := parseDomain(saved)
		if err != nil {
			return out, err
		}
		out.saved = &dom
	}
	return out, nil
}

// applyTo adds the blocker and the claims to a VM.
func (all *definitions) applyTo(dom *platform.Domain) {
	dom.Hardware.Claims = append(dom.Hardware.Claims, all.claims...)
	if all.blocker != "" {
		dom.Block(all.blocker)
	}
	all.cpu.applyTo(dom)

	usesHost := slices.ContainsFunc(all.claims, func(c guestspec.Claim) bool {
		return c.Kind == safety.KindFinding && c.Place != string(safety.Privilege)
	})
	switch {
	case all.liveBlocker == "" || dom.State == platform.ShutOff:
	case usesHost:
		dom.Block(all.liveBlocker)
	default:
		dom.BlockMigration(all.liveBlocker)
	}
}

func (all *definitions) addFindings(found *definition.Findings, throughTunnel bool) {
	for _, doubt := range found.Doubts {
		if (throughTunnel || !doubt.IsAboutTrust) && !slices.Contains(all.claims, doubt.Finding) {
			all.claims = append(all.claims, doubt.Finding)
		}
	}
}

func (all *definitions) addClaims(list []definition.Claim, isSaved bool) {
	for _, found := range list {
		c := newClaim(found)
		c.Saved = isSaved
		isRepeated := slices.ContainsFunc(all.claims, func(known guestspec.Claim) bool {
			return found.Repeats(definition.Claim{Kind: kindOf(known), Value: known.Value, Place: known.Place})
		})
		if found.Kind != definition.Disk && !isRepeated { // disks are proven by their identity
			all.claims = append(all.claims, c)
		}
	}
}

// compareSaved keeps a VM whose saved definition uses a disk in a way that its lease
// would not allow. Its disks must be identified.
func (all *definitions) compareSaved(dom *platform.Domain) {
	lease := Arrival{ID: dom.ID, Name: dom.Name, MemoryMiB: dom.MaxMemoryMiB, VCPUs: dom.VCPUs, Networks: dom.Networks}
	for _, disk := range dom.Disks {
		lease.Permit(disk)
	}
	for i := range all.states {
		state := &all.states[i]
		for j := range state.domains {
			if err := lease.withAnySize().checkDomain(&state.domains[j]); err != nil {
				dom.BlockMigration(state.explain("it " + err.Error()))
			}
		}
	}
	if all.saved == nil {
		return
	}
	if err := lease.withAnySize().checkDomain(all.saved); err != nil {
		dom.Block(fmt.Sprintf("its saved definition %v, unlike the running VM: %s", err, undoPending))
	}
}

// definitionCache keeps the result for each VM until one of its definitions changes. To show them
// as it would send them takes libvirt much longer than to show them as they are.
type definitionCache struct {
	mu   sync.Mutex
	byID map[string]cachedDefinitions // guarded by mu
}

type cachedDefinitions struct {
	definitions
	digest        [sha256.Size]byte
	tuning        tuning
	periodTriedAt time.Time
}

// keepOnly forgets the VMs that are not listed.
func (c *definitionCache) keepOnly(listed []domainRef) {
	c.mu.Lock()
	defer c.mu.Unlock()
	deleteUnlisted(c.byID, listed)
}

// readDefinitions checks the definitions and the snapshots of a VM. live is its current definition.
func (d *Libvirt) readDefinitions(x *libvirt.Domain, dom *platform.Domain, live string) (_ definitions, err error) {
	saved := ""
	if dom.Persistent && d.dialect.sendsSaved {
		if saved, err = x.GetXMLDesc(libvirt.DOMAIN_XML_INACTIVE); err != nil {
			return definitions{}, err
		}
	}
	names, err := d.dialect.listSnapshotNames(x)
	if err != nil {
		return definitions{}, err
	}
	entry := cachedDefinitions{digest: sha256.Sum256([]byte(live + saved + strings.Join(names, "/")))}
	d.definitions.mu.Lock()
	known := d.definitions.byID[dom.ID]
	d.definitions.mu.Unlock()
	if known.digest == entry.digest {
		return known.definitions, nil
	}
	entry.tuning = parseTuning(live)
	expanded := live
	if saved != "" {
		// This form lacks what the host has added, such as the address in its vnc_listen.
		if live, err = x.GetXMLDesc(libvirt.DOMAIN_XML_MIGRATABLE); err != nil {
			return definitions{}, err
		}
		if saved, err = x.GetXMLDesc(libvirt.DOMAIN_XML_MIGRATABLE | libvirt.DOMAIN_XML_INACTIVE); err != nil {
			return definitions{}, err
		}
	}
	if entry.definitions, err = inspectDefinitions(live, saved, !d.o.Direct); err != nil {
		entry.blocker = err.Error()
	}
	entry.cpu = readCPURequest(expanded, live, saved)
	entry.writtenSources = listWrittenSources(expanded)
	entry.networkDisks = listNetworkDisks(live, saved)
	if err := d.inspectSnapshots(x, dom.Name, &entry.definitions); err != nil {
		return definitions{}, err
	}
	d.definitions.mu.Lock()
	defer d.definitions.mu.Unlock()
	if d.definitions.byID == nil {
		d.definitions.byID = map[string]cachedDefinitions{}
	}
	d.definitions.byID[dom.ID] = entry
	return entry.definitions, nil
}
