package queries

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"headroom/agent/api"
	"headroom/agent/history"
	"headroom/agent/internal/cluster/hosts"
	"headroom/agent/internal/support/levels"
	"headroom/tests/compat/promised"
)

// A host archives its own levels in the format in which it keeps those of a peer.
func TestReleasedLevels(t *testing.T) {
	const file = "host-levels.json"
	want := levels.Host{
		ID: "id-hv2", Name: "hv2", CoreSpeed: 1.25,
		Imported: levels.Series{First: 499000, Cores: api.Values{1, 2}, Allocated: api.Values{1024, 2048}},
		Measured: levels.Series{First: 499002, Cores: api.Values{3.5, 4}, Allocated: api.Values{4096, 8192}},
	}
	promised.Keep(t, file, func() []byte {
		content, err := json.Marshal(want)
		if err != nil {
			t.Fatal(err)
		}
		return content
	})

	promised.ForEach(t, file, func(t *testing.T, _ string, content []byte) {
		store, err := history.Open(history.Options{Dir: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		for _, kind := range []string{"host-levels", "own-levels"} {
			if err := store.PutRecord(kind, time.Now(), want.ID, content); err != nil {
				t.Fatal(err)
			}
		}

		service := &Service{opts: Options{Store: store, ListHosts: func() []hosts.Host { return nil }}}
		got, err := service.readAbsentLevels()
		if err != nil || !cmp.Equal(got, []levels.Host{want}) {
			t.Errorf("read %+v, %v; want %+v", got, err, want)
		}
		if diff := cmp.Diff(want, service.readArchivedLevels()); diff != "" {
			t.Error(diff)
		}
	})
}
