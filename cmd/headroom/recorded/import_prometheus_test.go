package recorded

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/clitest"
	"headroom/tests/integration/monitoring"
	"headroom/tests/testutil/require"
)

// startExporterPrometheus starts a real Prometheus that has six hours of what an exporter for libvirt and
// cAdvisor would have said. Each VM uses 0.3 cores, and the job "twice" scrapes some again. It returns the URL.
func startExporterPrometheus(t *testing.T, end time.Time) string {
	t.Helper()
	require.Program(t, "prometheus")
	var text strings.Builder
	counter := func(name string, from, to time.Duration, hasSpike bool) {
		used := 0.0
		for ago := from; ago >= to; ago -= time.Minute {
			fmt.Fprintf(&text, "%s %g %d\n", name, used, end.Add(-ago).Unix())
			if used += 60 * 0.3; hasSpike && ago <= 2*time.Hour+15*time.Minute && ago > 2*time.Hour {
				used += 60 * 1.1 // QEMU's other threads, as in a backup
			}
		}
	}
	text.WriteString("# TYPE libvirt_domain_info_cpu_time_seconds counter\n")
	counter(`libvirt_domain_info_cpu_time_seconds_total{domain="calm",job="backup"}`, 6*time.Hour, 0, false)
	counter(`libvirt_domain_info_cpu_time_seconds_total{domain="backup",job="calm"}`, 6*time.Hour, 0, true)
	counter(`libvirt_domain_info_cpu_time_seconds_total{domain="calm",job="twice",instance="10.0.0.1:9177"}`, 6*time.Hour, 0, false)
	writeNamesakes(&text, end)
	text.WriteString("# TYPE container_cpu_usage_seconds counter\n")
	scope := func(id int, name, below string) string {
		return fmt.Sprintf(`container_cpu_usage_seconds_total{id="/machine.slice/machine-qemu\\x2d%d\\x2d%s.scope%s"}`, id, name, below)
	}
	for _, below := range []string{"", "/libvirt", "/libvirt/emulator", "/libvirt/vcpu0"} {
		counter(scope(3, "tree", below), 6*time.Hour, 0, false)
	}
	counter(scope(4, "restarted", ""), 6*time.Hour, 3*time.Hour+3*time.Minute, false)
	counter(scope(9, "restarted", ""), 3*time.Hour+2*time.Minute, 0, false)
	counter(scope(5, "db1", ""), 6*time.Hour, 0, false) // of db_1
	counter(strings.Replace(scope(5, "db1", ""), "{", `{job="twice",`, 1), 6*time.Hour, 0, false)
	writeManagersMetrics(&text, end)
	dir := t.TempDir()
	create := exec.Command("promtool", "tsdb", "create-blocks-from", "openmetrics", clitest.WriteInput(t, text.String()+"# EOF\n"), filepath.Join(dir, "data"))
	if out, err := create.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	server, err := monitoring.StartPrometheus(t.Context(), dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Stop() })
	clitest.WaitFor(t, "Prometheus answers", func() bool { _, err := server.Query(t.Context(), "1 + vector(1)"); return err == nil })
	return server.URL
}

// writeNamesakes writes six hours of two VMs that are both called "twin", and of one that keeps migrating between their hosts.
func writeNamesakes(text *strings.Builder, end time.Time) {
	const metric = "libvirt_domain_info_cpu_time_seconds_total"

	for i, host := range []string{"hv1", "hv2"} {
		for minute := range 360 {
			at := end.Add(time.Duration(minute-359) * time.Minute).Unix()
			fmt.Fprintf(text, "%s{domain=\"twin\",job=\"twice\",instance=%q} %d %d\n", metric, host, minute*(6+30*i), at)
		}

		for minute := range 360 {
			at := end.Add(time.Duration(minute-359) * time.Minute).Unix()
			if isHere := (minute+30*i)%60 < 40; isHere {
				fmt.Fprintf(text, "%s{domain=\"nomad\",job=\"twice\",instance=%q} %d %d\n", metric, host, minute*18, at)
			}
		}
	}
}

