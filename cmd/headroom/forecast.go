package main

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
	"headroom/internal/units"
)

// forecastCmd shows the forecast of one VM.
type forecastCmd struct{ *env }

func (c *forecastCmd) newCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "forecast VM",
		Short: "Show the forecast demand of a VM",
		Long: `Show the expected peak of a VM's CPU demand, and a chart of its last day, its next day
and its vCPUs. Until there is a forecast of the next day, the chart covers some minutes.

-v adds tables for the next minutes and the next day. P90 is the value that the demand stays
below with a probability of 90 %. The peak is the highest step. The next day is shown by the
hour, and by the quarter of an hour where the demand is expected to change.

Below each forecast are its methods. The loss is the recent mean error of a method on this
VM. The forecast blends the methods, and those with a small loss weigh more. A method is
disabled while it is worse than the baseline "naive", which assumes that the current demand
continues. Skill compares the forecast with naive: 0 is as good, 1 is perfect.`,
		Example: "  headroom forecast web1",
		Args:    cli.ExactArgs(1),

		ValidArgsFunction: c.completeArgument(c.vmNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			f, err := queryVM(cmd.Context(), c.env, args[0], c.askOutlook)
			if err != nil {
				return err
			}
			return c.printResult(f.VMForecast, func(w *tabwriter.Writer) { c.writeOutlook(w, &f) })
		},
	}
}

// askOutlook does without the history and the size if the agent does not give them.
func (c *forecastCmd) askOutlook(client *api.Client, ctx context.Context, name string) (o display.Outlook, err error) {
	o.VMForecast, err = client.Forecast(ctx, name)
	if err != nil || c.json {
		return o, err
	}

	o.Now = time.Now()
	back, step := o.ChooseHistory()
	o.History, _ = client.History(ctx, o.VM, back, step)
	vms, _ := client.VMs(ctx)
	for _, vm := range vms {
		if vm.ID == o.VM {
			o.VCPUs = vm.VCPUs
		}
	}
	return o, nil
}

func (c *forecastCmd) writeOutlook(w *tabwriter.Writer, o *display.Outlook) {
	writeLines(w, o.Summarise())
	writeLines(w, o.DrawChart())
	cli.WriteRow(w)
	for _, h := range o.HotSpots {
		cli.WriteRow(w, "Hot spot:", h)
	}

	if c.verbose {
		forecastTable(w, o.VMForecast)
		return
	}
	resourceRows(w, o.Memory, o.Disk, o.Network)
	cli.WriteRow(w, "-v adds the quantiles of each step, and the methods.")
}

func forecastTable(w *tabwriter.Writer, f api.VMForecast) {
	cli.WriteRow(w, "VM:", f.Name)
	cli.WriteRow(w, "CPU demand:", describeForecast(f.CPU))
	resourceRows(w, f.Memory, f.Disk, f.Network)
	var steps []quantileRow
	for i, q := range f.CPU.Steps {
		steps = append(steps, quantileRow{display.Seconds(f.CPU.StepS * float64(i+1)), q})
	}
	stepRows(w, f.CPU, "AHEAD", steps)
	cli.WriteRow(w)
	if f.Far == nil {
		cli.WriteRow(w, "Next day:", "no forecast yet: the agent is still loading the history of its VMs")
		return
	}
	cli.WriteRow(w, "Next day:", describeForecast(f.Far.CPU))
	resourceRows(w, f.Far.Memory, f.Far.Disk, f.Far.Network)
	steps = nil
	for _, s := range joinSteps(f.Far.CPU, f.Far.From.Local()) {
		steps = append(steps, quantileRow{s.begin.Format("Mon 15:04"), s.quantiles})
	}
	stepRows(w, f.Far.CPU, "FROM", steps)
}

// stepRows shows the steps, the peak and the methods of a forecast, if it is ready. first
// heads the column that says when a step is.
func stepRows(w *tabwriter.Writer, f api.Forecast, first string, steps []quantileRow) {
	if !f.Ready {
		return
	}

	columns := display.Columns[quantileRow]{{Head: first, Cell: func(r quantileRow) string { return r.label }}}
	for i, level := range f.Levels {
		columns = append(columns, display.Column[quantileRow]{
			Head: fmt.Sprintf("P%.0f(%s)", level*100, f.Unit),
			Cell: func(r quantileRow) string { return r.formatQuantile(i) },
		})
	}

	cli.WriteRow(w)
	cli.WriteTable(w, columns.Tabulate(append(steps, quantileRow{"peak", f.Peak}), display.NoGaps))
	memberRows(w, f)
}

