package ui

import (
	"fmt"
	"html/template"
	"math"
	"strings"
	"time"

	"headroom/agent/api"
)

// templateFuncs are the functions of the templates.
var templateFuncs = template.FuncMap{
	"cores": formatCores, "coresOf": formatOptionalCores, "mib": formatMiB,
	"seconds": formatSeconds,
	"capital": capitalize, "add": add, "sub": func(a, b float64) float64 { return tenth(a - b) },
	"times":   func(n int, v float64) float64 { return float64(n) * v },
	"percent": percentOf,
	"millis": func(v *float64) string {
		if v == nil {
			return formatSeconds(nil)
		}
		seconds := *v / 1000
		return formatSeconds(&seconds)
	},
}

func add(values ...float64) float64 {
	sum := 0.0
	for _, v := range values {
		sum += v
	}
	return tenth(sum)
}

// formatClock returns the time of day, with the day if it is not today's.
func formatClock(t, now time.Time) string {
	t = t.Local()
	if y, d := t.YearDay(), now.Local().YearDay(); y == d && t.Year() == now.Local().Year() {
		return t.Format("15:04")
	}
	return t.Format("Mon 15:04")
}

// formatWhen returns a time as it stands in a sentence.
func formatWhen(t, now time.Time) string {
	switch d := t.Sub(now); {
	case d.Abs() < 5*time.Second:
		return "now"
	case d > 0 && d < 2*time.Minute:
		return fmt.Sprintf("in %.0f s", d.Seconds())
	case d < 0 && d > -2*time.Minute:
		return fmt.Sprintf("%.0f s ago", -d.Seconds())
	}
	day := t.Local().Format("on Monday ")
	switch {
	case sameDay(t, now):
		day = ""
	case sameDay(t, now.AddDate(0, 0, 1)):
		day = "tomorrow "
	case sameDay(t, now.AddDate(0, 0, -1)):
		day = "yesterday "
	}
	return day + "at " + t.Local().Format("15:04")
}

func sameDay(a, b time.Time) bool {
	return a.Local().Format(time.DateOnly) == b.Local().Format(time.DateOnly)
}

// formatCores returns a number of cores with as many digits as one can use.
func formatCores(v float64) string {
	if v >= 10 {
		return fmt.Sprintf("%.0f", v)
	}
	return strings.TrimSuffix(fmt.Sprintf("%.1f", v), ".0")
}

func formatOptionalCores(v *float64) string {
	if v == nil {
		return "–"
	}
	return fmt.Sprintf("%.2f", *v)
}

func formatMiB(v float64) string {
	if v >= 10*1024 {
		return fmt.Sprintf("%.0f GiB", v/1024)
	}
	if v >= 1024 {
		return strings.Replace(fmt.Sprintf("%.1f GiB", v/1024), ".0 ", " ", 1)
	}
	return fmt.Sprintf("%.0f MiB", v)
}

// formatSeconds returns a duration that may not be known.
func formatSeconds(v *float64) string {
	switch {
	case v == nil:
		return "–"
	case *v < 0.95:
		return fmt.Sprintf("%.0f ms", *v*1000)
	case *v < 9.95:
		return strings.TrimSuffix(fmt.Sprintf("%.1f", *v), ".0") + " s"
	case *v < 120:
		return fmt.Sprintf("%.0f s", *v)
	}
	return time.Duration(*v * float64(time.Second)).Round(time.Second).String()
}

// capitalize begins a sentence, unless its first word is a name.
func capitalize(s string) string {
	for _, word := range []string{"a ", "an ", "the ", "no ", "moving ", "it ", "open ", "this ", "steady", "burst"} {
		if strings.HasPrefix(s, word) {
			return strings.ToUpper(s[:1]) + s[1:]
		}
	}
	return s
}

// count returns a number with its noun, such as "1 VM" or "3 VMs".
func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// verdict is a word on whether something helped, with what it rests on. Kind selects its
// colour: good, bad or plain.
type verdict struct{ Kind, Word, Detail string }

// describeEffect says whether a migration helped.
func describeEffect(m api.Migration) verdict {
	switch {
	case m.Ended == nil:
		text := "it runs"
		if m.ProgressPercent != nil {
			text = fmt.Sprintf("%.0f %% of its memory is copied", *m.ProgressPercent)
		}
		return verdict{"plain", "moving", text}
	case m.Outcome != "moved":
		return verdict{"bad", "did not move", m.Reason}
	case m.Cause == "operator":
		return verdict{"plain", "moved", "as an operator asked"}
	case m.Cause == "other":
		return verdict{"plain", "moved", "not by headroom"}
	case m.Effect == nil:
		return verdict{"plain", "moved", "whether it helped is being measured"}
	}
	avoided, predicted := math.Max(0, m.Effect.Measured), m.Effect.Predicted
	numbers := fmt.Sprintf("%s was spared %.0f core-seconds of waiting, %.0f were expected", m.From, avoided, predicted)
	switch m.Effect.Finding {
	case "as-predicted", "better":
		return verdict{"good", "yes", numbers}
	case "less":
		return verdict{"good", "partly", numbers}
	case "no-effect":
		return verdict{"bad", "no", numbers}
	case "false-alarm":
		return verdict{"plain", "not needed", "the demand did not come as forecast"}
	}
	return verdict{"plain", "not known", m.Effect.Text}
}
