package ui

import (
	"fmt"
	"html/template"
	"math"
	"strings"

	"headroom/agent/api"
	"headroom/cmd/headroom/internal/words"
)

// templateFuncs are the functions of the templates.
var templateFuncs = template.FuncMap{
	"cores": words.RoughCores, "coresOf": words.OptionalCores, "mib": words.Memory,
	"seconds": words.OptionalSeconds,
	"capital": capitalize, "add": add, "sub": func(a, b float64) float64 { return tenth(a - b) },
	"times":   func(n int, v float64) float64 { return float64(n) * v },
	"percent": percentOf,
	"millis": func(v *float64) string {
		if v == nil {
			return words.Absent
		}
		return words.Seconds(*v / 1000)
	},
}

func add(values ...float64) float64 {
	sum := 0.0
	for _, v := range values {
		sum += v
	}
	return tenth(sum)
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
