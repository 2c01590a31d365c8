package machines

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"headroom/tests/lab/tiny"
)

// incusPreseed makes the cluster on the first machine. Its VMs have a disk and a network that each
// host has for itself, and the rules that let them move nevertheless.
const incusPreseed = `config: {core.https_address: "%[1]s:8443", images.auto_update_interval: "0"}
cluster: {enabled: true, server_name: %[2]s}
networks: [{name: incusbr0, type: bridge, config: {ipv4.address: none, ipv6.address: none}}]
storage_pools: [{name: local, driver: dir}]
profiles:
- name: default
  config:
    limits.memory: 32MiB
    migration.stateful: "true"
    security.csm: "true"
    security.secureboot: "false"
    raw.qemu.conf: '[device "qemu_gpu"]' # none
    user.headroom.disks: move
    user.headroom.private-networks: leave
  devices:
    root: {type: disk, path: /, pool: local, size: 1MiB}
    eth0: {type: nic, network: incusbr0}
`

// FormIncusCluster makes one cluster of the machines' Incus, with the image "tiny".
func (g *Group) FormIncusCluster(ctx context.Context) error {
	first := g.Machine(1)
	if _, err := first.RunInput(ctx, strings.NewReader(fmt.Sprintf(incusPreseed, first.Address(), first.Name())), "incus admin init --preseed"); err != nil {
		return err
	}
	// Emulated members answer late. In the preseed this setting fails.
	if err := first.RunQuietly(ctx, "incus config set cluster.offline_threshold=120"); err != nil {
		return err
	}
	for _, m := range g.machines[1:] {
		token, err := first.Run(ctx, "incus cluster add --quiet "+m.Name())
		if err != nil {
			return err
		}
		preseed := fmt.Sprintf("cluster: {enabled: true, server_address: %q, cluster_token: %q}", m.Address()+":8443", strings.TrimSpace(token))
		if _, err := m.RunInput(ctx, strings.NewReader(preseed), "incus admin init --preseed"); err != nil {
			return err
		}
	}
	disk := g.outsidePath("tiny.raw")
	if err := tiny.Build(ctx, disk, false); err != nil {
		return err
	}
	if err := first.CopyTo(ctx, disk, "tiny.raw"); err != nil {
		return err
	}
	return first.RunQuietly(ctx, `qemu-img convert -O qcow2 tiny.raw tiny.qcow2 && printf 'architecture: x86_64\ncreation_date: 1\n' >metadata.yaml &&
		tar cf tiny.tar metadata.yaml && incus image import tiny.tar tiny.qcow2 --alias tiny`)
}

// LaunchTinyGuest starts a VM of package tiny on this member, with more options of `incus launch`, and
// returns when it counts.
func (m *Machine) LaunchTinyGuest(ctx context.Context, name, options string) error {
	if err := m.RunQuietly(ctx, fmt.Sprintf("incus launch tiny %s --vm --target %s %s", name, m.Name(), options)); err != nil {
		return err
	}
	_, err := m.WaitTinyCount(ctx, name, 0)
	return err
}

// askIncus runs a command of incus that only reads, and fails if incusd does not answer soon.
func (m *Machine) askIncus(ctx context.Context, command string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	return m.Run(ctx, "incus "+command)
}

// WaitTinyCount waits until a tiny guest has counted beyond a number, and returns all counts that the
// console on its present host has.
func (m *Machine) WaitTinyCount(ctx context.Context, name string, after int) (counts []int, err error) {
	err = m.retry(ctx, func() error {
		out, err := m.askIncus(ctx, "console --show-log "+name)
		if counts = tiny.ReadCounts(out); err == nil && (len(counts) == 0 || counts[len(counts)-1] <= after) {
			err = fmt.Errorf("guest %s has not counted beyond %d: %s", name, after, lastLines(out, 3))
		}
		return err
	})
	return counts, err
}

// LocateInstance returns the member on which Incus has an instance, and whether it runs.
func (m *Machine) LocateInstance(ctx context.Context, name string) (member string, isRunning bool, err error) {
	var instance struct{ Location, Status string }
	err = m.retry(ctx, func() error {
		out, err := m.askIncus(ctx, "query /1.0/instances/"+name)
		if err != nil {
			return err
		}
		return json.Unmarshal([]byte(out), &instance)
	})
	return instance.Location, instance.Status == "Running", err
}

// WaitLeases waits until the machine's agent has neither a lease nor a VM that leaves.
func (m *Machine) WaitLeases(ctx context.Context) error {
	return m.retry(ctx, func() error {
		s, err := m.Status(ctx)
		if h := s.Host; err == nil && h.Leases+h.Incoming+h.Outgoing > 0 {
			err = fmt.Errorf("%d leases, %d VMs arrive, %d leave", h.Leases, h.Incoming, h.Outgoing)
		}
		return err
	})
}
