package proxmox

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// refusal is an answer other than 200.
type refusal struct {
	status  int
	message string
}

func (r *refusal) Error() string { return r.message }

// newServerError is how the API refuses most things.
func newServerError(format string, args ...any) error {
	return &refusal{http.StatusInternalServerError, fmt.Sprintf(format, args...)}
}

// request is one to the API. guest is set if its path names one.
type request struct {
	*http.Request
	local string // the node that was asked
	user  string
	guest *guest
}

// method is one of the API. It is called with Cluster.mu held.
type method struct {
	pattern, right string
	answer         func(*Cluster, *request) (any, error)
}

var methods = []method{
	{"GET /version", "", func(c *Cluster, _ *request) (any, error) {
		return object{"version": fmt.Sprint(c.version, ".0.0-stand-in")}, nil
	}},
	{"GET /access/permissions", "", (*Cluster).listPermissions},
	{"GET /pools", "", (*Cluster).listPools},
	{"GET /access/users/{userid}", "Sys.Audit", (*Cluster).getUser},
	{"GET /access/acl", "", (*Cluster).listACL},
	{"GET /nodes/{node}/status", "Sys.Audit", (*Cluster).getNodeStatus},
	{"GET /nodes/{node}/rrddata", "Sys.Audit", (*Cluster).getNodeRRD},
	{"GET /nodes/{node}/network", "", (*Cluster).listBridges},
	{"GET /nodes/{node}/storage/{storage}/rrddata", "Datastore.Audit", (*Cluster).getStorageRRD},
	{"GET /cluster/status", "Sys.Audit", (*Cluster).getStatus},
	{"GET /cluster/config/nodes", "Sys.Audit", (*Cluster).listVoters},
	{"GET /cluster/config/qdevice", "Sys.Audit", (*Cluster).getQDevice},
	{"GET /cluster/ceph/status", "Sys.Audit", (*Cluster).getCephStatus},
	{"GET /cluster/ceph/metadata", "Sys.Audit", (*Cluster).getCephMetadata},
	{"GET /nodes/{node}/ceph/pool", "Sys.Audit", (*Cluster).listCephPools},
	{"GET /nodes/{node}/ceph/crush", "Sys.Audit", (*Cluster).getCrushMap},
	{"GET /nodes/{node}/ceph/cmd-safety", "Sys.Audit", (*Cluster).checkCephSafety},
	{"GET /nodes/{node}/config", "Sys.Audit", func(*Cluster, *request) (any, error) { return object{"ballooning-target": "70"}, nil }},
	{"GET /cluster/options", "", (*Cluster).getOptions},
	{"GET /cluster/resources", "", (*Cluster).listResources},
	{"GET /cluster/replication", "", (*Cluster).listReplication},
	{"GET /nodes/{node}/replication", "", (*Cluster).listReplicationStatus},
	{"GET /cluster/jobs/schedule-analyze", "", (*Cluster).analyzeSchedule},
	{"GET /cluster/backup", "Sys.Audit", (*Cluster).listBackupJobs},
	{"GET /cluster/backup/{id}/included_volumes", "Sys.Audit", (*Cluster).listIncludedGuests},
	{"GET /cluster/ha/status/current", "Sys.Audit", (*Cluster).getHAStatus},
	{"GET /cluster/ha/groups", "Sys.Audit", (*Cluster).listGroups},
	{"GET /cluster/ha/status/manager_status", "Sys.Audit", (*Cluster).getManagerStatus},
	{"GET /cluster/ha/rules", "Sys.Audit", (*Cluster).listRules},
	{"GET /nodes/{node}/capabilities/qemu/migration", "Sys.Audit", func(*Cluster, *request) (any, error) { return object{"has-dbus-vmstate": true}, nil }},
	{"GET /nodes/{node}/capabilities/qemu/machines", "", (*Cluster).listMachineTypes},
	{"GET /nodes/{node}/tasks", "", (*Cluster).listTasks},
	{"GET /cluster/tasks", "", (*Cluster).listClusterTasks},
	{"GET /nodes/{node}/tasks/{upid}/log", "", (*Cluster).getLog},
	{"DELETE /nodes/{node}/tasks/{upid}", "", (*Cluster).stopTask},
	{"GET /storage", "", (*Cluster).listStorageConfig},
	{"GET /nodes/{node}/storage", "", (*Cluster).listStorages},
	{"GET /nodes/{node}/disks/lvmthin", "Sys.Audit", (*Cluster).listThinPools},
	{"GET /nodes/{node}/qemu", "", (*Cluster).listGuests},
	{"GET /nodes/{node}/qemu/{vmid}/config", "VM.Audit", func(_ *Cluster, r *request) (any, error) { return r.guest.config, nil }},
	{"GET /nodes/{node}/qemu/{vmid}/status/current", "VM.Audit", (*Cluster).getGuest},
	{"GET /nodes/{node}/qemu/{vmid}/rrddata", "VM.Audit", (*Cluster).getRRD},
	{"GET /nodes/{node}/qemu/{vmid}/migrate", "VM.Migrate", (*Cluster).checkMigration},
	{"POST /nodes/{node}/qemu/{vmid}/migrate", "VM.Migrate", (*Cluster).requestMigration},
	{"GET /nodes/{node}/lxc", "", (*Cluster).listContainers},
	{"GET /nodes/{node}/lxc/{vmid}/config", "VM.Audit", func(_ *Cluster, r *request) (any, error) { return r.guest.config, nil }},
	{"GET /nodes/{node}/lxc/{vmid}/status/current", "VM.Audit", (*Cluster).getContainer},
	{"GET /nodes/{node}/lxc/{vmid}/rrddata", "VM.Audit", (*Cluster).getRRD},
	{"GET /nodes/{node}/lxc/{vmid}/snapshot", "VM.Audit", (*Cluster).listSnapshots},
	{"GET /nodes/{node}/lxc/{vmid}/migrate", "VM.Migrate", (*Cluster).checkContainerMigration},
	{"POST /nodes/{node}/lxc/{vmid}/migrate", "VM.Migrate", (*Cluster).requestContainerMigration},
}

