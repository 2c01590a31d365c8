package tunnel

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"headroom/mesh"
)

const (
	// maxMessage is the largest message of libvirt that passes. A description has about 10
	// KiB, and up to two of them are sent at a time.
	maxMessage = 4 << 20
	// maxControl is how much a source may send on the control connection in total, without
	// the memory.
	maxControl = 64 << 20
)

// Flags of a migration, as in libvirt's virDomainMigrateFlags.
const (
	flagLive             = 1 << 0
	flagPeer2Peer        = 1 << 1
	flagTunnelled        = 1 << 2
	flagPersistDest      = 1 << 3
	flagUndefineSource   = 1 << 4
	flagPaused           = 1 << 5
	flagCopyDisks        = 1 << 6 // VIR_MIGRATE_NON_SHARED_DISK
	flagCopyOverlays     = 1 << 7 // VIR_MIGRATE_NON_SHARED_INC
	flagChangeProtection = 1 << 8
	flagUnsafe           = 1 << 9 // only the source's libvirtd acts on it
	flagAbortOnError     = 1 << 12
	flagAutoConverge     = 1 << 13
	flagParallel         = 1 << 17

	allowedFlags = flagLive | flagPeer2Peer | flagPersistDest | flagUndefineSource | flagPaused | flagChangeProtection |
		flagUnsafe | flagAbortOnError | flagAutoConverge | flagParallel
)

// errRefused is wrapped by the errors of a filter about a call that must not pass.
var errRefused = errors.New("refused")

// filter lets the calls of one migration pass to libvirtd.
type filter struct {
	name      string // of the VM
	driverURI string // of this host's hypervisor
	// dataURI is where QEMU has to wait for the memory. If it is "", the memory travels in
	// this connection.
	dataURI string
	// disks are the targets of the disks that are copied too, and disksURI is where QEMU has to
	// wait for them.
	disks    []string
	disksURI string
	// admit is asked before the call that makes the copy. If the memory travels in this
	// connection, end is called before the one that ends the migration.
	admit, end func() error
	// prepared is the call after which the memory may come; 0 before it.
	prepared Procedure
	// finished says that the last call has passed.
	finished bool
	// checkVM checks the definition with which the VM runs, and checkCookie a cookie that may have its saved one.
	checkVM, checkCookie func(text string) error
}

// copyCalls copies messages until the client ends, or sends one that must not pass. From then
// on nothing passes.
func (f *filter) copyCalls(libvirtd io.Writer, client mesh.Stream, touch func()) error {
	left := int64(maxControl)
	from := &io.LimitedReader{R: client}
	var buffer []byte // messages with memory are many and large
	for {
		from.N = left
		m, err := readMessage(from, maxMessage, buffer)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		buffer = m.Raw
		touch()
		if m.Kind != kindStream { // its size is that of the VM
			left = from.N
		}
		if err := f.check(m); err != nil {
			answerWithError(client, from, m, err)
			return err
		}
		if _, err := libvirtd.Write(m.Raw); err != nil {
			return err
		}
	}
}

// farewellLimit is how long a client that was refused may take to close the connection.
const farewellLimit = 5 * time.Second

// answerWithError answers a call with an error, and all that follow. libvirt does not tell
// its user of an error if the connection ends right behind it.
func answerWithError(client mesh.Stream, from io.Reader, m rpcMessage, why error) {
	err := client.SetDeadline(time.Now().Add(farewellLimit))
	for err == nil {
		if m.Kind == kindCall {
			_, err = client.Write(errorReply(m, "the destination refuses the migration: "+why.Error()))
		}
		if err == nil {
			m, err = readMessage(from, maxMessage, nil)
		}
	}
}

// check returns an error unless the message belongs to the migration.
func (f *filter) check(m rpcMessage) error {
	if m.Program == programKeepAlive && m.Kind == kindMessage {
		return nil
	}
	if m.Program == ProgramRemote && m.Kind == kindStream && f.prepared != 0 && m.Procedure == f.prepared {
		return nil // memory
	}
	if m.Program != ProgramRemote || m.Version != 1 || m.Kind != kindCall {
		return fmt.Errorf("%w: a message of kind %d to program %#x", errRefused, m.Kind, m.Program)
	}
	var err error
	switch m.Procedure {
	case ProcClose, ProcGetURI, ProcSupportsFeature, ProcAuthList, ProcAuthPolkit,
		ProcRegisterCloseCallback, ProcUnregisterCloseCallback:
		return nil // they change nothing and tell nothing about VMs
	case ProcOpen:
		err = f.checkOpen(m.Args)
	case ProcPrepare, ProcPrepareTunnel:
		err = f.checkPrepare(m)
	case ProcFinish:
		err = f.checkFinish(m.Args)
	default:
		err = errors.New("it is not part of a migration")
	}
	if err != nil {
		return fmt.Errorf("%w: libvirt's call %d: %w", errRefused, m.Procedure, err)
	}
	return nil
}

