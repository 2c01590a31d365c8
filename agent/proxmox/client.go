// Package proxmox is the managed.Manager for Proxmox VE. It asks the HTTP API of the local node, with
// a token. Begin at New, then read guest.go.
//
// Data that needs one call per VM is read in the background (details.go): at once for a VM that is new, and then
// slowly, so that the idle request rate does not depend on the number of VMs.
//
// For an assessment, ReadRemote reads all nodes once from another machine (remote_*.go and machine.go).
package proxmox

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"headroom/agent/driver"
	"headroom/agent/host"
	"headroom/agent/managed"
	"headroom/agent/platform"
	"headroom/agent/work"
	"headroom/internal/fileio"
)

const (
	clusterDir = "/etc/pve"
	tokenFile  = "/etc/headroom/proxmox.token"
	address    = "https://127.0.0.1:8006"
	guide      = "/usr/share/doc/headroom/guide/proxmox.md"
)

// IsInstalled reports whether this host is a node of Proxmox VE.
func IsInstalled() bool {
	_, err := os.Stat(clusterDir)
	return err == nil
}

// How long the answers are kept that change more seldom than the list of VMs (managed.ListAge).
const (
	clusterAge = 34 * time.Second
	storageAge = time.Minute
	optionsAge = 2 * time.Minute
)

// Manager is a managed.Manager. Make it with New.
type Manager struct {
	client managed.RESTClient
	// root is "/", but in tests.
	root string
	host *managed.Host
	// remote replaces the three in an assessment, and is otherwise nil.
	remote *remoteNode

	cluster       managed.Cache[cluster]
	voters        managed.Cache[voters]
	options       managed.Cache[options]
	nodeOptions   managed.Cache[nodeOptions]
	scheduleGaps  scheduleGaps
	machineTypes  managed.Cache[[]machineType]
	grants        managed.Cache[grantHistory]
	tokenExpiry   managed.Cache[time.Time]
	replicas      managed.Cache[map[string][]string]
	list          managed.Cache[listing]
	containers    managed.Cache[[]guest]
	storageStatus managed.Cache[[]storage]
	storageConfig managed.Cache[[]storage]
	space         managed.Cache[[]platform.StoragePool]
	thinPools     thinPoolList
	poolRules     poolRules
	protection    protectionFacts
	statistics    statisticsCache
	terraformLog  managed.Cache[terraformTasks]
	cloneLog      managed.Cache[[]clone]
	statfsCalls   work.Locks
	readings      managed.Poller[readings]
	locator       host.DiskLocator
	// hasConntrack says for each node whether the state of a VM's firewall could move there at the last CheckMigration.
	hasConntrack sync.Map
	// closedAt has for each node the time.Time at which HA was last seen to send nothing to it.
	closedAt sync.Map
	// certificate is the last one that pveproxy was seen to have.
	certificate atomic.Pointer[x509.Certificate]
	// countedTwiceMiB is as in ha.Manager. An assessment sets it before it opens its agents.
	countedTwiceMiB float64
	// upgradedAt is as in driver.Agent. It is set before the manager runs.
	upgradedAt time.Time

	mu      sync.Mutex
	details map[string]details // by Domain.ID; guarded by mu
	locks   map[word]lock      // by vmid; guarded by mu
	logs    map[word]taskLog   // of the copies that are followed, by vmid; guarded by mu
}

// New returns the manager of this host. It asks nothing yet.
func New() *Manager {
	m := &Manager{root: "/", host: managed.NewHost(), details: map[string]details{}, locks: map[word]lock{}, logs: map[word]taskLog{}}
	m.client = managed.RESTClient{URL: address + "/api2/json", Transport: &http.Transport{
		DialTLSContext:  m.dialProxy,
		IdleConnTimeout: idleTimeout,
	}}
	return m
}

// idleTimeout is below the five seconds after which pveproxy closes a connection.
const idleTimeout = 4 * time.Second

