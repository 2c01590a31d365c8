package main

import (
	"fmt"
	"math"
	"strings"
)

// The chart has logarithmic axes over these ratios, in a field of these pixels.
const (
	chartLeast, chartMost = 0.125, 32.0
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
	b.WriteString(`<svg xmlns="http://www.w3.org/2000/svg" width="660" height="390" font-family="sans-serif" font-size="12">` + "\n")
	b.WriteString(`<rect width="100%" height="100%" fill="white"/>` + "\n")
	for v := chartLeast; v <= chartMost; v *= 2 {
		fmt.Fprintf(&b, `<path d="M%.0f %dv%dM%d %.0fh%d" stroke="#ddd"/>`, x(v), chartTop, chartHigh, chartLeft, y(v), chartWidth)
		fmt.Fprintf(&b, `<text x="%.0f" y="356" text-anchor="middle">%g</text><text x="54" y="%.0f" text-anchor="end">%g</text>`+"\n", x(v), v, y(v)+4, v)
	}
	b.WriteString(`<text x="340" y="380" text-anchor="middle">moves, times those of the best rival</text>` + "\n")
	b.WriteString(`<text transform="translate(14 180) rotate(-90)" text-anchor="middle">contention, times that of the best rival</text>` + "\n")
	colours := map[string]string{ours: "#087f5b", "reactive": "#1864ab", "balance": "#c2410c"}
	for _, policy := range append([]string{ours}, rivals...) {
		mean, _ := meanRatios(sets, policy, "")
		kind, number, isRival := strings.Cut(policy, "-")
		if !isRival {
			number = policy
		}
		fmt.Fprintf(&b, `<g fill="%s"><circle cx="%.0f" cy="%.0f" r="4"/><text x="%.0f" y="%.0f" text-anchor="middle">%s</text></g>`+"\n",
			colours[kind], x(mean.Moves), y(mean.Contention), x(mean.Moves), y(mean.Contention)-8, number)
	}
	fmt.Fprintf(&b, `<text x="520" y="300" fill="%s">● reactive-N</text><text x="520" y="318" fill="%s">● balance-N</text>`,
		colours["reactive"], colours["balance"])
	return b.String() + "\n</svg>\n"
}
