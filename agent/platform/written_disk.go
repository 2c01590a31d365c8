package platform

import (
	"crypto/sha256"
	"encoding/base64"
	"slices"
)

// WrittenDisk identifies a disk on shared storage that a VM expects to be the only writer of. Unlike Disk.Identity, it
// can prove that two VMs use one disk. Its fields are digests, because each host reports all its disks.
type WrittenDisk struct {
	// Name stands for the image, the file or the LUN.
	Name Digest `json:"name"`
	// Servers has one entry for each address of the storage. It is empty if Name is unique in the world.
	Servers []Digest `json:"servers,omitempty"`
	// Cluster is the ID of a Ceph cluster, and Image the ID of an RBD image in it. Each is empty if it is not known.
	Cluster Digest `json:"cluster,omitempty"`
	Image   Digest `json:"image,omitempty"`
	// Target is the name of the disk in its VM, such as vda.
	Target string `json:"target"`
}

// MaxDiskServers limits WrittenDisk.Servers. Few Ceph clusters have more monitors.
const MaxDiskServers = 5

// Digest is a short hash of a text.
type Digest string

// NewDigest returns "" for "".
func NewDigest(text string) Digest {
	const digestBytes = 9

	if text == "" {
		return ""
	}

	sum := sha256.Sum256([]byte(text))

	return Digest(base64.RawURLEncoding.EncodeToString(sum[:digestBytes]))
}

// IsSame reports whether both are proven to be one disk.
func (d *WrittenDisk) IsSame(other *WrittenDisk) bool {
	haveClusters := d.Cluster != "" && other.Cluster != ""
	haveImages := d.Image != "" && other.Image != ""

	switch {
	case d.Name != other.Name:
		return false
	case haveImages && d.Image != other.Image: // the name has passed to a new image
		return false
	case haveClusters:
		return d.Cluster == other.Cluster
	case d.isUnique() && other.isUnique():
		return true
	}

	return slices.ContainsFunc(d.Servers, func(server Digest) bool { return slices.Contains(other.Servers, server) })
}

func (d *WrittenDisk) isUnique() bool { return len(d.Servers) == 0 && d.Cluster == "" }