// answerTimes are those that a real node took.
var answerTimes = map[string]time.Duration{
	"GET /nodes/{node}/qemu/{vmid}/config":  5 * time.Millisecond,
	"GET /nodes/{node}/qemu/{vmid}/migrate": 39 * time.Millisecond,
	"GET /nodes/{node}/qemu/{vmid}/rrddata": 128 * time.Millisecond,
}

func (c *Cluster) newHandler(node string) http.Handler {
	mux := http.NewServeMux()
	unknown := method{"/", "", func(_ *Cluster, r *request) (any, error) { return nil, notImplemented(r) }}
	for _, m := range append(slices.Clone(methods), unknown) {
		mux.HandleFunc(m.pattern, func(w http.ResponseWriter, r *http.Request) { c.serve(w, &request{Request: r, local: node}, m) })
	}
	return http.StripPrefix("/api2/json", mux)
}

func notImplemented(r *request) error {
	return &refusal{http.StatusNotImplemented, fmt.Sprintf("Method '%s %s' not implemented", r.Method, r.URL.Path)}
}

func (c *Cluster) serve(w http.ResponseWriter, r *request, m method) {
	var delay time.Duration
	var isDropped bool
	c.change(func() {
		c.calls, delay, isDropped = append(c.calls, call{r.local, time.Now()}), c.delay, c.isAway || c.isDown(r.local)
		if err := errors.Join(r.ParseForm(), c.schema.check(m.pattern, r.Request)); err != nil {
			c.schemaErrors = append(c.schemaErrors, fmt.Sprintf("%s %s: %v", r.Method, r.URL, err))
		}
	})
	if c.lab != nil || c.hasLatency { // virtual time would stand still, because the driver waits with a mutex held
		time.Sleep(delay + answerTimes[m.pattern])
	}
	status, body := http.StatusOK, []byte(nil)
	c.change(func() {
		if isDropped {
			return
		}
		data, err := c.answer(r, m)
		if encoded, ok := data.(encodedReply); ok {
			body = encoded
			return
		}
		if list, isList := data.([]object); isList && list == nil {
			data = []object{} // Perl writes no null for an empty list
		}
		reply := object{"data": data}
		if no, ok := errors.AsType[*refusal](err); ok {
			status, reply["message"] = no.status, no.message+"\n"
		}
		body, _ = json.Marshal(reply) // it has only maps, lists, numbers and texts
		if r.Method == http.MethodPost {
			isDropped, c.losesRequest = c.losesRequest, false
		}
	})
	if isDropped {
		panic(http.ErrAbortHandler)
	}
	w.Header().Set("Content-Type", "application/json;charset=UTF-8")
	w.WriteHeader(status)
	_, _ = w.Write(body) // the agent may be gone
}

// authenticateRequest sets the user of a request, and c.rights if they differ between users.
func (c *Cluster) authenticateRequest(r *request) bool {
	header := r.Header.Get("Authorization")

	if c.access != nil {
		r.user, c.rights = c.access.identifyCaller(header)
	} else if header == "PVEAPIToken="+token {
		r.user = tokenUser
	}

	return r.user != "" && c.rights != nil
}

func (c *Cluster) answer(r *request, m method) (any, error) {
	if !c.authenticateRequest(r) {
		return nil, &refusal{http.StatusUnauthorized, "invalid token value!"}
	}
	if r.Method == http.MethodPost {
		c.requests++
	}
	if node := r.PathValue("node"); c.hasFailed(node) && node != r.local {
		return nil, &refusal{595, "No route to host"}
	}
	vmid := r.PathValue("vmid")
	if m.right != "" && !slices.Contains(c.rights, m.right) {
		return nil, &refusal{http.StatusForbidden, fmt.Sprintf("Permission check failed (%s, %s)", strings.TrimSuffix("/vms/"+vmid, "vms/"), m.right)}
	}
	if c.hardware[r.PathValue("node")].isUnreachable {
		return nil, &refusal{595, "Connection refused"}
	}
	if vmid != "" {
		n, _ := strconv.Atoi(vmid)
		guests, directory := c.guests, "qemu-server"
		if strings.Contains(m.pattern, "/lxc/") {
			guests, directory = c.containers, "lxc"
		}
		if r.guest = guests[n]; r.guest == nil || r.guest.node != r.PathValue("node") {
			return nil, newServerError("Configuration file 'nodes/%s/%s/%s.conf' does not exist", r.PathValue("node"), directory, vmid)
		}
	}
	return m.answer(c, r)
}

// toNumber writes a switch as Perl does.
func toNumber(b bool) int {
	if b {
		return 1
	}
	return 0
}
