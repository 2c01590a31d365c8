package images

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
	"unicode"

	"headroom/agent/driver"
	"headroom/agent/libvirt/hypervisor"
	"headroom/agent/libvirt/imagefile"
	"headroom/agent/platform"
	"headroom/internal/guestspec"
	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/negotiate"
)

var errManagedSave = errors.New("a managed save cannot migrate: start the VM and migrate it live")

// explainTimeout is how long the source waits to learn the cause of a failure.
const explainTimeout = 2 * time.Second

// Result is what a transfer has done. Bytes is also set after an error.
type Result struct {
	Relocations []hypervisor.Relocation
	Bytes       uint64
	// SavedBytes is how many of the Bytes have not crossed the link, thanks to compression.
	SavedBytes uint64
}

// sender is the source's side of one transfer.
type sender struct {
	*Transfers
	conn     *conn
	dom      *platform.Domain
	manifest manifest
	offered  map[string]offeredFile // by path

	sent, total int64
	saved       uint64
	reportedAt  time.Time
	// nextAt is when the bandwidth limit allows the next block.
	nextAt time.Time
}

// offeredFile is a file for which the destination may ask.
type offeredFile struct {
	readFrom, format string
	info             os.FileInfo // before the transfer; nil: it does not exist
	onlySamples      bool
}

// Send brings the files and definitions of a VM to the destination of a migration. Afterwards libvirt on this host
// has forgotten the VM's snapshots or, in an offline migration, the whole VM. SettleAll restores them if the VM stays.
func (s *Transfers) Send(ctx context.Context, e negotiate.StartMigration, dom *platform.Domain) (Result, error) {
	unlock, err := s.vmLocks.Lock(ctx, dom.ID)
	if err != nil {
		return Result{}, err
	}
	defer unlock()
	ctx, unwatch := s.watchStart(ctx, e.VM)
	defer unwatch()
	out := sender{Transfers: s, dom: dom, offered: map[string]offeredFile{}}
	if err := out.listFiles(ctx); err != nil {
		return Result{}, err
	}
	if e.Offline != (out.manifest.Definition != "") {
		return Result{}, errors.New("the VM was started or shut down in the meantime")
	}
	b := bundle{Token: tokenOf(e), Name: dom.Name, Export: out.manifest.Export}
	if b.isEmpty() && len(out.offered) == 0 && len(dom.CopiedDisks()) == 0 {
		return Result{}, nil
	}
	paths, err := out.run(ctx, e)
	if err == nil {
		err = out.checkUnchanged(ctx)
	}
	if err == nil && !b.isEmpty() {
		err = s.withdraw(ctx, b)
	}
	result := Result{Relocations: listRelocations(dom.Disks, paths), Bytes: uint64(out.sent), SavedBytes: out.saved}
	return result, err
}

func tokenOf(e negotiate.StartMigration) Token {
	return Token{VM: e.VM, Attempt: e.Attempt, Lease: e.Lease}
}

// withdraw moves the definitions of a bundle from libvirt to the journal.
func (s *Transfers) withdraw(ctx context.Context, b bundle) error {
	if err := s.bundles.save(b); err != nil {
		return err
	}
	if b.Definition != "" {
		return s.opts.Host.UndefineDomain(ctx, string(b.VM))
	}
	return s.opts.Host.ForgetSnapshots(ctx, string(b.VM), b.Snapshots)
}

// watchStart returns a context that NoteStart ends.
func (s *Transfers) watchStart(ctx context.Context, vm planner.VMID) (_ context.Context, unwatch func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sending[vm] = cancel
	return ctx, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.sending, vm)
		cancel(nil)
	}
}

// NoteStart ends the outgoing transfer of a VM that has been started.
func (s *Transfers) NoteStart(vm planner.VMID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if cancel := s.sending[vm]; cancel != nil {
		cancel(errors.New("the VM was started while its files were being copied"))
	}
}

