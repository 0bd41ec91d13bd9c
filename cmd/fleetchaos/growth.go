//go:build linux

package main

import (
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
)

// A gauge is something that a soak measures again and again.
type gauge struct {
	name, unit string
	// A rise from one quarter of the run to the next counts only if it exceeds both least, and share of the earlier level.
	least, share float64
}

// A timeSeries has the samples of a gauge, which are about evenly spaced.
type timeSeries struct {
	Name   string    `json:"name"`
	Unit   string    `json:"unit"`
	Values []float64 `json:"values"`
	Grows  bool      `json:"grows"`

	gauge gauge
}

// leastSamples is how many samples a judgment needs.
const leastSamples = 40

// keepsGrowing judges a series by its quarters. The first is the warm-up. The series grows if its level rises from the second quarter to the third, and
// again to the fourth. So a single step does not count, and neither does a cache that has filled by then. The level is a low quantile, which ignores
// spikes and the teeth of a sawtooth, or the median, which shows teeth that get higher.
func (g gauge) keepsGrowing(values []float64) bool {
	if len(values) < leastSamples {
		return false
	}
	for _, q := range []float64{0.1, 0.5} {
		if l := levels(values, 4, q); g.rises(l[1], l[2]) && g.rises(l[2], l[3]) {
			return true
		}
	}
	return false
}

func (g gauge) rises(from, to float64) bool { return to-from > max(g.least, g.share*from) }

// levels cuts values into equal parts, and returns a quantile of each.
func levels(values []float64, parts int, q float64) (all []float64) {
	parts = min(parts, len(values))
	for i := range parts {
		all = append(all, quantile(values[i*len(values)/parts:(i+1)*len(values)/parts], q))
	}
	return all
}

func quantile(values []float64, q float64) float64 {
	return slices.Sorted(slices.Values(values))[int(q*float64(len(values)-1))]
}

func printSeries(w io.Writer, all []*timeSeries) {
	const columns = 12
	fmt.Fprintf(w, "\nSeries: the median in each of %d equal parts of the run\n", columns)
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	for _, s := range all {
		fmt.Fprintf(table, "%s\t%s\t", s.Name, s.Unit)
		for _, level := range levels(s.Values, columns, 0.5) {
			fmt.Fprintf(table, "%.1f\t", level)
		}
		if s.Grows {
			fmt.Fprint(table, " GROWS")
		}
		fmt.Fprintln(table)
	}
	table.Flush()
}
