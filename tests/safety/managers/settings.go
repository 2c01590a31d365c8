package managers

// setting is something that an administrator does in Incus, and what headroom must say and do then.
type setting struct {
	name string
	// script runs on the guest's member, with the other one in $other. It leaves the guest there, free to move.
	script string
}

// scriptHead defines `says PATTERN COMMAND...`, which repeats a command of headroom until it prints that.
const scriptHead = `set -e
	says() {
		local pattern=$1 end=$((SECONDS + 300)) out; shift
		until out=$(headroom "$@" 2>&1) || true; grep -qE -- "$pattern" <<<"$out"; do
			[ $SECONDS -lt $end ] || { echo "headroom $* does not say $pattern: $out" >&2; return 1; }
			sleep 4
		done
		printf '$ headroom %s\n%s\n' "$*" "$out"
	}
	`

var settings = []setting{
	{"Incus rebalances: headroom only advises", `
		incus config set cluster.rebalance.interval=600
		says 'rebalances the cluster itself' doctor
		incus config unset cluster.rebalance.interval`},
	{"an evacuated member takes no VM", `
		incus cluster evacuate --force $other
		says 'evacuated' doctor web
		says 'evacuated' migrate web --to $other --wait
		incus cluster restore --force $other
		says '1 of 1 host' doctor web`},
	{"a VM of a restricted project stays in its cluster group, and moves within it", `
		incus cluster group create eu
		incus cluster group add $HOSTNAME eu
		incus project create shop -c features.images=false -c restricted=true -c restricted.cluster.groups=eu \
			-c restricted.cluster.target=allow -c restricted.virtual-machines.lowlevel=allow
		incus profile show default | incus profile edit default --project shop
		incus pause web # one guest runs at a time, as in TestIncusAdvice
		incus launch --quiet tiny db --vm --project shop` + withoutBoot + `
		says 'project shop keeps it in the cluster groups eu' doctor shop_db
		says 'cluster groups eu' migrate shop_db --to $other --wait
		incus cluster group add $other eu
		says '1 of 1 host' doctor shop_db
		says "runs on $other" migrate shop_db --to $other --wait
		incus delete --force db --project shop
		incus resume web`},
	{"a manual migration is listed", `
		incus move web --target $other
		says "web .* $other .* other" migrations -v
		incus move web --target $HOSTNAME
		says 'web +running' vms
		says '1 of 1 host' doctor web`},
}