// quantileRow is a step or the peak of a forecast.
type quantileRow struct {
	label     string
	quantiles []float64
}

func (r quantileRow) formatQuantile(level int) string {
	if level >= len(r.quantiles) {
		return display.Absent
	}

	return units.FormatCores(r.quantiles[level])
}

func describeForecast(f api.Forecast) string {
	if !f.Ready {
		return "no forecast yet: " + f.Why
	}
	return fmt.Sprintf("method %s, skill %s, P95 coverage %s; %d samples, %d missing",
		f.Method, display.Optional(f.Skill, "%.2f"), display.Optional(f.Coverage, "%.2f"), f.Observed, f.Missing)
}

func memberRows(w *tabwriter.Writer, f api.Forecast) {
	describeState := func(m api.ForecasterMember) string {
		if slices.Contains(strings.Split(f.Method, "+"), m.Name) {
			return "used"
		}

		state := "on"
		if m.Off {
			state = "off"
		}

		if m.Why != "" {
			state += ": " + m.Why
		}

		return state
	}
	columns := display.Columns[api.ForecasterMember]{
		{Head: "METHOD", Cell: func(m api.ForecasterMember) string { return m.Name }},
		{Head: "LOSS", Cell: func(m api.ForecasterMember) string { return display.Optional(m.Loss, "%.4f") }},
		{Head: "WEIGHT", Cell: func(m api.ForecasterMember) string { return fmt.Sprintf("%.2f", m.Weight) }},
		{Head: "STATE", Cell: describeState},
	}

	cli.WriteRow(w)
	cli.WriteTable(w, columns.Tabulate(f.Members, display.NoGaps))
}

// joinedSteps are steps that are nearly alike, with the highest of each quantile.
type joinedSteps struct {
	begin     time.Time
	quantiles []float64
}

// joinSteps joins the steps of each hour, unless their quantiles differ by more than a tenth
// of the highest ones. from is when the first step begins.
func joinSteps(f api.Forecast, from time.Time) []joinedSteps {
	highest := 0.0
	for _, q := range f.Steps {
		highest = max(highest, slices.Max(q))
	}
	var out, hour []joinedSteps
	for i, q := range f.Steps {
		begin := from.Add(time.Duration(float64(i) * f.StepS * float64(time.Second)))
		if len(hour) > 0 && begin.Hour() != hour[0].begin.Hour() {
			out, hour = append(out, joinAlike(hour, highest/10)...), nil
		}
		hour = append(hour, joinedSteps{begin, q})
	}
	return append(out, joinAlike(hour, highest/10)...)
}

// joinAlike joins steps into one if no quantile differs by more than a limit from that of the
// first.
func joinAlike(steps []joinedSteps, limit float64) []joinedSteps {
	if len(steps) == 0 {
		return nil
	}
	top := slices.Clone(steps[0].quantiles)
	for _, s := range steps[1:] {
		for i, v := range s.quantiles {
			if math.Abs(v-steps[0].quantiles[i]) > limit {
				return steps
			}
			top[i] = max(top[i], v)
		}
	}
	return []joinedSteps{{steps[0].begin, top}}
}

// resourceRows writes the forecast peaks of memory, disk and network. A forecast
// is absent if the host has no limit for the resource.
func resourceRows(w *tabwriter.Writer, memory, disk, network *api.Forecast) {
	for _, s := range []struct {
		name     string
		forecast *api.Forecast
		scale    float64
		unit     string
	}{{"Memory demand:", memory, 1, "MiB"}, {"Disk traffic:", disk, 1e-6, "MB/s"}, {"Network traffic:", network, 1e-6, "MB/s"}} {
		switch {
		case s.forecast == nil:
		case !s.forecast.Ready || len(s.forecast.Peak) < 3:
			cli.WriteRow(w, s.name, "no forecast yet: "+s.forecast.Why)
		default:
			p := s.forecast.Peak
			cli.WriteRow(w, s.name, fmt.Sprintf("peak P50 %.1f, P90 %.1f %s; method %s, skill %s",
				p[0]*s.scale, p[2]*s.scale, s.unit, s.forecast.Method, display.Optional(s.forecast.Skill, "%.2f")))
		}
	}
}
