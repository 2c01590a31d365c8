package proxmox

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	gocmp "github.com/google/go-cmp/cmp"

	"headroom/agent"
	"headroom/agent/api"
)

// requestLog has the requests for statistics, without those of the last hour.
type requestLog struct {
	mu    sync.Mutex
	paths []string
}

func (l *requestLog) watch(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/rrddata") && r.URL.Query().Get("timeframe") != "hour" {
			l.mu.Lock()
			l.paths = append(l.paths, r.URL.RequestURI())
			l.mu.Unlock()
		}

		next.ServeHTTP(w, r)
	})
}

func (l *requestLog) count(part string) int {
	l.mu.Lock()
	defer l.mu.Unlock()

	return len(
		slices.DeleteFunc(slices.Clone(l.paths), func(path string) bool { return !strings.Contains(path, part) }),
	)
}

// cachedCluster is a plain pair whose assessments share a cache.
type cachedCluster struct {
	*Cluster
	t        *testing.T
	dir, url string
}

// withCachedCluster begins a minute after a new row.
func withCachedCluster(t *testing.T, use func(*cachedCluster)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(31 * time.Minute)
		use(&cachedCluster{Cluster: newPlainPair(), t: t, dir: filepath.Join(t.TempDir(), "cache")})
	})
}

func (c *cachedCluster) assess(dir string, period time.Duration) (answer string, _ *requestLog) {
	var requests requestLog

	access := api.AssessAccess{
		URL:       cmp.Or(c.url, "pve1"),
		Token:     token,
		CacheDir:  dir,
		Transport: directTransport{requests.watch(c.newHandler("pve1"))},
	}

	r, err := agent.AssessProxmox(
		c.t.Context(),
		api.AssessRequest{AssessAccess: access, ReportPeriod: period, NoteProgress: func(string) {}},
	)
	if err != nil {
		c.t.Fatal(err)
	}

	text, err := json.MarshalIndent([]any{r.Capacity, r.Report, r.Findings}, "", " ")
	if err != nil {
		c.t.Fatal(err)
	}

	return string(text), &requests
}

// assessAndCompare fails unless the cache leaves the answer as it is.
func (c *cachedCluster) assessAndCompare(period time.Duration) *requestLog {
	c.t.Helper()

	want, _ := c.assess("", period)
	got, requests := c.assess(c.dir, period)

	if diff := gocmp.Diff(want, got); diff != "" {
		c.t.Errorf("the cache changes the answer: %s", diff)
	}

	return requests
}

func (c *cachedCluster) listFiles() []string {
	files, _ := filepath.Glob(c.dir + "/*")
	return files
}

func TestCacheSkipsStatisticsUntilTheirNextRow(t *testing.T) {
	for _, version := range []int{8, 9} {
		withCachedCluster(t, func(c *cachedCluster) {
			c.version, c.rrdAge = version, 0
			c.assess(c.dir, month)

			time.Sleep(29*time.Minute - time.Second)

			if requests := c.assessAndCompare(month); requests.count("/qemu/")+requests.count("pve2/rrddata") > 0 {
				t.Errorf("version %d reads again: %v", version, requests.paths)
			}

			time.Sleep(time.Second)

			requests := c.assessAndCompare(month)
			if requests.count("/qemu/100/") == 0 || requests.count("year") > 0 {
				t.Errorf("version %d reads after half an hour: %v", version, requests.paths)
			}
		})
	}
}

func TestCacheKeepsNoStatesGuestsOrRules(t *testing.T) {
	withCachedCluster(t, func(c *cachedCluster) {
		for i, edit := range []func(){
			func() { c.guests[100].config["tags"] = "headroom.pin" },
			func() { c.guests[100].config["hostpci0"] = "0000:3b:00.0" },
			func() { c.guests[101].process = nil },
			func() { c.offline["pve2"] = true },
		} {
			before, _ := c.assess(c.dir, 0)
			edit()

			if after, _ := c.assess(c.dir, 0); after == before {
				t.Errorf("change %d has no effect", i)
			}
		}
	})
}

func TestCacheIsKeyedByClusterAndCreation(t *testing.T) {
	withCachedCluster(t, func(c *cachedCluster) {
		c.assess(c.dir, 0)
		c.guests[100].config["meta"] = "creation-qemu=9.0.0,ctime=946600000"

		if requests := c.assessAndCompare(0); requests.count("/qemu/100/") != 2 || requests.count("/qemu/101/") > 0 {
			t.Errorf("for a new guest with the same vmid: %v", requests.paths)
		}

		c.url, c.guests[101].meanCPU = "other.example", 0.9
		if requests := c.assessAndCompare(0); requests.count("/qemu/101/") != 2 {
			t.Errorf("for another cluster: %v", requests.paths)
		}
	})
}

func TestCapacityReadsOnlyAWeekOfPeaks(t *testing.T) {
	withCachedCluster(t, func(c *cachedCluster) {
		if _, requests := c.assess("", 0); requests.count("MAX&timeframe=month") > 0 {
			t.Error(requests.paths)
		}

		c.assess(c.dir, month)

		if requests := c.assessAndCompare(0); requests.count("/qemu/") > 0 {
			t.Errorf("after a report: %v", requests.paths)
		}
	})
}

func TestCacheIsPrivateAndMayBeDamaged(t *testing.T) {
	withCachedCluster(t, func(c *cachedCluster) {
		_, first := c.assess(c.dir, 0)
		_, secret, _ := strings.Cut(token, "=")

		for i, path := range append(c.listFiles(), c.dir) {
			info, err := os.Stat(path)
			content, _ := os.ReadFile(path)

			if err != nil || info.Mode().Perm()&0o077 != 0 || strings.Contains(path+string(content), secret) {
				t.Fatalf("%s is not private, or has the token: %v", path, err)
			}

			if !info.IsDir() {
				flipped := bytes.Clone(content)
				flipped[len(flipped)/2] ^= 1
				damaged := [][]byte{nil, content[:len(content)-1], flipped, []byte("text")}

				_ = os.WriteFile(path, damaged[i%len(damaged)], 0o600)
				_ = os.Chtimes(path, time.Time{}, info.ModTime())
			}
		}

		if requests := c.assessAndCompare(0); len(requests.paths) != len(first.paths) {
			t.Errorf("after the damage: %v, want %v", requests.paths, first.paths)
		}
	})
}

func TestCacheMayBeUnusable(t *testing.T) {
	for name, prepare := range map[string]func(dir string) error{
		"a file":      func(dir string) error { return os.WriteFile(dir, nil, 0o600) },
		"not private": func(dir string) error { return cmp.Or(os.Mkdir(dir, 0o700), os.Chmod(dir, 0o755)) },
	} {
		withCachedCluster(t, func(c *cachedCluster) {
			if err := prepare(c.dir); err != nil {
				t.Fatal(err)
			}

			if c.assessAndCompare(0); len(c.listFiles()) > 0 {
				t.Errorf("%s: %v", name, c.listFiles())
			}
		})
	}
}
