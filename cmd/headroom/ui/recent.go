package ui

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/actions"
)

// A browser that opens a page gets what has arrived within partPatience, or after pagePatience a page that says so.
// pages/live.js then asks for the whole page.
const (
	partPatience = 800 * time.Millisecond
	pagePatience = 1400 * time.Millisecond
)

// errPending means that an answer has not arrived yet.
var errPending = errors.New("the hosts have not answered yet")

// isNavigation is false for the updates of pages/live.js and for programs, which get no placeholder.
func isNavigation(r *http.Request) bool { return r.Header.Get("Sec-Fetch-Mode") == "navigate" }

// isFirstView is also true for the update that replaces a placeholder. Such a page may lack its slower parts.
func isFirstView(r *http.Request) bool {
	return isNavigation(r) || r.Header.Get("Headroom-First-View") != ""
}

// limitPatience returns the context in which a page waits for its slower parts.
func limitPatience(r *http.Request) (context.Context, context.CancelFunc) {
	if isFirstView(r) {
		return context.WithTimeout(r.Context(), partPatience)
	}
	return context.WithCancel(r.Context())
}

// recentCache keeps answers that cost the agents much. While one is renewed, pages show the previous one.
type recentCache[K comparable, V any] struct {
	mu      sync.Mutex
	entries map[K]*recentEntry[V]
}

// partialLifetime is the longest that an answer is kept to which a host has not contributed.
const partialLifetime = 15 * time.Second

// errPartial marks such an answer for the cache. Its readers get the value without an error.
var errPartial = errors.New("a host has not answered")

// markPartial returns the error of an answer that lacks some hosts.
func markPartial(missing []api.SilentHost, err error) error {
	if err == nil && len(missing) > 0 {
		return errPartial
	}
	return err
}

type recentEntry[V any] struct{ latest, previous *answer[V] }

// answer is the result of one request. Its fields are set once done is closed.
type answer[V any] struct {
	done  chan struct{}
	value V
	err   error
	at    time.Time
}

// findOrLoad starts load unless its answer is younger than lifetime. It does not wait.
func (c *recentCache[K, V]) findOrLoad(key K, lifetime time.Duration, load func(context.Context) (V, error)) *answer[V] {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries[key] == nil && (c.entries == nil || len(c.entries) >= maxCached) {
		c.entries = map[K]*recentEntry[V]{}
	}
	if c.entries[key] == nil {
		c.entries[key] = &recentEntry[V]{}
	}

	entry := c.entries[key]
	if entry.latest == nil || entry.latest.isOlderThan(lifetime) {
		entry.previous, entry.latest = entry.latest, startAnswer(load)
	}

	if !entry.latest.isDone() && entry.previous != nil && !entry.previous.isOlderThan(2*lifetime) {
		return entry.previous
	}
	return entry.latest
}

func startAnswer[V any](load func(context.Context) (V, error)) *answer[V] {
	a := &answer[V]{done: make(chan struct{})}
	go func() {
		defer close(a.done)
		ctx, cancel := context.WithTimeout(context.Background(), pageTimeout)
		defer cancel()

		a.value, a.err = load(ctx)
		a.at = time.Now()
	}()
	return a
}

func (a *answer[V]) isDone() bool {
	select {
	case <-a.done:
		return true
	default:
		return false
	}
}

// isOlderThan is false while the answer is awaited. An error is kept only until the next update of a page.
func (a *answer[V]) isOlderThan(age time.Duration) bool {
	if !a.isDone() {
		return false
	}
	if errors.Is(a.err, errPartial) {
		age = min(age, partialLifetime)
	} else if a.err != nil {
		age = min(age, refreshInterval)
	}
	return time.Since(a.at) > age
}

// await returns errPending if ctx ends first. The caller must not change the value.
func (a *answer[V]) await(ctx context.Context) (none V, _ error) {
	select {
	case <-a.done:
	case <-ctx.Done():
	}

	if !a.isDone() {
		return none, errPending
	}
	if errors.Is(a.err, errPartial) {
		return a.value, nil
	}
	return a.value, a.err
}

// gap says why a part of a page is missing. The zero value is none.
type gap struct {
	Text      string
	IsPending bool
}

// newGap takes the name of a part, such as "The chart", and the error of its answer.
func newGap(part string, err error) gap {
	switch {
	case err == nil:
		return gap{}
	case errors.Is(err, errPending):
		return gap{Text: part + " follows: " + err.Error() + ".", IsPending: true}
	}
	return gap{Text: part + " is missing: " + actions.DescribeError(err) + "."}
}

// showSoon answers a browser with a placeholder if a page takes long. The page must be shared, so that its work is not lost.
func (s *Server) showSoon(show pageFunc) pageFunc {
	return func(r *http.Request) (page, error) {
		if !isNavigation(r) {
			return show(r)
		}

		ctx, cancel := context.WithTimeout(r.Context(), pagePatience)
		defer cancel()
		p, err := startAnswer(func(ctx context.Context) (page, error) { return show(r.WithContext(ctx)) }).await(ctx)
		if errors.Is(err, errPending) {
			return page{name: "pending", Title: "Loading", Frame: s.newFrame(nil, "")}, nil
		}
		return p, err
	}
}
