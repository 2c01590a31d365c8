// Package proxmox is a MOCK of a cluster of Proxmox VE, which cannot be installed where the tests
// run. It is not Proxmox VE. Its answers and task logs have the form of those that version 9.2 gave, and what it
// does follows a reading of the source. Comments name the files. Unless they give a version, these are from
// pve-manager 9.2.11, qemu-server 9.2.6, pve-container 6.1.10, pve-guest-common 6.0.2 and pve-ha-manager 5.2.0.
//
// Each host of a lab is a node, with an HTTPS server on 127.0.0.1:8006 that answers the methods that
// the driver uses. Guests are real processes of QEMU in qemu.slice/VMID.scope with taps named
// tapVMIDiN, and they migrate live. The agents are the real program. Begin at Situations.
package proxmox

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"headroom/tests/lab"
	"headroom/tests/lab/cluster"
	"headroom/tests/proxmox/judge"
)

// Cluster is the stand-in and its agents. Make it with Up.
type Cluster struct {
	Agents   *cluster.Cluster
	lab      *lab.Lab // nil: the guests are simulated
	nodes    []string
	machines machines
	schema   schema // nil: requests are not checked
	dir      string
	// ctx ends the tasks and the guests.
	ctx          context.Context
	close        func()
	working      sync.WaitGroup // tasks
	managing     sync.WaitGroup // HA
	inventedPIDs atomic.Int32

	mu    sync.Mutex
	state // guarded by mu
	// schemaErrors are the requests that the schema does not allow; guarded by mu
	schemaErrors []string
}

// state is all that a situation may change. Reset clears it.
type state struct {
	guests map[int]*guest
	tasks  []*task // oldest first
	calls  []call

	poolComments map[string]string // by pool
	noAccess     map[string]string // the user who has that role, by path
	rights       []string          // of the token; nil: it is not known
	access       *access           // nil: there is only that token
	offline      map[string]bool   // by node
	outages      map[string]outage // by node, of those that have failed
	ha           haManager
	ceph         cephState
	rebalances   bool
	scheduler    judge.Scheduler   // see findScheduler
	favoured     string            // a node that wins against all scores, as it might under another load
	version      int               // of Proxmox VE
	modes        map[string]string // of the nodes' resource managers, if not "active"
	groups       []object          // of HA in version 8
	rules        []object          // of HA
	// delay is how long an answer takes, and copyTime a copy at least.
	delay, copyTime time.Duration
	isAway          bool // connections are dropped
	losesRequest    bool // the next order is carried out, and its connection is dropped
	// failure ends the next copy, and is what its log says. With keepsLock the guest then stays locked. With resumeFails it stays
	// paused at its destination. A copy that stalls does not converge.
	failure                        string
	keepsLock, resumeFails, stalls bool
	// killsTask ends the next copy before it can clean up, as does a stop on a busy node.
	killsTask bool
	// endsGuest is sent to the source's QEMU during a copy. qmeventd sends SIGTERM once a guest has shut down.
	endsGuest syscall.Signal
	// leftovers are the volumes that killed tasks have left.
	leftovers map[volume]bool
	// startFailure is what the destination says in place of starting its QEMU.
	startFailure string
	// linkSpeed is that of the network for migrations, in bytes/s; 0: any. No answer tells it.
	linkSpeed float64
	// freeSpace is that of each storage, in bytes.
	freeSpace int64
	// usedMetadata is that of each thin pool, in bytes.
	usedMetadata int64
	// containers are by vmid.
	containers        map[int]*guest
	createdContainers int
	// hasCoarseMonth is true of pve-cluster 9.0.3 to 9.0.6.
	hasCoarseMonth bool
	// rrdAge limits the rows of the RRD; 0: nothing does.
	rrdAge   time.Duration
	rrdGap   rrdGap
	overload overload
	// monthlyGrowth is the share by which the CPU load has risen in each month.
	monthlyGrowth float64
	hasQDevice    bool
	// expectedVotes are those of `pvecm expected`; 0: one for each node.
	expectedVotes int
	// onArrival is called just before a guest's node changes, unless it is nil.
	onArrival  func(g *guest, to string)
	backupJobs []backupJob
	backupRuns []*backupRun
	// moreStorages are configurations, such as zfsStorage, besides those that every cluster has.
	moreStorages []object
	// isTidy disables the storage old-nas, which is not active.
	isTidy bool
	// storageGrowth is theirs in the RRD, in bytes a day.
	storageGrowth int64
	// hardware is by node, for an assessment and for HA's schedulers.
	hardware map[string]hardware
	// hasLatency applies answerTimes without a lab too.
	hasLatency bool
	// tokenExpiresAt is only reported; zero: never.
	tokenExpiresAt time.Time
	// requests counts the requests to migrate that came with the token, and coldMigrations those of a stopped guest.
	requests, coldMigrations int
}

