package managers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"headroom/tests/testutil"
)

// adviceCase is a guest that headroom does not move, and gives advice about.
type adviceCase struct {
	name string
	// prepare makes the instance x. script follows the advice, and fails unless that has the effect that it should have.
	prepare, script string
	// commands must each be a part of one that was named. Together they are all that the driver has. Without any, none may be named.
	commands []string
}

// haltingFirmware is a file of nothing but the instruction HLT, in a folder that Incus lets QEMU read. No case needs a guest that
// boots, and KVM has crashed emulated machines while one did.
const (
	haltingFirmware = "/usr/share/qemu/halt.bin"
	withoutBoot     = ` -c raw.qemu='-bios ` + haltingFirmware + `'`
	writeFirmware   = `head -c 65536 /dev/zero | tr '\0' '\364' >` + haltingFirmware
)

// adviceHead defines `launch OPTIONS...`, `create OPTIONS...`, `advice`, `follow TEXT`, `mend` and `leave KIND`.
// The last two run each command that headroom names: to let x move,
// and to take it from a host that is drained. The guests ignore their power button, so stop pulls the plug.
const adviceHead = `
	incus() { if [ $1 = stop ]; then command incus "$@" --force; else command incus "$@"; fi </dev/null; }
	launch() { incus launch --quiet tiny x --vm --target $HOSTNAME` + withoutBoot + ` "$@"; }
	create() { incus init --quiet tiny x --vm --target $HOSTNAME` + withoutBoot + ` "$@"; }
	follow() {
		echo "advice: $1"
		local text=${1% lists them}
		[[ $text != *"incus "* ]] || eval "incus ${text#*incus }" 2>&1 || true
	}
	advice() { # once it is not $1 any more
		local now
		for _ in $(seq 60); do
			now=$(headroom vms --json | jq -r '.[] | select(.name == "x" and .job + "" == "") | "x " + .busy')
			[ -z "$now" ] || [ "$now" = "${1:-}" ] || { echo "$now"; return; }
			sleep 3
		done
		echo "nothing has changed: $now" >&2; return 1
	}
	mend() {
		local now=
		for _ in $(seq 10); do
			now=$(advice "$now")
			follow "$now"
			[[ $now == *"incus "* ]] || return 0
		done
		echo "the advice has no end" >&2; return 1
	}
	leave() {
		local advice
		for _ in $(seq 60); do
			advice=$(headroom status --json | jq -r --arg kind "$1" '(.drain.others // {})[][] | select(.name == "x" and .kind == $kind) | .advice')
			[[ $advice != "Incus does not list"* ]] || advice= # the agent has seen its cgroup before it has asked Incus
			[ -z "$advice" ] || { follow "${advice/HOST/$other}"; return; }
			sleep 3
		done
		echo "x is not named as $1" >&2; return 1
	}
	is() { incus query /1.0/instances/x | jq -e "$1"; }
	moved() { is ".location == \"$other\""; }
	stayed() { is ".location == \"$HOSTNAME\""; }
	refused() { if headroom migrate x --to $other --wait 2>&1; then return 1; fi; }
	`

// bareProfile is the default one without what lets a VM move.
const bareProfile = `incus profile copy default bare
	for key in migration.stateful user.headroom.disks user.headroom.private-networks; do incus profile unset bare $key; done
	`

const (
	launchContainer = "incus launch busy x" + containerOptions
	notStateful     = " -c migration.stateful=false"
	mayMove         = "mend; says 'x .*may move' doctor x; headroom status --json | jq -e '.drain.others.running == null'"
	setStateful     = "incus stop x; incus config set x migration.stateful=true; incus start x || {"
	moveContainer   = "incus stop x; incus move x --target hv"
)

