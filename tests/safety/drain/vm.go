package drain

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"headroom/tests/lab"
	"headroom/tests/lab/tiny"
)

//go:embed functions.sh
var shellFunctions string

// shape says how a VM is made.
type shape struct {
	name, description string
	create            string // a script for the source
	// isWindows means UEFI and a TPM. UEFI does not boot the guest, so the VM writes no records.
	isWindows bool
	// check is a script that must succeed on the VM's host at the end.
	check string
}

// vm is a VM of a case.
type vm struct {
	site  *site
	shape shape
	name  string
	pool  pool
	// want is the state that the VM must keep.
	want vmState
}

type vmState struct {
	records     tiny.Records
	description string
}

// output runs a script on a host, with the functions of functions.sh. It returns standard output and error.
func (v *vm) output(ctx context.Context, h host, script string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()
	node := v.site.cluster.Nodes[h]
	cmd := node.Host.Command(ctx, "bash", "-c", shellFunctions+script)
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), "LC_ALL=C.UTF-8", "HOME=" + v.site.workDir(), "LIBVIRT_DEFAULT_URI=" + lab.LibvirtURI,
		"vm=" + v.name, "pool=" + v.pool.name, "dir=" + v.pool.dir, "local=" + localPool.dir, "work=" + v.site.workDir(),
		"emulator=" + lab.Emulator(), "program=" + node.Program, "socket=" + node.Socket(), "credentials=" + v.site.cluster.Credentials(),
	}
	cmd.WaitDelay = 10 * time.Second // a busy machine may take seconds to read the last output
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("`%s` on %s: %w: %s", script, h, err, lastLines(string(out), 6))
	}
	return string(out), err
}

func (v *vm) run(ctx context.Context, h host, script string) error {
	_, err := v.output(ctx, h, script)
	return err
}

// lastLines returns the last n lines of a text as one line.
func lastLines(text string, n int) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return joinLines(strings.Join(lines[max(0, len(lines)-n):], " "))
}

func joinLines(text string) string { return strings.Join(strings.Fields(text), " ") }

func (v *vm) create(ctx context.Context) error {
	if err := v.run(ctx, source, v.shape.create); err != nil {
		return err
	}
	return v.recordState(ctx)
}

func (v *vm) remove(ctx context.Context) error {
	return errors.Join(v.run(ctx, source, "remove_vm"), v.run(ctx, destination, "remove_vm"))
}

// locate returns the only host that can start the VM.
func (v *vm) locate(ctx context.Context) (host, error) {
	var found []host
	for _, h := range bothHosts {
		names, err := v.output(ctx, h, "virsh list --all --name")
		if err != nil {
			return 0, err
		}
		if slices.Contains(strings.Fields(names), v.name) {
			found = append(found, h)
		}
	}
	if len(found) != 1 {
		return 0, fmt.Errorf("it is defined on %d hosts", len(found))
	}
	return found[0], nil
}

// awaitMeasured waits until the host's agent knows the VM and, if it runs, its demand.
func (v *vm) awaitMeasured(ctx context.Context, h host) error {
	agent := v.site.cluster.Nodes[h].Client
	isKnown := false
	return retry(ctx, func() error {
		if !isKnown {
			if _, err := agent.Destinations(ctx, v.name); err != nil {
				return err
			}
			isKnown = true
		}
		status, err := agent.Status(ctx)
		for _, assumed := range status.Host.Assumed {
			if strings.HasPrefix(assumed, v.name+" ") {
				return errors.New(assumed)
			}
		}
		return err
	})
}

func (v *vm) recordState(ctx context.Context) error {
	h, err := v.locate(ctx)
	if err != nil {
		return err
	}
	v.want, err = v.readState(ctx, h)
	if err == nil && v.want.records.Count == 0 && !v.shape.isWindows {
		return errors.New("the guest has written no record")
	}
	return err
}

func (v *vm) readState(ctx context.Context, h host) (state vmState, err error) {
	if state.description, err = v.describe(ctx, h); err != nil {
		return state, err
	}
	state.records, err = v.readRecords(ctx, h)
	return state, err
}

func (v *vm) describe(ctx context.Context, h host) (string, error) {
	description, err := v.output(ctx, h, "await_autostart; describe_vm")
	if err != nil || !v.shape.isWindows {
		return joinLines(description), err
	}
	tpm, err := v.output(ctx, h, "print_tpm")
	if err != nil {
		return "", err
	}
	key, err := findEndorsementKey([]byte(tpm))
	return fmt.Sprintf("%s TPM: %x", joinLines(description), sha256.Sum256(key)), err
}

func (v *vm) readRecords(ctx context.Context, h host) (tiny.Records, error) {
	path := filepath.Join(v.site.workDir(), v.name+".export")
	defer os.Remove(path)
	if err := v.run(ctx, h, "export_disk "+path); err != nil {
		return tiny.Records{}, err
	}
	disk, err := os.Open(path)
	if err != nil {
		return tiny.Records{}, err
	}
	defer disk.Close()
	return readDisk(disk, v.site.payload)
}

// checkState returns an error unless exactly one host has the VM, with all its state.
func (v *vm) checkState(ctx context.Context) (host, error) {
	h, err := v.locate(ctx)
	if err != nil {
		return h, err
	}
	if !v.shape.isWindows { // a write that was lost shows as a gap before the next one
		if err := v.run(ctx, h, "if is_running; then await_records; fi"); err != nil {
			return h, err
		}
	}
	got, err := v.readState(ctx, h)
	if err != nil {
		return h, err
	}
	if got.description != v.want.description {
		return h, fmt.Errorf("it was %q, and is %q", v.want.description, got.description)
	}
	if err := got.records.CheckContinues(v.want.records); err != nil {
		return h, err
	}
	v.want = got
	return h, nil
}

// verify checks the VM's state and cold-starts it. It returns the VM's host.
func (v *vm) verify(ctx context.Context) (host, error) {
	h, err := v.checkState(ctx)
	if err != nil {
		return h, err
	}
	if v.shape.isWindows { // libvirt silently creates a TPM or a variable store that it does not find
		const boot = "if is_running; then virsh destroy $vm; virsh start $vm; else virsh start $vm; virsh destroy $vm; fi"
		if err := v.run(ctx, h, boot); err != nil {
			return h, err
		}
		return v.checkState(ctx)
	}
	if err := v.run(ctx, h, "if is_running; then virsh destroy $vm; fi; virsh start $vm; await_records; "+v.shape.check); err != nil {
		return h, fmt.Errorf("cold start: %w", err)
	}
	_, err = v.readRecords(ctx, h)
	return h, err
}