func newState() state {
	return state{guests: map[int]*guest{}, modes: map[string]string{}, containers: map[int]*guest{}, version: 9,
		offline: map[string]bool{}, outages: map[string]outage{}, leftovers: map[volume]bool{}, ha: haManager{isRunning: true, requests: map[string]bool{}},
		rights: []string{"Sys.Audit", "VM.Audit", "VM.Migrate"}, freeSpace: storageSize, hardware: map[string]hardware{}}
}

type volume struct{ node, id string }

// object is a JSON object. Perl's have no fixed types.
type object = map[string]any

type call struct {
	node string
	at   time.Time
}

// token is that of the agents.
const (
	tokenUser = "headroom@pve!agent"
	token     = tokenUser + "=0f6b1c52-7d1e-4a55-9c1b-3e2a8d40c7aa"
)

// Up starts a lab of three nodes, and returns what removes it. bin is headroom. schemaFile has the methods
// of the real API, or is "".
func Up(ctx context.Context, bin, schemaFile string) (c *Cluster, down func() error, err error) {
	l, err := lab.Up(ctx, lab.Options{Name: fmt.Sprint("pve", os.Getpid()), Hosts: 3, Quota: 0.8, Rate: 1})
	if err != nil {
		return nil, nil, err
	}
	if c, err = newCluster(ctx, l, bin, schemaFile); err != nil {
		return nil, nil, errors.Join(err, l.Down(context.WithoutCancel(ctx)))
	}
	return c, func() error { return errors.Join(c.shutDown(), l.Down(context.WithoutCancel(ctx))) }, nil
}

func newCluster(ctx context.Context, l *lab.Lab, bin, schemaFile string) (*Cluster, error) {
	c := newLabCluster(ctx, l, len(l.Hosts()))
	var err error
	if c.schema, err = readSchema(schemaFile); err != nil {
		return nil, err
	}
	if c.Agents, err = cluster.New(ctx, l, bin); err != nil {
		return nil, err
	}
	err = c.buildDisks(ctx)
	for _, n := range c.Agents.Nodes {
		err = errors.Join(err, c.addNode(ctx, n))
	}
	if err = errors.Join(err, c.Reset()); err != nil {
		return nil, errors.Join(err, c.shutDown())
	}
	c.managing.Go(c.runHA)
	return c, nil
}

// inNode runs a program with more files in /etc, which no other process sees.
const inNode = `mount -t overlay overlay -o "lowerdir=$0:/etc" /etc && exec "$@"`

func etcOf(n *cluster.Node) string { return filepath.Join(n.Host.Dir(), "etc") }

func (c *Cluster) addNode(ctx context.Context, n *cluster.Node) error {
	err := c.serveAPI(n.Host)
	if err != nil {
		return err
	}
	n.Wrapper = []string{"unshare", "--mount", "sh", "-c", inNode, etcOf(n)}
	n.Service, err = cluster.ReadService("headroom-generator")
	err = errors.Join(err, writeAgentFile(filepath.Join(etcOf(n), "machine-id"), n.Host.MachineID()+"\n"))
	_, errRun := n.Host.Exec(ctx, "mkdir", "-p", "/run/qemu-server")
	return errors.Join(err, errRun)
}

func writeFile(path, text string) error {
	return errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o700))
}

func writeAgentFile(path, text string) error {
	return errors.Join(writeFile(path, text), os.Chown(path, cluster.ServiceID, cluster.ServiceID))
}

func tokenFileOf(n *cluster.Node) string { return filepath.Join(etcOf(n), "headroom/proxmox.token") }

// Reset stops agents and guests, and leaves a sound cluster of version 9.
func (c *Cluster) Reset() error {
	err := errors.Join(c.Agents.Stop(), c.Agents.RemoveData())
	c.change(func() { c.ha.isRunning = false })
	c.working.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, g := range c.listAll() {
		g.stop()
	}
	c.state = newState()
	for _, n := range c.Agents.Nodes {
		_ = os.Remove(n.Log()) // there is none at first
		err = errors.Join(err, writeAgentFile(tokenFileOf(n), token+"\n"))
	}
	return err
}

// shutDown ends the servers, the guests and the agents.
func (c *Cluster) shutDown() error {
	c.close()
	c.managing.Wait()
	return c.Reset()
}

// change calls do with the lock held.
func (c *Cluster) change(do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	do()
}

// SchemaErrors returns the requests so far that the real API would not accept.
func (c *Cluster) SchemaErrors() (out []string) {
	c.change(func() { out = slices.Clone(c.schemaErrors) })
	return out
}

func (c *Cluster) nodeNames() []string { return slices.Clone(c.nodes) }
