package main

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
	"headroom/internal/shell"
)

func (c *healthCmd) acknowledgeProblems(cmd *cobra.Command) error {
	if slices.ContainsFunc([]string{"silence", "unsilence", "host", "reason", "for"}, cmd.Flags().Changed) {
		return fmt.Errorf("%w: give either a silence or --acknowledge, which takes only --subject", cli.ErrUsage)
	}
	if cmd.Flags().Changed("subject") && c.silence.subject == "" {
		return fmt.Errorf("%w: --subject is empty: copy it from the remedy that `headroom health` prints", cli.ErrUsage)
	}

	health, err := c.useClient().Health(cmd.Context())
	if err != nil {
		return err
	}
	which := chooseAcknowledgement(c.silence.subject, health.Problems)

	var count atomic.Int64 // the hosts are asked at once
	request := func(client *api.Client, ctx context.Context) (api.Health, error) {
		removed, err := client.Acknowledge(ctx, which)
		count.Add(int64(len(removed.Problems)))
		return removed, err
	}
	err = showHosts(cmd.Context(), c.env, request, writeAcknowledged)
	if err == nil && which.Subject != "" && count.Load() == 0 {
		return fmt.Errorf("%w: no alarm has the subject %.80q: run the remedy that `headroom health` prints, on the host that it names",
			api.ErrNotFound, which.Subject)
	}

	for _, p := range health.Problems {
		if which.Code == api.ProblemVMDied && p.Code == api.ProblemAlarm {
			cli.WriteRow(c.errOut, "This alarm remains: "+display.DescribeProblem(p))
			cli.WriteRow(c.errOut, "  To remove it, run `headroom health --acknowledge --subject "+shell.Quote(p.Subject)+"` on its host.")
		}
	}
	return err
}

// chooseAcknowledgement keeps a command without a subject from removing critical alarms along with a warning.
func chooseAcknowledgement(subject string, problems []api.HealthProblem) api.Acknowledgement {
	deaths := api.Acknowledgement{Code: api.ProblemVMDied}
	if subject == "" && slices.ContainsFunc(problems, deaths.Covers) {
		return deaths
	}
	if subject == api.ProblemGuestsLeftOff {
		return api.Acknowledgement{Code: subject}
	}
	return api.Acknowledgement{Subject: subject}
}

func writeAcknowledged(w *tabwriter.Writer, removed api.Health) {
	cli.WriteRow(w, "Acknowledged "+display.Count(len(removed.Problems), "alarm")+".")
	for _, p := range removed.Problems {
		cli.WriteRow(w, "  "+p.Code+": "+display.DescribeProblem(p))
	}
}
