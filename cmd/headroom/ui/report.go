package ui

import (
	"context"
	"fmt"
	"html/template"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/story"
	"headroom/cmd/headroom/internal/words"
)

// ReportStory tells a report in words.
type ReportStory struct {
	Title    string
	Findings []string
	Hosts    []ReportedHost
	Moves    []ReportedMove // the latest of all hosts, newest first
	// Unknown is what the report cannot know.
	Unknown []string
}

// ReportedHost is one host that answered.
type ReportedHost struct {
	Name string
	api.Report
}

// ReportedMove is one move from a host, with its result in words.
type ReportedMove struct {
	From string
	api.ReportedMove
	Text string
}

// NewReportStory tells a report in words. At most so many moves are listed.
func NewReportStory(r *api.ClusterReport, moves int) ReportStory {
	s := ReportStory{Title: fmt.Sprintf("Cluster %s, %s to %s", r.Name, formatDay(r.From), formatDay(r.At))}
	contention := 0.0
	var advised, moved api.MoveSum
	for _, h := range r.Hosts {
		if h.IsAsleep {
			s.Unknown = append(s.Unknown, h.Name+" is asleep, so what happened on it before is not in this report.")
			continue
		}
		if h.Report == nil {
			s.Unknown = append(s.Unknown, fmt.Sprintf("%s did not answer, so nothing of it is in this report: %s.", h.Name, h.Problem))
			continue
		}
		s.Hosts = append(s.Hosts, ReportedHost{h.Name, *h.Report})
		contention += h.Report.ContentionCS
		advised, moved = addSums(advised, h.Report.Advised), addSums(moved, h.Report.Moved)
		for _, m := range h.Report.Moves {
			s.Moves = append(s.Moves, ReportedMove{h.Name, m, describeReportedMove(&m)})
		}
		s.Unknown = append(s.Unknown, describeGaps(h.Name, h.Report)...)
	}
	slices.SortStableFunc(s.Moves, func(a, b ReportedMove) int { return b.At.Compare(a.At) })
	s.Moves = s.Moves[:min(moves, len(s.Moves))]
	s.Findings = describeFindings(contention, &advised, &moved)
	for _, h := range s.Hosts {
		if c := h.Foreseen; c != nil {
			s.Findings = append(s.Findings, story.WillBeShort(h.Name, c.Resource, c.At, h.At))
		}
		if h.Earlier != nil {
			s.Findings = append(s.Findings, describeEarlierUse(h.Name, h.Earlier))
		}
	}
	if slices.ContainsFunc(s.Hosts, func(h ReportedHost) bool { return h.Earlier != nil }) {
		s.Unknown = append(s.Unknown, "An imported past has what the VMs used, not what they lacked. `headroom simulate --cluster` replays it.")
	}
	s.Unknown = append(s.Unknown, describeLimits(&advised, &moved)...)
	return s
}

func addSums(a, b api.MoveSum) api.MoveSum {
	return api.MoveSum{Moves: a.Moves + b.Moves, Failed: a.Failed + b.Failed, Measured: a.Measured + b.Measured, PredictedCS: a.PredictedCS + b.PredictedCS,
		AvoidedCS: a.AvoidedCS + b.AvoidedCS, ContentionCS: a.ContentionCS + b.ContentionCS}
}

func formatDay(t time.Time) string { return t.Local().Format("2 January 2006, 15:04") }

// describeFindings says what there was, what was advised and what moved.
func describeFindings(contention float64, advised, moved *api.MoveSum) []string {
	out := []string{fmt.Sprintf("The VMs did not get %s of CPU that they needed.", words.CoreTime(contention))}
	if contention < 1 {
		out[0] = "The VMs got all the CPU that they needed."
	}
	if advised.Moves > 0 {
		text := fmt.Sprintf("headroom would have moved a VM %s.", times(advised.Moves))
		if advised.ContentionCS >= 1 {
			text += fmt.Sprintf(" While it advised that, the VMs did not get %s. The moves would have spared them %s of it (%.0f %%).",
				words.CoreTime(advised.ContentionCS), words.CoreTime(advised.AvoidedCS), 100*advised.AvoidedCS/advised.ContentionCS)
		} else if advised.Measured > 0 {
			text += " The shortage that it expected did not come."
		}
		out = append(out, text)
	}
	if done := moved.Moves - moved.Failed; done > 0 {
		text := fmt.Sprintf("headroom moved a VM %s.", times(done))
		if moved.Measured > 0 {
			text += fmt.Sprintf(" That spared the VMs %s of waiting for CPU; %s were predicted.",
				words.CoreTime(moved.AvoidedCS), words.CoreTime(moved.PredictedCS))
		}
		out = append(out, text)
	}
	if moved.Failed > 0 {
		out = append(out, fmt.Sprintf("%s failed. The VM then stayed where it was.", words.Count(moved.Failed, "migration")))
	}
	if advised.Moves+moved.Moves == 0 {
		out = append(out, "headroom saw no reason to move a VM.")
	}
	return out
}

// describeEarlierUse says how full a host's VMs would have made it before its agent measured.
func describeEarlierUse(host string, e *api.EarlierUse) string {
	full := "They never came close to that."
	if e.FullS > 0 {
		full = "They were close to that, or above, for " + roughTime(e.FullS/60) + "."
	}
	return fmt.Sprintf("Before %s measured, from %s on, its present VMs used up to %s cores together (%s). It has %s. %s",
		host, formatDay(e.From), words.RoughCores(e.PeakCores), formatDay(e.PeakAt), words.RoughCores(e.UsableCores), full)
}

