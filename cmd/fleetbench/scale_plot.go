package main

import (
	"bytes"
	"fmt"
	"math"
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

	c := newCanvas("Calls a second, each to a random group", r.setting()+". Bars: slowest to fastest round")
	add, text := c.add, c.text
	c.scale(top, step)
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
	return c.end()
}