// proxyUser is the ID of www-data, as which pveproxy runs. It is the same on every Debian.
const proxyUser = 33

// dialProxy connects to pveproxy and to nobody else. Any user could listen on the port while it is down, and the agent
// may not read the node's certificate. So a certificate counts once the kernel has shown that pveproxy's user or root has it.
func (m *Manager) dialProxy(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, managed.RESTTimeout)
	defer cancel()
	conn, err := (&tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true}}).DialContext(ctx, network, address)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	shown := conn.(*tls.Conn).ConnectionState().PeerCertificates[0]
	if shown.Equal(m.certificate.Load()) {
		return conn, nil
	}
	user, err := host.FindServerUser(filepath.Join(m.root, "proc"), conn.RemoteAddr().(*net.TCPAddr).AddrPort(), conn.LocalAddr().(*net.TCPAddr).AddrPort())
	if err == nil && user != 0 && user != proxyUser {
		err = fmt.Errorf("the server is not pveproxy, but a process of user %d", user)
	}
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: errors.Join(err, conn.Close())}
	}
	m.certificate.Store(shown)
	return conn, nil
}

// Traits describe Proxmox VE.
func (m *Manager) Traits() driver.Traits {
	return driver.Traits{Name: "proxmox", Address: address, SetupTime: 15 * time.Second}
}

// Features lack Ceph in an assessment, which watches nothing.
func (m *Manager) Features() managed.Features {
	features := managed.Features{
		HA:           m,
		Protection:   m,
		RuleCommands: m,
		Members:      m,
		Restarts:     m,
		Storage:      m,
		Pools:        m,
	}
	if !m.isRemote() {
		features.Ceph = cephAPI{m}
		features.Journal = m
		features.Token = m
	}
	return features
}

// Connected reports whether the API has answered the last time.
func (m *Manager) Connected() (bool, error) {
	return managed.HaveAnswers(&m.cluster, &m.list)
}

var tokenForm = regexp.MustCompile(`^[^\s@!=]+(@[^\s@!=]+)+![^\s!=]+=[0-9A-Za-z-]+$`)

// errToken says that no request was sent.
var errToken = errors.New("no token for the API of Proxmox VE")

// TokenID returns the token's name, such as "headroom@pve!agent-pve1", or "" if there is no token.
func (m *Manager) TokenID() string {
	token, _ := m.readToken() // each request reports that
	id, _, _ := strings.Cut(token, "=")
	return id
}

// readToken reads the file each time, so that a new token needs no restart.
func (m *Manager) readToken() (string, error) {
	path := filepath.Join(m.root, tokenFile)
	text, err := fileio.ReadText(path, fileio.MaxSecret)
	if errors.Is(err, os.ErrPermission) {
		return "", fmt.Errorf("%w: %w; it must have the group headroom and the mode 640", errToken, err)
	}
	if err != nil {
		return "", fmt.Errorf("%w: %w; make one as %s says", errToken, err, guide)
	}
	if s, err := os.Stat(path); err == nil && s.Mode().Perm()&0o007 != 0 {
		return "", fmt.Errorf("%w: every user may read %s: run chmod o= on it", errToken, tokenFile)
	}
	token, isValid := parseToken(string(text))
	if !isValid {
		return "", fmt.Errorf("%w: %s must have one line, USER@REALM!NAME=SECRET", errToken, tokenFile)
	}
	return token, nil
}

// callAPI sends a request, and returns what its answer has under "data".
func callAPI[T any](ctx context.Context, m *Manager, method, path string, form url.Values) (none T, _ error) {
	answer, err := m.sendRequest(ctx, method, path, form)
	if err != nil {
		return none, err
	}
	return decodeData[T](path, answer.Body)
}

func decodeData[T any](path string, body []byte) (T, error) {
	var reply struct {
		Data T `json:"data"`
	}
	if err := managed.DecodeJSON(body, &reply); err != nil {
		return reply.Data, fmt.Errorf("the answer of Proxmox VE to %s is not understood: %w", path, err)
	}
	return reply.Data, nil
}

