package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// A BackgroundBuild chooses types that do background work, which a process then has instead of the usual ones.
// The zero value has none of them.
type BackgroundBuild struct {
	Work     bool // those of the command effects
	Journals bool // those of the command backfill
	Exports  bool // likewise, with the consumer
	Users    bool // that of the command users

	Continuous ContinuousBuild // that of the command continuous
}

func (b BackgroundBuild) types() []group.Type {
	switch {
	case b.Continuous.Dir != "":
		return []group.Type{subscribersType, archivesType}
	case b.Users:
		return []group.Type{usersType}
	case b.Work:
		return []group.Type{jobsType, feedsType}
	case b.Exports:
		group.Consume(journalEntries, "export", exportJournal)
		fallthrough
	case b.Journals:
		return []group.Type{journalsType, turnstilesType}
	}
	return nil
}

// A journal is written once and then left alone. Turnstiles take the calls meanwhile.
var (
	journalsType = group.DefineObject("journal", func() *int { return new(int) }).
			OnDemand(group.OnDemand{MaxGroups: catalog.MaxGroups})
	journalEntries = group.Stream[string](journalsType, "entries")
	writeJournal   = group.Command0WithMeta(journalsType, "write", func(m group.Meta, _ *int) (group.Position, error) {
		return journalEntries.In(m).Append("opened")
	})
	turnstilesType = group.DefineObject("turnstile", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	turn           = group.Command0(turnstilesType, "turn", func(n *int) (int, error) {
		*n++
		return *n, nil
	})
)

const turnstiles = 100

// backfilling is what a child keeps between the calls of backfill.
var backfilling struct {
	mu       sync.Mutex
	exported []int // the journals since the last call of Exported

	drive   *drive
	callers sync.WaitGroup
	calls   atomic.Int64
}

func exportJournal(_ context.Context, _ group.Caller, name string, _ []group.Item[string]) error {
	number, err := strconv.Atoi(strings.TrimPrefix(name, "journal/"))
	backfilling.mu.Lock()
	defer backfilling.mu.Unlock()
	backfilling.exported = append(backfilling.exported, number)
	return err
}

// backfillResult is what backfill prints.
type backfillResult struct {
	Name string `json:"name"`
	options
	Clients int `json:"clients_per_process"`
	// Early objects were exported before the last node had started, and do not count for the rate.
	Early       int     `json:"early"`
	Seconds     float64 `json:"seconds"` // from then until the consumer had the items of all objects
	ObjectsPerS float64 `json:"objects_per_s"`
	CallsPerS   float64 `json:"calls_per_s"`
	BasePerS    float64 `json:"calls_base_per_s"` // the mean of the next two, since a machine's speed drifts
	BeforePerS  float64 `json:"calls_before_per_s"`
	AfterPerS   float64 `json:"calls_after_per_s"`
	Ratio       float64 `json:"calls_ratio"`
	CPUSeconds  float64 `json:"cpu_seconds"` // of all processes meanwhile, including the calls
	Errors      int64   `json:"errors"`
}

// backfill is one run of the command.
type backfill struct {
	backfillResult
	Measured
	settle time.Duration
	nodes  *children
}

func newBackfillCommand() *cobra.Command {
	b := backfill{backfillResult: backfillResult{Name: "raftfleet"}}
	c := &cobra.Command{
		Use: "backfill", Short: "Measure how fast a new consumer reaches unloaded objects", Args: cobra.NoArgs,
		Long: "Gives each object one item, lets it leave the memory, and then deploys a consumer.\n" +
			"Callers write to 100 other objects meanwhile. Their base rate is the mean of\n" +
			"that after a deploy without the consumer, and that after it has reached all objects.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := errors.Join(b.options.validate(3), b.Measured.validate()); err != nil {
				return err
			}
			if b.Clients < 0 || b.Clients > 4096 || b.settle < 0 || b.settle > time.Hour {
				return errors.New("give 0 to 4096 for --clients, and 0 to 1h for --settle")
			}
			if err := b.run(cmd); err != nil {
				return err
			}
			title := fmt.Sprintf("backfill: %d objects in %d processes", b.Groups, b.Processes)
			return printResult(cmd.OutOrStdout(), b.JSON, b.backfillResult, title, []row{
				{"objects reached a second", fmt.Sprintf("%12.0f", b.ObjectsPerS)},
				{"all reached after", fmt.Sprintf("%12.1f s", b.Seconds)},
				{"reached during the deploy", fmt.Sprintf("%12d", b.Early)},
				{"calls a second meanwhile", fmt.Sprintf("%12.0f, %.2f of %.0f", b.CallsPerS, b.Ratio, b.BasePerS)},
				{"before and afterward", fmt.Sprintf("%12.0f, %.0f", b.BeforePerS, b.AfterPerS)},
				{"CPU time meanwhile", fmt.Sprintf("%12.1f s", b.CPUSeconds)},
				{"errors", fmt.Sprintf("%12d", b.Errors)},
			})
		},
	}
	b.options.flags(c, 100_000)
	b.Measured.flags(c.Flags())
	c.Flags().IntVar(&b.Clients, "clients", 64, "callers in each process")
	c.Flags().DurationVar(&b.settle, "settle", 90*time.Second, "time in which the objects leave the memory")
	return c
}

