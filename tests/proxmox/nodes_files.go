package proxmox

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/renameio/v2"
)

// clusterFiles is /etc/pve of all nodes. It is synchronised before and after each command.
type clusterFiles struct {
	root string
	// written has the guests as they were written last, by vmid.
	written map[int]writtenGuest
}

type writtenGuest struct {
	node     string
	isLocked bool
}

// membersFile is the only one that differs between the nodes.
const membersFile = "/run/pve-members"

// syncFiles adopts what an administrator has done to the files, and then writes the present state.
func (n *Nodes) syncFiles() error {
	c := n.cluster
	c.mu.Lock()
	defer c.mu.Unlock()

	for _, g := range c.listAll() {
		n.files.adoptChanges(g)
	}

	err := n.files.writeState(c)

	for _, node := range c.nodes {
		path := c.hostOf(node).OutsidePath(membersFile)
		err = errors.Join(err, renameio.WriteFile(path, []byte(c.formatMembers(node)), 0o644))
	}

	return err
}

// adoptChanges follows a moved configuration and a removed lock.
func (f *clusterFiles) adoptChanges(g *guest) {
	written, isWritten := f.written[g.vmid]
	paths, _ := filepath.Glob(filepath.Join(f.root, g.findConfigFile("*"))) // the pattern is valid

	if !isWritten || len(paths) != 1 {
		return
	}

	node := filepath.Base(filepath.Dir(filepath.Dir(paths[0])))
	if node != written.node {
		g.stealTo(node)
	}

	text, err := os.ReadFile(paths[0])
	if err == nil && written.isLocked && !strings.Contains("\n"+string(text), "\nlock:") {
		delete(g.config, "lock")
	}
}

// writeState needs c.mu.
func (f *clusterFiles) writeState(c *Cluster) error {
	f.written = map[int]writtenGuest{}
	for _, g := range c.listAll() {
		f.written[g.vmid] = writtenGuest{node: g.node, isLocked: g.config["lock"] != nil}
	}

	status, err := json.Marshal(c.describeManager())
	if err != nil {
		return err
	}

	return errors.Join(
		os.RemoveAll(filepath.Join(f.root, "nodes")),
		c.writeNodeFiles(f.root),
		os.MkdirAll(filepath.Join(f.root, "ha"), 0o755),
		renameio.WriteFile(filepath.Join(f.root, "ha", "manager_status"), status, 0o640),
		renameio.WriteFile(filepath.Join(f.root, "datacenter.cfg"), []byte(c.access.formatOptions()), 0o640),
		renameio.Symlink(membersFile, filepath.Join(f.root, ".members")),
	)
}