// checkOpen allows only this host's hypervisor: libvirtd would connect to another host as
// well.
func (f *filter) checkOpen(args []byte) error {
	o, err := decodeOpen(args)
	if err == nil && (o.URI != f.driverURI || o.Flags != 0) {
		err = fmt.Errorf("it opens %q with flags %#x", o.URI, o.Flags)
	}
	return err
}

func (f *filter) checkPrepare(m rpcMessage) error {
	p, err := decodePrepare(m.Args)
	if err != nil {
		return err
	}
	tunnelled := m.Procedure == ProcPrepareTunnel
	if tunnelled != (f.dataURI == "") {
		return errors.New("the hypervisor of this host sends the memory another way: do both hosts run the same hypervisor?")
	}
	if err := f.checkCommon(p.Params, p.Cookie, p.Flags); err != nil {
		return err
	}
	if !tunnelled && p.Params[paramURI] != f.dataURI {
		return fmt.Errorf("the memory is addressed to %v, not to %s", p.Params[paramURI], f.dataURI)
	}
	if _, ok := p.Params[paramDescription].(string); !ok {
		return errors.New("it does not describe the VM")
	}
	if err := f.admit(); err != nil {
		return err
	}
	if tunnelled {
		f.prepared = m.Procedure
	}
	return nil
}

func (f *filter) checkFinish(args []byte) error {
	finish, err := decodeFinish(args)
	if err != nil {
		return err
	}
	if finish.Params[paramName] != f.name { // libvirtd looks for the VM by its name
		return fmt.Errorf("it ends the migration of %v, not of %s", finish.Params[paramName], f.name)
	}
	if err := f.checkCommon(finish.Params, finish.Cookie, finish.Flags); err != nil {
		return err
	}
	if f.prepared != 0 {
		if err := f.end(); err != nil {
			return err
		}
	}
	f.finished = true
	return nil
}

// Parameters of a migration that are compared with the lease.
const (
	paramName        = "destination_name"
	paramURI         = "migrate_uri"
	paramDescription = "destination_xml"
	paramDisks       = "migrate_disks"
	paramDisksURI    = "disks_uri"
)

// isTuning reports whether a parameter only tunes the copy.
func isTuning(param string) bool {
	return param == "bandwidth" || param == "parallel.connections" || strings.HasPrefix(param, "bandwidth.") || strings.HasPrefix(param, "auto_converge.")
}

// checkCommon checks what both Prepare and Finish have.
func (f *filter) checkCommon(params typedParameters, cookie []byte, flags uint32) error {
	allowed := uint32(allowedFlags)
	if f.dataURI == "" {
		allowed |= flagTunnelled
	}
	if len(f.disks) > 0 {
		allowed |= flagCopyDisks | flagCopyOverlays
	}
	if flags&^allowed != 0 {
		return fmt.Errorf("it has the flags %#x", flags&^allowed)
	}
	if _, isListed := params[paramDisks]; !isListed && flags&(flagCopyDisks|flagCopyOverlays) != 0 {
		return errors.New("it does not say which disks are copied") // libvirt would take all
	}
	if flags&flagPaused == 0 {
		return errors.New("the copy would run before headroom allows it")
	}
	for name, value := range params {
		ok := isTuning(name)
		switch name {
		case paramName:
			ok = value == f.name
		case paramURI:
			ok = f.dataURI != "" && value == f.dataURI
		case paramDisksURI:
			ok = f.disksURI != "" && value == f.disksURI
		case paramDisks:
			targets, isList := value.([]string)
			ok = isList && !slices.ContainsFunc(targets, func(target string) bool { return !slices.Contains(f.disks, target) })
		case paramDescription:
			text, isText := value.(string)
			if !isText {
				break
			}
			if err := f.checkVM(text); err != nil {
				return err
			}
			ok = true
		}
		if !ok {
			text, _, _ := strings.Cut(fmt.Sprint(value), "<") // a description may have passwords
			return fmt.Errorf("parameter %.100q is %.100q", name, text)
		}
	}
	// libvirt's cookies end with a zero byte.
	for len(cookie) > 0 && cookie[len(cookie)-1] == 0 {
		cookie = cookie[:len(cookie)-1]
	}
	return f.checkCookie(string(cookie))
}