func (s *sender) listFiles(ctx context.Context) (err error) {
	for _, disk := range s.dom.Disks {
		if needsSamples(disk) {
			s.offered[disk.Source] = offeredFile{readFrom: disk.Source, onlySamples: true}
		}
		if f := disk.File; f != nil && f.Length > 0 {
			s.total += f.Data
			if _, err := s.offerFile(f.Path, f.Format); err != nil {
				return err
			}
		} else if disk.Image != nil {
			s.total += disk.Image.Allocated // QEMU mirrors it afterwards
		}
	}
	s.manifest.Export, err = s.opts.Host.ExportDomain(ctx, s.dom.ID)
	if err != nil || s.manifest.Definition == "" {
		return err
	}
	files, err := s.opts.Host.ListStateFiles(s.manifest.Definition)
	s.manifest.State = map[string]int64{}
	for _, f := range files {
		switch info, err := s.offerFile(f.Path, f.Format); {
		case err == nil && f.Format == guestspec.FormatSave:
			return errManagedSave
		case err == nil:
			s.manifest.State[f.Path] = info.Size()
			s.total += info.Size()
		case !errors.Is(err, os.ErrNotExist):
			return err
		}
	}
	return err
}

func (s *sender) offerFile(path, format string) (os.FileInfo, error) {
	readFrom := s.opts.Host.FindOpenFile(s.dom, path)
	info, err := os.Stat(readFrom)
	s.offered[path] = offeredFile{readFrom: readFrom, format: format, info: info}
	return info, err
}

// checkUnchanged returns an error if what the destination has got is out of date.
func (s *sender) checkUnchanged(ctx context.Context) error {
	for path, f := range s.offered {
		now, _ := os.Stat(f.readFrom) // nil after an error
		isSame := now == nil && f.info == nil || os.SameFile(now, f.info) && now.ModTime().Equal(f.info.ModTime()) && now.Size() == f.info.Size()
		if !isSame && !f.onlySamples {
			return fmt.Errorf("%s has changed while it was copied: try again", path)
		}
	}
	now, err := s.opts.Host.ExportDomain(ctx, s.dom.ID)
	if err == nil && now.Autostart != s.manifest.Autostart {
		return fmt.Errorf("its autostart setting has %w: try again", platform.ErrChanged)
	}
	if err == nil && (now.Definition != s.manifest.Definition || !slices.Equal(now.Snapshots, s.manifest.Snapshots)) {
		return fmt.Errorf("its definition or its snapshots have %w: try again", platform.ErrChanged)
	}
	return err
}

// run answers the destination until it is done, and returns its paths.
func (s *sender) run(ctx context.Context, e negotiate.StartMigration) (map[string]string, error) {
	session := s.opts.Compression.Begin(ctx, e.To)
	defer session.Close()
	asked := opening{Token: tokenOf(e), IsCompressed: session != nil, Templates: s.listTemplates(ctx)}
	stream, err := s.openStream(ctx, e, asked)
	if err != nil {
		return nil, err
	}
	if session != nil {
		stream = session.CompressDisks(stream)
		defer func() { s.saved = session.Saved() }()
	}
	var closeConn func()
	s.conn, closeConn = openConn(ctx, stream)
	defer closeConn()
	err = writeMessage(s.conn, s.manifest)
	for requests := 0; err == nil; requests++ {
		var asked request
		switch asked, err = readMessage[request](s.conn); {
		case err != nil:
		case asked.Op == opDone:
			return asked.Paths, nil
		case requests > sampleRounds*len(s.offered)+len(s.dom.Disks):
			err = errors.New("the destination sends too many requests")
		case asked.Op == opAttributes:
			err = s.sendAttributes(asked.Path)
		default:
			err = s.answer(ctx, &asked)
		}
	}
	return nil, cmp.Or(context.Cause(ctx), s.Explain(ctx, e), err)
}

// listTemplates returns the base images that are or were the disk of a VM, or have already yielded their name to another file.
func (s *sender) listTemplates(ctx context.Context) (paths []string) {
	for _, disk := range s.dom.Disks {
		if disk.File == nil || disk.Image != nil || !disk.IsBacking {
			continue
		}
		path := disk.File.Path
		hasWriter, _ := s.hasWriter(ctx, path) // only the name of the copy depends on it
		if hasWriter || s.opts.Images.isPrivate(path) || path != originalPath(path) {
			paths = append(paths, path)
		}
	}
	return paths
}