func times(n int) string {
	if n == 1 {
		return "once"
	}
	return fmt.Sprintf("%d times", n)
}

// describeGaps says for which time nothing is known of a host.
func describeGaps(host string, r *api.Report) []string {
	if r.MeasuredFrom == nil {
		return []string{host + " has no measurements of this time."}
	}
	var out []string
	if r.MeasuredFrom.Sub(r.From) > r.At.Sub(r.From)/20 {
		out = append(out, fmt.Sprintf("%s has measured only since %s.", host, formatDay(*r.MeasuredFrom)))
	}
	if all := r.At.Sub(*r.MeasuredFrom).Seconds(); r.MeasuredS < 0.98*all {
		out = append(out, fmt.Sprintf("The agent of %s was off for %s. What happened then is not known.", host,
			roughTime((all-r.MeasuredS)/60)))
	}
	return out
}

// roughTime returns a number of minutes in the unit that fits.
func roughTime(minutes float64) string {
	switch {
	case minutes < 90:
		return words.Count(int(minutes+0.5), "minute")
	case minutes < 48*60:
		return words.Count(int(minutes/60+0.5), "hour")
	}
	return words.Count(int(minutes/60/24+0.5), "day")
}

// describeLimits says what the figures about moves leave out.
func describeLimits(advised, moved *api.MoveSum) []string {
	var out []string
	if n := advised.Moves + moved.Moves - moved.Failed - advised.Measured - moved.Measured; n > 0 {
		out = append(out, fmt.Sprintf("The effect of %s was not measured. It is not in the sums.", words.Count(n, "move")))
	}
	if advised.Moves > 0 {
		out = append(out, "A move that was only advised did not happen. The figures assume that the other host would have served the VM, as it had offered.")
	}
	if moved.Measured > 0 {
		out = append(out, "A move is measured on the host that the VM left. What it cost the other host is not in the sums.")
	}
	return append(out, "Only waiting for CPU is counted, and not that for memory, disk or network.")
}

func describeReportedMove(m *api.ReportedMove) string {
	switch {
	case m.Result == "failed":
		return "failed"
	case m.AvoidedCS == nil || m.PredictedCS == nil:
		return m.Result + ", effect not known"
	case m.Result == "advised":
		return fmt.Sprintf("advised, would have spared %s (expected %s)", words.CoreTime(*m.AvoidedCS), words.CoreTime(*m.PredictedCS))
	}
	return fmt.Sprintf("moved, spared %s (expected %s)", words.CoreTime(*m.AvoidedCS), words.CoreTime(*m.PredictedCS))
}

// reportBody is what the page of a report shows.
type reportBody struct {
	ReportStory
	Style template.CSS // only in a file of its own
	Most  float64      // contention of a host
}

const (
	reportPageMoves = 500
	reportPageBack  = 30 * 24 * time.Hour
	reportPageTime  = time.Minute // that an answer is kept, because hosts read much for it
)

func newReportBody(r *api.ClusterReport) reportBody {
	b := reportBody{ReportStory: NewReportStory(r, reportPageMoves), Most: 1}
	for _, h := range b.Hosts {
		b.Most = max(b.Most, h.ContentionCS)
	}
	return b
}

// WriteReport writes a report as one HTML file that needs no other, for reading and for
// printing.
func WriteReport(w io.Writer, r *api.ClusterReport) error { return WriteReportWithAdvice(w, r, nil) }

// WriteReportWithAdvice is WriteReport with more sentences below the findings.
func WriteReportWithAdvice(w io.Writer, r *api.ClusterReport, advice []string) error {
	style, err := files.ReadFile("pages/style.css")
	if err != nil {
		return fmt.Errorf("style of the report: %w", err)
	}
	t, err := template.New("reportfile.html").Funcs(templateFuncs).ParseFS(files, "pages/reportfile.html", "pages/report.html")
	if err != nil {
		return fmt.Errorf("page of the report: %w", err)
	}
	body := newReportBody(r)
	body.Style, body.Findings = template.CSS(style), append(body.Findings, advice...)
	if err := t.Execute(w, body); err != nil {
		return fmt.Errorf("write the report: %w", err)
	}
	return nil
}

func (s *Server) showReport(r *http.Request) (page, error) {
	c, err := s.clusters.get(r.Context(), 0)
	if err != nil {
		return page{}, err
	}
	report, err := s.reports.get(r.Context(), s.opts.Client)
	if err != nil {
		return page{}, err
	}
	return page{name: "report", Title: "Report", Frame: s.newFrame(c, "report"), Body: newReportBody(report)}, nil
}

// reportCache keeps the last report for a while.
type reportCache struct {
	mu   sync.Mutex // held while the agent asks the hosts
	last *api.ClusterReport
}

func (c *reportCache) get(ctx context.Context, client *api.Client) (*api.ClusterReport, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last != nil && time.Since(c.last.At).Abs() < reportPageTime {
		return c.last, nil
	}
	r, err := client.ClusterReport(ctx, reportPageBack)
	if err != nil {
		return nil, err
	}
	c.last = &r
	return c.last, nil
}

// percentOf returns a share in percent, for the width of a bar.
func percentOf(part, whole float64) string {
	return strings.TrimSuffix(fmt.Sprintf("%.1f", 100*min(1, part/whole)), ".0")
}
