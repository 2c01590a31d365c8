package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"libvirt.org/go/libvirt"

	"headroom/agent/platform"
	"headroom/internal/blocker"
)

// maxDomains bounds the domains that are listed.
const maxDomains = 4096

// domainRef names a domain.
type domainRef struct{ id, name string }

// Domains lists the host's domains. One that hangs does not delay the others: it is
// listed as it was last seen, and not migratable. One that has arrived gets its checkpoints.
func (d *Libvirt) Domains(ctx context.Context) ([]platform.Domain, error) {
	all, err := d.listDomains(ctx)
	if err != nil {
		return nil, err
	}

	out := make([]platform.Domain, 0, len(all))
	for _, dom := range d.describeAll(ctx, all) {
		if dom != nil {
			out = append(out, *dom)
		}
	}
	return out, nil
}

// listDomains also forgets the domains that are gone.
func (d *Libvirt) listDomains(ctx context.Context) ([]domainRef, error) {
	all, err := callLibvirt(ctx, d, d.listPool, "list", func(c *libvirt.Connect) ([]domainRef, error) {
		list, err := c.ListAllDomains(0)
		if err != nil {
			return nil, err
		}
		var out []domainRef
		for i := range list {
			id, idErr := list[i].GetUUIDString()
			name, nameErr := list[i].GetName()
			if id == trialUUID {
				d.removeTrial(&list[i])
			} else if idErr == nil && nameErr == nil && id != d.dialect.hostDomain && len(out) < maxDomains {
				out = append(out, domainRef{id, name})
			}
			_ = list[i].Free() // fails only for a domain that is not one
		}
		return out, nil
	})
	if err != nil {
		return nil, fmt.Errorf("list domains: %w", err)
	}

	d.definitions.keepOnly(all)
	d.seen.keepOnly(all)
	d.opened.keepOnly(all)
	return all, nil
}

// deleteUnlisted removes the entries of the domains that are not listed.
func deleteUnlisted[T any](byID map[string]T, listed []domainRef) {
	isListed := make(map[string]bool, len(listed))
	for _, x := range listed {
		isListed[x.id] = true
	}
	maps.DeleteFunc(byID, func(id string, _ T) bool { return !isListed[id] })
}

// describeAll returns the result of describeListed for each domain.
func (d *Libvirt) describeAll(ctx context.Context, all []domainRef) []*platform.Domain {
	found := make([]*platform.Domain, len(all))
	work := make(chan int)
	var wg sync.WaitGroup
	for range maxListCalls - 1 { // leaves one for another list
		wg.Go(func() {
			for i := range work {
				found[i] = d.describeListed(ctx, all[i])
			}
		})
	}
	for i := range all {
		work <- i
	}
	close(work)
	wg.Wait()
	return found
}

// markUnreadable blocks a domain that libvirt cannot describe now. It fails over if it was last known to.
func markUnreadable(dom *platform.Domain, cause error) {
	unreadable := blocker.New(blocker.Unreadable, "libvirt cannot describe it: "+cause.Error())
	if dom.State == platform.NoState || dom.IsTiedToHost() {
		unreadable.Stops |= blocker.Failover
	}
	dom.ReplaceBlockers(unreadable)
}

// describeListed returns the description of a domain, or nil if it no longer exists.
func (d *Libvirt) describeListed(ctx context.Context, x domainRef) *platform.Domain {
	dom, ok, err := d.describeDomain(ctx, d.listPool, x.id, inspectRunning, reachMaxAge)
	switch {
	case err != nil:
		d.changed.NoteChange(x.id)
		dom = d.seen.recall(x, &d.pids)
		markUnreadable(&dom, err)
	case !ok:
		return nil
	default:
		d.seen.remember(dom)
	}
	return &dom
}

var states = map[libvirt.DomainState]platform.State{
	libvirt.DOMAIN_NOSTATE: platform.NoState, libvirt.DOMAIN_RUNNING: platform.Running, libvirt.DOMAIN_BLOCKED: platform.Blocked,
	libvirt.DOMAIN_PAUSED: platform.Paused, libvirt.DOMAIN_SHUTDOWN: platform.ShutDown, libvirt.DOMAIN_SHUTOFF: platform.ShutOff,
	libvirt.DOMAIN_CRASHED: platform.Crashed, libvirt.DOMAIN_PMSUSPENDED: platform.PMSuspended,
}

var pausedReasons = map[libvirt.DomainPausedReason]string{
	libvirt.DOMAIN_PAUSED_USER: platform.ReasonUser, libvirt.DOMAIN_PAUSED_MIGRATION: platform.ReasonMigration, libvirt.DOMAIN_PAUSED_SAVE: platform.ReasonSave,
	libvirt.DOMAIN_PAUSED_DUMP: platform.ReasonDump, libvirt.DOMAIN_PAUSED_IOERROR: reasonIOError, libvirt.DOMAIN_PAUSED_WATCHDOG: "watchdog",
	libvirt.DOMAIN_PAUSED_SNAPSHOT: platform.ReasonSnapshot, libvirt.DOMAIN_PAUSED_STARTING_UP: reasonStarting,
	libvirt.DOMAIN_PAUSED_POSTCOPY: "post-copy", libvirt.DOMAIN_PAUSED_POSTCOPY_FAILED: "post-copy failed",
}

