package top

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	"github.com/charmbracelet/x/ansi"

	"headroom/cmd/headroom/actions"
	"headroom/cmd/headroom/display"
)

// Styles of a terminal. Nothing is told by colour alone.
var (
	bold   = ansi.NewStyle(ansi.AttrBold)
	faint  = ansi.NewStyle(ansi.AttrFaint)
	marked = ansi.NewStyle(ansi.AttrReverse)
	alarm  = ansi.NewStyle(ansi.AttrBold, ansi.AttrRedForegroundColor)
)

var helpLines = []string{
	"up, down       choose a line",
	"enter          show more: the VMs of a host, or why something was decided",
	"esc            back to the hosts",
	"1 2 3 4, tab   hosts, VMs, migrations, decisions of the chosen host",
	"s              sort by need, name or demand",
	"m              move the chosen VM",
	"a, r           approve or reject the pending migration",
	"d              drain the chosen host, or end its drain",
	"p              pause the migrations of the whole cluster, or resume them",
	"w              wake the chosen host, if it is asleep",
	"q              quit",
	"",
	"Each action asks for confirmation. In the bars, | is the current demand and : is the",
	"forecast peak for the next minutes (90th percentile).",
}

// render draws the screen: what matters most, a list, and the keys.
func (s *screen) render() string {
	if s.width < 20 || s.height < 5 {
		return "too small"
	}
	top, foot := s.renderTop(), s.renderFoot()
	available := max(2, s.height-len(top)-len(foot))
	var body []string
	switch {
	case s.text != nil:
		body = s.renderText(available)
	case s.cluster != nil:
		body = s.renderList(s.list, s.lines(), available)
		if space := available - len(body) - 2; s.list == hostList && space >= 3 {
			if migrations := s.migrationLines(space); len(migrations) > 0 {
				body = append(append(body, ""), s.renderList(migrationList, migrations, space+1)...)
			}
		}
	}
	for len(body) < available {
		body = append(body, "")
	}
	all := append(append(top, body[:available]...), foot...)
	return strings.Join(all[:min(s.height, len(all))], "\n")
}

// renderTop says which cluster this is, what is coming, and what is done about it.
func (s *screen) renderTop() []string {
	if s.cluster == nil {
		return append([]string{bold.Styled("headroom")}, s.wrap("Asking the agent… "+s.problem, ansi.Style{}, 3)...)
	}
	c := s.cluster
	vms, isSimulated := display.CountVMs(c)
	simulated := ""
	if isSimulated {
		simulated = "SIMULATED "
	}
	title := fmt.Sprintf("%s  %scluster %s: %s, %s", s.now.Local().Format("15:04:05"), simulated, c.Name,
		display.Count(len(c.Hosts), "host"), display.Guests(vms, display.CountContainers(c)))
	out := []string{s.fit(bold, title)}
	if s.problem != "" {
		old := fmt.Sprintf("The agent has not answered since %s. This data is stale. %s", s.since.Local().Format("15:04:05"), s.problem)
		return append(append(out, s.wrap(old, alarm, 3)...), "")
	}
	hosts := display.DescribeHosts(c, s.now)
	h := display.NewHeadline(c, hosts, s.now)
	if h.Tone == display.ToneAlarm || h.Tone == display.ToneWarning {
		out = append(out, s.wrap(h.Verdict, alarm, 2)...)
	} else {
		out = append(out, s.wrap(h.Verdict, bold, 2)...)
	}
	out = append(out, s.wrap(h.Step, bold, 2)...)
	out = append(out, s.renderReboots()...)
	if s.height >= 16 {
		out = append(out, s.wrap(h.JoinDetails(), ansi.Style{}, 2)...)
		out = append(out, s.wrap(display.DescribeSleep(hosts, s.now), ansi.Style{}, 1)...)
		out = append(out, s.wrap(display.DescribeClosed(hosts), ansi.Style{}, 1)...)
	}
	if text := display.DescribeAlerts(c); text != "" {
		out = append(out, s.fit(alarm, text))
	}
	if text := display.DescribePause(c.Pause, s.now); text != "" {
		out = append(out, s.fit(alarm, text))
	}
	if s.height >= 12 {
		out = append(out, "")
	}
	return out
}

// renderFoot has the question, or what came of the last order, and the keys.
func (s *screen) renderFoot() []string {
	if q := s.question; q != nil {
		o := actions.ByName[q.action]
		out := s.wrap(o.Question(q.args), alarm, 2)
		out = append(out, s.wrap(q.describe(), ansi.Style{}, 3)...)
		keys := "y: " + o.Yes + "   any other key: no"
		if len(q.hosts) > 0 {
			keys = "y: " + o.Yes + "   tab: choose the host   any other key: no"
		}
		return append(out, s.fit(marked, keys))
	}
	keys := "q quit  ? keys  enter more  tab list  s sort  m move  a approve  r reject  d drain  p pause"
	if s.readOnly {
		keys = "q quit  ? keys  enter more  tab list  s sort"
	}
	out := []string{s.fit(faint, keys)}
	if s.notice != "" {
		out = append(s.wrap(s.notice, bold, 3), out...)
	}
	return out
}

