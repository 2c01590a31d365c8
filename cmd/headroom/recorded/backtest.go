package recorded

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"headroom/agent/api"
	"headroom/cmd/headroom/cli"
	"headroom/cmd/headroom/display"
	"headroom/cmd/headroom/series"
	"headroom/predict"
)

// backtestCmd measures the forecasting methods on recorded data.
type backtestCmd struct {
	*env
	chart                        string
	table                        series.Options
	picker                       seriesPicker
	sample, step, season, window time.Duration
	horizon, every               int
	train                        float64
	lstm                         bool
}

const backtestLong = `Measure forecast accuracy on a file, or on the CPU demand that the agent has recorded
for a VM. At each sample, the command forecasts from the earlier samples and compares
the forecast with the later ones.

` + tableHelp + `

Lower is better for MASE, RMSE and PINBALL. MASE is the mean error relative to a naive
one-step forecast, which repeats the last value. BELOW-P95 is the fraction of values at
or below the forecast P95, ideally 0.95.`

func (c *backtestCmd) newCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "backtest FILE|VM",
		Short: "Measure forecast accuracy on recorded data",
		Long:  backtestLong,
		Example: `  headroom backtest demand.csv --season 24h --chart demand.svg
  headroom backtest web1 --window 6h --step 10s`,
		Args: cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return cli.RunUntilInterrupted(cmd.Context(), func() error { return c.run(cmd.Context(), args[0]) })
		},
	}
	f := cmd.Flags()
	addTableFlags(f, &c.table)
	f.StringVar(&c.picker.vm, "vm", "", "`name` of the series in the file (default: the first)")
	f.Float64Var(&c.picker.vcpus, "vcpus", 0, "`number` of vCPUs, to convert percentages to cores")
	f.StringVar(&c.chart, "chart", "", "write a chart of demand and forecast to this .svg or .png `file`")
	cli.AddDuration(f, &c.sample, "sample", 0, "time between two samples (default: as in the data)")
	cli.AddDuration(f, &c.step, "step", 0, "length of one forecast step (default: one sample)")
	f.IntVar(&c.horizon, "horizon", 12, "number of steps to forecast")
	cli.AddDuration(f, &c.season, "season", 0, "length of a season, such as 24h (default: no season)")
	f.Float64Var(&c.train, "train", 0.5, "fraction of the data used only for training, between 0 and 1")
	f.IntVar(&c.every, "every", 1, "measure the forecast at every `N`th sample")
	cli.AddDuration(f, &c.window, "window", 24*time.Hour, "how much of a VM's recorded demand to read")
	f.BoolVar(&c.lstm, "lstm", false, "include the LSTM network")
	return cmd
}

// backtestReport is what --json prints.
type backtestReport struct {
	Source  string          `json:"source"`
	Samples int             `json:"samples"`
	Missing int             `json:"missing"`
	SampleS float64         `json:"sample_s"`
	StepS   float64         `json:"step_s"`
	Horizon int             `json:"horizon"`
	Methods []backtestScore `json:"methods"`
}

type backtestScore struct {
	Name         string   `json:"name"`
	Outcomes     int      `json:"outcomes"`
	MASE         *float64 `json:"mase"`
	RMSE         *float64 `json:"rmse"`
	Pinball      *float64 `json:"pinball"`
	Pinball95    *float64 `json:"pinball_p95"`
	Coverage95   *float64 `json:"coverage_p95"`
	PeakPin95    *float64 `json:"peak_pinball_p95"`
	PeakCoverage *float64 `json:"peak_coverage_p95"`
}

func (c *backtestCmd) run(ctx context.Context, source string) error {
	data, err := c.readSource(ctx, source)
	if err != nil {
		return err
	}
	if !(c.train > 0 && c.train < 1) || c.every < 1 {
		return fmt.Errorf("%w: --train %g must be between 0 and 1, and --every %d at least 1", cli.ErrUsage, c.train, c.every)
	}
	conf := predict.Config{Interval: data.Sample, Step: c.step, Horizon: c.horizon, Season: c.season, LSTM: c.lstm}
	if conf.Step == 0 {
		conf.Step = data.Sample
	}
	from := max(1, int(c.train*float64(len(data.X))))
	track := newBacktestChart(data, conf)
	scores, err := predict.Backtest(conf, data.X, from, c.every, track.addForecast)
	if errors.Is(err, predict.ErrShortSeries) {
		return fmt.Errorf("%w; use more data or a smaller --horizon", err)
	}
	if err != nil {
		return err
	}
	if c.chart != "" {
		if err := track.writeFile(c.chart, source); err != nil {
			return err
		}
	}
	r := newBacktestReport(source, data, conf, scores)
	return c.printResult(r, func(w *tabwriter.Writer) { backtestTable(w, r) })
}

