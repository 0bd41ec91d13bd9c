package main

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// plot returns an SVG picture of the costs against the number of nodes, which has a logarithmic axis.
func (r nodesResult) plot() []byte {
	most := 1.0
	var sizes []int
	for _, p := range r.Points {
		most, sizes = max(most, p.Together, p.Apart), append(sizes, p.Nodes)
	}
	sizes = slices.Compact(slices.Sorted(slices.Values(sizes)))
	step := roundStep(most / 5)
	top := step * math.Ceil(most*1.05/step)
	fewest := float64(sizes[0])
	span := max(2, float64(sizes[len(sizes)-1])/fewest)
	x := func(nodes int) float64 {
		return plotLeft + plotInset + (plotRight-plotLeft-2*plotInset)*math.Log(float64(nodes)/fewest)/math.Log(span)
	}
	y := func(cost float64) float64 { return plotBottom - (plotBottom-plotTop)*cost/top }

	c := newCanvas("CPU time of a call, in µs", "Solid: one fleet. Dashed: the same nodes as separate fleets of three")
	c.scale(top, step)
	for _, size := range sizes {
		c.text(x(size), plotBottom+18, "middle", gray, spaced(size))
	}
	c.text((plotLeft+plotRight)/2, plotBottom+40, "middle", gray, "nodes (logarithmic)")
	for k, l := range nodesLoads {
		var together, apart []string
		for _, p := range r.Points {
			if p.Load != l.name {
				continue
			}
			together = append(together, fmt.Sprintf("%.1f,%.1f", x(p.Nodes), y(p.Together)))
			apart = append(apart, fmt.Sprintf("%.1f,%.1f", x(p.Nodes), y(p.Apart)))
			c.add(`<circle cx="%.1f" cy="%.1f" r="3.5" fill="%s"/>`, x(p.Nodes), y(p.Together), l.color)
			c.add(`<circle cx="%.1f" cy="%.1f" r="3" fill="none" stroke="%s"/>`, x(p.Nodes), y(p.Apart), l.color)
		}
		if len(together) == 0 {
			continue
		}
		const curve = `<polyline points="%s" fill="none" stroke="%s" %s/>`
		c.add(curve, strings.Join(together, " "), l.color, `stroke-width="2"`)
		c.add(curve, strings.Join(apart, " "), l.color, `stroke-dasharray="5 4"`)
		left := float64(plotRight - 280 + 105*k)
		c.add(`<path d="M%.0f 22h18" stroke="%s" stroke-width="3"/>`, left, l.color)
		c.text(left+24, 26, "start", l.color, l.name)
	}
	return c.end()
}
