package history

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/dgraph-io/badger/v4"
)

// revisionCase is a store whose VM web has settled history, with a revision that is on the disk.
type revisionCase struct {
	*testing.T

	dir   string
	clock *clock
	store *Store
}

var webDemand = Key{"web", CPUDemand}

func (c *revisionCase) importAt(age time.Duration, cores float64) {
	must(c, c.store.Import(webDemand, []Point{{At: c.clock.Now().Add(-age), Mean: cores}}))
}

func (c *revisionCase) runFor(length time.Duration) {
	for range length / time.Minute {
		c.clock.Add(time.Minute)
		must(c, c.store.Append(c.clock.Now(), webDemand, 1))
	}

	must(c, c.store.Flush())
}

func (c *revisionCase) crash() {
	c.dir = copyCrashed(c, c.dir)
	c.store = openTest(c, c.dir, c.clock, nil)
}

func (c *revisionCase) restart(change func(*Options)) {
	must(c, c.store.Close())
	c.store = openTest(c, c.dir, c.clock, change)
}

func newRevisionCase(t *testing.T) (*revisionCase, Revision) {
	c := &revisionCase{T: t, dir: t.TempDir(), clock: &clock{now: epoch}}
	c.store = openTest(t, c.dir, c.clock, nil)
	c.importAt(72*time.Hour, 1)
	c.runFor(3 * time.Hour)

	revision := c.store.FindSettled("web").Revision
	must(t, c.store.Flush())

	return c, revision
}

func TestRevisionLastsWhileThePastIsTheSame(t *testing.T) {
	for name, event := range map[string]func(*revisionCase){
		"more samples":         func(c *revisionCase) { c.runFor(3 * time.Hour) },
		"restart":              func(c *revisionCase) { c.restart(nil) },
		"crash":                (*revisionCase).crash,
		"import of another VM": func(c *revisionCase) { importOldPoints(c.T, c.store, "db") },
		"import of a minute":   func(c *revisionCase) { c.importAt(time.Minute, 2) },
		"clock set ahead":      func(c *revisionCase) { c.clock.Add(48 * time.Hour); c.runFor(time.Minute) },
		"clock a minute back":  func(c *revisionCase) { c.clock.Add(-2 * time.Minute); c.runFor(time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			c, before := newRevisionCase(t)
			event(c)

			if after := c.store.FindSettled("web").Revision; before == 0 || after != before {
				t.Errorf("the revision was %d, and is %d", before, after)
			}
		})
	}
}

func TestRevisionEndsWhenThePastChanges(t *testing.T) {
	for name, event := range map[string]func(*revisionCase){
		"import": func(c *revisionCase) { c.importAt(72*time.Hour, 2) },
		"import and crash": func(c *revisionCase) {
			c.importAt(72*time.Hour, 2)
			must(c, c.store.Flush())
			c.crash()
		},
		"import by a program without revisions": func(c *revisionCase) {
			next, _, err := c.store.db.get([]byte{prefixNext})
			must(c, err)
			must(c, c.store.db.Update(func(txn *badger.Txn) error { return txn.Set([]byte{prefixNext}, next) }))
			c.restart(nil)
		},
		"clock set back": func(c *revisionCase) { c.clock.Add(-2 * time.Hour); c.runFor(time.Minute) },
		"clock set back during a restart": func(c *revisionCase) {
			c.clock.Add(-2 * time.Hour)
			c.restart(nil)
			c.runFor(time.Minute)
		},
		"deleted and created again": func(c *revisionCase) {
			must(c, c.store.Forget("web"))
			c.runFor(time.Minute)
			c.restart(nil)
		},
		"other tiers": func(c *revisionCase) { c.restart(func(o *Options) { o.Tiers = DefaultTiers()[:2] }) },
		"damaged period": func(c *revisionCase) {
			must(c, c.store.Close())

			period := findFiles(c.dir, "chunks-300-*")[0]
			must(c, os.WriteFile(filepath.Join(period, "MANIFEST"), []byte("damaged manifest"), 0o600))
			c.store = openTest(c, c.dir, c.clock, nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, before := newRevisionCase(t)
			event(c)

			if after := c.store.FindSettled("web").Revision; after == 0 || after == before {
				t.Errorf("the revision was %d, and is %d", before, after)
			}
		})
	}
}

func TestCrashEndsTheRevisionOfPointsThatItLoses(t *testing.T) {
	c, _ := newRevisionCase(t)
	c.importAt(72*time.Hour, 2)
	withImport := c.store.FindSettled("web").Revision

	c.crash()

	if c.store.FindSettled("web").Revision == withImport {
		t.Error("what was derived from the lost import is still valid")
	}
}
