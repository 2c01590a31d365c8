package ceph

import (
	"context"
	"fmt"
	"strings"

	"headroom/tests/lab"
)

// firstMonitor is the ID of the monitor on Options.Monitor. Each of Options.MoreMonitors has the name of its host.
const firstMonitor = "a"

// formatAddresses returns those of a further monitor, whose ports leave the usual ones to the first.
func formatAddresses(h *lab.Host) string {
	return fmt.Sprintf("[v2:%[1]s:3301,v1:%[1]s:6790]", h.Addr())
}

// formatMonitorHosts returns the value of mon_host.
func (c *Cluster) formatMonitorHosts() string {
	addresses := []string{c.options.Address}
	for _, h := range c.options.MoreMonitors {
		addresses = append(addresses, formatAddresses(h))
	}
	return strings.Join(addresses, ",")
}

func (c *Cluster) createMonitors(ctx context.Context) error {
	args := []string{c.FSID, c.options.Address, fmt.Sprint(len(c.options.OSDs) - 1)}
	hosts := map[string]*lab.Host{firstMonitor: c.options.Monitor}
	for _, h := range c.options.MoreMonitors {
		args = append(args, "--addv", h.Name(), formatAddresses(h))
		hosts[h.Name()] = h
	}
	if _, err := c.RunScript(ctx, c.options.Monitor, createMapsScript, args...); err != nil {
		return err
	}

	for id, h := range hosts {
		if _, err := c.RunScript(ctx, h, `mkdir -p /run/ceph; ceph-mon -i "$1" --mkfs --monmap "$PWD/monmap"; `+startMonitorScript, id); err != nil {
			return err
		}
	}
	return nil
}

const startMonitorScript = `ceph-mon -i "$1" >"mon-$1.out" 2>&1`

// StartMonitor starts the monitor of a host in Options.MoreMonitors again.
func (c *Cluster) StartMonitor(ctx context.Context, h *lab.Host) error {
	_, err := c.RunScript(ctx, h, startMonitorScript, h.Name())
	return err
}

// StopMonitor shuts the monitor of a host in Options.MoreMonitors down, and waits until it has exited.
func (c *Cluster) StopMonitor(ctx context.Context, h *lab.Host) error {
	return c.stopDaemon(ctx, h, "mon."+h.Name())
}

const stretchScript = `ceph mon set election_strategy connectivity
ceph mon set_location a datacenter=arbiter
place() {
	site=$1; shift
	ceph osd crush add-bucket "$site" datacenter root=default
	for host; do ceph osd crush move "$host" datacenter="$site"; ceph mon set_location "$host" datacenter="$site"; done
}
place east "$1" "$2"; place west "$3" "$4"
ceph osd getcrushmap -o crush; crushtool -d crush -o crush.txt
limits=; if grep -q min_size crush.txt; then limits='min_size 1 max_size 10'; fi
cat >>crush.txt <<END
rule stretched { id 10 type replicated $limits
	step take east step chooseleaf firstn 2 type host step emit
	step take west step chooseleaf firstn 2 type host step emit }
END
crushtool -c crush.txt -o crush; ceph osd setcrushmap -i crush
ceph mon enable_stretch_mode a stretched datacenter`

// EnableStretchMode needs four hosts in Options.MoreMonitors, with the same number of OSDs. The first two form the site
// east, and the others west. The first monitor is the tiebreaker.
func (c *Cluster) EnableStretchMode(ctx context.Context) error {
	var names []string
	for _, h := range c.options.MoreMonitors {
		names = append(names, h.Name())
	}

	if _, err := c.RunScript(ctx, c.options.Monitor, stretchScript, names...); err != nil {
		return fmt.Errorf("enable Ceph's stretch mode: %w", err)
	}
	return nil
}