func (b *backfill) run(cmd *cobra.Command) (err error) {
	ctx, cancel := b.bounded(cmd.Context(), b.settle+2*(b.Warmup+b.Duration)+time.Duration(b.Groups)*10*time.Millisecond)
	defer cancel()
	b.background = BackgroundBuild{Journals: true}
	if b.nodes, err = startChildren(ctx, &b.options, cmd.ErrOrStderr()); err != nil {
		return err
	}
	defer b.nodes.stop()
	if _, err := ask[bool](ctx, b.nodes.first(), "WriteJournals", b.Groups); err != nil {
		return err
	}
	b.nodes.say("%d objects have an item", b.Groups)
	if err := sleep(ctx, b.settle); err != nil {
		return err
	}
	if err := b.deploy(ctx); err != nil {
		return err
	}
	if b.BeforePerS, err = b.baseRate(ctx); err != nil {
		return err
	}
	b.nodes.background.Exports = true
	if err := b.deploy(ctx); err != nil {
		return err
	}
	before, err := askAll[Usage](ctx, b.nodes, "Begin", func(i int) any { return b.Measured.in(i).Profiles })
	if err != nil {
		return err
	}
	if b.CallsPerS, err = b.callsWhile(ctx, func() error { return b.awaitExports(ctx) }); err != nil {
		return err
	}
	after, err := askAll[Usage](ctx, b.nodes, "End", func(int) any { return true })
	if err != nil {
		return err
	}
	for i := range after {
		b.CPUSeconds += (after[i].CPU - before[i].CPU).Seconds()
	}
	b.AfterPerS, err = b.baseRate(ctx)
	b.BasePerS = (b.BeforePerS + b.AfterPerS) / 2
	b.Ratio = b.CallsPerS / max(b.BasePerS, 1)
	return err
}

// baseRate returns the calls a second while nothing else goes on.
func (b *backfill) baseRate(ctx context.Context) (float64, error) {
	if err := sleep(ctx, b.Warmup); err != nil {
		return 0, err
	}
	return b.callsWhile(ctx, func() error { return sleep(ctx, b.Duration) })
}

// deploy restarts one node after another, and then starts the callers.
func (b *backfill) deploy(ctx context.Context) error {
	c := b.nodes
	if _, err := askAll[bool](ctx, c, "Turn", func(int) any { return 0 }); err != nil {
		return err
	}
	for _, p := range slices.Clone(c.all) {
		if _, err := ask[bool](ctx, p, "Close", true); err != nil {
			return err
		}
		c.kill(p)
		if _, err := c.launch(ctx, p.name, p.dir, c.addresses()); err != nil {
			return err
		}
	}
	_, err := askAll[bool](ctx, c, "Turn", func(int) any { return b.Clients })
	return err
}

