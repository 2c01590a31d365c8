package images

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"headroom/agent/driver"
	"headroom/agent/libvirt/hypervisor"
	"headroom/agent/libvirt/imagefile"
	"headroom/mesh"
)

// StreamKind is the kind of the mesh streams that Service.Accept answers.
const StreamKind = "transfer"

// opening is the request for a stream.
type opening struct {
	Token
	// Explain asks only why the destination has ended the transfer, or the copy of the disks.
	Explain bool `json:"explain,omitempty"`
	// IsCompressed says that the source writes the pieces of package compression.
	IsCompressed bool `json:"compressed,omitempty"`
	// Templates has the paths of the base images whose name belongs to another VM's disk, which may come later.
	Templates []string `json:"templates,omitempty"`
}

// manifest is the first message of the source. The disks are in the lease.
type manifest struct {
	hypervisor.Export
	// State has the length of each state file that exists, by path.
	State map[string]int64 `json:"state,omitempty"`
}

type operation string

const (
	opDigest     operation = "digest"     // answered with a reply that has one digest
	opSamples    operation = "samples"    // answered with a reply that has imagefile.SampleCount
	opData       operation = "data"       // answered with blocks, the first of which is the head, and frameEnd
	opAttributes operation = "attributes" // answered with a reply that has them
	opDone       operation = "done"
)

// request is a message of the destination.
type request struct {
	Op     operation `json:"op"`
	Path   string    `json:"path,omitempty"` // on the source
	Length int64     `json:"length,omitempty"`
	// Paths comes with opDone. It has the destination's path for each one of the source.
	Paths map[string]string `json:"paths,omitempty"`
	// SynchronousWrites has no effect. A destination of 0.10.0 sends it, and an unknown field is an error.
	SynchronousWrites bool `json:"synchronous_writes,omitempty"`
}

type reply struct {
	Digests    []imagefile.Digest `json:"digests,omitempty"`
	Failure    string             `json:"failure,omitempty"` // answers opening.Explain
	Attributes attributes         `json:"attributes,omitzero"`
}

type message interface{ manifest | request | reply }

type frameKind uint8

const (
	frameMessage   frameKind = iota + 1 // JSON
	frameBlock                          // data at an offset
	frameEnd                            // of a file
	frameHeartbeat                      // while a host computes a digest or waits for its storage
)

// frameHeader precedes the payload of each frame, in network byte order.
type frameHeader struct {
	Kind   frameKind
	Offset int64
	Length uint32
}

const (
	maxFrame          = 8 << 20
	heartbeatInterval = 5 * time.Second
	idleLimit         = time.Minute
)

// conn is one end of a transfer. One goroutine uses it.
type conn struct {
	stream  mesh.Stream
	payload []byte

	writing sync.Mutex
	frame   []byte // guarded by writing
}

// openConn keeps a stream alive until ctx ends or the caller calls closeConn.
func openConn(ctx context.Context, stream mesh.Stream) (c *conn, closeConn func()) {
	c = &conn{stream: stream}
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(ctx, func() { _ = stream.Close() }) // its user gets the error
	var wg sync.WaitGroup
	wg.Go(func() {
		for driver.Sleep(ctx, heartbeatInterval) && c.writeFrame(frameHeartbeat, 0, nil) == nil {
		}
	})
	return c, func() {
		cancel()
		wg.Wait()
	}
}

func (c *conn) writeFrame(kind frameKind, offset int64, payload []byte) error {
	c.writing.Lock()
	defer c.writing.Unlock()
	header, err := binary.Append(c.frame[:0], binary.BigEndian, frameHeader{kind, offset, uint32(len(payload))})
	if err != nil {
		return err
	}
	c.frame = append(header, payload...)
	if err := c.stream.SetWriteDeadline(time.Now().Add(2 * idleLimit)); err != nil {
		return err
	}
	_, err = c.stream.Write(c.frame)
	return err
}

// readFrame returns the next frame, which must be of one of the kinds. The payload is valid until the next call.
func (c *conn) readFrame(kinds ...frameKind) (header frameHeader, payload []byte, err error) {
	heartbeat := frameHeader{Kind: frameHeartbeat}
	for header = heartbeat; header == heartbeat; {
		if err := c.stream.SetReadDeadline(time.Now().Add(idleLimit)); err != nil {
			return header, nil, err
		}
		if err := binary.Read(c.stream, binary.BigEndian, &header); err != nil {
			return header, nil, fmt.Errorf("the connection to the other host has ended: %w", err)
		}
	}
	if header.Length > maxFrame || !slices.Contains(kinds, header.Kind) {
		return header, nil, fmt.Errorf("unexpected frame of kind %d with %d bytes", header.Kind, header.Length)
	}
	c.payload = slices.Grow(c.payload[:0], int(header.Length))[:header.Length]
	_, err = io.ReadFull(c.stream, c.payload)
	return header, c.payload, err
}

func writeMessage[M message](c *conn, m M) error {
	payload, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return c.writeFrame(frameMessage, 0, payload)
}

// readMessage refuses unknown fields: a later release may send something that must not be dropped.
func readMessage[M message](c *conn) (m M, err error) {
	_, payload, err := c.readFrame(frameMessage)
	if err != nil {
		return m, err
	}
	decoder := json.NewDecoder(bytes.NewReader(payload))
	decoder.DisallowUnknownFields()
	err = decoder.Decode(&m)
	if err == nil && decoder.InputOffset() != int64(len(payload)) {
		err = errors.New("unexpected data after the message")
	}
	return m, err
}
