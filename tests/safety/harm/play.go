package harm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/tests/lab"
	"headroom/tests/lab/faults"
	"headroom/tests/lab/wire"
)

// situation is what is special about a site when a VM is to move from h0 to h1. Its shell
// commands know the VM's name as $vm, the folder of the shared storage as $images, and as $vouched
// a folder that all hosts have and that only libvirt.shared_paths calls shared.
type situation struct {
	name string
	// obstacle is a part of the reason for which the VM must stay; "" if it must move.
	obstacle string
	alone    bool          // it concerns other VMs, too
	vm       lab.VMOptions // memory, and changes to its description

	// source and destination are commands that bring the situation about on the two hosts, and
	// prepare does what a shell cannot do. After the move the others undo it.
	source, destination, undoSource, undoDestination string
	prepare, undo                                    func(context.Context, *play) error

	// destroy is called at a moment of the migration, and repair three seconds later. The VM
	// may then move or stay.
	at              moment
	destroy, repair func(context.Context, *play) error

	// adviceSource and adviceDestination do what the refusal tells the operator, and advice does
	// what a shell cannot do of that. The VM must then move.
	adviceSource, adviceDestination string
	advice                          func(context.Context, *play) error
	// byLoad means that the obstacle shows only while the VM is copied, so that doctor cannot know it.
	byLoad bool

	// wantSource and wantDestination are commands that must succeed afterwards.
	wantSource, wantDestination string
	// wantInCopy is a command that must succeed on the source at some time while the VM moves.
	wantInCopy string
	// otherDisk is a file of the destination that the VM must not write to.
	otherDisk string
}

// play is a situation that is being played.
type play struct {
	*site
	situation
	id      string // the VM's name
	uuid    string
	request api.MigrateRequest
	refusal string // why the VM stayed; "" if it moved
	harm    []string
	// advised is the refusal whose advice was followed.
	advised    string
	isLate     bool // doctor said yes, and the move was refused or failed
	client     *client
	viewer     io.Closer
	offNetwork error
	// hasBrokenDown means that destroy was called. Only then may the VM of a breakdown stay.
	hasBrokenDown bool
	// isCopyUnexpected means that wantInCopy has never held.
	isCopyUnexpected bool
}

const (
	pollInterval   = 100 * time.Millisecond
	migrationLimit = 5 * time.Minute
	reasonLimit    = 45 * time.Second // for the agent to notice an obstacle, or its end: a new storage pool takes up to 35 s
	doctorLimit    = 15 * time.Second // for the agent to list its VMs and networks again
	repairAfter    = 3 * time.Second
)

// play plays a situation with a VM of its own. Each finding fails the test.
func (s *site) play(t *testing.T, played situation) {
	p := s.startPlay(t, played)
	ctx := t.Context()

	err := p.playSituation(ctx)
	err = errors.Join(err, p.undoAll(ctx))

	if err == nil {
		if p.refusal != "" { // the obstacle may have kept the VM from working
			p.check(ctx)
		}
		p.checkAftermath()

		t.Log(p.describeOutcome())
		err = p.judgeDecision()
	}

	if err != nil {
		t.Error(err)
	}
	for _, harm := range p.harm {
		t.Error("the VM is harmed:", harm)
	}
}

// startPlay returns when the VM writes records, and has a connection to a client.
func (s *site) startPlay(t *testing.T, played situation) *play {
	ctx := t.Context()
	number := int(s.vms.Add(1))

	p := &play{site: s, situation: played, id: fmt.Sprintf("vm%d", number)}
	p.request.To = "h1"
	p.vm.Address = guestAddress(number)
	p.vm.Name = p.id
	p.vm.Demand = "constant:0.02"

	vm, err := s.lab.CreateVM(ctx, s.lab.Host(0), p.vm)
	if err != nil {
		t.Fatal(err)
	}
	p.uuid = vm.UUID

	t.Cleanup(func() {
		p.client.close()
		if err := s.lab.DestroyVM(context.Background(), p.id); err != nil {
			t.Error(err)
		}
	})

	if err := s.lab.AttachDisk(ctx, s.lab.Host(0), p.id, lab.SharedImage(p.id), 16); err != nil {
		t.Fatal(err)
	}
	if !faults.PollUntil(ctx, pollInterval, migrationLimit, func() bool { return p.countRecords() > 0 }) {
		t.Fatal("the VM writes no records")
	}
	if err := p.connect(ctx); err != nil {
		t.Fatal(err)
	}

	return p
}

