package main

import (
	"bytes"
	"fmt"
	"strconv"
)

// The size of the plot, and the edges of its axes.
const (
	plotWidth, plotHeight = 680, 380
	plotLeft, plotRight   = 72, 660
	plotTop, plotBottom   = 72, 328
	plotInset             = 36 // between the ends of the horizontal axis and the curves
)

const gray = "#57606a"

// canvas is a plot in SVG that is being drawn.
type canvas struct{ svg bytes.Buffer }

func newCanvas(title, subtitle string) *canvas {
	c := new(canvas)
	c.add(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" `+
		`font-family="sans-serif" font-size="12">`, plotWidth, plotHeight)
	c.add(`<rect width="100%%" height="100%%" fill="#fff"/>`)
	c.add(`<text x="16" y="26" font-size="15" font-weight="bold" fill="#1f2328">%s</text>`, title)
	c.text(16, 46, "start", gray, subtitle)
	return c
}

func (c *canvas) add(format string, args ...any) { fmt.Fprintf(&c.svg, format+"\n", args...) }

func (c *canvas) text(x, y float64, anchor, color, s string) {
	c.add(`<text x="%.1f" y="%.1f" text-anchor="%s" fill="%s">%s</text>`, x, y, anchor, color, s)
}

// scale draws the vertical axis from 0 to top, with a line at each step.
func (c *canvas) scale(top, step float64) {
	for value := 0.0; value <= top; value += step {
		y := plotBottom - (plotBottom-plotTop)*value/top
		c.add(`<path d="M%d %.1fH%d" stroke="#d8dee4"/>`, plotLeft, y, plotRight)
		c.text(plotLeft-8, y+4, "end", gray, spaced(int(value)))
	}
}

func (c *canvas) end() []byte {
	c.add(`</svg>`)
	return c.svg.Bytes()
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
