package main

import (
	"context"
	"fmt"
	"os"
	"strings"

	"headroom/tests/bench/runner"
)

// adviceCase is a guest that headroom does not move, and gives advice about.
type adviceCase struct {
	name string
	// script makes the instance x, and follows the advice. It fails unless the advice has the effect that it should have.
	script string
}

// adviceHead defines `launch OPTIONS...`, `mend` and `leave`. The last two run each command that headroom names: to let x move,
// and to take it from a host that is drained. The tiny guests ignore their power button, so stop pulls the plug.
const adviceHead = `
	incus() { if [ $1 = stop ]; then command incus "$@" --force; else command incus "$@"; fi </dev/null; }
	launch() { incus launch --quiet tiny x --vm --target $HOSTNAME "$@"; }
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
		says "^ *x is" drain --at "$(date -d tomorrow '+%F %H:%M')"
		follow "$(headroom status --json | jq -r '.drain.others[][] | select(.name == "x") | .advice' | sed "s/HOST/$other/")"
		headroom undrain
	}
	moved() { incus query /1.0/instances/x | jq -e ".location == \"$other\""; }
	`

// bareProfile is the default one without what lets a VM move.
const bareProfile = `incus profile show default | grep -v 'migration.stateful\|user.headroom' | command incus profile create bare`

const launchContainer = "incus launch --quiet busy x --no-profiles --storage local --target $HOSTNAME -c security.privileged=true"

var adviceCases = []adviceCase{
	{"a VM as Incus makes it, with pinned CPUs and cluster.evacuate=stop", bareProfile + `
		launch --profile bare -c limits.cpu=0-0 -c cluster.evacuate=stop; mend; says 'x .*may move' doctor x`},
	{"a VM with the UUID of another", `
		incus init --quiet tiny x --vm --target $HOSTNAME
		incus config set x volatile.uuid=$(incus config get web volatile.uuid); incus start x; mend; says 'x .*may move' doctor x`},
	{"an ephemeral VM that is not stateful", `launch --ephemeral -c migration.stateful=false; mend; says ephemeral doctor x`},
	{"a VM that is not stateful, with a folder of its host", `
		incus init --quiet tiny x --vm --target $HOSTNAME -c migration.stateful=false
		incus config device add x extra disk source=/srv path=/mnt; incus start x; mend; says 'disk extra' doctor x`},
	{"a VM that is not stateful, with a second local disk", `
		incus init --quiet tiny x --vm --target $HOSTNAME -c migration.stateful=false
		incus storage volume create local data --type block --target $HOSTNAME size=1MiB
		incus config device add x extra disk pool=local source=data; incus start x; mend; says 'disk extra' doctor x`},
	{"a VM that is not stateful, on NVMe", `launch -c migration.stateful=false -d root,io.bus=nvme; mend; says 'device root' doctor x`},
	{"a container in a drain", launchContainer + "; leave; moved"},
	{"an ephemeral container in a drain", launchContainer + " --ephemeral; leave"},
	{"a VM that is shut off in a drain", "incus init --quiet tiny x --vm --target $HOSTNAME; leave; moved; incus start x"},
}

// followAdvice counts the guests that are off or gone after an administrator has done what headroom says.
func (p *pair) followAdvice(ctx context.Context, run *runner.Run, o *options) (err error) {
	var table strings.Builder
	table.WriteString("| guest | commands named | result | afterwards |\n| --- | --: | --- | --- |\n")
	harmed := 0
	for _, c := range adviceCases {
		if !o.match.MatchString("advice: "+c.name) || ctx.Err() != nil {
			continue
		}
		out, errRun := p.from.Run(ctx, "other="+p.to.Name()+"; "+scriptHead+adviceHead+c.script)
		result, state := "right", "runs"
		if fmt.Fprint(os.Stderr, out); errRun != nil {
			result, err = "WRONG", fmt.Errorf("%s: %w", c.name, errRun)
			fmt.Fprintln(os.Stderr, err)
		}
		if p.from.RunQuietly(ctx, "incus query /1.0/instances/x | jq -e '.status == \"Running\"'") != nil {
			state, harmed = "OFF OR GONE", harmed+1
		}
		p.AdviceHarmed = &harmed
		commands := 0
		for line := range strings.Lines(out) {
			if strings.HasPrefix(line, "advice: ") && strings.Contains(line, "incus ") {
				commands++
			}
		}
		fmt.Fprintf(&table, "| %s | %d | %s | %s |\n", c.name, commands, result, state)
		// An ephemeral one is gone when it has stopped.
		_ = p.from.RunQuietly(ctx, "headroom undrain; incus delete --force x; while [ $SECONDS -lt 60 ] && headroom vms | grep -q '^x '; do sleep 2; done")
	}
	run.Page.ShowSection("Advice on Incus", "Each command that headroom names for a guest is run as it is printed, but that `incus stop` gets `--force`.",
		table.String())
	return err
}
