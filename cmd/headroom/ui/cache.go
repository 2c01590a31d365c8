package ui

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/display"
	"headroom/internal/names"
)

const (
	// refreshInterval is that of pages/live.js.
	refreshInterval = 5 * time.Second
	maxCached       = 64
)

// cache shares results and errors between browsers. Entries expire at multiples of refreshInterval, not at an age,
// so any number of open pages causes as many loads as one.
type cache[K comparable, V any] struct {
	mu      sync.Mutex
	entries map[K]*cacheEntry[V]
}

type cacheEntry[V any] struct {
	loaded  chan struct{} // closed once value and err are set
	value   V
	err     error
	expires time.Time // zero while it loads; guarded by the cache's mutex
}

// get returns a value that the caller must not change. A load continues if its browser leaves, since others may wait for it.
func (c *cache[K, V]) get(ctx context.Context, key K, load func(context.Context) (V, error)) (V, error) {
	entry, isNew := c.findEntry(key)
	if !isNew {
		<-entry.loaded
		return entry.value, entry.err
	}
	defer c.finishLoad(entry)
	ctx, cancel := outliveBrowser(ctx)
	defer cancel()
	entry.value, entry.err = load(ctx)
	return entry.value, entry.err
}

// outliveBrowser returns the context of work that several browsers share.
func outliveBrowser(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), pageTimeout)
}

func (c *cache[K, V]) findEntry(key K) (entry *cacheEntry[V], isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.entries, func(_ K, e *cacheEntry[V]) bool { return !e.expires.IsZero() && !time.Now().Before(e.expires) })
	if entry := c.entries[key]; entry != nil {
		return entry, false
	}
	if c.entries == nil || len(c.entries) >= maxCached {
		c.entries = map[K]*cacheEntry[V]{}
	}
	c.entries[key] = &cacheEntry[V]{loaded: make(chan struct{})}
	return c.entries[key], true
}

func (c *cache[K, V]) finishLoad(entry *cacheEntry[V]) {
	defer close(entry.loaded)
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	elapsed := now.Sub(now.Truncate(refreshInterval))
	entry.expires = now.Add(refreshInterval - elapsed) // keeps the monotonic clock
}

// forget drops all entries, including those that are loading.
func (c *cache[K, V]) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.entries)
}

// loadCluster returns the hosts in natural order. All pages share one request.
func (s *Server) loadCluster(ctx context.Context) (*api.Cluster, error) {
	return s.clusters.get(ctx, struct{}{}, func(ctx context.Context) (*api.Cluster, error) {
		c, err := s.opts.Client.Cluster(ctx, 0)
		if err != nil {
			return nil, err
		}
		slices.SortStableFunc(c.Hosts, func(a, b api.ClusterHost) int { return names.Compare(a.Name, b.Name) })
		s.vmids.Store(new(display.FindVMIDs(&c)))
		return &c, nil
	})
}

// findVMIDs returns those of the latest overview. Any age will do, because a guest's UUID changes with its vmid.
func (s *Server) findVMIDs() display.VMIDs { return *cmp.Or(s.vmids.Load(), new(display.VMIDs)) }

// pageKey keeps a page that may lack its slower parts apart from the whole one.
type pageKey struct {
	address     string
	isFirstView bool
}

// sharePage lets all browsers that show an address share its requests to the agents.
func (s *Server) sharePage(show pageFunc) pageFunc {
	return func(r *http.Request) (page, error) {
		key := pageKey{r.URL.RequestURI(), isFirstView(r)}
		return s.shown.get(r.Context(), key, func(ctx context.Context) (page, error) { return show(r.WithContext(ctx)) })
	}
}

// forgetAnswers makes the next pages show what an action has changed.
func (s *Server) forgetAnswers() {
	s.clusters.forget()
	s.shown.forget()
}
