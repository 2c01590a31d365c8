package proxmox

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"headroom/tests/proxmox/judge"
)

// calmCPU is the usual load of a random guest, as a share of its cores.
const calmCPU = 0.03

// buildSite configures the mock as a site says, and starts its guests.
func (s *simulation) buildSite(site *judge.Site) {
	s.change(func() {
		s.version, s.scheduler, s.hasQDevice = site.Version, site.Scheduler, len(site.Nodes) == 2
		s.moreStorages = []object{zfsStorage}
		if site.Storage == judge.Ceph {
			s.moreStorages, s.ceph = []object{cephStorage}, cephHealthy
		}
		for i, job := range site.Backups {
			s.backupJobs = append(s.backupJobs, backupJob{id: fmt.Sprint("nightly-", i), node: job.Node, pool: job.Pool,
				vmids: job.IDs, excluded: job.Excluded, isDisabled: job.IsDisabled})
		}
	})
	for _, spec := range site.Guests {
		var err error
		var built *guest
		configure := func(g *guest) {
			built = g
			configureGuest(g, spec)
			configureDisk(g, spec, site.Storage)
		}
		if spec.IsContainer {
			err = s.addContainer(spec.ID, configure)
		} else {
			err = s.addGuest(spec.ID, spec.Name, configure)
		}
		if err != nil {
			s.t.Fatal(err)
		}
		s.change(func() { s.configureHA(built, spec) })
	}
}

func configureGuest(g *guest, spec *judge.Guest) {
	g.node, g.pool = spec.Node, spec.Pool
	g.cores, g.meanCPU = spec.Cores, calmCPU
	g.memoryMiB, g.usedMiB = spec.LimitMiB, spec.UsedMiB
	g.config["memory"], g.config["cores"] = fmt.Sprint(g.memoryMiB), g.cores
	if g.isContainer {
		g.config["hostname"] = spec.Name
	}
	if spec.HasBindMount {
		g.config["mp0"] = "/tank/media,mp=/media"
	}
	tags := "linux"
	if spec.Apart != "" && !spec.IsApartByHA {
		tags += ";headroom.anti-affinity.group+" + spec.Apart
	}
	if spec.Banned != "" {
		tags += ";headroom.host.must-not." + spec.Banned
	}
	g.config["tags"] = tags
}

func configureDisk(g *guest, spec *judge.Guest, storage judge.Storage) {
	volume := fmt.Sprintf("ceph:vm-%d-disk-0", g.vmid)
	if storage == judge.ZFS && g.isContainer {
		volume = fmt.Sprintf("local-zfs:subvol-%d-disk-0", g.vmid)
	} else if storage == judge.ZFS {
		volume = fmt.Sprintf("local-zfs:vm-%d-disk-0", g.vmid)
		g.localDisks = []object{{"volid": volume, "size": 8 << 30, "cdrom": 0, "is_attached": 1, "replicate": 1}}
	}
	key := "scsi0"
	if g.isContainer {
		key = "rootfs"
	}
	g.config[key] = volume + ",size=8G"
	g.replicas = slices.Sorted(maps.Keys(spec.Replicas))
	longAgo := time.Now().Add(-72 * time.Hour)
	for target, state := range spec.Replicas {
		switch job := g.findJob(target); state {
		case judge.NeverSynced:
			job.lastSync, job.failures, job.defect = time.Time{}, 40, "cannot receive new filesystem stream: out of space"
		case judge.Failing:
			job.lastSync, job.failures, job.defect = longAgo, 140, "No common base snapshot on volume(s)"
		case judge.Disabled:
			job.lastSync, job.lastTry, job.isDisabled = longAgo, longAgo, true
		}
	}
}

func (c *Cluster) configureHA(g *guest, spec *judge.Guest) {
	ha := spec.HA
	if !ha.IsOn {
		return
	}
	g.haState, g.failback = "started", toNumber(ha.HasFailback)
	if spec.IsApartByHA {
		c.addToNegativeRule(spec.Apart, g)
	}
	var entries []string
	for _, node := range slices.Sorted(maps.Keys(ha.Priorities)) {
		entries = append(entries, fmt.Sprint(node, ":", ha.Priorities[node]))
	}
	name, nodes := fmt.Sprint("nodes-", g.vmid), strings.Join(entries, ",")
	switch {
	case nodes == "":
	case c.version < 9:
		g.group = name
		c.groups = append(c.groups, object{"group": name, "type": "group", "nodes": nodes, "restricted": toNumber(ha.IsStrict), "nofailback": 1 - g.failback})
	default:
		c.rules = append(c.rules, object{"rule": name, "type": "node-affinity", "nodes": nodes, "strict": toNumber(ha.IsStrict), "resources": g.serviceID()})
	}
}

func (c *Cluster) addToNegativeRule(name string, g *guest) {
	for _, rule := range c.rules {
		if rule["rule"] == name {
			rule["resources"] = fmt.Sprint(rule["resources"], ",", g.serviceID())
			return
		}
	}
	c.rules = append(c.rules, object{"rule": name, "type": "resource-affinity", "affinity": "negative", "resources": g.serviceID()})
}