var shutOffReasons = map[libvirt.DomainShutoffReason]string{
	libvirt.DOMAIN_SHUTOFF_MIGRATED:  platform.ReasonMigrated,
	libvirt.DOMAIN_SHUTOFF_SHUTDOWN:  platform.ReasonShutdown,
	libvirt.DOMAIN_SHUTOFF_DESTROYED: platform.ReasonShutdown,
	libvirt.DOMAIN_SHUTOFF_CRASHED:   platform.ReasonCrashed,
	libvirt.DOMAIN_SHUTOFF_SAVED:     platform.ReasonShutdown,
}

const (
	reasonStarting = "starting up"
	reasonIOError  = "I/O error"
)

// Lookup describes one domain; ok is false if it is not on this host.
func (d *Libvirt) Lookup(ctx context.Context, id string) (dom platform.Domain, ok bool, err error) {
	d.changed.NoteChange(id) // so that the next list agrees with this answer
	return d.describeDomain(ctx, d.domainPool, id, inspectAll, 0)
}

// LookupState describes one domain as Lookup does, but not its disks, its processes and its
// CPU. That is faster, for a domain that waits to run on.
func (d *Libvirt) LookupState(ctx context.Context, id string) (dom platform.Domain, ok bool, err error) {
	found, ok, err := d.lookupState(ctx, d.domainPool, id, inspectNone)
	return found.Domain, ok, err
}

// inspection says of which domains the definitions are checked for a migration.
type inspection uint8

const (
	inspectNone inspection = iota
	inspectRunning
	inspectAll
)

// inspectedDomain is a domain with the check of its definitions, if that was made.
type inspectedDomain struct {
	platform.Domain
	definitions         definitions
	hasNotedCheckpoints bool
}

func (d *Libvirt) lookupState(ctx context.Context, p *callPool, id string, depth inspection) (dom inspectedDomain, ok bool, err error) {
	dom, err = callOnDomain(ctx, d, p, id, "look up", func(x *libvirt.Domain) (dom inspectedDomain, err error) {
		text, err := x.GetXMLDesc(0)
		if err == nil {
			dom.Domain, err = d.readDomain(x, text)
		}
		if err == nil && !dom.Incoming && (depth == inspectAll || depth == inspectRunning && dom.State.Live()) {
			dom.definitions, err = d.readDefinitions(x, &dom.Domain, text)
			dom.hasNotedCheckpoints = d.dialect.complete && dom.State.Live() && strings.Contains(text, checkpointsURI)
		}
		return dom, err
	})
	if errors.Is(err, platform.ErrNoSuchDomain) {
		return inspectedDomain{}, false, nil
	}
	if err != nil {
		return inspectedDomain{}, false, err
	}
	d.dialect.adjust(&dom.Domain, d.o.Facts)
	if !dom.State.Live() && dom.Reason != platform.ReasonMigrated && dom.Metadata.Lease != "" && migratedAway(d.o.LogDir, dom.Name) {
		dom.Reason = platform.ReasonMigrated
	}
	return dom, true, nil
}

// describeDomain finds out all about a domain. What it says of networks is at most maxAge old.
func (d *Libvirt) describeDomain(ctx context.Context, p *callPool, id string, depth inspection, maxAge time.Duration) (platform.Domain, bool, error) {
	found, ok, err := d.lookupState(ctx, p, id, depth)
	dom := found.Domain
	if err != nil || !ok {
		return dom, ok, err
	}
	// Until its stamp is gone, the VM may be about to leave, or not have arrived for good.
	if found.hasNotedCheckpoints && dom.Metadata.Lease == "" && dom.NameJob() == "" && !d.completed.isAwaited(id) {
		d.restoreCheckpoints(ctx, &dom)
	}
	if found.hasNotedCheckpoints {
		d.changed.NoteChange(id) // until they are restored
	}
	if dom.State.Live() && d.dialect.processes {
		dom.PID = d.pids.FindProcess(dom.Name, dom.ID)
		d.checkMainLoop(&dom)
		dom.IsPrelaunch = d.isPrelaunch(ctx, &dom)
	}
	isOffline := !dom.State.Live() && depth == inspectAll
	if depth == inspectAll || dom.State.Live() && !isInTransition(&dom) {
		d.checkState(ctx, &dom)
		checkRoomForToken(&dom)
	}
	if isOffline {
		d.inspectShutOff(ctx, &dom)
	}
	found.definitions.applyTo(&dom)
	found.definitions.addPendingDevices(&dom)
	d.identifyDisks(ctx, &dom, &found.definitions)
	d.readFileSizes(ctx, &dom)
	if dom.State.Live() || isOffline {
		found.definitions.compareSaved(&dom)
		d.addHostClaims(ctx, &dom)
		d.addLinkClaims(ctx, &dom, maxAge)
		d.addImageClaims(ctx, &dom)
		d.addNetworkDiskClaims(ctx, &dom, &found.definitions, depth)
	}
	if dom.State.Live() {
		d.checkDiskLocks(ctx, &dom)
		d.checkMirror(&dom)
		d.addWrittenDisks(ctx, &dom, found.definitions.writtenSources)
	} else {
		d.opened.remember(&dom, nil)
	}
	if dom.CPUModel == hostModel {
		d.addHostCPU(ctx, p, &dom)
	}
	mayMigrate := dom.IsMigratable() && (dom.State.Live() || isOffline)
	mayOnlyFailOver := !dom.IsMigratable() && !dom.IsTiedToHost()
	if mayMigrate || mayOnlyFailOver {
		d.calibrateCPU(ctx, p, &dom)
	}
	return dom, true, nil
}

