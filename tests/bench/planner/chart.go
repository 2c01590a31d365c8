package main

import (
	"fmt"
	"math"
	"strings"
)

// The chart has logarithmic axes over these ratios, in a field of these pixels.
const (
	chartLeast, chartMost = 1.0 / 16, 256.0
	chartLeft, chartTop   = 60, 20
	chartWidth, chartHigh = 560, 320
)

// drawChart draws the contention of each policy against its moves, both as ratios to the best rival.
func drawChart(sets []setResult) string {
	place := func(v float64) float64 {
		return min(1, max(0, math.Log(v/chartLeast)/math.Log(chartMost/chartLeast)))
	}
	x := func(v float64) float64 { return chartLeft + chartWidth*place(v) }
	y := func(v float64) float64 { return chartTop + chartHigh*(1-place(v)) }
	var b strings.Builder
	b.WriteString(`<svg xmlns="http://www.w3.org/2000/svg" width="730" height="390" font-family="sans-serif" font-size="12">` + "\n")
	b.WriteString(`<rect width="100%" height="100%" fill="white"/>` + "\n")
	for v := chartLeast; v <= chartMost; v *= 4 {
		fmt.Fprintf(&b, `<path d="M%.0f %dv%dM%d %.0fh%d" stroke="#ddd"/>`, x(v), chartTop, chartHigh, chartLeft, y(v), chartWidth)
		fmt.Fprintf(&b, `<text x="%.0f" y="356" text-anchor="middle">%g</text><text x="54" y="%.0f" text-anchor="end">%g</text>`+"\n", x(v), v, y(v)+4, v)
	}
	b.WriteString(`<text x="340" y="380" text-anchor="middle">migrations, relative to the best baseline</text>` + "\n")
	b.WriteString(`<text transform="translate(14 180) rotate(-90)" text-anchor="middle">contention, relative to the best baseline</text>` + "\n")
	for _, policy := range append([]string{ours}, baselines...) {
		mean, _ := meanRatios(sets, policy, "")
		fmt.Fprintf(&b, `<circle fill="%s" cx="%.0f" cy="%.0f" r="4"><title>%s</title></circle>`+"\n",
			colourOf(policy), x(mean.Migrations), y(mean.Contention), policy)
	}
	for i, kind := range chartKinds {
		fmt.Fprintf(&b, `<text x="632" y="%d" fill="%s">● %s</text>`, chartTop+12+18*i, kind.colour, kind.name)
	}
	return b.String() + "\n</svg>\n"
}

// chartKinds are the kinds of policies. One kind has a point for each of its settings.
var chartKinds = []struct{ name, colour string }{{ours, "#087f5b"}, {"reactive", "#1864ab"}, {"balance", "#c2410c"},
	{"imbalance", "#862e9c"}, {"score", "#c2255c"}, {"sandpiper", "#a08000"}, {"n-sigma", "#495057"}}

func colourOf(policy string) string {
	for _, kind := range chartKinds {
		if strings.HasPrefix(policy, kind.name) {
			return kind.colour
		}
	}
	return "black"
}
