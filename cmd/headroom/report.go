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
	since     time.Duration
	html      bool
	idleWatts uint
}

// reportAnswer is what --json prints.
type reportAnswer struct {
	api.ClusterReport
	// Surplus is that of the command capacity.
	Surplus *api.Surplus `json:"surplus"`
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
know, for instance because an agent was off.

It adds which hosts could be off in the coming week, as "headroom capacity" does.`,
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
			capacity, err := c.useClient().Capacity(cmd.Context())
			if cmd.Context().Err() != nil {
				return err
			}
			advice := adviseOnSurplus(&capacity, err, float64(c.idleWatts))
			if c.html {
				return ui.WriteReportWithAdvice(c.out, &r, advice)
			}
			return c.printResult(reportAnswer{r, capacity.Surplus}, func(w *tabwriter.Writer) { reportTable(w, &r, advice) })
		},
	}
	addDuration(cmd.Flags(), &c.since, "since", 30*units.Day, "look back for this `time`, such as 12h or 30d")
	cmd.Flags().BoolVar(&c.html, "html", false, "print a page for a web browser, which can also be printed on paper")
	addIdleWatts(cmd.Flags(), &c.idleWatts)
	return cmd
}

// adviseOnSurplus says which hosts could be off, or why that is not known. err is that of asking for the capacity.
func adviseOnSurplus(c *api.Capacity, err error, idleWatts float64) []string {
	const unknown = "Which hosts could be off is not known"
	switch {
	case err != nil:
		return []string{fmt.Sprintf("%s: %v.", unknown, err)}
	case c.Surplus == nil:
		return []string{unknown + " while a host is silent, takes no VMs or is to be drained, or with more than 64 hosts."}
	case c.Surplus.HostHours == 0:
		return c.Surplus.Explain(idleWatts)
	}
	return append(c.Surplus.Explain(idleWatts), c.Explain()...)
}

func reportTable(w *tabwriter.Writer, r *api.ClusterReport, advice []string) {
	s := ui.NewReportStory(r, reportedMoves)
	writeRow(w, s.Title+"\n\n"+strings.Join(s.Findings, "\n")+"\n\n"+strings.Join(advice, "\n")+"\n")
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
