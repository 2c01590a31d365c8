package drain

import (
	"errors"
	"sync"
	"testing"

	"headroom/tests/lab"
	"headroom/tests/lab/labtest"
	"headroom/tests/testutil"
	"headroom/tests/testutil/require"
)

// sitePool gives each running case a site of its own, so that no host carries the load of another case.
type sitePool struct {
	mu   sync.Mutex
	free []*site
}

// requireSharedStorage ends a test that is not to run, or cannot run on this machine.
func requireSharedStorage(t *testing.T) {
	t.Helper()
	require.Release(t)
	require.Available(t, require.Lab, errors.Join(lab.Available(), lab.StorageAvailable()))
}

// newSitePool returns a pool whose sites last until the end of the test.
func newSitePool(t *testing.T) *sitePool {
	requireSharedStorage(t)
	require.Program(t, "virt-install")

	pool := &sitePool{}

	t.Cleanup(func() {
		for _, s := range pool.free {
			testutil.Must(t, labtest.Down(s.cluster))
		}
	})

	return pool
}

// acquire lends a site until the end of a case. What a failed case leaves behind must not fail the next one, so its
// site is removed.
func (p *sitePool) acquire(t *testing.T) *site {
	s := p.takeFree()
	if s == nil {
		s = startSite(t)
	}

	t.Cleanup(func() {
		if !t.Failed() {
			p.release(s)
			return
		}

		labtest.ShowLogs(t, s.cluster)
		testutil.Must(t, labtest.Down(s.cluster))
	})

	return s
}

func (p *sitePool) takeFree() *site {
	p.mu.Lock()
	defer p.mu.Unlock()

	if len(p.free) == 0 {
		return nil
	}

	s := p.free[0]
	p.free = p.free[1:]

	return s
}

func (p *sitePool) release(s *site) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.free = append(p.free, s)
}