// writeManagersMetrics writes six hours of what Incus and the exporter for Proxmox VE would have said of VMs that use
// 0.3 of their two cores. The exporter asks two nodes, and some of their VMs share a name.
func writeManagersMetrics(text *strings.Builder, end time.Time) {
	write := func(name string, value, perSecond float64) {
		for ago := 6 * time.Hour; ago >= 0; ago -= time.Minute {
			fmt.Fprintf(text, "%s %g %d\n", name, value+perSecond*(6*time.Hour-ago).Seconds(), end.Add(-ago).Unix())
		}
	}
	text.WriteString("# TYPE incus_cpu_seconds counter\n")
	for _, vm := range []string{`name="1",project="db"`, `name="calm",project="default"`, `job="twice",name="calm",project="default"`} {
		for mode, cores := range map[string]float64{"user": 0.1, "system": 0.05, "idle": 0.8, "iowait": 0.05} {
			for cpu := range 2 {
				write(fmt.Sprintf(`incus_cpu_seconds_total{cpu="%d",mode=%q,%s,type="virtual-machine"}`, cpu, mode, vm), 0, cores)
			}
		}
	}

	for _, vm := range []struct {
		name, node, scrape string
		vmid               int
		cores              float64
	}{
		{"tree", "pve1", `instance="pve1"`, 100, 0.3},
		{"tree", "pve1", `instance="pve2"`, 100, 0.3},
		{"tree", "pve1", `instance="pve2",job="twice"`, 100, 0.3},
		{"tree", "pve2", `instance="pve1"`, 9000, 0}, // its template
		{"twin", "pve1", `instance="pve1"`, 101, 0.3},
		{"twin", "pve1", `instance="pve1"`, 102, 0.6},
	} {
		labels := fmt.Sprintf(`id="qemu/%d",%s`, vm.vmid, vm.scrape)
		write("pve_cpu_usage_ratio{"+labels+"}", vm.cores/2, 0)
		write("pve_cpu_usage_limit{"+labels+"}", 2, 0)
		write(fmt.Sprintf("pve_guest_info{%s,name=%q,node=%q}", labels, vm.name, vm.node), 1, 0)
	}
}

// startGuardedProxy puts TLS and a token in front of a server. It returns its URL and the file of its CA.
func startGuardedProxy(t *testing.T, behind, token string) (address, caFile string) {
	t.Helper()
	target, err := url.Parse(behind)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer "+token {
			http.Error(w, "who are you?", http.StatusUnauthorized)
			return
		}
		httputil.NewSingleHostReverseProxy(target).ServeHTTP(w, r)
	}))
	proxy.Config.ErrorLog = log.New(io.Discard, "", 0)
	proxy.StartTLS()
	t.Cleanup(proxy.Close)
	return proxy.URL, clitest.WriteInput(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: proxy.Certificate().Raw})))
}

func TestImportFromRealMetrics(t *testing.T) {
	now := time.Now()
	address := startExporterPrometheus(t, now.Truncate(api.ImportStep))
	guarded, ca := startGuardedProxy(t, address, "secret")
	partial := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"status":"success","warnings":["a store is down"],"data":{"resultType":"matrix",`+
			`"result":[{"metric":{"domain":"calm"},"values":[[%d,"0.3"]]}]}}`, now.Unix())
	}))
	defer partial.Close()
	var vms []api.VM
	for _, name := range []string{"backup", "calm", "db_1", "nomad", "restarted", "tree", "twin"} {
		vms = append(vms, api.VM{ID: "id-" + name, Name: name, VCPUs: 1})
	}
	const ofLibvirt, ofCAdvisor = "[backup=0.30 calm=0.30 nomad=0.30]", "[db_1=0.30 restarted=0.30 tree=0.30]"
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{address}, ofLibvirt},
		{[]string{address}, "twin is left out where several VMs have that name: instance hv1, hv2"},
		{[]string{address, "--unit", "cores", "--query", `max by (domain, instance) (rate(libvirt_domain_info_cpu_time_seconds_total` +
			`{domain="twin",instance="hv1"}[5m]))`}, "[twin=0.10]"},
		{[]string{address}, "Out-of-range values for backup skipped: 3"},
		{[]string{strings.TrimPrefix(address, "http://"), "--since", "168h1m"}, ofLibvirt},
		{[]string{address, "--since", "1d", "--query", `rate(libvirt_domain_info_cpu_time_seconds_total{job!="twice"}[5m])`}, "[backup=0.30 calm=0.30]"},
		{[]string{address, "--query", "rate(libvirt_domain_info_cpu_time_seconds_total[5m])"}, "if it is scraped twice, use max by (domain)"},
		{[]string{address, "--query", `rate(container_cpu_usage_seconds_total{job!="twice"}[5m])`}, ofCAdvisor},
		{[]string{address, "--query", "cadvisor"}, ofCAdvisor},
		{[]string{address, "--query", "incus"}, "[calm=0.30 db_1=0.30]"},
		{[]string{address, "--query", "proxmox"}, "[tree=0.30]"},
		{[]string{address, "--query", "proxmox"}, "twin is left out where several VMs have that name: id qemu/101, qemu/102"},
		{[]string{address, "--query", "vector(1)"}, "choose one with --vm-column"},
		{[]string{address + "/graph"}, "the base URL of Prometheus"},
		{[]string{partial.URL}, "may be incomplete: a store is down"},
		{[]string{guarded}, "--prometheus-ca"},
		{[]string{guarded, "--prometheus-ca", ca}, "--prometheus-token-file"},
		{[]string{guarded, "--prometheus-ca", ca, "--prometheus-token-file", clitest.WriteInput(t, "secret\r\n")}, ofLibvirt},
	} {
		if got := collectImport(t, vms, now, append([]string{"--prometheus"}, c.args...)...); !strings.Contains(got, c.want) {
			t.Errorf("%q: %s\nwant %s", c.args, got, c.want)
		}
	}
}
