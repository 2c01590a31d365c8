package proxmox

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// This file runs printed commands in a real shell. A directory stands for the cluster file system, as one node sees
// it, and scripts for the programs that behave differently on a node.

// shellMocks are by name. $PVE is that directory.
var shellMocks = map[string]string{
	// The clock is virtual.
	"date": `echo "$NOW"`,
	// The cluster file system is read-only without quorum.
	"mv": `[ "$QUORATE" = 1 ] || { echo "mv: cannot move '$1': Permission denied" >&2; exit 1; }
exec /bin/mv "$@"`,
	// It follows vm_start (qemu-server, PVE/API2/Qemu.pm) up to the start itself, which the mock makes afterwards.
	"pvesh": `IFS=/ read -r _ nodes node type vmid rest <<EOF
$2
EOF
[ "$# $1 $nodes $rest" = "2 create nodes status/start" ] || { echo "No handler defined for '$2'" >&2; exit 1; }
case $type in qemu) dir=qemu-server ;; lxc) dir=lxc ;; *) exit 1 ;; esac
[ "$QUORATE" = 1 ] || { echo 'cluster not ready - no quorum?' >&2; exit 255; }
config=nodes/$node/$dir/$vmid.conf
[ -f "$PVE/$config" ] || { echo "Configuration file '$config' does not exist" >&2; exit 255; }
! grep -q '^lock:' "$PVE/$config" || { echo 'VM is locked' >&2; exit 255; }
cat > /dev/null # as does ssh
echo "$vmid" >> "$PVE/../started"`,
}

// shellRun is what a script has done.
type shellRun struct {
	output string
	// moved are the guests whose configurations it has moved, and started those that it has started, in that order.
	moved, started []*guest
	// harms are the starts of a guest that was running, and those that have failed.
	harms []error
}

func (g *guest) findConfigFile(node string) string {
	if g.isContainer {
		return fmt.Sprintf("nodes/%s/lxc/%d.conf", node, g.vmid)
	}

	return fmt.Sprintf("nodes/%s/qemu-server/%d.conf", node, g.vmid)
}

// formatMembers follows cfs_create_memberlist_msg (pve-cluster, src/pmxcfs/status.c).
func (c *Cluster) formatMembers(local string) string {
	var nodes []string

	for i, node := range c.nodes {
		const format = `  "%s": { "id": %d, "online": %d, "ip": "127.0.0.%d"}`

		nodes = append(nodes, fmt.Sprintf(format, node, i+1, toNumber(c.seesOnline(local, node)), i+2))
	}

	const format = "{\n\"nodename\": \"%s\",\n\"version\": 7,\n" +
		"\"cluster\": { \"name\": \"%s\", \"version\": 3, \"nodes\": %d, \"quorate\": %d },\n" +
		"\"nodelist\": {\n%s\n  }\n}\n"

	return fmt.Sprintf(format, local, clusterName, len(nodes), toNumber(c.isQuorate(local)), strings.Join(nodes, ",\n"))
}

// writeClusterFiles needs c.mu.
func (c *Cluster) writeClusterFiles(root, local string) error {
	return errors.Join(writeFile(filepath.Join(root, ".members"), c.formatMembers(local)), c.writeNodeFiles(root))
}

// writeNodeFiles needs c.mu.
func (c *Cluster) writeNodeFiles(root string) (err error) {
	for _, node := range c.nodes {
		status, written := filepath.Join(root, "nodes", node, "lrm_status"), time.Now()
		if c.offline[node] {
			written = c.outages[node].since
		}

		err = errors.Join(
			err,
			writeFile(status, "{}"),
			os.Chtimes(status, written, written),
			os.Mkdir(filepath.Join(root, "nodes", node, "qemu-server"), 0o755),
			os.Mkdir(filepath.Join(root, "nodes", node, "lxc"), 0o755),
		)
	}

	for _, g := range c.listAll() {
		var config string
		for key, value := range g.config {
			config += fmt.Sprintf("%s: %v\n", key, value)
		}

		err = errors.Join(err, writeFile(filepath.Join(root, g.findConfigFile(g.node)), config))
	}

	return err
}

