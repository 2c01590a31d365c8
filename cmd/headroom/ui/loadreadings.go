package ui

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"headroom/cmd/headroom/display"
	"headroom/planner/projection"
)

// describeStep says what the value of a past step is.
func describeStep(step time.Duration) string {
	if step <= projection.WeekStep {
		return "mean of " + display.RoughDuration(step.Seconds())
	}

	return "busiest 5 minutes of " + display.RoughDuration(step.Seconds())
}

// describeSteps returns a line for each step from the left to the right.
func (d *loadDrawer) describeSteps() string {
	current := len(d.curve.Past) - 1
	lines := make([]string, 2*current+1)

	for step := range lines {
		measured := d.describeKnown("", d.curve.Past.At(step))
		if step == current {
			measured = d.describeKnown("so far ", d.curve.Past.At(step))
		}

		if measured != "" {
			measured += ", " + describeStep(d.step)
		}

		parts := []string{
			cmp.Or(joinReadings(d.describeFuture(step-current), measured), "no data"),
			d.describeKnown("inside the guest ", d.curve.InGuest.At(step)),
			d.describeKnown("24 hours earlier ", d.curve.Yesterday.At(step)),
		}
		lines[step] = d.findPastStart(step).Local().Format(readingTime) + ": " + joinReadings(parts...)
	}

	return strings.Join(lines, "\n")
}

func joinReadings(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), "; ")
}

// describeKnown returns "" for an unknown load.
func (d *loadDrawer) describeKnown(label string, load float64) string {
	if math.IsNaN(load) {
		return ""
	}

	return label + d.describeLoad(load)
}

func (d *loadDrawer) describeFuture(step int) string {
	expected, high := d.curve.Expected.At(step), d.curve.High.At(step)
	if math.IsNaN(expected) {
		return ""
	}

	text := "forecast " + d.describeLoad(expected)
	if d.isRepeated(d.findFutureStart(step)) {
		text = "as " + nameRepeatedWeek(d.curve.RepeatsUsualWeek) + " " + d.describeLoad(expected)
	} else if high > expected && d.format(high) != d.format(expected) {
		text += ", up to " + d.format(high)
	}

	return joinReadings(text, d.describeKnown("after the plan ", d.curve.Planned.At(step)))
}

func nameRepeatedWeek(isUsual bool) string {
	if isUsual {
		return "a usual week"
	}

	return "last week"
}
