package main

import (
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/agent/units"
	"headroom/cmd/headroom/internal/words"
	"headroom/cmd/headroom/ui"
)

// reportCmd says what headroom moved, or would have moved, and what came of it.
type reportCmd struct {
	*env
	since time.Duration
	html  bool
}

const reportedMoves = 20 // that the text lists

func (c *reportCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "report",
		Short: "Say what headroom moved, or would have moved, and what that spared the VMs",
		Long: `Say what headroom moved in the whole cluster, and whether the VMs then waited less for
CPU, as predicted. Of hosts in mode advise, say what it would have moved, what the VMs
then lacked, and how much of it the moves would have spared them.

All figures are measured. The agent compares the demand of the VMs with the cores of the
host, with and without the VM that should have left. The report also says what it cannot
know, for instance because an agent was off.`,
		Example: "  headroom report --since 7d\n  headroom report --html > report.html",
		Args:    exactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if c.since == 0 || c.since > 400*units.Day {
				return fmt.Errorf("%w: --since: give a time such as 12h or 30d, at most 400d", errUsage)
			}
			if c.html && c.json {
				return fmt.Errorf("%w: choose --html or --json", errUsage)
			}
			r, err := c.useClient().ClusterReport(cmd.Context(), c.since)
			if err != nil {
				return err
			}
			if c.html {
				return ui.WriteReport(c.out, &r)
			}
			return c.printResult(r, func(w *tabwriter.Writer) { reportTable(w, &r) })
		},
	}
	addDuration(cmd.Flags(), &c.since, "since", 30*units.Day, "look back for this `time`, such as 12h or 30d")
	cmd.Flags().BoolVar(&c.html, "html", false, "print a page for a web browser, which can also be printed on paper")
	return cmd
}

func reportTable(w *tabwriter.Writer, r *api.ClusterReport) {
	s := ui.NewReportStory(r, reportedMoves)
	writeRow(w, s.Title+"\n\n"+strings.Join(s.Findings, "\n")+"\n")
	if len(s.Hosts) > 0 {
		writeRow(w, "HOST", "MODE", "LACKED(core-s)", "ADVISED", "MOVED", "SPARED(core-s)")
		for _, h := range s.Hosts {
			writeRow(w, h.Name, h.Mode, fmt.Sprintf("%.0f", h.ContentionCS), itoa(h.Advised.Moves), itoa(h.Moved.Moves),
				fmt.Sprintf("%.0f", h.Advised.AvoidedCS+h.Moved.AvoidedCS))
		}
		writeRow(w)
	}
	if len(s.Moves) > 0 {
		writeRow(w, "TIME", "VM", "FROM", "TO", "RESULT")
		for _, m := range s.Moves {
			writeRow(w, words.Time(m.At), m.VMName, m.From, m.To, m.Text)
		}
		writeRow(w)
	}
	writeRow(w, "What this report cannot know:")
	for _, text := range s.Unknown {
		writeRow(w, "  "+text)
	}
}
