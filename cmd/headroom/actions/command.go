package actions

import (
	"strings"

	"headroom/cmd/headroom/display"
	"headroom/internal/shell"
)

// Command returns the command line with which an operator gives an order. Words in capitals are to be filled in.
func Command(name display.ActionName, a Arguments) string {
	on := formatFlag("on", a.Host)
	scope := formatFlag("host", a.Silence.Host) + formatFlag("subject", a.Silence.Subject)
	switch name {
	case display.ActionReturn:
		return formatCommand("undrain --return", on)
	case display.ActionWake:
		return formatCommand("power wake", "", a.What)
	case display.ActionCancelMigration:
		return formatCommand("migrate", " --cancel"+on, a.What)
	case display.ActionReserve:
		return formatCommand("reserve NAME --cores N --for TIME", formatFlag("vm", a.What)+on)
	case display.ActionRelease:
		return formatCommand("reserve", " --release"+on, a.What)
	case display.ActionAddRule:
		return formatCommand("rules add", on+formatFlag("level", a.Rule.Level), a.What, a.Rule.Kind, a.Rule.Value)
	case display.ActionRemoveRule:
		return formatCommand("rules remove", on, a.What, a.Rule.Kind, a.Rule.Value)
	case display.ActionSilence:
		return formatCommand("health", formatFlag("silence", a.Silence.Code)+scope+" --for 1d --reason REASON")
	case display.ActionUnsilence:
		return formatCommand("health", formatFlag("unsilence", a.Silence.Code)+scope)
	}
	return formatCommand(string(name), on, a.What, a.To)
}

// PlanCommand returns the command line that applies the step of one VM.
func PlanCommand(plan, vm string) string {
	return formatCommand("approve", formatFlag("plan", plan), vm)
}

// formatCommand leaves out empty operands. Names come from other hosts, so none may become shell syntax or a flag.
func formatCommand(command, flags string, operands ...string) string {
	var printable []string
	for _, operand := range operands {
		if operand != "" {
			printable = append(printable, display.Printable(operand))
		}
	}
	return shell.FormatCommand("headroom "+command, strings.TrimSpace(flags), printable...)
}

// formatFlag returns a flag with a leading space, or nothing for an empty value.
func formatFlag(name, value string) string {
	if value == "" {
		return ""
	}
	return " --" + name + " " + quoteWord(value)
}

func quoteWord(word string) string { return shell.Quote(display.Printable(word)) }
