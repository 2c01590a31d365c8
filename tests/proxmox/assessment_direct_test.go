package proxmox

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent"
	"headroom/agent/api"
)

// directCase is a pair of nodes with real TLS. The user names pve1, and vm101 runs on pve2.
type directCase struct {
	*Cluster
	access api.AssessAccess
	nodes  [2]nodeServer
}

func newPool(certificates ...tls.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range certificates {
		pool.AddCert(c.Leaf)
	}

	return pool
}

func newDirectCase() *directCase {
	c, certificate := newPlainPair(), issueCertificate(2)
	c.rrdAge = 2 * day

	return &directCase{
		Cluster: c,
		access:  api.AssessAccess{Token: token, Roots: newPool(certificate), ClusterCA: newPool(certificate)},
		nodes:   [2]nodeServer{{c.newHandler("pve1"), certificate}, {c.newHandler("pve2"), certificate}},
	}
}

// assess fails unless all nodes and guests are read.
func (c *directCase) assess(t *testing.T) {
	server, err := serveWithFiles(t.TempDir(), c.nodes[:]...)
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()

	c.access.URL = server.URL

	r, err := agent.AssessProxmox(t.Context(), api.AssessRequest{AssessAccess: c.access, NoteProgress: func(string) {}})
	if err != nil || r.Findings.VMs != len(c.guests) {
		t.Fatalf("%v: %+v", err, r.Findings)
	}
}

func TestTokenGoesOnlyWhereTheGivenCAVouches(t *testing.T) {
	for name, edit := range map[string]func(*directCase){
		"another CA":  func(c *directCase) { c.nodes[1].certificate = issueCertificate(2) },
		"no CA given": func(c *directCase) { c.access.ClusterCA = nil },
		"a fingerprint": func(c *directCase) {
			sum := sha256.Sum256(c.nodes[0].certificate.Leaf.Raw)
			c.access = api.AssessAccess{Token: token, Fingerprint: sum[:]}
		},
		"a CA of the system": func(c *directCase) {
			c.nodes[1].certificate = issueCertificate(2)
			c.access.Roots.AddCert(c.nodes[1].certificate.Leaf)
		},
		"another address": func(c *directCase) {
			c.nodes[1].certificate = issueCertificate(1)
			c.access.ClusterCA.AddCert(c.nodes[1].certificate.Leaf)
		},
	} {
		c := newDirectCase()
		edit(c)
		c.nodes[1].handler = http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			t.Errorf("%s: pve2 got %s", name, r.URL)
		})
		c.assess(t)
	}
}

func TestNodeAnswersForItsGuestsIfItHasTheSameHistory(t *testing.T) {
	joinLate := func(node string) func(*directCase) {
		return func(c *directCase) {
			h := c.hardware[node]
			h.joinedAt = time.Now().Add(-day)
			c.hardware[node] = h
		}
	}
	breakOff := func(part string) func(*directCase) {
		return func(c *directCase) {
			next := c.nodes[1].handler
			c.nodes[1].handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if strings.Contains(r.URL.Path, part) {
					panic(http.ErrAbortHandler)
				}

				next.ServeHTTP(w, r)
			})
		}
	}

	for name, test := range map[string]struct {
		edit     func(*directCase)
		isDirect bool
	}{
		"the same":           {func(*directCase) {}, true},
		"pve2 joined later":  {joinLate("pve2"), false},
		"pve1 joined later":  {joinLate("pve1"), false},
		"pve2 never answers": {breakOff("/"), false},
		"pve2 fails later":   {breakOff("/qemu/"), false},
	} {
		c := newDirectCase()

		var named, direct requestLog

		c.nodes[0].handler, c.nodes[1].handler = named.watch(c.nodes[0].handler), direct.watch(c.nodes[1].handler)
		test.edit(c)
		c.assess(t)

		answering, idle := &named, &direct
		if test.isDirect {
			answering, idle = idle, answering
		}

		if answering.count("/qemu/101/") != 2 || idle.count("/qemu/101/") > 0 || direct.count("/qemu/100/") > 0 {
			t.Errorf("%s: pve1 got %v, and pve2 %v", name, named.paths, direct.paths)
		}
	}
}

func TestEachNodeGetsAtMostThreeRequests(t *testing.T) {
	c := newDirectCase()
	c.Cluster = Standalone{Nodes: 2, Guests: 6, Version: 9}.buildCluster()
	c.rrdAge = day

	for vmid := range 5 {
		c.guests[101+vmid].node = "pve2"
	}

	for i, name := range []string{"pve1", "pve2"} {
		var pending atomic.Int32

		next := c.newHandler(name)
		c.nodes[i].handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if count := pending.Add(1); count > 3 {
				t.Errorf("%s has %d requests", name, count)
			}

			time.Sleep(2 * time.Millisecond)
			pending.Add(-1)
			next.ServeHTTP(w, r)
		})
	}

	c.assess(t)
}

// All but one of the guests are on one node. Each of them has two requests that take a second.
func TestRequestsAreSharedEvenly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := Standalone{Nodes: 2, Guests: 6, Version: 9}.buildCluster()
		c.rrdAge = day

		for vmid := range 5 {
			c.guests[101+vmid].node = "pve2"
		}

		began := time.Now()

		assessWith(t, c, func(r *http.Request) error {
			if strings.Contains(r.URL.Path, "/qemu/") && strings.HasSuffix(r.URL.Path, "/rrddata") {
				time.Sleep(time.Second)
			}

			return nil
		})

		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("twelve requests took %v", took)
		}
	})
}