// callsWhile returns the calls a second that succeed until f returns.
func (b *backfill) callsWhile(ctx context.Context, f func() error) (float64, error) {
	perS, failed, err := b.nodes.countCalls(ctx, "Turned", f)
	b.Errors += failed
	return perS, err
}

// countCalls compares the Turns that a method returns before and after f.
func (c *children) countCalls(
	ctx context.Context, method string, f func() error,
) (perS float64, failed int64, err error) {
	turned := func() ([]Turns, error) { return askAll[Turns](ctx, c, method, func(int) any { return true }) }
	before, err := turned()
	if err != nil {
		return 0, 0, err
	}
	began := time.Now()
	if err := f(); err != nil {
		return 0, 0, err
	}
	after, err := turned()
	var calls int64
	for i := range after {
		calls += after[i].Calls - before[i].Calls
		failed += after[i].Errors - before[i].Errors
	}
	return float64(calls) / time.Since(began).Seconds(), failed, err
}

// awaitExports returns when the consumer has got the item of each object.
func (b *backfill) awaitExports(ctx context.Context) error {
	began, reached := time.Now(), make(map[int]bool)
	for round := 0; len(reached) < b.Groups; round++ {
		exported, err := askAll[[]int](ctx, b.nodes, "Exported", func(int) any { return true })
		if err != nil {
			return fmt.Errorf("%d of %d objects are reached: %w", len(reached), b.Groups, err)
		}
		for _, number := range slices.Concat(exported...) {
			reached[number] = true
		}
		b.Seconds = time.Since(began).Seconds()
		if round == 0 {
			b.Early = len(reached)
		} else if round%50 == 0 {
			b.nodes.say("%d objects are reached after %.0f s", len(reached), b.Seconds)
		}
		_ = sleep(ctx, 100*time.Millisecond) // the next round reports the end of ctx
	}
	b.ObjectsPerS = float64(b.Groups-b.Early) / b.Seconds
	return nil
}

// WriteJournals creates so many journals, and the turnstiles.
func (c *child) WriteJournals(count int, _ *bool) error {
	return forEach(turnstiles+count, func(i int) error {
		if i < turnstiles {
			return onlyError(turn.Call(c.ctx, c.node, turnstileName(i)))
		}
		return onlyError(writeJournal.Call(c.ctx, c.node, "journal/"+strconv.Itoa(i-turnstiles)))
	})
}

func turnstileName(i int) string { return "turnstile/" + strconv.Itoa(i) }

// Turn replaces the callers of the turnstiles by so many new ones.
func (c *child) Turn(clients int, _ *bool) error {
	b := &backfilling
	if b.drive != nil {
		b.drive.stop.Store(true)
		b.callers.Wait()
	}
	b.drive = &drive{groups: turnstiles, name: turnstileName, load: load{Clients: clients, Target: "random"}}
	b.drive.call = func(ctx context.Context, name string) error {
		_, err := turn.Call(ctx, c.node, name)
		if err == nil {
			b.calls.Add(1)
		}
		return err
	}
	b.drive.start(&b.callers)
	return nil
}

// Turns counts the calls that have succeeded, and those that have failed.
type Turns struct{ Calls, Errors int64 }

// Turned returns the calls so far.
func (c *child) Turned(_ bool, t *Turns) error {
	*t = Turns{backfilling.calls.Load(), backfilling.drive.errors.Load()}
	return nil
}

// Exported returns the numbers of the journals that the consumer has got since the last call.
func (c *child) Exported(_ bool, numbers *[]int) error {
	backfilling.mu.Lock()
	defer backfilling.mu.Unlock()
	*numbers, backfilling.exported = backfilling.exported, nil
	return nil
}
