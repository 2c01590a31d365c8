package main

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
	"headroom/cmd/headroom/ui"
	"headroom/internal/units"
	"headroom/internal/verdict"
)

// reportCmd says what headroom moved, or would have moved, and what came of it.
type reportCmd struct {
	*env
	since     time.Duration
	html      bool
	idleWatts uint
	source    agentlessFlags
}

// reportAnswer is what --json prints.
type reportAnswer struct {
	api.ClusterReport
	// Surplus is that of the command capacity.
	Surplus *api.Surplus `json:"surplus"`
	Runway  *api.Runway  `json:"runway,omitempty"`
	// Risks is the verdict on this report and on the capacity together.
	Risks api.Verdict `json:"risks"`
}

// reportRows is the length of each list in the text.
const reportRows = 10

func (c *reportCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "report",
		Short: "Report what headroom migrated or advised, its benefit, oversized VMs and trends",
		Long: `Report on the whole cluster. It opens with N+1 and the runway, the risks, what to do next
in order of urgency, and the CPU wait that migrations saved or would have saved. Tables of
the hosts, the migrations, and the slow, undersized, oversized and idle VMs follow.

The benefit is an estimate. It compares the period with a placement in which each VM
stayed where it was at the start, or where an operator put it. Sizes need 7 days of
history, and are provisional before 30. The runway needs 14 days.` + agentlessHelp,
		Example: "  headroom report --since 7d\n  headroom report --html > report.html",
		Args:    cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if c.since == 0 || c.since > 400*units.Day {
				return fmt.Errorf("%w: --since: give a time such as 12h or 30d, at most 400d", cli.ErrUsage)
			}
			if c.html && c.json {
				return fmt.Errorf("%w: choose --html or --json", cli.ErrUsage)
			}
			if isAgentless(cmd) {
				return c.reportWithoutAgents(cmd)
			}
			endProgress := cli.ShowProgress(c.errOut, "Reading the history of all hosts")
			r, err := c.useClient().ClusterReport(cmd.Context(), c.since)
			endProgress()
			if err != nil {
				return err
			}
			endProgress = cli.ShowProgress(c.errOut, checkingCapacity)
			capacity, err := c.useClient().Capacity(cmd.Context(), api.CapacityQuery{SpareHosts: c.chooseSpareHosts(c.html || c.idleWatts > 0)})
			endProgress()
			if cmd.Context().Err() != nil {
				return err
			}
			advice := display.DescribeSpareHosts(&capacity, err, float64(c.idleWatts))
			if c.html {
				return ui.WriteReport(c.out, &r, &capacity, advice, c.findVMIDs())
			}
			return c.printResult(reportAnswer{r, capacity.Surplus, capacity.Runway, verdict.JudgeRisks(&capacity, &r)}, func(w *tabwriter.Writer) {
				c.writeReport(w, display.NewReport(&r, &capacity, reportRows), advice)
			})
		},
	}
	cli.AddDuration(cmd.Flags(), &c.since, "since", 30*units.Day, "look back for this `time`, such as 12h or 30d")
	cmd.Flags().BoolVar(&c.html, "html", false, "print a page for a web browser, which can also be printed on paper")
	cli.AddIdleWatts(cmd.Flags(), &c.idleWatts)
	c.source.addFlags(cmd)
	return cmd
}

func (c *reportCmd) reportWithoutAgents(cmd *cobra.Command) error {
	r, err := c.source.assessCluster(cmd, api.AssessRequest{ReportPeriod: c.since})
	if err != nil {
		return err
	}
	advice := display.DescribeSpareHosts(&r.Capacity, nil, float64(c.idleWatts))
	if c.html {
		return ui.WriteAgentlessReport(c.out, r, advice)
	}
	answer := struct {
		reportAnswer
		Capacity  api.Capacity       `json:"capacity"`
		Agentless api.AssessFindings `json:"agentless"`
	}{reportAnswer{r.Report, r.Capacity.Surplus, r.Capacity.Runway, verdict.JudgeAgentlessRisks(r, true)}, r.Capacity, r.Findings}
	return c.printResult(answer, func(w *tabwriter.Writer) { c.writeReport(w, display.NewAgentlessReport(r, reportRows), advice) })
}

func (c *reportCmd) writeReport(w *tabwriter.Writer, report display.Report, spareHosts []string) {
	cli.WriteRow(w, report.Title+"\n")
	writeLines(w, report.ListLines())
	writeTables(w, report.Tables...)
	writeSection(w, "Notes", report.Notes)

	if c.verbose || c.idleWatts > 0 {
		writeSection(w, "Spare hosts", spareHosts)
	}
	if c.verbose {
		writeSection(w, "Details", report.Findings)
		writeSection(w, "Assumptions and limits", report.Limits)
	} else {
		cli.WriteRow(w, "\n-v adds details, spare hosts and assumptions.")
	}
}

func writeSection(w io.Writer, title string, sentences []string) {
	if len(sentences) > 0 {
		cli.WriteRow(w, "\n"+title+":\n  "+strings.Join(sentences, "\n  "))
	}
}
