package hypervisor

import (
	"errors"
	"fmt"
	"strings"

	"headroom/agent/platform"

	"libvirt.org/go/libvirt"
)

// Errors that the driver's methods wrap.
var (
	// ErrLibvirtMissing means that the library is not installed.
	ErrLibvirtMissing = errors.New("libvirt is not installed: install libvirt0 (Debian) or libvirt-libs (Fedora)")
	// ErrNotConnected means that there is no connection to libvirtd. The driver tries to
	// reconnect.
	ErrNotConnected = errors.New("libvirtd is not connected")
	// ErrNoSuchDomain means that the domain is not on this host.
	ErrNoSuchDomain = platform.ErrNoSuchDomain
	// ErrTimeout means that a call has not returned. It may still take effect.
	ErrTimeout = errors.New("libvirt did not answer in time")
	// ErrUnknownOutcome means that a migration may have failed or succeeded. Ask both
	// hosts where the VM is.
	ErrUnknownOutcome = errors.New("the outcome of the migration is not known")
	// ErrJobActive means that the domain has another job.
	ErrJobActive = errors.New("another job is active on the domain")
	// ErrOverloaded means that too many calls have not returned.
	ErrOverloaded = errors.New("too many libvirt calls are under way")
)

func isCode(err error, codes ...libvirt.ErrorNumber) bool {
	var e libvirt.Error
	if !errors.As(err, &e) {
		return false
	}
	for _, c := range codes {
		if e.Code == c {
			return true
		}
	}
	return false
}

// isMissing reports whether libvirt lacks the network, secret or filter that it was asked for.
func isMissing(err error) bool {
	return isCode(err, libvirt.ERR_NO_NETWORK, libvirt.ERR_NO_SECRET, libvirt.ERR_NO_NWFILTER)
}

// classifyError wraps an error of libvirt in that of this package with the same meaning.
func classifyError(err error) error {
	switch {
	case err == nil:
		return nil
	case isCode(err, libvirt.ERR_NO_DOMAIN):
		return fmt.Errorf("%w: %w", ErrNoSuchDomain, err)
	case isJobActive(err):
		return fmt.Errorf("%w: %w", ErrJobActive, err)
	case isConnectionError(err):
		return fmt.Errorf("%w: %w", ErrNotConnected, err)
	}
	return err
}

// isJobActive reports whether a call failed because the domain has a job. libvirt waits
// 30 s for the end of a job. It refuses a second migration at once, with an error whose
// code has other meanings too.
func isJobActive(err error) bool {
	if isCode(err, libvirt.ERR_OPERATION_TIMEOUT, libvirt.ERR_RESOURCE_BUSY) {
		return true
	}
	var e libvirt.Error
	return errors.As(err, &e) && e.Code == libvirt.ERR_OPERATION_INVALID && strings.Contains(e.Message, "another migration job")
}

// isConnectionError reports whether the connection failed, and not the operation.
func isConnectionError(err error) bool {
	if isCode(err, libvirt.ERR_RPC, libvirt.ERR_NO_CONNECT, libvirt.ERR_INVALID_CONN) {
		return true
	}
	var e libvirt.Error
	if !errors.As(err, &e) {
		return false
	}
	// Errors of the socket have general codes.
	transport := e.Domain == libvirt.FROM_RPC || e.Domain == libvirt.FROM_REMOTE || e.Domain == libvirt.FROM_STREAMS
	return transport && (e.Code == libvirt.ERR_SYSTEM_ERROR || e.Code == libvirt.ERR_INTERNAL_ERROR)
}

// isUnreachable reports whether a migration failed because this host's libvirtd could
// not connect to the destination's. Then the VM has not moved. Only the message differs
// from that of a connection that broke later.
func isUnreachable(err error) bool {
	var e libvirt.Error
	return errors.As(err, &e) && e.Domain == libvirt.FROM_RPC && strings.HasPrefix(e.Message, "unable to connect to server")
}
