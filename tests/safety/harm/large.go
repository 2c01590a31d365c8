package harm

import (
	"context"

	"headroom/tests/lab"
)

const linkMiBs = 96

// largeVMs write to their memory while a link of linkMiBs copies it.
var largeVMs = []situation{
	{name: "4 GiB, dirty rate a third of the link speed, copy time over three times max_copy_time",
		vm:      lab.VMOptions{Memory: 4 << 10, Writes: linkMiBs / 3},
		prepare: changeSettings(map[string]string{"planner.max_copy_time": `"5s"`}), undo: changeSettings(nil),
		wantInCopy: "test $(virsh domjobinfo $vm | awk '/^Time elapsed:/ {print $3}') -gt 15000"},
	{name: "4 GiB, dirty rate 1.5 times the link speed",
		vm: lab.VMOptions{Memory: 4 << 10, Writes: linkMiBs * 3 / 2}, obstacle: "does not converge", byLoad: true},
	{name: "dirty rate 1.5 times the link speed, and needs throttling", vm: lab.VMOptions{Memory: 384, Writes: linkMiBs * 3 / 2},
		prepare: changeSettings(map[string]string{"migration.no_progress": `"10s"`}), obstacle: "--allow-throttling", byLoad: true,
		advice: allowThrottling, undo: changeSettings(nil), wantInCopy: isThrottled},
	{name: "dirty rate 1.5 times the link speed, with migration.auto_converge", vm: lab.VMOptions{Memory: 384, Writes: linkMiBs * 3 / 2},
		prepare: changeSettings(map[string]string{"migration.no_progress": `"10s"`, "migration.auto_converge": "true"}),
		undo:    changeSettings(nil), wantInCopy: isThrottled},
	{name: "1 GiB in four streams, from a host that seems to have 32 threads and 25 Gbit/s", vm: lab.VMOptions{Memory: 1 << 10, Writes: linkMiBs / 3},
		prepare: enlargeSource, undo: changeSettings(nil),
		wantInCopy: `test $(ss -xH | grep -c "tunnelmigrate.dest.$vm ") = 5`}, // QEMU's main connection, and one for each stream
}

const isThrottled = "virsh domjobinfo $vm | grep -E 'converge throttle: +[1-9]'"

func allowThrottling(_ context.Context, p *play) error {
	p.request.AllowThrottling = true
	return nil
}

// enlargeSource lifts the limit of the link, and shows the source's agent a large host.
func enlargeSource(ctx context.Context, p *play) error {
	if err := p.restartAgents(ctx, map[string]string{"migration.bandwidth_bytes_per_s": "0"}); err != nil {
		return err
	}
	return restartUnderMounts(0, onLargeHost)(ctx, p)
}

// onLargeHost puts other files into /sys.
const onLargeHost = `mkdir -p /run/large/net/card/device; cd /run/large
echo 25000 > net/card/speed; echo up > net/card/operstate; echo 0-31 > cpus
for link in /sys/class/net/*; do ln -sfn "$(readlink -f "$link")" "net/${link##*/}"; done
mount --bind net /sys/class/net
for file in /sys/devices/system/cpu/online $(find /sys/fs/cgroup -name cpuset.effective_cpus -o -name cpuset.cpus.effective); do
	mount --bind cpus "$file"
done`
