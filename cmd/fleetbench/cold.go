package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/group"
)

// coldResult is what cold prints.
type coldResult struct {
	Name string `json:"name"`
	options
	load
	Memory
	Active int `json:"active"` // groups in use when a process is killed
	totals
	Rounds    int     `json:"rounds"`                       // totals are of the median one
	Baseline  float64 `json:"baseline_ops_per_s,omitempty"` // of write with 48 groups, when the fleet is quiet after that round
	BegunPerS float64 `json:"begun_per_s"`
	Heap      []int64 `json:"heap_mb"`      // live, of each process after the commands
	Peak      []int64 `json:"peak_anon_mb"` // of each process, without mapped files
	RestartS  float64 `json:"restart_s"`    // from the start of a closed node until it serves
	GapP50    float64 `json:"gap_p50_s"`    // of the groups in use, after a kill
	GapMax    float64 `json:"gap_max_s"`
	RecoverS  float64 `json:"recover_s"` // from the start of the killed node until it serves
}

func newColdCommand() *cobra.Command {
	r := coldResult{Name: "raftfleet", load: load{Kind: "write", Payload: 16, Target: "random", Type: "timed"}}
	var m Measured
	var baseline bool
	c := &cobra.Command{
		Use: "cold", Short: "Measure more objects than fit into memory: commands, restarts and a kill", Args: cobra.NoArgs,
		Long: "Gives each object its state and a timer, and sends commands to random ones. Then it closes and starts the first process,\n" +
			"kills it while some groups are in use, and starts it again. Each process is set up as in a container with --memory.\n" +
			"It fails if one has used more. Profiles are of the commands, and of the first calls in files with .add behind their name.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if r.Processes != 3 {
				return fmt.Errorf("--processes %d: give 3, so that each has all groups", r.Processes)
			}
			if err := cmp.Or(r.options.validate(3), r.load.validate([]string{r.Type}), m.validate()); err != nil {
				return err
			}
			if r.Active = min(r.Active, r.Groups); r.Active < 2 || r.ProcessMB < 64 || r.ProcessMB > 1<<20 || r.MembersMB < 0 || r.MembersMB > r.ProcessMB {
				return fmt.Errorf("give at least 2 for --groups and --active, 64 to %d for --memory, and at most as much for --member-memory", 1<<20)
			}
			if r.Rounds < 1 || r.Rounds > 99 {
				return fmt.Errorf("--rounds %d: give 1 to 99", r.Rounds)
			}
			ctx, cancel := r.bounded(cmd.Context(), time.Duration(r.Rounds)*(m.Warmup+m.Duration+2*time.Minute))
			defer cancel()
			if err := r.measure(ctx, m, baseline, cmd.ErrOrStderr()); err != nil {
				return err
			}
			return r.print(cmd.OutOrStdout())
		},
	}
	r.options.flags(c, 100_000)
	m.flags(c.Flags())
	f := c.Flags()
	f.IntVar(&r.Clients, "clients", 256, "closed-loop clients in each process")
	f.IntVar(&r.State, "state", 200, "about how many bytes the encoded state of an object has")
	f.IntVar(&r.Active, "active", 1000, "how many groups are in use when a process is killed")
	f.Int64Var(&r.ProcessMB, "memory", 1024, "MiB that each process may use")
	f.Int64Var(&r.MembersMB, "member-memory", 0, "MiB of that for members (default: a quarter)")
	f.BoolVar(&baseline, "baseline", true, "when the fleet is quiet after a round, measure commands to 48 groups in another fleet, for comparison")
	f.IntVar(&r.Rounds, "rounds", 1, "how often commands are measured; the median is shown")
	return c
}

func (r *coldResult) measure(ctx context.Context, m Measured, baseline bool, progress io.Writer) error {
	r.options.memory, r.Used = r.Memory, 0
	c, err := startChildren(ctx, &r.options, progress)
	if err != nil {
		return err
	}
	defer c.stop()
	if _, _, err := c.addGroups(ctx, &r.options, accountTypes[r.Type].Type); err != nil {
		return err
	}
	r.Used, r.Peak = r.Groups, make([]int64, len(c.all))
	if err := r.fill(ctx, c, m.Profiles.also("add")); err != nil {
		return err
	}
	if err := r.drive(ctx, c, m, baseline); err != nil {
		return err
	}
	used, err := r.notePeaks(ctx, c, true)
	if err != nil {
		return err
	}
	for _, u := range used {
		r.Heap = append(r.Heap, u.Heap>>20)
	}
	victim := c.first()
	if _, err := ask[bool](ctx, victim, "Close", true); err != nil {
		return err
	}
	c.kill(victim)
	if victim, r.RestartS, err = r.restart(ctx, c, victim); err != nil {
		return err
	}
	if _, err := r.notePeaks(ctx, c, false); err != nil {
		return err
	}
	if err := r.failOver(ctx, c); err != nil {
		return err
	}
	if _, r.RecoverS, err = r.restart(ctx, c, victim); err != nil {
		return err
	}
	_, err = r.notePeaks(ctx, c, false)
	return err
}

