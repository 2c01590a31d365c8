package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"headroom/agent/api"
	"headroom/agent/config"
	"headroom/agent/hypervisor/simulated"
	"headroom/tests/monitoring"
	"headroom/tests/require"
	"headroom/tests/simcluster"
)

// startHost runs a simulated host with one idle VM, and returns the name of the VM.
func startHost(t *testing.T) (socket, vm string) {
	t.Helper()
	c, err := simcluster.New("hv1")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := c.Start(t.Context(), config.Default(), 8, 16384); err != nil {
		t.Fatal(err)
	}
	domain, _ := simulated.ExampleVM(1, 0)
	if err := c.AddVM(c.Hosts[0], domain, func(time.Duration) float64 { return 0.1 }); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "the agent sees the VM", func() bool {
		vms, err := c.Hosts[0].Client.VMs(t.Context())
		return err == nil && len(vms) == 1
	})
	return c.Hosts[0].Socket, domain.Name
}

func waitFor(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !ok(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("not within 2 minutes: %s", what)
		}
	}
}

// nightlyDemand is that of a VM with a job from two to four each night.
func nightlyDemand(at time.Time) float64 {
	if h := at.Local().Hour(); h == 2 || h == 3 {
		return 0.9
	}
	return 0.1
}

// TestImportedNightlyJobIsForeseen imports two weeks from a file. On the same day the agent
// foresees the next run of a nightly job.
func TestImportedNightlyJobIsForeseen(t *testing.T) {
	socket, vm := startHost(t)
	file := filepath.Join(t.TempDir(), "demand.csv")
	run := func(lines []string, args ...string) (string, error) {
		t.Helper()
		if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
			t.Fatal(err)
		}
		out, _, err := runHeadroom(t, append([]string{"--socket", socket, "import", file}, args...)...)
		return out, err
	}
	lines := []string{"time,vm,cores"}
	for at := time.Now().Add(-14 * 24 * time.Hour); at.Before(time.Now()); at = at.Add(5 * time.Minute) {
		lines = append(lines, fmt.Sprintf("%s,%s,%g", at.UTC().Format(time.RFC3339), vm, nightlyDemand(at)), fmt.Sprintf("%d,other,1", at.Unix()))
	}
	if _, err := run(append(lines[:3000:3000], "yesterday,"+vm+",1")); err == nil || !strings.Contains(err.Error(), `line 3001: "yesterday" is not a time`) {
		t.Errorf("a mistake: %v", err)
	}
	if out, err := run(lines, "--dry-run"); err != nil || !strings.Contains(out, "14.0") || !strings.Contains(out, "other") {
		t.Errorf("dry run: %v\n%s", err, out)
	}
	waitFor(t, "there is a forecast without the past", func() bool {
		f, err := api.NewClient(socket).Forecast(t.Context(), vm)
		return err == nil && f.Far != nil && f.Far.CPU.Observed < 10
	})
	if out, err := run(lines); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	waitFor(t, "the job is foreseen", func() bool {
		f, err := api.NewClient(socket).Forecast(t.Context(), vm)
		if err != nil || f.Far == nil || !f.Far.CPU.Ready {
			return false
		}
		for i, q := range f.Far.CPU.Steps {
			step := time.Duration(f.Far.CPU.StepS * float64(time.Second))
			at := f.Far.From.Add(time.Duration(i) * step)
			want := nightlyDemand(at)
			changes := nightlyDemand(at.Add(step-1)) != want // the job begins or ends in this step
			if !changes && (q[0] < want-0.3 || q[0] > want+0.3) {
				return false
			}
		}
		return len(f.Far.CPU.Steps) > 0
	})
}

func TestImportRefusesMistakes(t *testing.T) {
	now := time.Date(2026, 12, 17, 12, 0, 0, 0, time.UTC)
	for text, want := range map[string]string{
		"2026-12-01T00:00:00Z,web,1\n2026-12-01T00:05:00Z,web":        "line 2 has 2 values",
		"time,vm,cores\n2027-01-01T00:00:00Z,web,1":                   "line 2: 2027-01-01T00:00:00Z is in the future",
		"2026-12-01T00:00:00Z,web,85":                                 "line 1: web has 2 virtual CPUs and cannot have used 85: give cores, not percent",
		"2026-12-01T00:00:00Z,web,-1":                                 "line 1: -1 is no demand of a VM",
		"2026-12-01T00:00:00Z,web,much":                               `line 1: "much" is not a number`,
		"2026-12-01T00:00:00Z,web,1\n\n2026-12-01T00:05:00Z,\"web,1":  "line 3",
		"2026-12-01T00:00:00Z,web,1\n2026-13-01T00:00:00Z,web,1":      `line 2: "2026-13-01T00:00:00Z" is not a time`,
		"2026-12-01T00:00:00Z,web,1\n2026-12-01T00:00:00Z,id-web,NaN": "",
	} {
		p := newPastDemand([]api.VM{{ID: "id-web", Name: "web", VCPUs: 2}}, "cpu_used", now)
		err := p.readCSV(strings.NewReader(text))
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

// TestImportFromPrometheus reads two days from a real Prometheus, whose data promtool made
// from what an exporter for libvirt would have said.
func TestImportFromPrometheus(t *testing.T) {
	require.Program(t, "prometheus")
	socket, vm := startHost(t)
	dir := t.TempDir()
	end := time.Now().Truncate(api.ImportStep)
	text := "# TYPE libvirt_domain_info_cpu_time_seconds counter\n"
	used := 0.0
	for at := end.Add(-48 * time.Hour); !at.After(end); at = at.Add(time.Minute) {
		text += fmt.Sprintf("libvirt_domain_info_cpu_time_seconds_total{domain=%q,instance=\"hv1\"} %g %d\n", vm, used, at.Unix())
		used += 60 * nightlyDemand(at)
	}
	file := filepath.Join(dir, "metrics.txt")
	if err := os.WriteFile(file, []byte(text+"# EOF\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("promtool", "tsdb", "create-blocks-from", "openmetrics", file, filepath.Join(dir, "data")).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	p, err := monitoring.StartPrometheus(t.Context(), dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Stop() })
	run := func(args ...string) (string, error) {
		out, _, err := runHeadroom(t, append([]string{"--socket", socket, "--json", "import", "--prometheus", p.URL}, args...)...)
		return out, err
	}
	var out string
	waitFor(t, "Prometheus answers", func() bool {
		out, err = run()
		return err == nil
	})
	var got []importedVM
	if err := json.Unmarshal([]byte(out), &got); err != nil {
		t.Fatal(err)
	}
	if len(got) != 1 || got[0].Name != vm || got[0].Values != 2*24*12 || got[0].Mean < 0.16 || got[0].Mean > 0.17 {
		t.Errorf("imported %+v", got)
	}
	for query, want := range map[string]string{
		"rate(":   "parse error",
		"nothing": "no value is about a VM of this host",
		`label_replace(rate(libvirt_domain_info_cpu_time_seconds_total[5m]), "cpu", "1", "", "") or rate(libvirt_domain_info_cpu_time_seconds_total[5m])`: "several series for " + vm,
	} {
		if _, err := run("--query", query); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", query, err, want)
		}
	}
}