// runShell runs a script with bash on a node, as root would. edit may change the files first.
func (s *simulation) runShell(local string, lines []string, edit ...func(root string)) (run shellRun) {
	dir := s.t.TempDir()
	root := filepath.Join(dir, "pve")

	var err error

	var isQuorate bool

	s.change(func() { err, isQuorate = s.writeClusterFiles(root, local), s.isQuorate(local) })

	for name, script := range shellMocks {
		err = errors.Join(err, s.writeProgram(name, script))
	}

	if err != nil {
		s.t.Fatal(err)
	}

	for _, change := range edit {
		change(root)
	}

	cmd := exec.CommandContext(s.ctx, "bash")
	cmd.Stdin = strings.NewReader(strings.ReplaceAll(strings.Join(lines, "\n"), "/etc/pve", root) + "\n")
	cmd.Env = []string{
		"PATH=" + filepath.Join(s.dir, "bin") + ":/usr/bin:/bin",
		"PVE=" + root,
		fmt.Sprint("NOW=", time.Now().Unix()),
		fmt.Sprint("QUORATE=", toNumber(isQuorate)),
	}

	output, err := cmd.CombinedOutput()
	if _, hasRun := errors.AsType[*exec.ExitError](err); err != nil && !hasRun {
		s.t.Fatal(err)
	}

	run.output = string(output)
	s.change(func() { run.moved = s.adoptFiles(root) })

	started, _ := os.ReadFile(filepath.Join(dir, "started")) // there is none if nothing was started
	for vmid := range strings.FieldsSeq(string(started)) {
		s.startByHand(vmid, &run)
	}

	return run
}

// writeProgram holds the lock of forks, so that no child inherits the open file and makes it too busy to run.
func (s *simulation) writeProgram(name, script string) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()

	return writeFile(filepath.Join(s.dir, "bin", name), "#!/bin/sh\n"+script+"\n")
}

// adoptFiles follows a moved configuration, a removed lock and an ejected CD. It needs c.mu.
func (c *Cluster) adoptFiles(root string) (moved []*guest) {
	for _, g := range c.listAll() {
		file, isFound := readConfigFile(root, g)
		if !isFound {
			continue
		}

		if !file.isLocked() {
			delete(g.config, "lock")
		}

		g.adoptEjectedCDs(file)

		if file.node != g.node {
			g.stealTo(file.node)
			moved = append(moved, g)
		}
	}

	return moved
}

func (g *guest) adoptEjectedCDs(file configFile) {
	const ejected = "none,media=cdrom"

	for key := range g.config {
		if strings.Contains(file.present, "\n"+key+": "+ejected) {
			g.config[key] = ejected
			g.localDisks = slices.DeleteFunc(g.localDisks, func(disk object) bool { return disk["drivename"] == key })
		}
	}
}

func (s *simulation) startByHand(vmid string, run *shellRun) {
	var g *guest

	var err error

	s.change(func() {
		all := s.listAll()
		g = all[slices.IndexFunc(all, func(g *guest) bool { return fmt.Sprint(g.vmid) == vmid })]

		switch err = s.checkStart(g, g.node); {
		case g.process != nil:
			err = errors.New("it was running")
		case g.hasOldData:
			err = errOldData
		case err == nil && g.isContainer:
			err = s.startContainer(g)
		}
	})

	if err == nil && !g.isContainer {
		var started *process

		started, err = s.machines.startVM(g, g.node)
		s.change(func() { g.process = started })
	}

	run.started = append(run.started, g)
	if err != nil {
		run.harms = append(run.harms, fmt.Errorf("the start of %s on %s: %w", g.name(), g.node, err))
	}
}
