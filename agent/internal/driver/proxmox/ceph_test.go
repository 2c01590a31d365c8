package proxmox

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"headroom/agent/internal/cluster/cephstate"
)

// cephAnswers has the replies by the path after /ceph/. With the key "error", they all fail.
type cephAnswers map[string]string

func (a cephAnswers) RoundTrip(r *http.Request) (*http.Response, error) {
	_, path, isCeph := strings.Cut(r.URL.Path, "/ceph/")
	if !isCeph {
		return answers{}.RoundTrip(r)
	}
	status, body := http.StatusOK, `{"data":`+a[path]+`}`
	if a["error"] != "" {
		status, body = http.StatusInternalServerError, fmt.Sprintf(`{"message":%q}`, a["error"])
	}
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func TestCephDaemonsMustBeSafeToStopTogether(t *testing.T) {
	const byHost, byOSD = "step chooseleaf firstn 0 type host", "step choose firstn 0 type osd"
	const twoPerHost = "step choose indep 3 type host\n\tstep choose indep 2 type osd"
	for name, c := range map[string]struct {
		service           cephstate.Service
		hosts, safe, rule string // hosts has a letter for each daemon
		size, minSize     int
		isRefused         bool
	}{
		"Ceph refuses":         {cephstate.OSD, "a", "false", byHost, 2, 2, true},
		"in version 8":         {cephstate.OSD, "aa", "0", byHost, 3, 2, true},
		"one host":             {cephstate.OSD, "aaa", "1", byHost, 3, 2, false},
		"two hosts":            {cephstate.OSD, "aab", "true", byHost, 3, 2, true},
		"two hosts, size 4":    {cephstate.OSD, "aab", "true", byHost, 4, 2, false},
		"failure domain osd":   {cephstate.OSD, "aa", "true", byOSD, 3, 2, true},
		"an unknown rule":      {cephstate.OSD, "aa", "true", "step new", 3, 2, true},
		"two shards to spare":  {cephstate.OSD, "aaa", "true", twoPerHost, 6, 4, false},
		"one shard to spare":   {cephstate.OSD, "aaa", "true", twoPerHost, 6, 5, true},
		"one monitor":          {service: cephstate.Monitor, hosts: "a", safe: "true"},
		"two monitors":         {service: cephstate.Monitor, hosts: "ab", safe: "true", isRefused: true},
		"two metadata servers": {service: cephstate.MDS, hosts: "aa", safe: "true", isRefused: true},
	} {
		source := newNode(t, cephAnswers{
			"cmd-safety": `{"safe":` + c.safe + `}`,
			"status":     `{"quorum_names":["a","b","c"],"monmap":{"mons":[{},{},{}]},"fsmap":{"up:standby":1}}`,
			"pool":       fmt.Sprintf(`[{"pool_name":"vms","size":%d,"min_size":%d,"crush_rule_name":"r"}]`, c.size, c.minSize),
			"crush":      fmt.Sprintf("%q", "# rules\nrule r {\n\tid 0\n\tstep take default\n\t"+c.rule+"\n\tstep emit\n}\n"),
		}).CephSource()
		var daemons []cephstate.Daemon
		for id, host := range c.hosts {
			daemons = append(daemons, cephstate.Daemon{Service: c.service, ID: fmt.Sprint(id), Host: string(host)})
		}
		if refusal, err := source.CheckStop(t.Context(), c.service, daemons); err != nil || (refusal != "") != c.isRefused {
			t.Errorf("%s: %q, %v", name, refusal, err)
		}
	}
}

func TestCephDaemonsAreListed(t *testing.T) {
	const metadata = `{"osd":[{"id":3,"hostname":"a","front_addr":"[v2:192.0.2.1:6800/9]"}],"mds":{"old@b":{"service":1}},
		"mon":{"m@b":{"hostname":"b","addrs":"[v2:192.0.2.2:3300/0]"}}}`
	daemons, err := newNode(t, cephAnswers{"metadata": metadata}).CephSource().ListDaemons(t.Context())
	if got := fmt.Sprint(daemons); err != nil || got != "[{osd 3 a 192.0.2.1:6800} {mon m b 192.0.2.2:3300}]" {
		t.Errorf("%s, %v", got, err)
	}
}

func TestAbsentCephDiffersFromUnreachableCeph(t *testing.T) {
	for message, want := range map[string]error{
		"binary not installed: /usr/bin/ceph-mon": cephstate.ErrNoAccess,
		"pveceph configuration not initialized":   cephstate.ErrNoAccess,
		"got timeout":                             cephstate.ErrNoAnswer,
	} {
		if _, err := newNode(t, cephAnswers{"error": message}).CephSource().ReadStatus(t.Context()); !errors.Is(err, want) {
			t.Errorf("%s: %v", message, err)
		}
	}
}

func FuzzCrushRule(f *testing.F) {
	f.Add("rule r {\nstep chooseleaf firstn 1 type host\nstep emit\nstep choose firstn -1 type osd\nstep emit\n}")
	f.Fuzz(func(t *testing.T, crushMap string) {
		if copies := countCopiesPerHost(parseCrushRules(crushMap)["r"], 3); copies < 1 || copies > 3 {
			t.Errorf("%d of 3 copies", copies)
		}
	})
}