var adviceCases = []adviceCase{
	{"a VM as Incus makes it, with pinned CPUs and cluster.evacuate=stop",
		bareProfile + "launch --profile bare -c limits.cpu=0-0 -c cluster.evacuate=stop", "mend; says 'headroom accept x topology:.* on '$other doctor x",
		[]string{"cluster.evacuate=auto", "private-networks=leave", setStateful, "disks=move"}},
	{"a VM whose profile became stateful while it ran", `incus profile copy default late; incus profile unset late migration.stateful
		launch --profile late; incus profile set late migration.stateful=true || true; sleep 20`, mayMove, []string{setStateful}},
	{"a VM that gets a USB device after the advice, and cannot start with the key", "launch" + notStateful,
		`now=$(advice); incus config device add x stick usb vendorid=ffff productid=ffff; follow "$now"; is '.config["migration.stateful"] == "false"'`,
		[]string{setStateful}},
	{"an ephemeral VM", "launch --ephemeral", "mend; says ephemeral doctor x; refused; stayed", nil},
	{"a VM that is not stateful, with a second local disk", "create" + notStateful + `
		incus storage volume create local data --type block --target $HOSTNAME size=1MiB
		incus config device add x extra disk pool=local source=data; incus start x`, "mend; says 'disk extra' doctor x", nil},
	{"a VM that is not stateful, with a host directory",
		"create" + notStateful + "; incus config device add x extra disk source=/srv path=/mnt; incus start x", "mend; says 'disk extra' doctor x", nil},
	{"a VM that is not stateful, on NVMe", "launch -d root,io.bus=nvme" + notStateful, "mend; says 'device root' doctor x", nil},
	{"a VM with the UUID of another", "create; incus config set x volatile.uuid=$(incus config get web volatile.uuid); incus start x", mayMove,
		[]string{"volatile.uuid="}},
	{"a VM that is shut off in a drain", "create", "leave 'shut off'; moved; incus start x", []string{"incus move x"}},
	{"a container in a drain", launchContainer, "leave container; moved", []string{moveContainer}},
	{"a container in a drain, with a directory that the other host lacks",
		"mkdir -p /srv/here; " + launchContainer + "; incus config device add x extra disk source=/srv/here path=/mnt", "leave container; stayed",
		[]string{moveContainer}},
	{"an ephemeral container in a drain", launchContainer + " --ephemeral", "leave container", nil},
	// The agent keeps in mind for some minutes that x has backups.
	{"a VM with a backup", `launch; incus query --wait -X POST -d '{"name": "b"}' /1.0/instances/x/backups`,
		`says '1 of 1 host' doctor x; refused; follow "$(advice 'x ')"`, []string{"incus query"}},
	{"a VM on a host where Incus rebalances, and the commands for a host that lacks QEMU or the group", "launch",
		`incus config set cluster.rebalance.interval=600
		follow "$(says 'run incus' doctor --json | grep -o -m1 'run incus[^"]*')"
		[ -z "$(incus config get cluster.rebalance.interval)" ]
		usermod -aG incus-admin headroom; systemctl restart headroom
		for _ in $(seq 10); do
			systemctl reset-failed incus; systemctl restart incus
			if incus query /1.0 | grep '"driver": .*qemu'; then exit; fi
		done; false`,
		[]string{"incus config unset cluster.rebalance.interval"}},
}

// caseLimit is the longest time for a case, so that one which hangs leaves time for the others.
const caseLimit = 10 * time.Minute

// resumeGuest ends the pause of the pair's guest, and returns an error unless that counts on.
func (p *pair) resumeGuest(ctx context.Context, before int) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	if err := p.from.RunQuietly(ctx, "incus resume "+p.guest); err != nil {
		return err
	}
	counts, err := p.from.WaitTinyCount(ctx, p.guest, before)
	if err == nil {
		_, err = p.from.WaitTinyCount(ctx, p.guest, counts[len(counts)-1])
	}
	return err
}

// followCase returns an error if the advice was wrong or has harmed a guest.
func (p *pair) followCase(t *testing.T, c adviceCase) error {
	ctx := t.Context()
	head := "other=" + p.to.Name() + "; " + scriptHead + adviceHead
	limited, cancel := context.WithTimeout(ctx, caseLimit)
	defer cancel()
	if err := p.from.RunQuietly(limited, head+c.prepare); err != nil {
		return errors.Join(err, p.checkMachines(ctx))
	}
	out, err := p.from.Run(limited, head+c.script)
	t.Log(out)
	if err == nil {
		err = p.acceptFindings(limited, head, out)
	}

	effect := adviceEffect{output: out, errScript: err, isRunning: p.isRunning(ctx, "x"), isOtherPaused: p.isPaused(ctx, p.guest)}
	if errLost := p.checkMachines(ctx); errLost != nil {
		return errors.Join(err, errLost)
	}
	return c.judgeEffect(effect)
}

