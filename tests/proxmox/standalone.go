package proxmox

import (
	"fmt"
	"math/rand/v2"
	"net/http/httptest"
	"slices"
	"time"

	"headroom/tests/proxmox/judge"
)

// Standalone describes a mock for assessments, which has only its API. The nodes pve1, pve2 and so on use Ceph, and the
// first has most guests. A fifth of the guests is new, and the first four VMs cannot migrate.
type Standalone struct {
	Nodes, Guests, Version int
	// Without lists the privileges of PVEAuditor that the token lacks.
	Without []string
	// Offline nodes have left corosync. The pveproxy of Unreachable ones is down.
	Offline, Unreachable []string
	// HasLatency makes answers take as long as those of a real node.
	HasLatency bool
	// Replicated is how many of the last guests are under HA on local ZFS, with a replica on only the next node.
	Replicated int
	// HasOverload lets the VM "batch" slow the other guests of pve1 for two hours, two days ago.
	HasOverload bool
	// HasNoTiedVMs leaves out the devices and local disks that tie the first guests to their nodes.
	HasNoTiedVMs bool
	// Seed chooses other guests.
	Seed uint64
}

// Serve answers on a free port of 127.0.0.1 as pve1, and on the same port of the other nodes' loopback addresses. It
// writes the files token and pve-root-ca.pem to a directory.
func (s Standalone) Serve(dir string) (*httptest.Server, error) {
	c := s.buildCluster()
	certificate := issueCertificate(len(c.nodes))

	var nodes []nodeServer
	for _, name := range c.nodes {
		nodes = append(nodes, nodeServer{c.newHandler(name), certificate})
	}
	return serveWithFiles(dir, nodes...)
}

func (s Standalone) buildCluster() *Cluster {
	c := &Cluster{state: newState()}
	c.version, c.hasLatency = s.Version, s.HasLatency
	c.rights = slices.DeleteFunc(slices.Clone(auditorRights), func(right string) bool { return slices.Contains(s.Without, right) })
	c.moreStorages, c.ceph, c.storageGrowth = []object{cephStorage}, cephHealthy, 20<<30
	perNode := max(8, s.Guests/s.Nodes)
	for i := range s.Nodes {
		name := fmt.Sprint("pve", i+1)
		c.nodes = append(c.nodes, name)
		c.hardware[name] = hardware{cores: perNode * 3 / 2, threads: perNode * 3, memoryMiB: perNode * 14 << 10,
			isUnreachable: slices.Contains(s.Unreachable, name)}
		c.offline[name] = slices.Contains(s.Offline, name)
	}
	random := rand.New(rand.NewPCG(1, s.Seed))
	for i := range s.Guests {
		g := drawStandaloneGuest(random, i)
		if s.HasNoTiedVMs && i < len(immobileSettings) {
			delete(g.config, immobileSettings[i][0])
		}
		g.node, g.process = c.nodes[i%s.Nodes], &process{pid: c.inventPID()}
		if i >= s.Guests-s.Guests/s.Nodes*3/4 {
			g.node = c.nodes[0]
		}
		if i >= s.Guests-s.Replicated {
			next := c.nodes[(slices.Index(c.nodes, g.node)+1)%s.Nodes]
			configureDisk(g, &judge.Guest{Replicas: map[string]judge.Replica{next: judge.Current}}, judge.ZFS)
			g.haState, g.failback, c.moreStorages = "started", 1, []object{cephStorage, zfsStorage}
		}
		if g.isContainer {
			c.containers[g.vmid] = g
		} else {
			c.guests[g.vmid] = g
		}
	}
	if s.HasOverload {
		c.addOverload()
	}
	return c
}

var immobileSettings = [][2]string{{"hostpci0", "0000:3b:00.0"}, {"scsi1", "local-lvm:vm-101-disk-1,size=1G"},
	{"ide2", "local:iso/debian.iso,media=cdrom"}, {"net1", "virtio=BC:24:11:00:00:02,bridge=vmbr9"}}

func drawStandaloneGuest(random *rand.Rand, index int) *guest {
	g := &guest{vmid: 100 + index, isContainer: index%7 == 6, cores: 2 << random.IntN(3), memoryMiB: 2048 << random.IntN(4), dailySwing: 0.7}
	g.meanCPU = 0.02 + 0.25*random.Float64()
	g.peakCPU = min(1, 6*g.meanCPU)
	g.usedMiB = g.memoryMiB * (25 + random.IntN(70)) / 100
	g.uptime = 40 * 24 * time.Hour
	if index%5 == 4 {
		g.createdAt = time.Now().Add(-time.Duration(2+random.IntN(30*24)) * time.Hour)
		g.uptime = time.Since(g.createdAt)
	}
	g.config = object{"memory": fmt.Sprint(g.memoryMiB), "cores": g.cores}
	if g.isContainer {
		g.config["hostname"], g.config["net0"] = fmt.Sprint("ct", g.vmid), "name=eth0,bridge=vmbr0,hwaddr=BC:24:11:01:00:01,type=veth"
	} else {
		g.config["name"], g.config["net0"], g.config["cpu"] = fmt.Sprint("vm", g.vmid), "virtio=BC:24:11:00:00:01,bridge=vmbr0", "x86-64-v2-AES"
	}
	configureDisk(g, &judge.Guest{}, judge.Ceph)
	if index < len(immobileSettings) {
		g.config[immobileSettings[index][0]] = immobileSettings[index][1]
	}
	return g
}