// renderText draws the text that covers the list.
func (s *screen) renderText(available int) []string {
	var lines []string
	for _, l := range s.text {
		lines = append(lines, s.wrap(cmp.Or(l, " "), ansi.Style{}, 100)...)
	}
	s.scroll = min(s.scroll, max(0, len(lines)-available+2))
	end := min(len(lines), s.scroll+max(0, available-2))
	out := append([]string{s.fit(bold, s.title)}, lines[s.scroll:end]...)
	return append(out, s.fit(faint, "up, down: scroll   any other key: back"))
}

// renderList draws a list with its heads, at most room lines of it.
func (s *screen) renderList(which list, lines []line, available int) []string {
	head := strings.ToUpper(listNames[which][:1]) + listNames[which][1:]
	if which == vmList && s.onlyHost != "" || which == decisionList {
		head += " of " + s.hostOfDecisions()
	}
	if which == s.list && which <= vmList {
		head += ", by " + sortNames[s.sortBy]
	}
	if len(lines) == 0 {
		return []string{s.fit(bold, head), "none"}
	}
	chosen := -1
	if which == s.list {
		chosen = s.chosenIndex(lines)
	}
	most := max(1, available-2)
	first := max(0, min(chosen-most/2, len(lines)-most))
	shown := lines[first:min(len(lines), first+most)]
	if len(shown) < len(lines) {
		head += fmt.Sprintf(" (%d to %d of %d)", first+1, first+len(shown), len(lines))
	}
	columns := headings[which]
	widths := s.columnWidths(columns, shown)
	heads := make([]string, len(columns))
	for i := range columns {
		heads[i] = columns[i].text
	}
	out := []string{s.fit(bold, head), s.fit(faint, "  "+joinCells(columns, widths, heads))}
	for i, l := range shown {
		text := joinCells(columns, widths, l.cells)
		switch {
		case first+i == chosen:
			text = ansi.Truncate("> "+text, s.width, "…")
			out = append(out, marked.Styled(text+strings.Repeat(" ", s.width-ansi.StringWidth(text))))
		case l.bad:
			out = append(out, s.fit(alarm, "  "+text))
		default:
			out = append(out, s.fit(ansi.Style{}, "  "+text))
		}
	}
	return out
}

// columnWidths returns how wide each column must be, or 0 if there is no room for it.
func (s *screen) columnWidths(columns []heading, lines []line) []int {
	widths := make([]int, len(columns))
	for i, c := range columns {
		if s.width < c.minWidth {
			continue
		}
		widths[i] = len(c.text)
		for _, l := range lines {
			widths[i] = max(widths[i], ansi.StringWidth(printableLine(l.cells[i])))
		}
	}
	return widths
}

func joinCells(columns []heading, widths []int, cells []string) string {
	var b strings.Builder
	for i, c := range columns {
		if widths[i] == 0 {
			continue
		}
		text := printableLine(cells[i])
		space := strings.Repeat(" ", max(0, widths[i]-ansi.StringWidth(text)))
		if c.isNumber {
			text, space = space+text, ""
		}
		b.WriteString(text + space + "  ")
	}
	return strings.TrimRight(b.String(), " ")
}

// fit cuts a text off at the edge of the window.
func (s *screen) fit(style ansi.Style, text string) string {
	return style.Styled(ansi.Truncate(printableLine(text), s.width, "…"))
}

// wrap breaks a text into lines, at most so many.
func (s *screen) wrap(text string, style ansi.Style, most int) []string {
	if text == "" {
		return nil
	}
	lines := strings.Split(ansi.Wrap(printableLine(text), s.width, ""), "\n")
	lines = lines[:min(len(lines), most)]
	for i := range lines {
		lines[i] = style.Styled(lines[i])
	}
	return lines
}

// printableLine returns a text as one line that cannot command the terminal. Names come from other hosts.
func printableLine(text string) string { return display.Printable(oneLine.Replace(text)) }

var oneLine = strings.NewReplacer("\t", " ", "\n", " ")

const barWidth = 16

// drawBar draws what is needed now, and the forecast peak, as shares of a whole.
func drawBar(need float64, peak *float64, whole float64) string {
	if whole <= 0 {
		return ""
	}
	cells := func(v float64) int { return int(math.Round(min(1, max(0, v/whole)) * barWidth)) }
	now := cells(need)
	later := max(now, cells(valueOf(peak)))
	return "[" + strings.Repeat("|", now) + strings.Repeat(":", later-now) + strings.Repeat(" ", barWidth-later) + "]"
}