func (s *Transfers) openStream(ctx context.Context, e negotiate.StartMigration, asked opening) (mesh.Stream, error) {
	body, err := json.Marshal(asked)
	if err != nil {
		return nil, err
	}
	return s.opts.OpenStream(ctx, mesh.HostID(e.To), StreamKind, body)
}

// Explain returns why the destination has ended a transfer or the copy of disks, and nil if it does not tell.
func (s *Transfers) Explain(ctx context.Context, e negotiate.StartMigration) error {
	ctx, cancel := context.WithTimeout(ctx, explainTimeout)
	defer cancel()
	stream, err := s.openStream(ctx, e, opening{Token: tokenOf(e), Explain: true})
	if err != nil {
		return nil
	}
	c, closeConn := openConn(ctx, stream)
	defer closeConn()
	answer, err := readMessage[reply](c)
	if err != nil || answer.Failure == "" {
		return nil
	}
	isUnprintable := func(r rune) bool { return !unicode.IsPrint(r) }
	return fmt.Errorf("at the destination: %.1000s", strings.Join(strings.FieldsFunc(answer.Failure, isUnprintable), " "))
}

func newForeignFileError(path string) error {
	return fmt.Errorf("the destination asks for %.200q, which is not a file of the VM", path)
}

func (s *sender) answer(ctx context.Context, asked *request) error {
	offered, ok := s.offered[asked.Path]
	if !ok || offered.onlySamples != (asked.Op == opSamples) {
		return newForeignFileError(asked.Path)
	}
	file, err := imagefile.Open(offered.readFrom)
	if err != nil {
		return err
	}
	defer file.Close()
	if info, err := file.Stat(); !offered.onlySamples && (err != nil || !os.SameFile(info, offered.info)) {
		return fmt.Errorf("%s was replaced while it was copied: try again", asked.Path)
	}
	if file.Length != asked.Length {
		return fmt.Errorf("the size of %s has changed: try again", asked.Path)
	}
	digests := make([]imagefile.Digest, 1)
	switch asked.Op {
	case opData:
		return s.sendData(ctx, file)
	case opDigest:
		digests[0], err = s.files.ComputeDigest(ctx, file, offered.format)
	case opSamples:
		digests, err = file.SampleBlocks()
	default:
		err = fmt.Errorf("the destination asks for %.20q", asked.Op)
	}
	if err != nil {
		return err
	}
	return writeMessage(s.conn, reply{Digests: digests})
}

func (s *sender) sendData(ctx context.Context, file *imagefile.File) error {
	send := func(offset int64, data []byte) error { return s.sendBlock(ctx, offset, data) }
	head, err := file.ReadHead()
	if err != nil {
		return err
	}
	if err := send(0, head); err != nil {
		return err
	}
	if err := file.VisitBlocks(ctx, imagefile.HeadBytes, send); err != nil {
		return err
	}
	return s.conn.writeFrame(frameEnd, 0, nil)
}

// maxBurst is for how long unused bandwidth can be made up for.
const maxBurst = 100 * time.Millisecond

func (s *sender) sendBlock(ctx context.Context, offset int64, data []byte) error {
	if limit := s.opts.BytesPerSecond; limit > 0 {
		wait := max(time.Until(s.nextAt), -maxBurst) + time.Duration(float64(len(data))/limit*float64(time.Second))
		s.nextAt = time.Now().Add(wait)
		driver.Sleep(ctx, wait)
	}
	if err := s.conn.writeFrame(frameBlock, offset, data); err != nil {
		return err
	}
	s.sent += int64(len(data))
	if time.Since(s.reportedAt) >= time.Second {
		s.reportedAt = time.Now()
		s.opts.NoteProgress(s.dom.ID, 100*float64(s.sent)/float64(max(1, s.sent, s.total)), 0)
	}
	return nil
}
