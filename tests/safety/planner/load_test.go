package planner

import (
	"bytes"
	"encoding/gob"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"headroom/cmd/headroom/recorded"
	"headroom/planner/simulate"
	"headroom/tests/bench/harness"
	"headroom/tests/bench/workload"
)

// loader draws sites. It reads each trace once, and forecasts each recipe once.
type loader struct {
	traces, cache string

	mu   sync.Mutex
	read map[string]simulate.Setup
}

// newLoader uses a temporary cache unless it is given one.
func newLoader(t *testing.T, traces, cache string) *loader {
	if cache == "" {
		cache = t.TempDir()
	}

	failOnError(t, os.MkdirAll(cache, 0o755))

	return &loader{traces: traces, cache: cache, read: map[string]simulate.Setup{}}
}

func (l *loader) readTrace(t *testing.T, name string) simulate.Setup {
	l.mu.Lock()
	defer l.mu.Unlock()

	if _, isRead := l.read[name]; !isRead {
		trace, err := recorded.ReadToCompare(filepath.Join(l.traces, name), nil, 1)
		failOnError(t, err)
		l.read[name] = trace
	}

	return l.read[name]
}

func (l *loader) loadSite(t *testing.T, recipe workload.Recipe) (*workload.Site, harness.Knowledge) {
	drawn, err := workload.Draw(recipe, l.readTrace(t, recipe.Trace))
	failOnError(t, err)

	path := filepath.Join(l.cache, recipe.Name+"-forecasts.gob")
	known := computeOnce(t, path, func() (harness.Knowledge, error) { return harness.Learn(drawn) })

	return drawn, known
}

// computeOnce keeps a result in a file.
func computeOnce[T any](t *testing.T, path string, compute func() (T, error)) (result T) {
	kept, err := os.ReadFile(path)
	if !errors.Is(err, fs.ErrNotExist) {
		failOnError(t, err)

		if err := gob.NewDecoder(bytes.NewReader(kept)).Decode(&result); err != nil {
			t.Fatalf("read %s: %v; delete it", path, err)
		}

		return result
	}

	result, err = compute()
	failOnError(t, err)

	var encoded bytes.Buffer
	failOnError(t, gob.NewEncoder(&encoded).Encode(result))
	failOnError(t, os.WriteFile(path, encoded.Bytes(), 0o644))

	return result
}

func failOnError(t *testing.T, err error) {
	t.Helper()

	if err != nil {
		t.Fatal(err)
	}
}