// sendRequest returns an error for any status but 200.
func (m *Manager) sendRequest(ctx context.Context, method, path string, form url.Values) (managed.RESTAnswer, error) {
	if m.isRemote() {
		return m.remote.reader.sendRequest(ctx, method, path)
	}
	token, err := m.readToken()
	if err != nil {
		return managed.RESTAnswer{}, err
	}
	header := http.Header{"Authorization": {"PVEAPIToken=" + token}}
	if method == http.MethodPost {
		header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	answer, err := m.client.Call(ctx, method, path, header, form.Encode())
	if err != nil {
		return managed.RESTAnswer{}, fmt.Errorf("the API of Proxmox VE does not answer: %w; "+
			"see systemctl status pveproxy; /etc/default/pveproxy must allow 127.0.0.1", err)
	}
	if answer.Status != http.StatusOK {
		return managed.RESTAnswer{}, newError(answer)
	}
	return answer, nil
}

func getFromAPI[T any](ctx context.Context, m *Manager, path string) (T, error) {
	return callAPI[T](ctx, m, http.MethodGet, path, nil)
}

// readReason returns why a request was refused. Older versions say it only in the status line.
func readReason(a managed.RESTAnswer) string {
	var body struct {
		Message string            `json:"message"`
		Errors  map[string]string `json:"errors"`
	}
	_ = managed.DecodeJSON(a.Body, &body) // errors of the proxy have no JSON
	text := strings.TrimSpace(cmp.Or(body.Message, a.Reason))
	for _, name := range slices.Sorted(maps.Keys(body.Errors)) {
		text += " " + name + ": " + body.Errors[name]
	}
	return text
}

func newError(a managed.RESTAnswer) error {
	text := readReason(a)
	switch a.Status {
	case http.StatusUnauthorized:
		text = "Proxmox VE does not know the token in " + tokenFile + ", or it has expired"
	case http.StatusForbidden:
		text += "; give the token that right, as " + guide + " says"
	}
	return &managed.RESTError{Status: a.Status, Text: text}
}

// number is a number or a switch, which Perl writes as 1, "1" or true. Anything else is 0.
type number float64

func (n *number) UnmarshalJSON(text []byte) error {
	value, _ := strconv.ParseFloat(strings.Trim(string(text), `"`), 64)
	if string(text) == "true" {
		value = 1
	}
	if !math.IsNaN(value) && !math.IsInf(value, 0) {
		*n = number(value)
	}
	return nil
}

// word is a text, which Perl may write as a number. An object or a list is kept as JSON.
type word string

func (w *word) UnmarshalJSON(text []byte) error {
	if json.Unmarshal(text, (*string)(w)) != nil {
		*w = word(text)
	}
	return nil
}

// findProperty returns a value of a text such as "virtio=…,bridge=vmbr0".
func findProperty(text, name string) string {
	for part := range strings.SplitSeq(text, ",") {
		if value, ok := strings.CutPrefix(part, name+"="); ok {
			return value
		}
	}
	return ""
}

// containerPrefix begins the Domain.Reference of a container. That of a VM is its bare vmid.
const containerPrefix = "ct:"

func isContainer(reference string) bool { return strings.HasPrefix(reference, containerPrefix) }

func vmidOf(reference string) string { return strings.TrimPrefix(reference, containerPrefix) }

// serviceOf returns the ID that HA has for a guest.
func serviceOf(reference string) string {
	if isContainer(reference) {
		return reference
	}
	return "vm:" + reference
}

func guestPath(node, reference string) string {
	kind := "/qemu/"
	if isContainer(reference) {
		kind = "/lxc/"
	}
	return "/nodes/" + url.PathEscape(node) + kind + url.PathEscape(vmidOf(reference))
}