// readDomain reads all that libvirt says about a domain with that description.
func (d *Libvirt) readDomain(x *libvirt.Domain, text string) (platform.Domain, error) {
	dom, err := parseDomain(text)
	if err != nil {
		return platform.Domain{}, err
	}
	if err := readState(&dom, x); err != nil {
		return platform.Domain{}, err
	}
	checkPersistent(&dom)
	if !dom.State.Live() {
		return dom, d.dialect.findArrival(&dom, x)
	}
	if d.dialect.complete {
		if ok, err := readControl(&dom, x); !ok || err != nil {
			return dom, err
		}
	}
	return dom, readJob(&dom, x)
}

func readState(dom *platform.Domain, x *libvirt.Domain) error {
	state, reason, err := x.GetState()
	if err != nil {
		return err
	}
	dom.State = states[state]
	switch {
	case state == libvirt.DOMAIN_PAUSED:
		dom.Reason = pausedReasons[libvirt.DomainPausedReason(reason)]
	case state == libvirt.DOMAIN_SHUTOFF:
		dom.Reason = shutOffReasons[libvirt.DomainShutoffReason(reason)]
	}
	if dom.Persistent, err = x.IsPersistent(); err != nil || !dom.Persistent {
		return err
	}
	if dom.Autostart, err = x.GetAutostart(); err != nil && !hasErrorCode(err, libvirt.ERR_NO_SUPPORT) {
		return err
	}
	return nil
}

// maxMonitorTime is how long QEMU may take to answer a command before it counts as hanging. A
// migration would wait for it, and keep other VMs from leaving the host.
const maxMonitorTime = 3 * time.Second

// readControl reports whether libvirt can be asked for the domain's job. Its answer would have
// to wait for QEMU, so it is not asked while QEMU is busy with a command.
func readControl(dom *platform.Domain, x *libvirt.Domain) (ok bool, err error) {
	control, err := x.GetControlInfo(0)
	switch {
	case hasErrorCode(err, libvirt.ERR_NO_SUPPORT): // libvirt's test driver
		return true, nil
	case err != nil:
		return false, err
	case control.State == libvirt.DOMAIN_CONTROL_ERROR:
		dom.AddBlocker(blocker.New(blocker.Hung, "QEMU's monitor does not answer"))
		return false, nil
	case control.State != libvirt.DOMAIN_CONTROL_OK:
		markUnanswered(dom, time.Duration(control.StateTime)*time.Millisecond)
		dom.Incoming = dom.State == platform.Paused && (dom.Reason == platform.ReasonMigration || dom.Reason == reasonStarting)
		return false, nil
	}
	return true, nil
}

// checkMainLoop finds the QEMUs that hang without a command, because none is sent to them.
func (d *Libvirt) checkMainLoop(dom *platform.Domain) {
	length, _ := d.mainLoops.FindStall(dom.PID)
	if length >= stallTime {
		markUnanswered(dom, length)
	}
}

// markUnanswered records that QEMU has taken no further command for some time.
func markUnanswered(dom *platform.Domain, length time.Duration) {
	if length > maxMonitorTime {
		text := fmt.Sprintf("QEMU's monitor has not answered for %s: the VM hangs, or its storage", length.Round(time.Second))
		dom.AddBlocker(blocker.New(blocker.Hung, text))
	}
	dom.AddBlocker(blocker.New(blocker.Monitor, platform.JobMonitorCommand))
}

// readJob reads the domain's job.
func readJob(dom *platform.Domain, x *libvirt.Domain) error {
	p, err := readProgress(x)
	if err != nil {
		return err
	}
	dom.Incoming = p.Kind == JobMigrationIn ||
		dom.State == platform.Paused && (dom.Reason == platform.ReasonMigration || dom.Reason == reasonStarting) && p.Kind != JobMigrationOut
	if p.Active && p.Kind != JobMigrationOut {
		dom.AddBlocker(blocker.New(blocker.Job, p.Kind))
	}
	return nil
}

// CheckLogs returns an error if the logs of VMs in dir cannot be read.
func CheckLogs(dir string) error { return checkLogs(dir) }