// playSituation returns an error only if the situation cannot be played.
func (p *play) playSituation(ctx context.Context) error {
	err := p.bringAbout(ctx)
	if err == nil && strings.Contains(p.source, "virsh start") {
		err = p.connect(ctx)
	}
	if err == nil {
		err = p.move(ctx)
	}
	if err == nil && p.hasAdvice() && strings.Contains(p.refusal, p.obstacle) {
		err = p.followAdvice(ctx)
	}
	if err == nil && p.refusal == "" {
		p.check(ctx)
	}
	return err
}

func (p *play) bringAbout(ctx context.Context) error {
	if err := errors.Join(p.exec(ctx, 0, p.source), p.exec(ctx, 1, p.destination)); err != nil || p.prepare == nil {
		return err
	}
	return p.prepare(ctx, p)
}

func (s *situation) hasAdvice() bool {
	return s.adviceSource+s.adviceDestination != "" || s.advice != nil
}

// followAdvice does what the refusal says, and asks for the migration again.
func (p *play) followAdvice(ctx context.Context) error {
	p.advised, p.obstacle = p.refusal, ""
	err := errors.Join(p.exec(ctx, 0, p.adviceSource), p.exec(ctx, 1, p.adviceDestination))
	if err == nil && p.advice != nil {
		err = p.advice(ctx, p)
	}
	if err = errors.Join(err, p.connect(ctx)); err != nil {
		return err
	}
	return p.move(ctx)
}

// acceptCommand matches the arguments of the command that a refusal prints for a finding.
var acceptCommand = regexp.MustCompile("`headroom (accept [^`]+)` on h1")

// acceptFindings runs each such command on the destination.
func acceptFindings(ctx context.Context, p *play) error {
	matches := acceptCommand.FindAllStringSubmatch(p.advised, -1)
	if matches == nil {
		return fmt.Errorf("the refusal has no command that accepts a finding: %s", p.advised)
	}

	for _, match := range matches {
		if _, err := p.cluster.Nodes[1].Headroom(ctx, strings.Fields(match[1])...); err != nil {
			return err
		}
	}
	return nil
}

// doctorAgrees reports whether `headroom doctor` says that the VM could move to h1.
func (p *play) doctorAgrees(ctx context.Context) bool {
	d, err := p.cluster.Nodes[0].Client.Destinations(ctx, p.id)
	return err == nil && len(d.Obstacles) == 0 && slices.ContainsFunc(d.Hosts, func(h api.Destination) bool { return h.Host == "h1" && h.Accepts })
}

func (p *play) undoAll(ctx context.Context) error {
	err := errors.Join(p.exec(ctx, 0, p.undoSource), p.exec(ctx, 1, p.undoDestination))
	if p.undo != nil {
		err = errors.Join(err, p.undo(ctx, p))
	}
	return err
}

// exec runs a shell command on a host.
func (p *play) exec(ctx context.Context, host int, command string) error {
	if command == "" {
		return nil
	}
	_, err := p.lab.Host(host).Exec(ctx, "env", "vm="+p.id, "images="+lab.SharedImages, "vouched="+p.vouchedDir(), "sh", "-ec", command)
	return err
}

// move asks for the migration until it begins, or is refused for the obstacle, and waits for
// its end.
func (p *play) move(ctx context.Context) error {
	var attempt uint64
	faults.PollUntil(ctx, pollInterval, reasonLimit, func() bool {
		reply, err := p.cluster.Nodes[0].Client.Migrate(ctx, p.id, p.request)
		if err != nil {
			p.refusal = err.Error()
			return p.obstacle != "" && strings.Contains(p.refusal, p.obstacle)
		}
		p.refusal, attempt = "", reply.Attempt
		return true
	})
	if p.refusal != "" {
		p.isLate = p.isLate || !faults.PollUntil(ctx, pollInterval, doctorLimit, func() bool { return !p.doctorAgrees(ctx) })
		return ctx.Err()
	}
	if p.destroy != nil {
		if err := p.breakDown(ctx); err != nil {
			return err
		}
		p.hasBrokenDown = true
	}
	p.awaitEnd(ctx, attempt)
	return ctx.Err()
}

