package tunnel

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"headroom/mesh"
	"headroom/planner/negotiate"
)

const (
	// imagesLimit is how long a destination may take to make images. libvirt reads a whole
	// folder for each.
	imagesLimit = 2 * time.Minute
	// maxImagesReply bounds its answer.
	maxImagesReply = 64 << 10
)

// imagesReply is what a destination answers to a request for images.
type imagesReply struct {
	Paths map[string]string `json:"paths,omitempty"` // by target, such as vda
	Error string            `json:"error,omitempty"`
}

// RequestImages lets the destination make empty images for the disks that move with a VM. It
// returns their paths there by target.
func (s *Source) RequestImages(ctx context.Context, e negotiate.StartMigration) (map[string]string, error) {
	ask := request{VM: e.VM, Attempt: e.Attempt, Lease: e.Lease, Images: true}
	stream, err := s.OpenStream(ctx, mesh.HostID(e.To), StreamKind, ask.encode())
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	defer context.AfterFunc(ctx, func() { _ = stream.Close() })() // the read gets the error
	if err := stream.SetDeadline(time.Now().Add(imagesLimit)); err != nil {
		return nil, err
	}
	var reply imagesReply
	if err := json.NewDecoder(io.LimitReader(stream, maxImagesReply)).Decode(&reply); err != nil {
		return nil, fmt.Errorf("read the destination's answer: %w", err)
	}
	if reply.Error != "" {
		return nil, errors.New(reply.Error)
	}
	return reply.Paths, nil
}

// serveImages answers RequestImages.
func (d *Destination) serveImages(s mesh.Stream, from mesh.HostID, ask request) error {
	ctx, cancel := context.WithTimeout(context.Background(), imagesLimit)
	defer cancel()
	var reply imagesReply
	var err error
	if reply.Paths, err = d.MakeImages(ctx, negotiate.HostID(from), ask.VM, ask.Attempt, ask.Lease); err != nil {
		reply.Error = err.Error()
	}
	return errors.Join(err, json.NewEncoder(s).Encode(reply))
}
