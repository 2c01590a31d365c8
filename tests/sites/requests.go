package sites

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"headroom/mesh/meshtest"
)

// RequestKind is a method between agents. That of a read has its path, as in "read /v1/overview".
type RequestKind string

// ErrDropped is what [Host.DropRequests] answers.
var ErrDropped = errors.New("the request was dropped")

// DropRequests lets the other agents' requests of one kind to this host fail while fn runs. It returns the kinds of
// all requests that they have sent to it meanwhile. With an empty kind, none fails.
func (h *Host) DropRequests(dropped RequestKind, fn func()) []RequestKind {
	var mu sync.Mutex
	var sent []RequestKind

	h.site.network.Intercept(
		func(_ context.Context, call meshtest.Call, deliver func() ([]byte, error)) ([]byte, error) {
			if call.To != h.node.Self() {
				return deliver()
			}

			kind := findRequestKind(call)

			mu.Lock()
			sent = append(sent, kind)
			mu.Unlock()

			if kind == dropped {
				return nil, ErrDropped
			}

			return deliver()
		},
	)

	fn()
	h.site.network.Intercept(nil)

	mu.Lock()
	defer mu.Unlock()

	return slices.Compact(slices.Sorted(slices.Values(sent)))
}

func findRequestKind(call meshtest.Call) RequestKind {
	if call.Method != "read" {
		return RequestKind(call.Method)
	}

	path, _, _ := strings.Cut(string(call.Body), "?")

	return RequestKind("read " + path)
}
