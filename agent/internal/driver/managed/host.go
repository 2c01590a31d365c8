package managed

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"headroom/agent/host"
	"headroom/agent/internal/driver/rest"
	"headroom/agent/internal/safety"
)

// Host reads the facts of this host that no manager's API reports. Make it with NewHost.
type Host struct {
	CPU       safety.Processor
	ReadLinks func() (safety.Links, error)
	// Root is "/", except in tests.
	Root string

	links rest.Cache[safety.Links]
	// pendingStats bounds the calls that hang on unresponsive storage.
	pendingStats chan struct{}
}

const (
	// linksAge lets the guests of one inventory or plan share one list of the interfaces.
	linksAge        = time.Second
	statTimeout     = time.Second
	maxPendingStats = 8
)

// NewHost returns the host on which the agent runs.
func NewHost() *Host {
	return &Host{CPU: safety.ReadProcessor(), ReadLinks: safety.ReadLinks, Root: "/", pendingStats: make(chan struct{}, maxPendingStats)}
}

// guestPort matches the interfaces that managers create for one guest.
var guestPort = regexp.MustCompile(`^(tap|veth|fwbr|fwpr|fwln)`)

// ListLinks returns the network interfaces without those of guests. namedPorts are the guests' ports with custom names.
func (h *Host) ListLinks(namedPorts ...string) (safety.Links, error) {
	links, err := h.links.Get(context.Background(), linksAge, func(context.Context) (safety.Links, error) { return h.ReadLinks() })
	return links.WithoutPorts(func(name string) bool { return guestPort.MatchString(name) || slices.Contains(namedPorts, name) }), err
}

var errStorageHangs = errors.New("its storage does not answer")

// statFile abandons a call that hangs, because the kernel cannot cancel it.
func (h *Host) statFile(ctx context.Context, path string) (fs.FileInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, statTimeout)
	defer cancel()
	select {
	case h.pendingStats <- struct{}{}:
	case <-ctx.Done():
		return nil, errStorageHangs
	}
	var info fs.FileInfo
	done := make(chan error, 1)
	go func() {
		var err error
		info, err = os.Stat(filepath.Join(h.Root, path))
		<-h.pendingStats
		done <- err
	}()
	select {
	case err := <-done:
		return info, err
	case <-ctx.Done():
		return nil, errStorageHangs
	}
}

// FindFile is safety.Destination.FindFile for an absolute path.
func (h *Host) FindFile(ctx context.Context, path string) error {
	_, err := h.statFile(ctx, path)
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w: give the user headroom access to its directory", safety.ErrUnchecked)
	}
	return err
}

// LacksDevice reports whether this host certainly does not have a file in /dev.
func (h *Host) LacksDevice(path string) bool {
	return errors.Is(h.FindFile(context.Background(), path), fs.ErrNotExist)
}

// FindCopySpeed returns the bytes/s of the port by which this host is in a network; 0 if that is not known.
func FindCopySpeed(network netip.Prefix) float64 {
	return host.New(host.Options{}).FindNetworkSpeed(network)
}
