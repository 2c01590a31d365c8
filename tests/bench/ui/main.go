// Command ui measures how fast a cluster can be seen: how long 1,000 hosts take to answer one
// request, and how fast and how large the pages of `headroom ui` are in a real browser. It
// opens every page, and counts what goes wrong.
//
// The last line of the output is one JSON object.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"headroom/tests/bench/report"
)

// figures is what the command prints. A figure that was not measured is null.
type figures struct {
	ClusterSeconds   *float64 `json:"cluster_1000_hosts_s"`
	PageMillis       *float64 `json:"page_data_visible_ms"`
	PageBytes        *float64 `json:"page_bytes"`
	ManyVMsMillis    *float64 `json:"page_10000_vms_ms"`
	PagesTested      *float64 `json:"pages_tested"`
	BrowserErrors    *float64 `json:"browser_errors"`
	PromtoolErrors   *float64 `json:"promtool_errors"`
	InfluxPointsLost *float64 `json:"influx_points_lost"`
}

// parts are what can be measured alone. Each sets its figures.
var parts = []struct {
	name    string
	measure func(ctx context.Context, f *figures) error
}{
	{"cluster", measureCluster},
	{"pages", measurePages},
	{"manyvms", measureManyVMs},
	{"monitoring", measureMonitoring},
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	doc := flag.String("doc", "", "write the results to this Markdown `page`")
	only := flag.String("only", "", "measure only this `part`: cluster, pages, manyvms or monitoring")
	flag.Parse()
	if err := run(ctx, *doc, *only); err != nil {
		fmt.Fprintln(os.Stderr, "bench-ui:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, doc, only string) error {
	var f figures
	page := report.NewPage("Looking at a cluster", "How fast can people see a cluster, from any host?", "make bench-ui")
	for _, p := range parts {
		if only != "" && only != p.name {
			continue
		}
		began := time.Now()
		if err := p.measure(ctx, &f); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
		fmt.Fprintf(os.Stderr, "%s took %s\n", p.name, time.Since(began).Round(time.Second))
	}
	fmt.Print(f.table())
	if doc != "" && only == "" {
		page.AddSection("Figures", "A figure without a value was not measured.", f.table())
		page.AddSection("Method", "What is measured.", method)
		if err := page.WriteFile(doc); err != nil {
			return err
		}
	}
	return json.NewEncoder(os.Stdout).Encode(f)
}

const method = `- The 1,000 hosts are simulated, and their connections are real: each answers over a new TLS connection with certificates on both ends. One client asks the socket of one agent. The answers are as large as those of hosts with 20 VMs. Both ends of each connection are on one machine. It is the best of 5 attempts.
- The pages are opened in Chromium. Three simulated hosts with real agents answer. The time is from the click to the first paint, and pages come with their data. It is the median of five visits to the first page.
- The bytes are those of the largest page with its style, script and icon. Nothing is compressed.
- The page with 10,000 VMs is that of all VMs, on 100 hosts.
- All pages are opened at the width of a desktop and of a phone, also after the agent has died. A browser error is a script that fails, something that the content policy forbids, or a page that is wider than its window.
- promtool checks the metrics of three simulated hosts. 18,000 points go to a real InfluxDB, which is down for a while in the middle.
`

func (f *figures) table() string {
	var b strings.Builder
	b.WriteString("| figure | value |\n| --- | --: |\n")
	for _, r := range []struct {
		name  string
		value *float64
	}{
		{"one request for 1,000 hosts, in s", f.ClusterSeconds},
		{"first page visible, in ms", f.PageMillis},
		{"largest page, in bytes", f.PageBytes},
		{"page of 10,000 VMs visible, in ms", f.ManyVMsMillis},
		{"pages opened", f.PagesTested},
		{"browser errors", f.BrowserErrors},
		{"metrics that promtool rejects", f.PromtoolErrors},
		{"points lost on the way to InfluxDB", f.InfluxPointsLost},
	} {
		value := ""
		if r.value != nil {
			value = fmt.Sprintf("%.4g", *r.value)
			if *r.value >= 1000 {
				value = fmt.Sprintf("%.0f", *r.value)
			}
		}
		fmt.Fprintf(&b, "| %s | %s |\n", r.name, value)
	}
	return b.String()
}

func pointerTo(v float64) *float64 { return &v }
