package main

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
)

// The size of the plot, and the edges of its axes.
const (
	plotWidth, plotHeight = 680, 380
	plotLeft, plotRight   = 72, 660
	plotTop, plotBottom   = 72, 328
	plotInset             = 36 // between the ends of the horizontal axis and the curves
)

// plot returns an SVG picture of the rates against the number of groups, which has a logarithmic axis.
func (r scaleResult) plot() []byte {
	most := 1.0
	for _, p := range r.Points {
		most = max(most, p.Commands.Most, p.Queries.Most)
	}
	step := roundStep(most / 5)
	top := step * math.Ceil(most*1.05/step)
	fewest, span := float64(r.Points[0].Groups), float64(r.Points[len(r.Points)-1].Groups)/float64(r.Points[0].Groups)
	x := func(p scalePoint) float64 {
		return plotLeft + plotInset + (plotRight-plotLeft-2*plotInset)*math.Log(float64(p.Groups)/fewest)/math.Log(span)
	}
	y := func(rate float64) float64 { return plotBottom - (plotBottom-plotTop)*rate/top }

	var b bytes.Buffer
	add := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	text := func(x, y float64, anchor, color, s string) {
		add(`<text x="%.1f" y="%.1f" text-anchor="%s" fill="%s">%s</text>`, x, y, anchor, color, s)
	}
	const gray = "#57606a"
	add(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" font-family="sans-serif" font-size="12">`, plotWidth, plotHeight)
	add(`<rect width="100%%" height="100%%" fill="#fff"/>`)
	add(`<text x="16" y="26" font-size="15" font-weight="bold" fill="#1f2328">Calls a second, each to a random group</text>`)
	text(16, 46, "start", gray, r.setting()+". Bars: slowest to fastest round")
	for rate := 0.0; rate <= top; rate += step {
		add(`<path d="M%d %.1fH%d" stroke="#d8dee4"/>`, plotLeft, y(rate), plotRight)
		text(plotLeft-8, y(rate)+4, "end", gray, spaced(int(rate)))
	}
	for _, p := range r.Points {
		text(x(p), plotBottom+18, "middle", gray, spaced(p.Groups))
	}
	text((plotLeft+plotRight)/2, plotBottom+40, "middle", gray, "groups (logarithmic)")
	for k, kind := range scaleKinds {
		var points bytes.Buffer
		for _, p := range r.Points {
			s := kind.of(p)
			fmt.Fprintf(&points, "%.1f,%.1f ", x(p), y(s.OpsPerS))
			add(`<path d="M%.1f %.1fV%.1f" stroke="%s" stroke-width="5" opacity=".3"/>`, x(p), y(s.Least), y(s.Most), kind.color)
			add(`<circle cx="%.1f" cy="%.1f" r="3.5" fill="%s"/>`, x(p), y(s.OpsPerS), kind.color)
			// Each label is on the side away from the other curve, and off its own, which usually falls.
			at, label := y(s.OpsPerS), spaced(int(math.Round(s.OpsPerS/100)*100))
			if other := scaleKinds[1-k].of(p).OpsPerS; s.OpsPerS > other || s.OpsPerS == other && k == 0 {
				text(x(p)+4, at-10, "middle", kind.color, label)
			} else {
				text(x(p)-7, min(at+16, plotBottom-3), "end", kind.color, label)
			}
		}
		add(`<polyline points="%s" fill="none" stroke="%s" stroke-width="2"/>`, bytes.TrimSpace(points.Bytes()), kind.color)
		left := float64(plotRight - 190 + 110*k)
		add(`<path d="M%.0f 22h18" stroke="%s" stroke-width="3"/>`, left, kind.color)
		text(left+24, 26, "start", kind.color, kind.name)
	}
	add(`</svg>`)
	return b.Bytes()
}

// roundStep returns the least of 1, 2, 5, 10, 20 and so on that is at least v.
func roundStep(v float64) float64 {
	for power := 1.0; ; power *= 10 {
		for _, digit := range []float64{1, 2, 5} {
			if digit*power >= v {
				return digit * power
			}
		}
	}
}

// spaced writes a number with spaces between its thousands.
func spaced(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s %03d", spaced(n/1000), n%1000)
}