// drive measures the commands in rounds, and keeps the median one: by its ratio to the baseline, if there is one.
func (r *coldResult) drive(ctx context.Context, c *children, m Measured, baseline bool) (err error) {
	type round struct {
		totals
		baseline float64
	}
	ratio := func(of round) float64 { return of.OpsPerS / cmp.Or(of.baseline, 1) }
	rounds := make([]round, r.Rounds)
	for i := range rounds {
		one := &rounds[i]
		if one.totals, err = c.measure(ctx, "Drive", m.Duration, func(i int) any { return DriveArgs{Load: r.load, Measured: m.in(i), Groups: r.Groups} }); err != nil {
			return err
		}
		if !baseline {
			continue
		}
		if err := c.awaitQuiet(ctx, time.Minute); err != nil { // it still writes snapshots back
			return err
		}
		o := options{Processes: r.Processes, Groups: 48, Used: 48, Dir: r.Dir}
		few, err := measureLoad(ctx, &o, load{Kind: "write", Clients: 256, Payload: 16, Target: "random", Type: "raw"}, Measured{Warmup: 3 * time.Second, Duration: 5 * time.Second}, io.Discard)
		if err != nil {
			return err
		}
		one.baseline = few.OpsPerS
		c.say("round %d: %.0f commands a second, %.3f of the %.0f with 48 groups", i+1, one.OpsPerS, ratio(*one), one.baseline)
	}
	slices.SortFunc(rounds, func(a, b round) int { return cmp.Compare(ratio(a), ratio(b)) })
	median := rounds[(len(rounds)-1)/2]
	r.totals, r.Baseline = median.totals, median.baseline
	return nil
}

// fill calls each group once, a part of them through each process.
func (r *coldResult) fill(ctx context.Context, c *children, profiles Profiles) error {
	const step = 50_000
	if _, err := ask[Usage](ctx, c.first(), "Begin", profiles); err != nil {
		return err
	}
	began := time.Now()
	for from := 0; from < r.Groups; from += step {
		to := min(from+step, r.Groups)
		if _, err := askAll[bool](ctx, c, "CallEach", func(i int) any { return PaceArgs{First: from + i, Step: len(c.all), Groups: to, Load: r.load} }); err != nil {
			return err
		}
		r.BegunPerS = float64(to) / time.Since(began).Seconds()
		if _, err := r.notePeaks(ctx, c, false); err != nil {
			return err
		}
		c.say("%d groups have a state and a timer, %.0f a second; at most %v MB", to, r.BegunPerS, r.Peak)
	}
	_, err := ask[Usage](ctx, c.first(), "End", true)
	return err
}

// CallEach calls the groups that Pace would call, once.
func (c *child) CallEach(a PaceArgs, _ *bool) error {
	call := a.Load.caller(c.node, nil, "")
	return forEach((a.Groups-a.First+a.Step-1)/a.Step, func(i int) error {
		ctx, cancel := context.WithTimeout(c.ctx, useLimit)
		defer cancel()
		for {
			if err := call(ctx, groupName(a.First+i*a.Step)); err == nil || sleep(ctx, 20*time.Millisecond) != nil {
				return err
			}
		}
	})
}

// restart starts a process again, and returns after how many seconds the last group has taken a command through it, and its member has answered.
func (r *coldResult) restart(ctx context.Context, c *children, was *process) (*process, float64, error) {
	began := time.Now()
	p, err := c.launch(ctx, was.name, was.dir, c.addresses())
	if err != nil {
		return nil, 0, err
	}
	c.all = append([]*process{p}, c.all[:len(c.all)-1]...)
	c.say("%s is active after %.2f s", p.name, time.Since(began).Seconds())
	_, err = ask[bool](ctx, p, "Serve", PaceArgs{First: r.Groups - 1, Step: 1, Groups: r.Groups, Load: r.load})
	return p, time.Since(began).Seconds(), err
}

