package proxmox

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"time"

	"headroom/tests/lab"
)

// Nodes is the mock as an administrator meets it: three nodes without headroom, with ssh, apt and the tools of
// Proxmox VE, and a workstation beside them. dpkg and apt are real. systemd and the tools are mocks.
type Nodes struct {
	cluster     *Cluster
	workstation *lab.Host
	logins      map[string]*sshServer
	files       clusterFiles
	rebooting   sync.WaitGroup
}

// The names of the mock's shared storage and of the bridge for guests.
const (
	SharedStorage = "shared"
	GuestBridge   = "vmbr0"
)

const (
	nodeCount     = 3
	nodeMemoryMiB = 8 << 10
	// rebootTime is how long a node is away.
	rebootTime = 15 * time.Second
)

var (
	//go:embed nodes_setup.sh
	setupScript string
	//go:embed nodes_boot.sh
	bootScript string
	//go:embed nodes_systemctl.sh
	systemctlScript string
)

// UpNodes starts a lab for the nodes. The caller must call Down.
func UpNodes(ctx context.Context) (*Nodes, error) {
	l, err := lab.Up(ctx, lab.Options{Name: fmt.Sprint("nodes", os.Getpid()), Hosts: nodeCount + 1, Rate: 1})
	if err != nil {
		return nil, err
	}

	c := newLabCluster(ctx, l, nodeCount)
	n := &Nodes{
		cluster:     c,
		workstation: l.Host(nodeCount),
		logins:      map[string]*sshServer{},
		files:       clusterFiles{root: filepath.Join(c.dir, "pve")},
	}

	if err := n.buildNodes(ctx); err != nil {
		return nil, errors.Join(err, n.Down())
	}

	c.managing.Go(c.runHA)

	return n, nil
}

func (n *Nodes) buildNodes(ctx context.Context) error {
	c := n.cluster
	c.access = newAccess()
	c.isTidy = true
	c.moreStorages = []object{{"storage": SharedStorage, "type": "nfs", "path": "/mnt/pve/shared", "shared": 1}}

	for _, node := range c.nodes {
		c.hardware[node] = hardware{cores: runtime.NumCPU(), threads: runtime.NumCPU(), memoryMiB: nodeMemoryMiB}
	}

	if err := errors.Join(c.buildDisks(ctx), n.syncFiles(), n.startLoad()); err != nil {
		return err
	}

	for _, node := range c.nodes {
		if err := n.addNode(ctx, node); err != nil {
			return err
		}
	}

	return n.writeSSHConfig()
}

func (n *Nodes) addNode(ctx context.Context, node string) error {
	c := n.cluster
	host := c.hostOf(node)

	if err := c.lab.KillLibvirtd(ctx, host); err != nil {
		return err
	}

	labDir := filepath.Dir(host.Dir())

	_, err := host.Exec(ctx, "sh", "-euc", setupScript, "setup", labDir, n.files.root, n.loadFile(), systemctlScript)
	if err != nil {
		return err
	}

	login, err := n.startSSH(host)
	if err != nil {
		return err
	}

	n.logins[node] = login

	return errors.Join(c.serveAPI(host), n.serveTools(host), n.bootNode(ctx, node))
}

// Down removes the lab, with all that runs in it.
func (n *Nodes) Down() error {
	c := n.cluster
	c.close()
	n.rebooting.Wait()
	c.managing.Wait()
	c.working.Wait()

	c.change(func() {
		for _, g := range c.listAll() {
			g.stop()
		}
	})

	err := c.lab.Down(context.Background())

	for _, login := range n.logins {
		login.stopServing()
	}

	return err
}

// Names returns those of the nodes. The workstation can resolve them.
func (n *Nodes) Names() []string { return n.cluster.nodeNames() }

// Command returns one that runs on the workstation.
func (n *Nodes) Command(ctx context.Context, args ...string) *exec.Cmd {
	return n.workstation.Command(ctx, args...)
}

// CutPower ends all that runs on a node, without a last word.
func (n *Nodes) CutPower(ctx context.Context, node string) error {
	err := n.haltNode(ctx, node)
	n.cluster.change(func() { n.cluster.failNode(node) })

	return err
}

// RestorePower boots a node.
func (n *Nodes) RestorePower(ctx context.Context, node string) error { return n.bootNode(ctx, node) }

func (n *Nodes) haltNode(ctx context.Context, node string) error {
	host := n.cluster.hostOf(node)
	err := errors.Join(n.cluster.lab.CutLink(host), host.KillPrograms(ctx))
	n.logins[node].closeConnections()

	return err
}

func (n *Nodes) bootNode(ctx context.Context, node string) error {
	c := n.cluster
	host := c.hostOf(node)

	c.change(func() {
		c.offline[node] = false
		c.expectedVotes = 0 // corosync raises them for the members that it sees
	})

	_, err := host.Exec(ctx, "sh", "-euc", bootScript)

	return errors.Join(err, c.lab.HealLink(host))
}

// rebootNode follows `systemctl reboot`, which has stopped the agent.
func (n *Nodes) rebootNode(call toolCall) (string, error) {
	c := n.cluster

	n.rebooting.Go(func() {
		err := n.haltNode(c.ctx, call.node)

		c.change(func() {
			c.offline[call.node] = true
			delete(c.outages, call.node)
			c.stopGuestsOn(call.node)
		})

		select {
		case <-c.ctx.Done():
			return
		case <-time.After(rebootTime):
		}

		if err := errors.Join(err, n.bootNode(c.ctx, call.node)); err != nil {
			fmt.Fprintf(os.Stderr, "the mock's node %s has not rebooted: %v\n", call.node, err)
		}
	})

	return "", nil
}
