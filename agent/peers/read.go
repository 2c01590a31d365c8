package peers

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"sync"
	"time"

	"headroom/agent/api"
	"headroom/mesh"
	"headroom/planner"
)

const (
	// maxReads is how many hosts are asked at the same time by ReadAll.
	maxReads = 128
	// readAllTimeout is how long ReadAll takes at most.
	readAllTimeout = 4 * time.Second
	// maxReplyBytes bounds an unpacked answer. A packed one must fit into a message.
	maxReplyBytes = 8 << 20
)

// Read passes a request that only reads on to another host, given by name or ID.
func (c *Cluster) Read(ctx context.Context, host, target string) (api.Reply, error) {
	m, ok := findMember(c.Members(), host)
	if !ok {
		return api.Reply{}, fmt.Errorf("host %q: %w; `headroom members` lists them", host, api.ErrNotFound)
	}
	if m.Status == mesh.StatusAsleep {
		return api.Reply{}, fmt.Errorf("host %s: %w: %w", host, api.ErrNoPeer, explainSleep(&m))
	}
	reply, err := c.readHost(ctx, m.ID, target)
	if err != nil {
		return api.Reply{}, fmt.Errorf("host %s: %w: %w", host, api.ErrNoPeer, err)
	}
	return reply, nil
}

func explainSleep(m *mesh.Member) error {
	return fmt.Errorf("it is asleep; `headroom power wake %s` wakes it", m.Name)
}

// findMember returns a host by its name or ID. A host that was installed anew has a new ID, and
// for a day the old one is in the list, too: of two with one name it returns the one that is alive.
func findMember(members []mesh.Member, host string) (found mesh.Member, ok bool) {
	for _, m := range members {
		if (m.Name == host || string(m.ID) == host) && (!ok || m.Status == mesh.StatusAlive) {
			found, ok = m, true
		}
	}
	return found, ok
}

// HostReply is what a host answered, or why it did not.
type HostReply struct {
	Member mesh.Member
	Reply  api.Reply
	Err    error
}

// ReadAll passes a request that only reads on to all other hosts at the same time. It
// returns in time even if some do not answer.
func (c *Cluster) ReadAll(ctx context.Context, target string) []HostReply {
	ctx, cancel := context.WithTimeout(ctx, readAllTimeout)
	defer cancel()
	var out []HostReply
	for _, m := range c.Members() {
		if planner.HostID(m.ID) != c.opts.ID {
			out = append(out, HostReply{Member: m})
		}
	}
	slots := make(chan struct{}, maxReads)
	var wg sync.WaitGroup
	for i := range out {
		r := &out[i]
		if r.Member.Status == mesh.StatusAsleep {
			r.Err = explainSleep(&r.Member)
			continue
		}
		if r.Member.Status != mesh.StatusAlive {
			r.Err = fmt.Errorf("the host is not in the cluster now: gossip says that it has %s", r.Member.Status)
			continue
		}
		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
			r.Err = ctx.Err()
			continue
		}
		wg.Go(func() {
			defer func() { <-slots }()
			r.Reply, r.Err = c.readHost(ctx, r.Member.ID, target)
		})
	}
	wg.Wait()
	return out
}

func (c *Cluster) readHost(ctx context.Context, id mesh.HostID, target string) (api.Reply, error) {
	var reply api.Reply
	packed, err := c.call(ctx, planner.HostID(id), methodRead, []byte(target))
	if err != nil {
		return reply, err
	}
	return reply, unpackReply(packed, &reply)
}

// answerRead answers what another host wants to read.
func (c *Cluster) answerRead(ctx context.Context, _ mesh.HostID, target []byte) ([]byte, error) {
	var out bytes.Buffer
	packer, err := gzip.NewWriterLevel(&out, gzip.BestSpeed)
	if err != nil {
		return nil, fmt.Errorf("pack answer: %w", err)
	}
	if err := json.NewEncoder(packer).Encode(c.opts.Read(ctx, string(target))); err != nil {
		return nil, fmt.Errorf("pack answer: %w", err)
	}
	if err := packer.Close(); err != nil {
		return nil, fmt.Errorf("pack answer: %w", err)
	}
	return out.Bytes(), nil
}

func unpackReply(packed []byte, reply *api.Reply) error {
	unpacker, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return fmt.Errorf("unpack answer: %w", err)
	}
	if err := json.NewDecoder(io.LimitReader(unpacker, maxReplyBytes)).Decode(reply); err != nil {
		return fmt.Errorf("unpack answer: %w", err)
	}
	return nil
}