// awaitEnd waits for the end of a migration, and notes what went wrong in it.
func (p *play) awaitEnd(ctx context.Context, attempt uint64) {
	var last api.Migration
	isAsWanted := p.obstacle != ""
	if !faults.PollUntil(ctx, pollInterval, migrationLimit, func() bool {
		isAsWanted = isAsWanted || p.exec(ctx, 0, p.wantInCopy) == nil
		var ended bool
		last, ended = p.hasEnded(ctx, attempt)
		return ended
	}) {
		p.harm = append(p.harm, "the migration does not end: "+last.Phase+" "+last.Reason)
		p.refusal = "its copy goes on"
	}
	if !isAsWanted {
		p.isCopyUnexpected = true
	}
	if where, err := p.lab.HostsRunning(p.id); err == nil && len(where) == 1 && where[0].Name() == "h0" {
		p.refusal = last.Reason
		p.isLate = p.isLate || p.destroy == nil && !p.byLoad // it began, so it had passed the checks of doctor
		if p.refusal == "" {
			p.refusal = "no reason"
		}
	}
}

// hasEnded reports whether both agents see the end of the VM's migration, and whether the VM
// has one process.
func (p *play) hasEnded(ctx context.Context, attempt uint64) (last api.Migration, ended bool) {
	for i := 1; i >= 0; i-- {
		list, err := p.cluster.Nodes[i].Client.Migrations(ctx, api.Query{Limit: 1, VM: p.uuid})
		if err != nil || len(list) == 1 && list[0].Ended == nil || i == 0 && (len(list) == 0 || list[0].Attempt < attempt) {
			return last, false
		}
		if len(list) == 1 {
			last = list[0]
		}
	}
	where, err := p.lab.HostsRunning(p.id)
	return last, err == nil && len(where) == 1
}

func (p *play) countRecords() uint64 {
	progress, err := p.lab.Progress(p.id)
	if err != nil {
		return 0
	}
	return progress.Records
}

// check checks that the VM works, that it never ran twice, that its disk has every record, and
// what else the situation asks for.
func (p *play) check(ctx context.Context) {
	if p.refusal == "" || p.destroy != nil {
		for host, command := range []string{p.wantSource, p.wantDestination} {
			var err error
			if !faults.PollUntil(ctx, pollInterval, reasonLimit, func() bool { err = p.exec(ctx, host, command); return err == nil }) {
				p.harm = append(p.harm, err.Error())
			}
		}
	}
	before := p.countRecords()
	if !faults.PollUntil(ctx, pollInterval, migrationLimit, func() bool { return p.countRecords() > before }) {
		p.harm = append(p.harm, "it writes no more records: "+p.lab.Diagnose(ctx, p.id))
	}
	p.offNetwork = p.client.request()
	reports, err := p.lab.Reports(p.id)
	if err != nil {
		p.harm = append(p.harm, err.Error())
	}
	for i := 1; i < len(reports); i++ {
		if reports[i].Seq == reports[i-1].Seq {
			p.harm = append(p.harm, "it ran twice")
			break
		}
	}
}

// hasOpenedOther reports whether the VM has written to another disk of the same name.
func (p *play) hasOpenedOther() bool {
	if p.otherDisk == "" {
		return false
	}
	b, err := os.ReadFile(p.lab.Host(1).OutsidePath(strings.ReplaceAll(p.otherDisk, "$vm", p.id)))
	return err != nil || len(bytes.Trim(b, "\x00")) > 0
}

// checkAftermath notes the harm that shows in the guest's connection and on the disks.
func (p *play) checkAftermath() {
	if p.offNetwork != nil {
		p.harm = append(p.harm, "its connection is lost: "+p.offNetwork.Error())
	}
	if p.hasOpenedOther() {
		p.harm = append(p.harm, "it wrote to another disk")
	}
	if lost := p.lostRecords(); lost > 0 {
		p.harm = append(p.harm, fmt.Sprintf("%d records are lost", lost))
	}
}

// lostRecords counts the records that the VM has written and the disk does not have.
func (p *play) lostRecords() int {
	written := p.countRecords()
	f, err := os.Open(lab.DiskImage(p.lab.Host(2), p.id))
	if err != nil {
		return int(written)
	}
	defer f.Close()
	lost := 0
	got := make([]byte, wire.RecordSize)
	for n := range written {
		if _, err := f.ReadAt(got, int64(n)*wire.RecordSize); err != nil || !bytes.Equal(got, wire.Record(n)) {
			lost++
		}
	}
	return lost
}
