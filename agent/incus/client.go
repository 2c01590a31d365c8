// Package incus is the managed.Manager for Incus. It asks the local incusd through its unix socket,
// which has all rights on the whole cluster. Begin at New, then read instance.go.
//
// How often it asks does not depend on the number of VMs. While nothing changes, it asks nothing that another member
// would have to answer (list.go).
package incus

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"headroom/agent/driver"
	"headroom/agent/host"
	"headroom/agent/managed"
	"headroom/agent/platform"
	"headroom/agent/work"
)

const (
	dataDir = "/var/lib/incus"
	guide   = "/usr/share/doc/headroom/guide/incus.md"
)

// IsInstalled reports whether this host has Incus.
func IsInstalled() bool {
	_, err := os.Stat(dataDir)
	return err == nil
}

// How long the answers are kept that change more seldom than the list of VMs (managed.ListAge).
const (
	memberAge  = 29 * time.Second
	clusterAge = 2 * time.Minute
)

// Manager is a managed.Manager. Make it with New.
type Manager struct {
	client managed.RESTClient
	socket string
	// runDir has a folder for each VM that runs, procDir one for each process.
	// dataDir has a link for each instance of this member.
	runDir, procDir, dataDir string
	qemuVersions             host.QEMUVersions
	host                     *managed.Host

	cluster  managed.Cache[cluster]
	member   managed.Cache[member]
	list     managed.Cache[listing]
	calm     calm
	counters managed.Poller[platform.Readings]
	space    spaceMeter
	locator  host.DiskLocator
	// storageCalls has those that may wait for storage, by pool or directory.
	storageCalls work.Locks
	// parents has a *managed.Cache[string] for each network that has a parent.
	parents sync.Map
	// backedUp has the references of VMs that CheckMigration has found with backups, and when.
	backedUp sync.Map
}

// New returns the manager of this host. It asks nothing yet.
func New() *Manager {
	m := &Manager{socket: dataDir + "/unix.socket", runDir: "/run/incus", host: managed.NewHost(), procDir: "/proc", dataDir: dataDir}
	if _, err := os.Stat(m.runDir + "/unix.socket"); err == nil { // as some distributions have it
		m.socket = m.runDir + "/unix.socket"
	}
	m.space.configs = map[string]map[string]string{}
	m.client = managed.RESTClient{URL: "http://incus", Transport: &http.Transport{
		// incusd accepts nobody else until a new connection has sent its first bytes. A pool may keep one
		// that it has dialled and then not needed, and every command of incus on this host would hang.
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", m.socket)
		},
	}}
	return m
}

// Traits describe Incus.
func (m *Manager) Traits() driver.Traits {
	return driver.Traits{Name: "incus", Address: m.socket, SetupTime: 5 * time.Second, HidesTerraform: true}
}

// Features let the driver restart containers.
func (m *Manager) Features() managed.Features { return managed.Features{Restarter: m, Members: m} }

// Run polls the counters.
func (m *Manager) Run(ctx context.Context, a driver.Agent) error {
	m.counters.Run(ctx, a, counterPause, m.fetchCounters)
	return nil
}

// Connected reports whether incusd has answered the last time.
func (m *Manager) Connected() (bool, error) {
	return managed.HaveAnswers(&m.cluster, &m.list)
}

// callAPI sends a request, and returns what its answer has under "metadata".
func callAPI[T any](ctx context.Context, m *Manager, method, path, body string) (T, error) {
	return decodeAnswer[T](m.client.Call(ctx, method, path, http.Header{"Content-Type": {"application/json"}}, body))
}

// getFromPool is getFromAPI for a request that reaches a storage pool. incusd works on it even after its client has left.
// So it stays open after the timeout, and no other one for that pool is sent until it is answered.
func getFromPool[T any](ctx context.Context, m *Manager, pool, suffix string) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, managed.RESTTimeout)
	defer cancel()
	return work.RunLocked(ctx, &m.storageCalls, pool, func() (T, error) {
		path := "/1.0/storage-pools/" + url.PathEscape(pool) + suffix
		return decodeAnswer[T](m.client.CallWithoutTimeout(context.WithoutCancel(ctx), http.MethodGet, path, nil, ""))
	})
}

func decodeAnswer[T any](answer managed.RESTAnswer, err error) (T, error) {
	var reply struct {
		Type      string `json:"type"`
		Error     string `json:"error"`
		ErrorCode int    `json:"error_code"`
		Metadata  T      `json:"metadata"`
	}
	switch {
	case errors.Is(err, fs.ErrPermission):
		return reply.Metadata, fmt.Errorf("%w; run usermod -aG incus-admin headroom, and restart the agent", err)
	case err != nil:
		return reply.Metadata, fmt.Errorf("incusd does not answer: %w; see systemctl status incus", err)
	}
	if err := managed.DecodeJSON(answer.Body, &reply); err != nil {
		return reply.Metadata, fmt.Errorf("the answer of incusd (status %d) is not understood: %w", answer.Status, err)
	}
	if reply.Type == "error" { // also with the status 200, of an operation that has failed
		return reply.Metadata, &managed.RESTError{Status: reply.ErrorCode, Text: reply.Error}
	}
	return reply.Metadata, nil
}

func getFromAPI[T any](ctx context.Context, m *Manager, path string) (T, error) {
	return callAPI[T](ctx, m, http.MethodGet, path, "")
}

// isTrue reads a switch as Incus does.
func isTrue(value string) bool {
	return slices.Contains([]string{"true", "1", "yes", "on"}, strings.ToLower(value))
}

// splitList reads names with commas between them.
func splitList(value string) []string {
	var out []string
	for name := range strings.SplitSeq(value, ",") {
		if name = strings.TrimSpace(name); name != "" {
			out = append(out, name)
		}
	}
	return out
}
