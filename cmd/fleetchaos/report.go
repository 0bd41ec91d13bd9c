//go:build linux

package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"text/tabwriter"
	"time"
)

// outage is the shortest time without an acknowledged write that counts as an outage. Without faults, writes are some milliseconds
// apart.
const outage = 500 * time.Millisecond

// combined is the kind of outages during two faults.
const combined = "two at once"

// report is the result of a run. All fields are always present in JSON, except logs and those of a soak or a platform.
type report struct {
	Seed       uint64  `json:"seed"`
	Seconds    float64 `json:"seconds"`
	Operations int64   `json:"operations"` // that were answered
	Unknown    int64   `json:"unknown"`    // commands whose outcome stayed unknown
	Checked    int64   `json:"checked"`    // operations for which porcupine looked for an order
	Loads      int64   `json:"loads"`      // calls of groups that were seen to be unloaded
	Letters    int     `json:"letters"`    // messages between the accounts of the bank
	Diagnoses  int     `json:"diagnoses"`  // how often a status had to report a group whose calls fail
	// SlowestCheck is the longest time that porcupine took for the calls of one round.
	SlowestCheck float64        `json:"slowest_check_seconds"`
	Faults       map[string]int `json:"faults"` // how many of each kind
	// Outages has the times for which groups with a living majority acknowledged no write, by the kind of fault.
	Outages    map[string]outages `json:"outages"`
	Probes     probes             `json:"probes"`
	Outcomes   []outcomes         `json:"outcomes,omitempty"` // of a soak
	Series     []*timeSeries      `json:"series,omitempty"`   // likewise
	Platform   *platformReport    `json:"platform,omitempty"`
	Violations []violation        `json:"violations"`
	Logs       string             `json:"logs,omitempty"` // folder with the logs of the nodes
}

// outages are times in seconds. Those below half a second do not count.
type outages struct {
	Count int     `json:"count"`
	P50   float64 `json:"p50"`
	P95   float64 `json:"p95"`
	P99   float64 `json:"p99"`
	Max   float64 `json:"max"`
}

// violation is a check that failed.
type violation struct {
	What    string `json:"what"`
	History string `json:"history,omitempty"` // the calls
}

func (r *report) count(fault string) {
	if r.Faults == nil {
		r.Faults = make(map[string]int)
	}
	r.Faults[fault]++
}

// violationsKept limits the report of a run in which everything fails.
const violationsKept = 20

// violation records a check that failed, and prints it at once.
func (r *chaos) violation(what, history string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.report.Violations) < violationsKept {
		r.report.Violations = append(r.report.Violations, violation{what, history})
		fmt.Fprintf(r.errs, "%s VIOLATION: %s\n", time.Now().Format("15:04:05"), what)
	}
}

// checked records a check.
func (r *chaos) checked(calls int, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Checked += int64(calls)
	r.report.SlowestCheck = max(r.report.SlowestCheck, took.Seconds())
}

// progress prints a line about the run and what fails next.
func (r *chaos) progress(what string) {
	fmt.Fprintf(r.errs, "%s %9d operations; %s\n", time.Now().Format("15:04:05"), r.operations.Load(), what)
}

// complete computes the rest of the report.
func (r *chaos) complete() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Operations, r.report.Unknown = r.operations.Load(), r.unknown.Load()
	r.report.Outages = make(map[string]outages)
	var all []time.Duration
	for kind, gaps := range r.gaps {
		r.report.Outages[kind] = summarize(gaps)
		all = append(all, gaps...)
	}
	r.report.Outages["all"] = summarize(all)
	if r.report.Faults == nil {
		r.report.Faults = make(map[string]int)
	}
	if r.report.Violations == nil {
		r.report.Violations = []violation{}
	}
}

func summarize(gaps []time.Duration) outages {
	if len(gaps) == 0 {
		return outages{}
	}
	slices.Sort(gaps)
	at := func(share float64) float64 { return gaps[min(len(gaps)-1, int(share*float64(len(gaps))))].Seconds() }
	return outages{len(gaps), at(0.5), at(0.95), at(0.99), at(1)}
}

func (r *report) print(w io.Writer) {
	for _, v := range r.Violations {
		fmt.Fprintf(w, "VIOLATION: %s\n%s\n", v.What, v.History)
	}
	faults := 0
	for kind, n := range r.Faults {
		if kind != combined {
			faults += n
		}
	}
	fmt.Fprintf(w, "seed %d: %d operations in %.0f s (%.0f a second), %d of them of unknown outcome; %d faults\n",
		r.Seed, r.Operations, r.Seconds, float64(r.Operations)/max(r.Seconds, 1), r.Unknown, faults)
	if p := r.Probes; p.Count > 0 {
		fmt.Fprintf(w, "%d calls while a link was dead: %d were slow, %d may be, and the slowest took %.2f s\n", p.Count, p.Slow, p.allowed(), p.Slowest)
	}
	switch {
	case r.Platform != nil:
		r.Platform.print(w)
	case r.Outcomes == nil:
		r.printOutages(w, faults)
	default:
		r.printSoak(w)
	}
	if len(r.Violations) == 0 {
		fmt.Fprintln(w, "\neverything held")
		return
	}
	fmt.Fprintf(w, "\n%d checks failed. The logs of the nodes are in %s. To repeat the faults: --seed %d\n", len(r.Violations), r.Logs, r.Seed)
}

func (r *report) printSoak(w io.Writer) {
	for _, o := range r.Outcomes {
		fmt.Fprintf(w, "%s: %d of %d failed, and %d may. %s\n", o.Kind, o.Failed, o.Count, o.allowed(), o.Last)
	}
	printSeries(w, r.Series)
}

func (r *report) printOutages(w io.Writer, faults int) {
	fmt.Fprintf(w, "%d calls loaded a group\n", r.Loads)
	fmt.Fprintf(w, "%d messages of the bank arrived\n", r.Letters)
	fmt.Fprintf(w, "%d times a status had to report a group whose calls fail\n", r.Diagnoses)
	fmt.Fprintf(w, "%d operations were checked for one order; the slowest check took %.1f s\n\n", r.Checked, r.SlowestCheck)
	fmt.Fprintln(w, "Outages: how long groups with a living majority acknowledged no write, in seconds")
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(table, "fault\ttimes\toutages\tp50\tp95\tp99\tmax\t")
	row := func(kind string, count int) {
		o := r.Outages[kind]
		fmt.Fprintf(table, "%s\t%d\t%d\t%.1f\t%.1f\t%.1f\t%.1f\t\n", kind, count, o.Count, o.P50, o.P95, o.P99, o.Max)
	}
	for _, kind := range slices.Sorted(maps.Keys(r.Faults)) {
		row(kind, r.Faults[kind])
	}
	row("all", faults)
	table.Flush()
}
