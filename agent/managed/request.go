package managed

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"headroom/agent/driver"
	"headroom/agent/platform"
	"headroom/mesh"
	"headroom/planner"
	"headroom/planner/negotiate"
)

// method is that of the calls between hosts under a manager.
const method = "managed"

const (
	callTimeout = 3 * time.Second
	callTries   = 3
	// maxName bounds the names in a request, in bytes.
	maxName = 255
)

// requestKind says what a source wants of a destination.
type requestKind string

const (
	kindReserve requestKind = "reserve" // grant a lease
	kindEnd     requestKind = "end"     // the move of a lease has ended
	kindMoved   requestKind = "moved"   // somebody else has moved a VM of mine to you
)

// request may be sent again, and then gets the same reply.
type request struct {
	Kind    requestKind     `json:"kind"`
	VM      planner.VMID    `json:"vm"`
	Attempt planner.Attempt `json:"attempt,omitempty"` // at the source
	// Of kindReserve.
	Reference string         `json:"reference,omitempty"`
	Node      string         `json:"node,omitempty"` // of the source
	Need      negotiate.Need `json:"need,omitzero"`
	Method    planner.Method `json:"method,omitempty"`
	// IsMeasured says that Need has the peak of a container's memory.
	IsMeasured bool `json:"measured,omitempty"`
	// IsEvacuation says that the sender is in maintenance, or that the manager has chosen the destination, with kindMoved.
	IsEvacuation bool `json:"evacuation,omitempty"`
	// Migrations are the VM's earlier ones, with kindReserve and kindMoved.
	Migrations []time.Time `json:"moves,omitempty"`
	// HasTerraformUser is that of the VM's record, with kindReserve and kindMoved.
	HasTerraformUser bool `json:"terraform_user,omitempty"`
	// InheritedSigns are those of the VM's record, with kindReserve.
	InheritedSigns platform.SignsDigest `json:"inherited_signs,omitempty"`
	// HasMoved is the outcome, with kindEnd.
	HasMoved bool `json:"has_moved,omitempty"`
}

type reply struct {
	Refusal *negotiate.Refusal `json:"refusal,omitempty"`
	// Of a lease: the node to which the VM is to be ordered, and for how long that may be done.
	Node  string `json:"node,omitempty"`
	TTLMS int64  `json:"ttl_ms,omitempty"`
	// Warnings name the checks for which the destination lacks a privilege.
	Warnings []string `json:"warnings,omitempty"`
}

func newRefusal(kind negotiate.RefusalKind, format string, args ...any) reply {
	return reply{Refusal: &negotiate.Refusal{Kind: kind, Text: fmt.Sprintf(format, args...)}}
}

// sendRequest asks a host until it answers, a few times. Without an answer it returns a refusal.
func (d *Driver) sendRequest(ctx context.Context, to planner.HostID, r request) reply {
	body, err := json.Marshal(r)
	if err != nil || d.agent.Mesh == nil {
		return newRefusal(negotiate.RefusedIncomplete, "%v", cmp.Or(err, errors.New(d.agent.Cluster.WhyAlone())))
	}
	for try := 1; ; try++ {
		call, cancel := context.WithTimeout(ctx, callTimeout)
		answer, err := d.agent.Mesh.Call(call, mesh.HostID(to), method, body)
		cancel()
		var out reply
		if err == nil {
			err = json.Unmarshal(answer, &out)
		}
		if err == nil {
			return out
		}
		if try == callTries || !driver.Sleep(ctx, time.Second) {
			return newRefusal(negotiate.RefusedTimeout, "the host did not answer %d requests: %v", try, err)
		}
	}
}

// answerRequest only waits for the manager to grant a lease.
func (d *Driver) answerRequest(ctx context.Context, from mesh.HostID, body []byte) ([]byte, error) {
	r, err := decodeRequest(body)
	if err != nil {
		return nil, err
	}
	if r.Kind == kindReserve {
		return d.answerReserve(ctx, planner.HostID(from), &r)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	var out reply
	switch host := planner.HostID(from); r.Kind {
	case kindEnd:
		d.endLease(host, &r)
	case kindMoved:
		out = d.welcomeVM(host, &r)
	}
	return json.Marshal(out)
}

func decodeRequest(body []byte) (request, error) {
	var r request
	if len(body) > negotiate.MaxMessage {
		return r, fmt.Errorf("%w: %d bytes, at most %d are read", negotiate.ErrMessage, len(body), negotiate.MaxMessage)
	}
	if err := json.Unmarshal(body, &r); err != nil {
		return r, fmt.Errorf("%w: %w", negotiate.ErrMessage, err)
	}
	isName := func(s string) bool { return s != "" && len(s) <= maxName }
	isAmount := func(x float64) bool { return x >= 0 && x < 1e12 }
	ok := isName(string(r.VM)) && len(r.Migrations) <= maxMigrations
	switch r.Kind {
	case kindReserve:
		ok = ok && isName(r.Reference) && isName(r.Node) && isAmount(r.Need.Cores) && isAmount(r.Need.MemoryMiB)
		ok = ok && (r.Method == planner.MethodLive || r.Method == planner.MethodOffline || r.Method == planner.MethodRestart)
	case kindEnd, kindMoved:
	default:
		ok = false
	}
	if !ok {
		return r, fmt.Errorf("%w: %.20q lacks a field or has a bad one", negotiate.ErrMessage, r.Kind)
	}
	return r, nil
}