var acceptCommand = regexp.MustCompile("run `(headroom accept [^`]*)` on (\\S+)")

// acceptFindings runs each `headroom accept` of an output on the host that it names. Then the guest must be able to migrate.
func (p *pair) acceptFindings(ctx context.Context, head, output string) error {
	commands := acceptCommand.FindAllStringSubmatch(output, -1)
	if len(commands) == 0 {
		return nil
	}

	for _, match := range commands {
		command, machine := match[1], p.from
		if match[2] == p.to.Name() {
			machine = p.to
		}
		if err := machine.RunQuietly(ctx, command); err != nil {
			return err
		}
	}
	return p.from.RunQuietly(ctx, head+mayMove)
}

// adviceEffect is what has come of a case's script.
type adviceEffect struct {
	output                   string
	errScript                error
	isRunning, isOtherPaused bool
}

// judgeEffect returns an error if the advice was wrong or has harmed a guest.
func (c adviceCase) judgeEffect(e adviceEffect) error {
	named := namedCommand.FindAllString(e.output, -1)
	errs := []error{e.errScript, c.checkNamed(named)}

	if !e.isRunning {
		errs = append(errs, errors.New("the guest is off or gone"))
	}
	if !e.isOtherPaused {
		errs = append(errs, errors.New("the other VM is no longer paused"))
	}

	return errors.Join(errs...)
}

var errMachineLost = errors.New("a machine has crashed, which says nothing about the advice: run the test again")

// checkMachines returns errMachineLost unless both machines answer.
func (p *pair) checkMachines(ctx context.Context) error {
	if err := errors.Join(p.from.RunQuietly(ctx, "true"), p.to.RunQuietly(ctx, "true")); err != nil {
		return fmt.Errorf("%w: %w", errMachineLost, err)
	}
	return nil
}

var namedCommand = regexp.MustCompile(`(?m)^advice: .*incus .*`)

// checkNamed returns an error unless the advice that was followed is what the case is about.
func (c adviceCase) checkNamed(named []string) (err error) {
	if len(c.commands) == 0 && len(named) > 0 {
		return fmt.Errorf("no command may be named: %q", named)
	}
	for _, command := range c.commands {
		if !strings.Contains(strings.Join(named, "\n"), command) {
			err = errors.Join(err, fmt.Errorf("no advice had %q", command))
		}
	}
	return err
}

func (p *pair) isRunning(ctx context.Context, name string) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	_, isRunning, _ := p.from.LocateInstance(ctx, name) // it fails for one that is gone
	return isRunning
}

func (p *pair) isPaused(ctx context.Context, name string) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return p.from.RunQuietly(ctx, "incus query /1.0/instances/"+name+` | grep '"status": "Frozen"'`) == nil
}

// readClearing returns the commands with which the guide clears the QEMU that a failed move has left.
func readClearing(vm string) (string, error) {
	const guide = "docs/guide/incus.md"
	text, err := os.ReadFile(testutil.CheckoutPath(guide))
	_, about, _ := strings.Cut(string(text), "## After a failed migration")
	commands := regexp.MustCompile(`(?m)^    sudo .*\n`).FindAllString(about, -1)
	if len(commands) == 0 {
		return "", errors.Join(fmt.Errorf("%s has no commands for a failed move", guide), err)
	}
	return strings.NewReplacer("    ", "", "sudo ", "", "NAME", vm).Replace(strings.Join(commands, "")), nil
}

// clearLeftover does what the guide says about a QEMU that is left at the destination, and records how the guest is afterwards.
func (p *pair) clearLeftover(ctx context.Context, left *leftover) error {
	script, err := readClearing(p.guest)
	if err != nil || !p.isRunning(ctx, p.guest) { // then the guide says to keep it
		return err
	}
	if err := p.to.RunQuietly(ctx, "set -e\n"+script); err != nil {
		return err
	}
	left.isCleared = true

	soon, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	counts, err := p.from.WaitTinyCount(soon, p.guest, -1)
	if err == nil {
		_, err = p.from.WaitTinyCount(soon, p.guest, counts[len(counts)-1])
	}
	left.isGuestHarmed = err != nil
	return nil
}
