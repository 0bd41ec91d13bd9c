package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"
)

// failoverResult is what failover prints. A gap is the longest time that a command to a group in use waited, from when it was due until it
// was acknowledged, retries included.
type failoverResult struct {
	Name string `json:"name"`
	options
	ForS       float64      `json:"for_s"`
	Active     int          `json:"active"`            // groups in use
	Clients    int          `json:"clients,omitempty"` // in each process that stays
	Led        int          `json:"led"`               // groups that the killed process led
	LedActive  int          `json:"led_active"`        // those of them in use
	GapP50     float64      `json:"gap_p50_s"`         // of LedActive
	GapMax     float64      `json:"gap_max_s"`
	OtherP50   float64      `json:"other_gap_p50_s"` // of the other groups in use
	OtherMax   float64      `json:"other_gap_max_s"`
	Errors     int64        `json:"errors"`        // of commands that were repeated
	Before     float64      `json:"cores_before"`  // of the processes that stay
	After      float64      `json:"cores_after"`   // the same, after the kill
	Peak       float64      `json:"cores_peak"`    // in the worst second
	P99Before  float64      `json:"p99_before_ms"` // of commands to groups in use
	RateBefore float64      `json:"ops_per_s_before"`
	Drained    bool         `json:"drained,omitempty"` // the process was not killed
	Repair     *repairState `json:"repair,omitempty"`
}

func newFailoverCommand() *cobra.Command {
	var o options
	var active, clients int
	var drain bool
	var length, repair time.Duration
	c := &cobra.Command{
		Use: "failover", Short: "Measure how long groups do not answer when a process is killed", Args: cobra.NoArgs,
		Long: "Kills the first process while clients in the others send commands to the groups in use. Before that, it waits until\n" +
			"the used groups that nobody calls any more are on disk only.\n\n" +
			"With --repair, it then forgets the node, and measures how fast its members are replaced, and what clients notice.\n" +
			"That needs a process more than groups have members. With --drain too, it drains the node instead of killing it.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := o.validate(3); err != nil {
				return err
			}
			if active < 0 {
				active = o.Used
			}
			switch {
			case active < 1 || active > o.Used:
				return fmt.Errorf("--active %d: give 1 to the number of used groups", active)
			case length < time.Second || length > time.Hour || repair < 0 || repair > 24*time.Hour:
				return fmt.Errorf("--for %s and --repair %s: give 1s to 1h, and 0 to 24h", length, repair)
			case clients < 0 || clients > 10_000:
				return fmt.Errorf("--clients %d: give 0 to 10000", clients)
			case drain && repair == 0:
				return fmt.Errorf("--drain needs --repair, which says for how long")
			case repair > 0 && o.Processes < 4:
				return fmt.Errorf("--repair needs --processes 4 or more")
			}
			ctx, cancel := o.bounded(cmd.Context(), unloadLimit+2*length+repair)
			defer cancel()
			r, err := measureFailover(ctx, &o, active, clients, length, repair, drain, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			return r.print(cmd.OutOrStdout())
		},
	}
	o.flags(c, 300)
	o.usedFlag(c)
	o.Profiles.flags(c.Flags())
	c.Flags().IntVar(&active, "active", -1, "how many of the used groups clients call all the time (default: all)")
	c.Flags().IntVar(&clients, "clients", 0, "closed-loop clients in each other process that call random groups in use, beside 1000 commands a second")
	c.Flags().DurationVar(&length, "for", 10*time.Second, "measured time, as long before the kill as after it")
	c.Flags().DurationVar(&repair, "repair", 0, "then replace the members of the killed process, for at most so long")
	c.Flags().BoolVar(&drain, "drain", false, "drain the first process instead of killing it")
	return c
}

const (
	// failoverRate is how many commands a second all groups together get, so that measuring does not load the machine.
	failoverRate = 1000
	// unloadLimit is how long used groups may take until they are on disk only.
	unloadLimit = 10 * time.Minute
)

