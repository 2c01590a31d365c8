package proxmox

import (
	"encoding/json"
	"errors"
	"flag"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"headroom/tests/lab"
	"headroom/tests/testutil"
	"headroom/tests/testutil/require"
)

// usualSituations are played unless -situations selects others.
var usualSituations = []string{
	"an operator moves a guest",
	"HA would fail back",
	"the source's agent is down until a migration has ended",
	"a container is restarted",
	"the quorum needs every vote",
	"Ceph is degraded",
	"the guest shuts down during its copy",
}

var (
	situations = flag.String("situations", "^("+strings.Join(usualSituations, "|")+")$", "regular expression for the situations to play")
	schemaFile = flag.String("schema", "", "file with the methods of the real API")
)

func TestUsualNamesExist(t *testing.T) {
	for _, name := range usualSituations {
		if !slices.ContainsFunc(Situations(), func(s Situation) bool { return s.Name == name }) {
			t.Errorf("there is no situation %q: correct its name in usualSituations", name)
		}
	}
}

// startCluster starts a lab that lasts until the end of the test.
func startCluster(t *testing.T) *Cluster {
	require.Available(t, require.Lab, lab.Available())
	bin, err := testutil.BuildHeadroom(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	c, down, err := Up(t.Context(), bin, *schemaFile)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := down(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// TestSituations plays a few situations. A release plays all.
//
//ci:lab
func TestSituations(t *testing.T) {
	c := startCluster(t)
	wanted := regexp.MustCompile(*situations)
	chosen := slices.DeleteFunc(Situations(), func(s Situation) bool { return !wanted.MatchString(s.Name) })
	if len(chosen) == 0 {
		t.Errorf("no situation matches %q", wanted)
	}
	for _, s := range chosen {
		t.Run(s.Name, func(t *testing.T) {
			if err := c.Play(t.Context(), s); err != nil {
				t.Error(err)
			}
		})
	}
	if wrong := c.SchemaErrors(); len(wrong) > 0 {
		t.Errorf("requests that the API does not know: %q", wrong)
	}
}

func TestSchemaRefusesWrongRequests(t *testing.T) {
	var s schema
	if err := json.Unmarshal([]byte(`{"GET /rrd": {"parameters": {"properties": {
		"frame": {"type": "string", "enum": ["day"]}, "n": {"type": "integer", "optional": 1}, "full": {"type": "boolean", "optional": 1}}}}}`),
		&s); err != nil {
		t.Fatal(err)
	}
	for query, isRight := range map[string]bool{"frame=day": true, "frame=day&n=3&full=1": true,
		"": false, "frame=week": false, "frame=day&n=x": false, "frame=day&full=true": false, "frame=day&more=1": false} {
		r := httptest.NewRequest(http.MethodGet, "/rrd?"+query, nil)
		if err := errors.Join(r.ParseForm(), s.check("GET /rrd", r)); (err == nil) != isRight {
			t.Errorf("%q: %v", query, err)
		}
	}
	if s.check("GET /other", httptest.NewRequest(http.MethodGet, "/other", nil)) == nil {
		t.Error("a method that the schema lacks is accepted")
	}
}
