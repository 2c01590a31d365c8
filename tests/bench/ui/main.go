// Command ui measures how fast a cluster can be seen: how long 1,000 hosts take to answer one
// request, and how fast and how large the pages of `headroom ui` are in a real browser. It
// opens every page, and counts what goes wrong.
//
// The last line of the output is one JSON object.
package main

import (
	"context"
	"fmt"
	"strings"

	"headroom/tests/bench/runner"
)

// figures is what the command prints. A figure that was not measured is null.
type figures struct {
	ClusterSeconds       *float64 `json:"cluster_1000_hosts_s"`
	PageMillis           *float64 `json:"page_data_visible_ms"`
	PageBytes            *float64 `json:"page_bytes"`
	ManyVMsMillis        *float64 `json:"page_10000_vms_ms"`
	FrontMillis          *float64 `json:"front_page_128_ms"`
	CachedFrontMillis    *float64 `json:"front_page_128_cached_ms"`
	PagesOfTwo           *float64 `json:"page_loads_2_browsers"`
	PagesOfTen           *float64 `json:"page_loads_10_browsers"`
	RequestsOfTwo        *float64 `json:"agent_requests_2_browsers"`
	RequestsOfTen        *float64 `json:"agent_requests_10_browsers"`
	LargePageSeconds     *float64 `json:"page_32_hosts_s"`
	LargeCompleteSeconds *float64 `json:"page_32_hosts_complete_s"`
	LargeRequestsRatio   *float64 `json:"agent_requests_ratio"`
	ReportSeconds        *float64 `json:"report_month_s"`
	FirstReportSeconds   *float64 `json:"first_report_s"`
	HistoryMillis        *float64 `json:"history_90d_ms"`
	PagesTested          *float64 `json:"pages_tested"`
	BrowserErrors        *float64 `json:"browser_errors"`
	PromtoolErrors       *float64 `json:"promtool_errors"`
	InfluxPointsLost     *float64 `json:"influx_points_lost"`
}

func main() {
	runner.Main(runner.Benchmark[figures]{
		Name: "ui", Title: "Queries and the web UI", Summary: "How fast does any host answer for the whole cluster?",
		Parts: []string{"cluster", "pages", "manyvms", "front", "browsers", "history", "monitoring", "large"}, Measure: measure,
	})
}

func measure(ctx context.Context, run *runner.Run) (f figures, err error) {
	run.MeasurePart(ctx, "cluster", func() error { return measureCluster(ctx, &f) })
	run.MeasurePart(ctx, "pages", func() error { return measurePages(ctx, &f) })
	run.MeasurePart(ctx, "manyvms", func() error { return measureManyVMs(ctx, &f) })
	run.MeasurePart(ctx, "front", func() error { return measureFrontPage(ctx, &f) })
	run.MeasurePart(ctx, "browsers", func() error { return measureBrowsers(ctx, &f) })
	run.MeasurePart(ctx, "history", func() error { return measureHistory(ctx, &f) })
	run.MeasurePart(ctx, "monitoring", func() error { return measureMonitoring(ctx, &f) })
	var largePages string
	run.MeasurePart(ctx, "large", func() (err error) {
		largePages, err = measureLargeCluster(ctx, &f)
		return err
	})

	run.Page.ShowSection("Figures", "A figure without a value was not measured.", f.table())
	if largePages != "" {
		run.Page.ShowSection("32 hosts with 3,008 VMs", largeMethod, largePages)
	}
	run.Page.AddSection("Method", "What is measured.", method)
	return f, nil
}

const largeMethod = "32 whole agents run in one process, on simulated hosts with 8 days of CPU history and 64 incidents. They sample every 10 s, and " +
	"plan once a minute. They share this machine's CPUs, so work that hosts would do side by side is done in turn. " +
	"Each page is opened once, in a web UI that has cached nothing. Its first paint may be a notice that the hosts are being asked. " +
	"It answers once it has its verdict and tables, and is complete once its slower parts have followed: charts, size advice and spare hosts. " +
	"A gap is a host or a part that the complete page calls missing. The requests are counted for three minutes " +
	"on the front page with its chart of an hour; release 0.8.0 asked each host twelve times a minute."

const method = `- The 1,000 hosts are simulated, and their connections are real: each answers over a new TLS connection with certificates on both ends. One client asks the socket of one agent. The answers are as large as those of hosts with 20 VMs. Both ends of each connection are on one machine. It is the best of 5 attempts.
- The pages are opened in Chromium. Three simulated hosts with real agents answer. The time is from the click to the first paint, and pages come with their data. It is the median of five visits to the first page.
- The bytes are those of the largest page with its style, script and icon. Nothing is compressed.
- The page with 10,000 VMs is that of all VMs, on 100 hosts.
- For the front page of 128 hosts, one agent asks 127 simulated hosts with 4,064 VMs over open TLS connections. Their answers are prepared.
  The time runs until the page is painted and has all rows, with nothing cached in the web UI. It is the median of five visits.
- The browsers are tabs that refresh the front page of 12 hosts. The requests are those for overviews that the answering agent sends to the other 11.
  Neither these hosts nor the 128 have a history, so their front page lacks its charts.
- All pages are opened at the width of a desktop and of a phone, also after the agent has died. A browser error is a script that fails, something that the content policy forbids, or a page that is wider than its window.
- The report and the history come from three agents in one process, with 100 VMs each and 90 days of all signals on disk.
  Each has 3,000 synthetic decisions of the last month, in which every VM migrated once.
  Agents cache daily totals after their start. The times are medians of five requests after the first complete report.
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
		{"front page of 128 hosts, in ms", f.FrontMillis},
		{"the same for a second browser, in ms", f.CachedFrontMillis},
		{"page loads per minute, two browsers", f.PagesOfTwo},
		{"page loads per minute, ten browsers", f.PagesOfTen},
		{"requests to agents per minute, two browsers", f.RequestsOfTwo},
		{"requests to agents per minute, ten browsers", f.RequestsOfTen},
		{"slowest page of 32 hosts answers, in s", f.LargePageSeconds},
		{"slowest page of 32 hosts is complete, in s", f.LargeCompleteSeconds},
		{"requests for an open page of 32 hosts / those of 0.8.0", f.LargeRequestsRatio},
		{"report of 30 days, in s", f.ReportSeconds},
		{"first complete report after the agents' start, in s", f.FirstReportSeconds},
		{"history of a VM for 90 days, in ms", f.HistoryMillis},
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
