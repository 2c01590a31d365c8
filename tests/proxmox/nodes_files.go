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

// adoptChanges leaves alone a guest that the mock itself has changed since it wrote the files.
func (f *clusterFiles) adoptChanges(g *guest) {
	file, isFound := readConfigFile(f.root, g)
	written, isWritten := f.written[g.vmid]

	if !isFound || !isWritten {
		return
	}

	if file.node != written.node {
		g.stealTo(file.node)
	}

	if written.isLocked && !file.isLocked() {
		delete(g.config, "lock")
	}
}

// configFile is a guest's configuration in /etc/pve, which an administrator may have moved or edited.
type configFile struct {
	node string
	// present is the text before the first snapshot. Each line follows a line break.
	present string
}

// readConfigFile finds nothing unless exactly one node has the file.
func readConfigFile(root string, g *guest) (file configFile, isFound bool) {
	paths, _ := filepath.Glob(filepath.Join(root, g.findConfigFile("*"))) // the pattern is valid
	if len(paths) != 1 {
		return configFile{}, false
	}

	text, err := os.ReadFile(paths[0])
	if err != nil {
		return configFile{}, false
	}

	file.node = filepath.Base(filepath.Dir(filepath.Dir(paths[0])))
	file.present, _, _ = strings.Cut("\n"+string(text), "\n[")

	return file, true
}

func (f configFile) isLocked() bool { return strings.Contains(f.present, "\nlock:") }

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
