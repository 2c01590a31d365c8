package safety

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"headroom/agent/platform"
)

// Before its commit 0f51f9c342, QEMU's mirror tracks no write while it finds out which clusters it has to copy. A write
// to a cluster that it has passed over is never copied, and the migration succeeds. Only the source's process matters.

// MirrorKind says how a live migration copies the local disks of a VM.
type MirrorKind uint8

const (
	// MirrorNothingSparse copies no disk, or only raw images, of which every cluster counts as allocated.
	MirrorNothingSparse MirrorKind = iota
	// MirrorWholeImages copies qcow2 images to targets that cannot discard. QEMU passes over no cluster before 10.1.
	MirrorWholeImages
	// MirrorChanges copies only what is allocated in an overlay, or what has changed since the last replication.
	MirrorChanges
	// MirrorSynchronously copies an overlay in the mode "write-blocking", which had the fault first.
	MirrorSynchronously
)

// Release is a major, a minor and a micro version of QEMU. The zero value means unknown.
type Release [3]int

func (r Release) String() string { return fmt.Sprintf("%d.%d.%d", r[0], r[1], r[2]) }

func (r Release) isBefore(other Release) bool { return slices.Compare(r[:], other[:]) < 0 }

// QEMUBuild is the version of a process.
type QEMUBuild struct {
	Release Release
	// Package is the distribution's own version, which changes with a backport. It may be empty.
	Package string
}

// buildPattern matches "10.0.2 (Debian 1:10.0.2+ds-2)", and libvirt's form of it, "10.0.2Debian 1:10.0.2+ds-2".
var buildPattern = regexp.MustCompile(`^(\d{1,3})\.(\d{1,3})\.(\d{1,3}) *\(?([[:print:]]{0,100}?)\)?$`)

// ParseQEMUBuild returns the zero value for a text that is no version.
func ParseQEMUBuild(text string) QEMUBuild {
	parts := buildPattern.FindStringSubmatch(text)
	if parts == nil {
		return QEMUBuild{}
	}

	build := QEMUBuild{Package: parts[4]}
	for i := range build.Release {
		build.Release[i], _ = strconv.Atoi(parts[1+i]) // the pattern allows only digits
	}

	return build
}

func (b QEMUBuild) String() string {
	switch {
	case b.Release == Release{}:
		return "of unknown version"
	case b.Package == "":
		return b.Release.String()
	}

	return fmt.Sprintf("%s (%s)", b.Release, b.Package)
}

// faultySeries are consecutive releases that lose writes in one kind of mirror, and in all kinds that follow it.
type faultySeries struct {
	first, fixed Release
	kind         MirrorKind
}

var faultyMirrors = []faultySeries{
	{first: Release{8, 0, 0}, fixed: Release{10, 0, 9}, kind: MirrorSynchronously},
	{first: Release{8, 2, 0}, fixed: Release{10, 0, 9}, kind: MirrorChanges},
	{first: Release{10, 1, 0}, fixed: Release{10, 1, 5}, kind: MirrorWholeImages},
	{first: Release{10, 2, 0}, fixed: Release{10, 2, 2}, kind: MirrorWholeImages},
}

// FindMirrorFault returns nil if a live copy of a VM's disks keeps all writes. An unknown version counts as faulty.
func FindMirrorFault(build QEMUBuild, kind MirrorKind) *platform.MirrorFault {
	for _, series := range slices.Backward(faultyMirrors) {
		isUnknown := build.Release == Release{}
		isInSeries := !build.Release.isBefore(series.first) && build.Release.isBefore(series.fixed)

		if kind >= series.kind && (isUnknown || isInSeries) {
			return &platform.MirrorFault{QEMU: build.String(), FixedIn: "QEMU " + series.fixed.String()}
		}
	}

	return nil
}
