package mesh

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"
)

// Digest is a hint about a host's free capacity. It has at most 64 bytes on the wire,
// replaces the host's previous digest, and expires by itself.
type Digest struct {
	Seq      uint32        // set by PublishDigest
	ValidFor time.Duration // counted from its arrival; whole seconds, at most an hour
	Free     [4]uint8      // free shadow slots of each slot class, in the order of the configuration
	Pressure uint8         // forecast p90 of CPU demand in percent of the usable CPU, at most 255
	Incoming uint8         // leases and VMs that are being migrated to the host
	Flags    uint8         // FlagSpreads, FlagAwaitsDrain and FlagQuiet; the other bits are reserved
	Use      DigestUse
}

// maxDigest is the largest size of an encoded digest, including the sender's ID.
const maxDigest = 64

const (
	digestVersion     = 1
	digestFixedSize   = 13 // bytes after the id
	maxHostID         = 40
	maxDigestLifetime = time.Hour
)

var (
	errMalformedDigest = errors.New("malformed digest")
	// errDigestVersion: the sender runs a later version of headroom.
	errDigestVersion = errors.New("digest of an unknown version")
)

// encodeDigest encodes the version, the length of the sender's ID, the ID, the sequence
// number, the validity in seconds, and the other fields. Integers are big-endian.
func encodeDigest(from HostID, d Digest) ([]byte, error) {
	if from == "" || len(from) > maxHostID {
		return nil, fmt.Errorf("%w: host id of %d bytes, want 1..%d", errMalformedDigest, len(from), maxHostID)
	}
	b := append(make([]byte, 0, maxDigest), digestVersion, byte(len(from)))
	b = append(b, from...)
	b = binary.BigEndian.AppendUint32(b, d.Seq)
	b = binary.BigEndian.AppendUint16(b, uint16(min(maxDigestLifetime, max(0, d.ValidFor))/time.Second))
	b = append(b, d.Free[:]...)
	return appendUse(append(b, d.Pressure, d.Incoming, d.Flags), d.Use), nil
}

// decodeDigest is the inverse of encodeDigest. It ignores bytes after the known fields,
// so that later versions can append some.
func decodeDigest(b []byte) (HostID, Digest, error) {
	var d Digest
	if len(b) < 2 || len(b) > maxDigest {
		return "", d, fmt.Errorf("%w: %d bytes", errMalformedDigest, len(b))
	}
	if b[0] != digestVersion {
		return "", d, fmt.Errorf("%w: %d, this agent knows %d", errDigestVersion, b[0], digestVersion)
	}
	n := int(b[1])
	if n == 0 || n > maxHostID || len(b) < 2+n+digestFixedSize {
		return "", d, fmt.Errorf("%w: %d bytes with an id of %d", errMalformedDigest, len(b), n)
	}
	from, rest := HostID(b[2:2+n]), b[2+n:]
	d.Seq = binary.BigEndian.Uint32(rest)
	d.ValidFor = time.Duration(binary.BigEndian.Uint16(rest[4:])) * time.Second
	copy(d.Free[:], rest[6:10])
	d.Pressure, d.Incoming, d.Flags = rest[10], rest[11], rest[12]
	d.Use = decodeUse(rest[digestFixedSize:])
	if d.ValidFor > maxDigestLifetime {
		return "", d, fmt.Errorf("%w: valid for %v, at most %v", errMalformedDigest, d.ValidFor, maxDigestLifetime)
	}
	return from, d, nil
}

// pressureStep is the change of Pressure that is worth a new digest.
const pressureStep = 5

// differsFrom reports whether next differs enough to be sent. If a host has many free
// slots, a change by one of them does not matter; the first and the last slot always
// do.
func (d Digest) differsFrom(next Digest) bool {
	for i, was := range d.Free {
		is := next.Free[i]
		if (was == 0) != (is == 0) || absDiff(was, is) > int(max(was, is))/8 {
			return true
		}
	}
	return d.Incoming != next.Incoming || d.Flags != next.Flags || absDiff(d.Pressure, next.Pressure) >= pressureStep || d.Use.differsFrom(next.Use)
}

func absDiff(a, b uint8) int { return max(int(a), int(b)) - min(int(a), int(b)) }