func measureFailover(ctx context.Context, o *options, active, clients int, length, repair time.Duration, drain bool, progress io.Writer) (r failoverResult, err error) {
	r = failoverResult{Name: "raftfleet", options: *o, ForS: length.Seconds(), Active: active, Clients: clients, Drained: drain}
	c, err := startChildren(ctx, o, progress)
	if err != nil {
		return r, err
	}
	defer c.stop()
	if _, _, err := c.addGroups(ctx, o, tallyType); err != nil {
		return r, err
	}
	if repair > 0 {
		if _, err := ask[bool](ctx, c.first(), "CommandEach", o.Used); err != nil {
			return r, err
		}
	}
	if active < o.Used {
		if err := c.awaitUnloaded(ctx, o.Used); err != nil {
			return r, err
		}
	}
	victim := c.first()
	stay := &children{all: c.all[1:], dir: c.dir, progress: progress}
	every := max(5*time.Millisecond, time.Duration(active)*time.Second/failoverRate)
	if _, err := askAll[bool](ctx, stay, "Pace", func(i int) any {
		return PaceArgs{First: i, Step: len(stay.all), Groups: active, Every: every, Clients: clients}
	}); err != nil {
		return r, err
	}
	if err := sleep(ctx, every+time.Second); err != nil { // until then, all groups in use are loaded
		return r, err
	}
	led, err := ask[map[string]bool](ctx, stay.first(), "LedBy", victim.name)
	if err != nil {
		return r, err
	}
	r.Led = len(led)
	if _, err := stay.lap(ctx); err != nil {
		return r, err
	}
	if _, r.Before, _, err = stay.busy(ctx, length); err != nil {
		return r, err
	}
	lap, err := stay.lap(ctx)
	if err != nil {
		return r, err
	}
	var before histogram
	before.addSparse(lap.Latencies)
	r.RateBefore = float64(before.total()) / length.Seconds()
	if r.P99Before = before.quantile(.99); drain {
		r.Repair, err = stay.repair(ctx, "Drain", victim.name, length, repair, o.Profiles)
		return r, err
	}
	c.say("killing %s, which leads %d groups", victim.name, r.Led)
	c.kill(victim)
	if _, r.After, r.Peak, err = stay.busy(ctx, length); err != nil {
		return r, err
	}
	if lap, err = stay.lap(ctx); err != nil {
		return r, err
	}
	var ofLed, others []float64
	for name, gap := range lap.Gaps {
		if led[name] {
			ofLed = append(ofLed, gap.Seconds())
		} else {
			others = append(others, gap.Seconds())
		}
	}
	r.LedActive, r.Errors = len(ofLed), lap.Errors
	r.GapP50, r.GapMax = middleAndMax(ofLed)
	r.OtherP50, r.OtherMax = middleAndMax(others)
	if repair > 0 {
		r.Repair, err = stay.repair(ctx, "Forget", victim.name, length, repair, o.Profiles)
	}
	return r, err
}

// awaitUnloaded waits until groups are on disk only, and the processes have nothing to do.
func (c *children) awaitUnloaded(ctx context.Context, groups int) error {
	for began := time.Now(); ; {
		usages, cores, _, err := c.busy(ctx, 5*time.Second)
		if err != nil {
			return err
		}
		unloaded, err := ask[bool](ctx, c.first(), "Unloaded", groups)
		if err != nil {
			return err
		}
		c.say("%.2f cores and %d MB after %s", cores, usages[0].RSS>>20, time.Since(began).Round(time.Second))
		if unloaded && cores < quietCores {
			return nil
		}
		if time.Since(began) > unloadLimit {
			return fmt.Errorf("the groups are not all on disk only after %s", unloadLimit)
		}
	}
}

