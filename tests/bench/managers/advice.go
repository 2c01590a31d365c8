package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	"headroom/tests/bench/runner"
)

// adviceCase is a guest that headroom does not move, and gives advice about.
type adviceCase struct {
	name string
	// prepare makes the instance x. script follows the advice, and fails unless that has the effect that it should have.
	prepare, script string
}

// adviceHead defines `launch OPTIONS...`, `create OPTIONS...`, `mend` and `leave KIND`.
// The last two run each command that headroom names: to let x move,
// and to take it from a host that is drained. The tiny guests ignore their power button, so stop pulls the plug.
const adviceHead = `
	incus() { if [ $1 = stop ]; then command incus "$@" --force; else command incus "$@"; fi </dev/null; }
	launch() { incus launch --quiet tiny x --vm --target $HOSTNAME "$@"; }
	create() { incus init --quiet tiny x --vm --target $HOSTNAME "$@"; }
	follow() { echo "advice: $1"; [[ $1 != *"incus "* ]] || eval "incus ${1#*incus }" || true; }
	mend() {
		local last=none now
		while :; do
			for _ in $(seq 60); do
				now=$(headroom vms --json | jq -r '.[] | select(.name == "x" and .job + "" == "") | "x " + .busy')
				[ -z "$now" ] || [ "$now" = "$last" ] || break
				sleep 3
			done
			[ -n "$now" ] && [ "$now" != "$last" ] || { echo "nothing has changed: $now" >&2; return 1; }
			follow "$now"
			[[ $now == *"incus "* ]] || return 0
			last=$now
		done
	}
	leave() {
		local advice
		for _ in $(seq 60); do
			advice=$(headroom status --json | jq -r --arg kind "$1" '(.drain.others // {})[][] | select(.name == "x" and .kind == $kind) | .advice')
			[ -z "$advice" ] || { follow "${advice/HOST/$other}"; return; }
			sleep 3
		done
		echo "x is not named as $1" >&2; return 1
	}
	moved() { incus query /1.0/instances/x | jq -e ".location == \"$other\""; }
	`

// bareProfile is the default one without what lets a VM move.
const bareProfile = `incus profile copy default bare
	for key in migration.stateful user.headroom.disks user.headroom.private-networks; do incus profile unset bare $key; done
	`

const (
	launchContainer = "incus launch --quiet busy x --no-profiles --storage local --target $HOSTNAME -c security.privileged=true"
	notStateful     = " -c migration.stateful=false"
	mayMove         = "mend; says 'x .*may move' doctor x; headroom status --json | jq -e '.drain.others.running == null'"
)

var adviceCases = []adviceCase{
	{"a VM as Incus makes it, with pinned CPUs and cluster.evacuate=stop",
		bareProfile + "launch --profile bare -c limits.cpu=0-0 -c cluster.evacuate=stop", mayMove},
	{"an ephemeral VM that is not stateful", "launch --ephemeral" + notStateful, "mend; says ephemeral doctor x"},
	{"a VM that is not stateful, with a second local disk", "create" + notStateful + `
		incus storage volume create local data --type block --target $HOSTNAME size=1MiB
		incus config device add x extra disk pool=local source=data; incus start x`, "mend; says 'disk extra' doctor x"},
	{"a VM that is not stateful, with a folder of its host",
		"create" + notStateful + "; incus config device add x extra disk source=/srv path=/mnt; incus start x", "mend; says 'disk extra' doctor x"},
	{"a VM that is not stateful, on NVMe", "launch -d root,io.bus=nvme" + notStateful, "mend; says 'device root' doctor x"},
	{"a VM with the UUID of another", "create; incus config set x volatile.uuid=$(incus config get web volatile.uuid); incus start x", mayMove},
	{"a container in a drain", launchContainer, "leave container; moved"},
	{"an ephemeral container in a drain", launchContainer + " --ephemeral", "leave container"},
	{"a VM that is shut off in a drain", "create", "leave 'shut off'; moved; incus start x"},
}

// followAdvice counts the guests that are off or gone after an administrator has done what headroom says.
func (p *pair) followAdvice(ctx context.Context, run *runner.Run, o *options) (err error) {
	var table strings.Builder
	table.WriteString("| guest | commands named | result | afterwards |\n| --- | --: | --- | --- |\n")
	for _, c := range adviceCases {
		if !o.match.MatchString("advice: "+c.name) || ctx.Err() != nil {
			continue
		}
		cells, errCase := p.followCase(ctx, c)
		if errCase != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", c.name, errCase))
		}
		fmt.Fprintln(os.Stderr, c.name, "|", cells, "|", errCase)
		fmt.Fprintf(&table, "| %s | %s |\n", c.name, cells)
		// The instance may be gone.
		_ = p.from.RunQuietly(ctx, "incus delete --force x; while [ $SECONDS -lt 60 ] && headroom vms | grep -q '^x '; do sleep 2; done")
	}
	run.Page.ShowSection("Advice on Incus", "Each command that headroom names for a guest is run as it is printed, but that `incus stop` gets `--force`.",
		table.String())
	return err
}

// followCase returns the cells of its row.
func (p *pair) followCase(ctx context.Context, c adviceCase) (string, error) {
	head := "other=" + p.to.Name() + "; " + scriptHead + adviceHead
	if err := p.from.RunQuietly(ctx, head+c.prepare); err != nil {
		return " | NOT MADE | ", err
	}
	out, err := p.from.Run(ctx, head+c.script)
	result, state := "right", "runs"
	if fmt.Fprint(os.Stderr, out); err != nil {
		result = "WRONG"
	}
	p.AdviceHarmed = cmp.Or(p.AdviceHarmed, new(0))
	if _, isRunning, _ := p.from.LocateInstance(ctx, "x"); !isRunning { // it fails for one that is gone
		state = "OFF OR GONE"
		*p.AdviceHarmed++
	}
	return fmt.Sprintf("%d | %s | %s", len(namedCommand.FindAllString(out, -1)), result, state), err
}

var namedCommand = regexp.MustCompile(`(?m)^advice: .*incus `)
