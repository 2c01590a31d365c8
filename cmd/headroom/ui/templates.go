package ui

import (
	"fmt"
	"html/template"
	"regexp"
	"slices"
	"strings"

	"headroom/cmd/headroom/display"
	"headroom/internal/units"
)

// templateFuncs are the functions of the templates.
var templateFuncs = template.FuncMap{
	"cores": units.FormatRoughCores, "coresOf": display.OptionalCores, "mib": units.FormatSize[float64], "slotLimits": display.SlotLimits,
	"mibOf": display.OptionalMemory, "exceedsVCPUs": display.ExceedsVCPUs, "peakNote": func() string { return display.PeakNote },
	"seconds": display.OptionalSeconds,
	"problem": display.DescribeProblem, "silence": display.DescribeSilence, "rolling": display.DescribeRolling,
	"count": display.Count, "percent": units.FormatPercent[float64], "loss": display.Loss, "isSlowed": display.IsSlowed,
	"capital": capitalizeSentence, "add": sumToTenth, "sub": func(a, b float64) float64 { return tenth(a - b) },
	"rowLink": rowLink, "vmHistoryLink": vmHistoryLink, "hostHistoryLink": hostHistoryLink, "withCode": markCode,
	"hostLink": hostLink, "decisionLink": decisionLink,
	"fates": display.TabulateFates, "countFates": display.SummariseFates,
	"lostGuests": display.TabulateFailure, "countStates": display.SummariseStates,
	"untitled":        func(t display.Table) display.Table { return t.WithTitle("") },
	"explainRecovery": display.ExplainRecovery, "vcpusPerCore": display.VCPUsPerCore,
	"millis": func(v *float64) string {
		if v == nil {
			return display.Absent
		}
		return display.Seconds(*v / 1000)
	},
}

func sumToTenth(values ...float64) float64 {
	sum := 0.0
	for _, v := range values {
		sum += v
	}
	return tenth(sum)
}

// capitalizeSentence begins a sentence, unless its first word is a name.
func capitalizeSentence(s string) string {
	for _, word := range []string{"a ", "an ", "the ", "no ", "nothing ", "there ", "other ", "give ", "rules of ", "to ",
		"moving ", "it ", "open ", "run ", "check ", "this ", "steady", "burst"} {
		if strings.HasPrefix(s, word) {
			return strings.ToUpper(s[:1]) + s[1:]
		}
	}
	return s
}

// commandPattern matches a command, a flag or a setting that a sentence quotes.
var commandPattern = regexp.MustCompile("`([^`]+)`")

// markCode escapes a sentence, and shows the commands in it as code.
func markCode(sentence string) template.HTML {
	return template.HTML(commandPattern.ReplaceAllString(template.HTMLEscapeString(sentence), "<code>$1</code>"))
}

// sharedTemplates define the parts that several pages have.
var sharedTemplates = []string{"pages/layout.html", "pages/charts.html", "pages/load.html", "pages/steps.html", "pages/tables.html",
	"pages/notice.html", "pages/status.html", "pages/timelines.html"}

// parsePages returns the template of each page. Without agents, they offer no command that needs any.
func parsePages(hasAgents bool, findVMIDs func() display.VMIDs) (map[string]*template.Template, error) {
	ofServer := template.FuncMap{"hasAgents": func() bool { return hasAgents }, "vmids": findVMIDs}
	out := map[string]*template.Template{}
	for _, name := range []string{"cluster", "host", "vms", "vm", "decision", "migrations", "report", "capacity", "ask", "error",
		"history", "consumers", "plan", "apply", "problems", "incidents", "rules", "pending", "done"} {
		t := template.New("layout.html").Funcs(templateFuncs).Funcs(ofServer)
		if _, err := t.ParseFS(files, append(slices.Clone(sharedTemplates), "pages/"+name+".html")...); err != nil {
			return nil, fmt.Errorf("page %s: %w", name, err)
		}
		out[name] = t
	}
	return out, nil
}