// readSource reads the file source, or the history of the VM source if there is no
// such file.
func (c *backtestCmd) readSource(ctx context.Context, source string) (regularSeries, error) {
	if _, err := os.Stat(source); !errors.Is(err, fs.ErrNotExist) || source == "-" || strings.ContainsAny(source, "/.") {
		s, notes, err := c.picker.readSeries(source, c.table, c.sample)
		c.printNotes(notes)
		return s, err
	}
	h, err := c.session.ReadHistory(ctx, source, c.window, c.sample)
	if err != nil {
		return regularSeries{}, fmt.Errorf("there is no file %s, and the history of a VM with this name cannot be read: %w", source, err)
	}
	return seriesFromHistory(h)
}

func seriesFromHistory(h api.History) (regularSeries, error) {
	points := make([]dataPoint, len(h.Points))
	for i, p := range h.Points {
		points[i] = dataPoint{p.At, p.Cores}
	}
	return resampleToGrid(points, time.Duration(h.StepS*float64(time.Second)))
}

func newBacktestReport(source string, s regularSeries, c predict.Config, scores []predict.Score) backtestReport {
	r := backtestReport{Source: source, Samples: len(s.X), SampleS: s.Sample.Seconds(), StepS: c.Step.Seconds(), Horizon: c.Horizon}
	for _, v := range s.X {
		if math.IsNaN(v) {
			r.Missing++
		}
	}
	for i := range scores {
		sc := &scores[i]
		r.Methods = append(r.Methods, backtestScore{Name: sc.Name, Outcomes: sc.Steps, MASE: api.KnownOrNil(sc.MASE()), RMSE: api.KnownOrNil(sc.RMSE()),
			Pinball: api.KnownOrNil(sc.Pinball()), Pinball95: api.KnownOrNil(sc.Pinball95()), Coverage95: api.KnownOrNil(sc.Coverage()),
			PeakPin95: api.KnownOrNil(sc.PeakPinball95()), PeakCoverage: api.KnownOrNil(sc.PeakCoverage())})
	}
	return r
}

func backtestTable(w *tabwriter.Writer, r backtestReport) {
	cli.WriteRow(w, "Data:", fmt.Sprintf("%s, %d samples of %s, %d missing; forecasts of %d steps of %s", r.Source, r.Samples,
		time.Duration(r.SampleS*float64(time.Second)), r.Missing, r.Horizon, time.Duration(r.StepS*float64(time.Second))))
	cli.WriteRow(w)
	cli.WriteTable(w, scoreColumns.Tabulate(r.Methods, display.NoGaps))
}

var scoreColumns = display.Columns[backtestScore]{
	{Head: "METHOD", Cell: func(m backtestScore) string { return m.Name }},
	{Head: "MASE", Cell: func(m backtestScore) string { return display.Optional(m.MASE, "%.3f") }},
	{Head: "RMSE", Cell: func(m backtestScore) string { return display.Optional(m.RMSE, "%.4g") }},
	{Head: "PINBALL", Cell: func(m backtestScore) string { return display.Optional(m.Pinball, "%.4g") }},
	{Head: "PINBALL-P95", Cell: func(m backtestScore) string { return display.Optional(m.Pinball95, "%.4g") }},
	{Head: "BELOW-P95", Cell: func(m backtestScore) string { return display.Optional(m.Coverage95, "%.3f") }},
	{Head: "PEAK-PINBALL-P95", Cell: func(m backtestScore) string { return display.Optional(m.PeakPin95, "%.4g") }},
	{Head: "PEAK-BELOW-P95", Cell: func(m backtestScore) string { return display.Optional(m.PeakCoverage, "%.3f") }},
}