// busy measures for some time how many cores all processes use, on average and in the worst second.
func (c *children) busy(ctx context.Context, length time.Duration) (last []Usage, average, peak float64, err error) {
	usage := func() ([]Usage, error) { return askAll[Usage](ctx, c, "Usage", func(int) any { return false }) }
	first, err := usage()
	cores := func(from, to []Usage) (sum float64) {
		for i := range from {
			sum += (to[i].CPU - from[i].CPU).Seconds() / to[i].At.Sub(from[i].At).Seconds()
		}
		return sum
	}
	for before := first; err == nil && length > 0; before, length = last, length-time.Second {
		if err = sleep(ctx, min(length, time.Second)); err != nil {
			break
		}
		if last, err = usage(); err == nil {
			peak = max(peak, cores(before, last))
		}
	}
	if err != nil {
		return nil, 0, 0, err
	}
	return last, cores(first, last), peak, nil
}

// Usage returns what the process has used.
func (c *child) Usage(_ bool, used *Usage) error {
	*used = usageNow(false)
	return nil
}

// LedBy returns the groups that a node leads.
func (c *child) LedBy(node string, led *map[string]bool) error {
	groups, err := c.groups()
	*led = make(map[string]bool)
	for _, g := range groups {
		if g.Leader == node {
			(*led)[g.Name] = true
		}
	}
	return err
}

// lap adds up what the clients in all processes have measured since the last call.
func (c *children) lap(ctx context.Context) (all Lap, err error) {
	laps, err := askAll[Lap](ctx, c, "Lap", func(int) any { return false })
	all.Gaps = make(map[string]time.Duration)
	for _, l := range laps {
		all.Latencies = append(all.Latencies, l.Latencies...)
		all.Errors += l.Errors
		for name, gap := range l.Gaps {
			all.Gaps[name] = max(all.Gaps[name], gap)
		}
		if l.FirstError != "" {
			all.FirstError = l.FirstError
		}
	}
	return all, err
}

func middleAndMax(values []float64) (middle, highest float64) {
	if len(values) == 0 {
		return 0, 0
	}
	slices.Sort(values)
	return values[len(values)/2], values[len(values)-1]
}

func (r failoverResult) print(w io.Writer) error {
	rows := []row{
		{"groups that it led", fmt.Sprintf("%12d, %d of them in use", r.Led, r.LedActive)},
		{"longest gap, half of them", fmt.Sprintf("%12.3f s", r.GapP50)},
		{"longest gap, all of them", fmt.Sprintf("%12.3f s", r.GapMax)},
		{"longest gap, half of the others", fmt.Sprintf("%12.3f s", r.OtherP50)},
		{"longest gap, all others", fmt.Sprintf("%12.3f s", r.OtherMax)},
		{"errors", fmt.Sprintf("%12d", r.Errors)},
		{"cores used before", fmt.Sprintf("%12.2f", r.Before)},
		{"cores used after", fmt.Sprintf("%12.2f, %.2f in the worst second", r.After, r.Peak)},
	}
	fate, verb := "killed", "repaired"
	if r.Drained {
		fate, verb, rows = "drained", "moved", rows[:1]
	}
	if p := r.Repair; p != nil {
		rows = append(rows,
			row{"groups " + verb, fmt.Sprintf("%12d of %d in %.1f s", p.Done, p.Groups, p.TookS)},
			row{"groups " + verb + " a second", fmt.Sprintf("%12.1f, %.1f to %.1f", p.PerS, p.Slow, p.Fast)},
			row{"cores used meanwhile", fmt.Sprintf("%12.2f", p.Cores)},
			row{"memory of each process", fmt.Sprintf("%12d MB", p.RSS)},
			row{"commands a second", fmt.Sprintf("%12.0f, before %.0f", p.Rate, r.RateBefore)},
			row{"commands to groups in use, p50", fmt.Sprintf("%12.3f ms", p.P50)},
			row{"commands to groups in use, p99", fmt.Sprintf("%12.3f ms, before %.3f ms", p.P99, r.P99Before)},
			row{"longest one", fmt.Sprintf("%12.0f ms", p.Max)},
		)
	}
	title := fmt.Sprintf("failover: %d groups, %d used, %d in use, in %d processes, one %s", r.Groups, r.Used, r.Active, r.Processes, fate)
	return printResult(w, r.JSON, r, title, rows)
}