// Serve is CallEach for one group, and waits until this node's member of it has applied the command.
func (c *child) Serve(a PaceArgs, _ *bool) error {
	if err := c.CallEach(a, nil); err != nil {
		return err
	}
	_, err := accountTypes[a.Load.Type].count.Call(c.ctx, c.node, groupName(a.First), nil, group.AnyMember())
	return err
}

// failOver kills the first process while the others call some groups, of which it leads a part.
func (r *coldResult) failOver(ctx context.Context, c *children) error {
	victim, stay := c.first(), &children{all: c.all[1:]}
	// It has led nothing since its restart.
	if _, err := ask[bool](ctx, victim, "Lead", (r.Active+len(c.all)-1)/len(c.all)); err != nil {
		return err
	}
	every := max(5*time.Millisecond, time.Duration(r.Active)*time.Second/failoverRate)
	if _, err := askAll[bool](ctx, stay, "Pace", func(i int) any {
		return PaceArgs{First: i, Step: len(stay.all), Groups: r.Active, Every: every, Load: r.load}
	}); err != nil {
		return err
	}
	if err := sleep(ctx, every+2*time.Second); err != nil {
		return err
	}
	if _, err := stay.lap(ctx); err != nil {
		return err
	}
	c.say("killing %s", victim.name)
	c.kill(victim)
	var lap Lap
	err := sleep(ctx, 6*time.Second)
	if err == nil {
		lap, err = stay.lap(ctx)
	}
	var ofLed []float64
	for i := range r.Active {
		gap := lap.Gaps[groupName(i)].Seconds()
		if r.GapMax = max(r.GapMax, gap); i*(len(c.all)+1) < r.Active {
			ofLed = append(ofLed, gap)
		}
	}
	r.GapP50, _ = middleAndMax(ofLed)
	return err
}

// Lead makes this node the leader of the first groups.
func (c *child) Lead(groups int, _ *bool) error {
	return forEach(groups, func(i int) error {
		ctx, cancel := context.WithTimeout(c.ctx, useLimit)
		defer cancel()
		for {
			if err := c.node.TransferLeader(ctx, groupName(i), c.node.Name()); err == nil || sleep(ctx, 100*time.Millisecond) != nil {
				return err
			}
		}
	})
}

// notePeaks asks the processes how much memory they have used at most, and fails if that is too much.
func (r *coldResult) notePeaks(ctx context.Context, c *children, collect bool) ([]Usage, error) {
	used, err := askAll[Usage](ctx, c, "Peak", func(int) any { return collect })
	for i, u := range used {
		if r.Peak[i] = max(r.Peak[i], u.Peak>>20); r.Peak[i] > r.ProcessMB && err == nil {
			err = fmt.Errorf("process %s has used %d MB, and would have been killed: see --memory", c.all[i].name, r.Peak[i])
		}
	}
	return used, err
}

// Peak returns what the process has used.
func (c *child) Peak(collect bool, used *Usage) error {
	*used = usageNow(collect)
	used.Peak = c.peak.Load()
	return nil
}

func (r coldResult) print(w io.Writer) error {
	rows := append([]row{{"first calls a second", fmt.Sprintf("%12.0f", r.BegunPerS)}}, r.rows("commands", "latency")...)
	if r.Baseline > 0 {
		rows = append(rows, row{"rate, of that with 48 groups", fmt.Sprintf("%12.3f of %.0f", r.OpsPerS/r.Baseline, r.Baseline)})
	}
	title := fmt.Sprintf("cold: %d objects of %d bytes with a timer, %d processes of %d MB × %d clients, %.4gs", r.Groups, r.State, r.Processes, r.ProcessMB, r.Clients, r.DurationS)
	return printResult(w, r.JSON, r, title, append(rows,
		row{"live heap of each process", fmt.Sprintf("%12v MB", fmt.Sprint(r.Heap))},
		row{"peak memory, without mapped files", fmt.Sprintf("%12v MB", fmt.Sprint(r.Peak))},
		row{"a closed node serves after", fmt.Sprintf("%12.2f s", r.RestartS)},
		row{"a killed node serves after", fmt.Sprintf("%12.2f s", r.RecoverS)},
		row{"kill: gap of half that it led", fmt.Sprintf("%12.3f s", r.GapP50)},
		row{"kill: longest gap of all in use", fmt.Sprintf("%12.3f s, of %d groups", r.GapMax, r.Active)},
	))
}
