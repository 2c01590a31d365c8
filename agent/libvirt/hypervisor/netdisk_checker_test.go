package hypervisor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"headroom/agent/ceph"
	"headroom/agent/driver/drivertest"
	"headroom/agent/platform"
	"headroom/agent/safety"
)

type mockCeph struct {
	fsid, idSuffix string
	err            error
	hangs          bool
	logins         int
}

func (m *mockCeph) identify(ctx context.Context, disk networkDisk) (ceph.ImageID, error) {
	m.logins++
	if m.hangs {
		<-ctx.Done()
		return ceph.ImageID{}, ceph.ErrUnavailable // as after a slow start, which must not pass as unchecked
	}
	time.Sleep(50 * time.Millisecond)
	return ceph.ImageID{FSID: "a" + m.fsid, Image: disk.Image + m.idSuffix}, m.err
}

var pool = networkStorage{Protocol: protocolRBD, Pool: "vms", ConfigFile: "/etc/ceph/headroom-test.conf", SecretUUID: "s"}

func describeVM(t *testing.T, source *networkDiskChecker, name string, depth safety.Depth) platform.Domain {
	dom := platform.Domain{ID: name, PID: 7}
	source.ClaimDisks(t.Context(), &dom, []networkDisk{{networkStorage: pool, Target: "vda", Image: name}}, depth)
	return dom
}

func matches(got []string, want string) bool {
	return (len(got) == 0) == (want == "") && strings.Contains(strings.Join(got, ";"), want)
}

func TestImagesAreCompared(t *testing.T) {
	for name, c := range map[string]struct {
		source, destination mockCeph
		problem, warning    string
	}{
		"same":          {},
		"other cluster": {destination: mockCeph{fsid: "b"}, problem: "another Ceph cluster"},
		"other image":   {destination: mockCeph{idSuffix: "2"}, problem: "another image"},
		"no image":      {destination: mockCeph{err: ceph.ErrNotFound}, problem: "not found"},
		"wrong key":     {destination: mockCeph{err: ceph.ErrDenied}, problem: "denied"},
		"no cephx":      {source: mockCeph{err: ceph.ErrDenied}, destination: mockCeph{err: ceph.ErrDenied}, warning: "denied"},
		"no answer":     {destination: mockCeph{hangs: true}, problem: "does not answer"},
		"no client":     {destination: mockCeph{err: ceph.ErrUnavailable}, warning: "no usable Ceph client"},
		"blind source":  {source: mockCeph{err: ceph.ErrUnavailable}, warning: "on the VM's host"},
	} {
		synctest.Test(t, func(t *testing.T) {
			dom := describeVM(t, newNetworkDiskChecker(c.source.identify), "web", safety.DepthExact)
			got := newNetworkDiskChecker(c.destination.identify).CheckClaims(t.Context(), dom.Hardware.Claims, safety.DepthExact)
			if !dom.IsMigratable() || !matches(got.Problems, c.problem) || !matches(got.Warnings, c.warning) || got.IsTransient != c.destination.hangs {
				t.Errorf("%s: %q, %+v", name, dom.ExplainUnmovable(), got)
			}
		})
	}
}

func TestReplacedImageIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var cluster mockCeph
		checker := newNetworkDiskChecker(cluster.identify)
		describeVM(t, checker, "web", safety.DepthSurvey)
		cluster.idSuffix = "2"
		time.Sleep(time.Minute)
		dom := describeVM(t, checker, "web", safety.DepthExact)
		if got := checker.CheckClaims(t.Context(), dom.Hardware.Claims, safety.DepthExact); !matches(got.Problems, "another image") {
			t.Errorf("%+v", got)
		}
	})
}

func TestRepeatedChecksAreCheap(t *testing.T) {
	const vms, rounds = 100, 6
	for hangs, maxLogins := range map[bool]int{false: vms + rounds, true: rounds} {
		synctest.Test(t, func(t *testing.T) {
			cluster := mockCeph{hangs: hangs}
			checker := newNetworkDiskChecker(cluster.identify)
			var dom platform.Domain
			for range rounds {
				for i := range vms {
					dom = describeVM(t, checker, fmt.Sprint("vm", i), safety.DepthSurvey)
					if got := checker.CheckClaims(t.Context(), dom.Hardware.Claims, safety.DepthSurvey); (got.Problems != nil) != hangs {
						t.Fatalf("%+v", got)
					}
				}
				time.Sleep(roundInterval)
			}
			if cluster.logins > maxLogins || dom.NameJob() != "" || dom.IsMigratable() == hangs || drivertest.OnlyFailsOver(dom.Blockers) != hangs {
				t.Errorf("hangs: %v, %d logins, %+v", hangs, cluster.logins, dom)
			}
		})
	}
}

func TestPeerCannotChooseFilesOrPorts(t *testing.T) {
	for _, s := range []networkStorage{
		{ConfigFile: "/srv/shared/ceph.conf"},
		{ConfigFile: "/etc/ceph/../x.conf"},
		{User: "../x"},
		{Servers: "mon"},
		{Servers: "mon:6789,mon:22", SecretUUID: "s"},
		{Servers: "mon mon:22", SecretUUID: "s"},
		{Servers: "[v2:mon:22]", SecretUUID: "s"},
	} {
		s.Protocol = protocolRBD
		if s.explainNoLogin(asDestination) == "" {
			t.Errorf("would log in with %+v", s)
		}
	}
	if why := (networkStorage{Protocol: protocolRBD, Servers: "a,b:3300,[fd00::1]:6789", SecretUUID: "s"}).explainNoLogin(asDestination); why != "" {
		t.Error(why)
	}
}

func TestServersAreContactedAndCompared(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	storage := networkStorage{Protocol: "test", Servers: listener.Addr().String()}
	standardPorts[storage.Protocol] = []string{parseServers(storage.Servers)[0].port}
	defer delete(standardPorts, storage.Protocol)
	for _, want := range []error{nil, errUnreachable} {
		if _, err := inspectServers(t.Context(), storage, asDestination); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
		listener.Close()
	}
	source := identity{Addresses: []string{"a", "b"}}
	for address, want := range map[string]error{"b": safety.ErrUnchecked, "c": errOtherServers} {
		if err := compareIdentities(nbd, identity{Addresses: []string{address}}, source); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", address, err, want)
		}
	}
}

func TestMonitorsAreReadFromTheConfiguration(t *testing.T) {
	const id = "5ec0e700-0000-4000-8000-000000000001"
	monitors, fsid := parseConfig("[global]\n\tfsid = " + id + "\n\tmon host = [v2:192.0.2.1:3300/0,v1:[fd00::1]:6789/0] b # c\n")
	if got := fmt.Sprint(monitors); got != "[{192.0.2.1 3300} {fd00::1 6789} {b }]" || fsid != id {
		t.Errorf("got %s, %s", got, fsid)
	}
}

func FuzzDecodeClaim(f *testing.F) {
	f.Add(`{"protocol":"rbd","servers":"a:6789","secret":"s","config":"/etc/ceph/a.conf"}`)
	f.Fuzz(func(t *testing.T, text string) {
		parseConfig(text)
		claimed, _ := decodeClaim(text)
		if claimed.explainNoLogin(asDestination) == "" && strings.ContainsAny(claimed.Servers+claimed.User+claimed.ConfigFile, " ;$\n\x00") {
			t.Errorf("would log in with %+v", claimed.networkStorage)
		}
	})
}
