package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"
)

// largeBench is one run of the command, and its result. Times are in seconds.
type largeBench struct {
	options
	MB         int64   `json:"mb"`
	Fill       float64 `json:"fill_s"`
	StartEmpty float64 `json:"start_empty_s"` // the longest, until the member answers with all that is committed
	Start      float64 `json:"start_s"`
	StartAll   float64 `json:"start_all_s"`
	Move       float64 `json:"move_s"`
	Backup     float64 `json:"backup_s"`
	Restore    float64 `json:"restore_s"`
	PeakMB     int64   `json:"peak_mb"` // without mapped files
	DiskMB     int64   `json:"disk_mb"`
	Commands   int64   `json:"commands"`
	Unanswered int64   `json:"unanswered"`

	rate   int
	bucket Bucket
	fleet  *children

	mu          sync.Mutex
	callable    []*process
	sent, acked []int64 // commands for each row
}

const vaultPoll = 50 * time.Millisecond

func newLargeCommand() *cobra.Command {
	b := largeBench{options: options{Processes: 3, Groups: 1, Used: -1}}
	c := &cobra.Command{
		Use: "large", Short: "Take an object that is larger than memory through failures, a move and a backup", Args: cobra.NoArgs,
		Long: "Fills one table with rows of 1000 bytes. While commands change random rows, it kills each process and then all, and moves a member to a\n" +
			"fourth one. With --s3 it also restores a backup into an empty fleet. It checks each row at each member. It needs five times --mb on disk.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if b.MB < 1 || b.MB > 10_000 || b.rate < 1 || b.rate > 100_000 || b.memory.ProcessMB < 64 || b.memory.ProcessMB > 1<<20 {
				return errors.New("give 1 to 10000 for --mb, 1 to 100000 for --rate, and 64 to 1048576 for --memory")
			}
			if _, err := b.bucket.open(); err != nil && b.bucket.Location != "" {
				return err
			}
			if err := b.validate(3); err != nil {
				return err
			}
			if err := b.run(cmd.Context(), cmd.ErrOrStderr()); err != nil {
				return err
			}
			return b.print(cmd.OutOrStdout())
		},
	}
	b.runFlags(c)
	f := c.Flags()
	f.Int64Var(&b.MB, "mb", 3000, "millions of bytes in the table")
	f.Int64Var(&b.memory.ProcessMB, "memory", 1024, "MiB for each process")
	f.IntVar(&b.rate, "rate", 500, "commands a second")
	f.StringVar(&b.bucket.Location, "s3", "", "s3://BUCKET/PREFIX for the backup, with the endpoint and keys in the environment as for fleetctl")
	return c
}

func (b *largeBench) rows() int64 { return b.MB * 1e6 / vaultRowBytes }

// A largeStep is one part of the run.
type largeStep struct {
	name    string
	seconds *float64 // may be nil
	run     func(context.Context) error
}

func (b *largeBench) run(ctx context.Context, progress io.Writer) (err error) {
	ctx, cancel := b.bounded(ctx, time.Duration(b.MB)*time.Second)
	defer cancel()
	if b.fleet, err = startChildren(ctx, &b.options, progress); err != nil {
		return err
	}
	defer func() { b.fleet.stop() }()
	if _, _, err := b.fleet.addGroups(ctx, &b.options, vaultType); err != nil {
		return err
	}
	if err := b.take(ctx,
		largeStep{"kill each without rows", nil, func(ctx context.Context) error { return b.killEach(ctx, &b.StartEmpty) }},
		largeStep{"fill", &b.Fill, askFirst(b, "FillVault", b.rows())},
	); err != nil {
		return err
	}
	stop := b.command(ctx)
	defer stop()
	if err := b.take(ctx,
		largeStep{"kill each", nil, func(ctx context.Context) error { return b.killEach(ctx, &b.Start) }},
		largeStep{"kill all", &b.StartAll, func(ctx context.Context) error { return b.restart(ctx, slices.Clone(b.fleet.all)...) }},
		largeStep{"move", &b.Move, b.move},
	); err != nil {
		return err
	}
	b.mu.Lock()
	beforeBackup := slices.Clone(b.acked)
	b.mu.Unlock()
	if b.bucket.Name = filepath.Base(b.fleet.dir) + ".backup"; b.bucket.Location != "" {
		defer b.bucket.remove()
		if err := b.take(ctx, largeStep{"back up", &b.Backup, askFirst(b, "BackUp", b.bucket)}); err != nil {
			return err
		}
	}
	stop()
	b.DiskMB = diskUse(b.fleet.first().dir) / 1e6
	if err := b.take(ctx, largeStep{"check", nil, b.check}); err != nil || b.bucket.Location == "" {
		return err
	}
	b.fleet.stop()
	empty, err := startChildren(ctx, &b.options, progress)
	if err != nil {
		return err
	}
	b.fleet, b.acked = empty, beforeBackup
	return b.take(ctx, largeStep{"restore", &b.Restore, askFirst(b, "RestoreFrom", b.bucket)}, largeStep{"check", nil, b.check})
}

func askFirst[T any](b *largeBench, method string, arg T) func(context.Context) error {
	return func(ctx context.Context) error { return onlyError(ask[bool](ctx, b.fleet.first(), method, arg)) }
}

// take runs steps. Each lasts until all members have caught up.
func (b *largeBench) take(ctx context.Context, steps ...largeStep) error {
	for _, s := range steps {
		began := time.Now()
		err := s.run(ctx)
		if err == nil {
			err = b.awaitMembers(ctx, b.fleet.all)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		if b.fleet.say("%s: %.1f s; %d MiB at most", s.name, time.Since(began).Seconds(), b.PeakMB); s.seconds != nil {
			*s.seconds = time.Since(began).Seconds()
		}
	}
	return nil
}

// awaitMembers waits until these processes have the members, and lets the commands go to them.
func (b *largeBench) awaitMembers(ctx context.Context, on []*process) error {
	var names []string
	for _, p := range on {
		names = append(names, p.name)
	}
	b.mu.Lock()
	b.callable = slices.Clone(on)
	b.mu.Unlock()
	for _, p := range on {
		for is, err := ask[bool](ctx, p, "VaultIsOn", names); !is; is, err = ask[bool](ctx, p, "VaultIsOn", names) {
			if err = errors.Join(err, sleep(ctx, vaultPoll)); err != nil {
				return err
			}
		}
	}
	all, err := askAll[Usage](ctx, b.fleet, "Peak", func(int) any { return false })
	for _, used := range all {
		b.PeakMB = max(b.PeakMB, used.Peak>>20)
	}
	return err
}

// command changes random rows until stop is called.
func (b *largeBench) command(ctx context.Context) (stop func()) {
	b.sent, b.acked = make([]int64, b.rows()), make([]int64, b.rows())
	calling, cancel := context.WithCancel(ctx)
	var callers sync.WaitGroup
	count := 1 + b.rate/10
	for range count {
		callers.Go(func() {
			for sleep(calling, rand.N(2*time.Second*time.Duration(count)/time.Duration(b.rate))) == nil {
				b.raise(ctx, rand.N(b.rows()))
			}
		})
	}
	return func() { cancel(); callers.Wait() }
}

func (b *largeBench) raise(ctx context.Context, id int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.callable) == 0 {
		return
	}
	b.sent[id]++
	p := b.callable[rand.N(len(b.callable))]
	b.mu.Unlock()
	_, err := ask[bool](ctx, p, "RaiseVault", id)
	if b.mu.Lock(); err != nil {
		b.Unanswered++
	} else {
		b.acked[id], b.Commands = b.acked[id]+1, b.Commands+1
	}
}

func (b *largeBench) killEach(ctx context.Context, longest *float64) error {
	for range len(b.fleet.all) {
		began := time.Now()
		if err := b.restart(ctx, b.fleet.first()); err != nil { // it becomes the last
			return err
		}
		*longest = max(*longest, time.Since(began).Seconds())
	}
	return nil
}

func (b *largeBench) restart(ctx context.Context, some ...*process) error {
	b.mu.Lock()
	b.callable = slices.DeleteFunc(b.callable, func(p *process) bool { return slices.Contains(some, p) })
	b.mu.Unlock()
	for _, p := range some {
		b.fleet.kill(p)
	}
	began := time.Now()
	var opening sync.WaitGroup
	errs := make([]error, len(some))
	for i, was := range some {
		p, err := b.fleet.spawn(was.name, was.dir)
		if errs[i] = err; err == nil {
			opening.Go(func() {
				p.gossip, errs[i] = ask[string](ctx, p, "Open", OpenArgs{Name: p.name, Dir: p.dir, Gossip: was.gossip, Memory: b.memory})
			})
		}
	}
	if opening.Wait(); errors.Join(errs...) != nil {
		return errors.Join(errs...)
	}
	opened := time.Since(began)
	err := b.awaitMembers(ctx, b.fleet.all)
	b.fleet.say("open after %.1f s, all have caught up after %.1f s", opened.Seconds(), time.Since(began).Seconds())
	return err
}

func (b *largeBench) move(ctx context.Context) error {
	leaving := b.fleet.first()
	_, err := b.fleet.launch(ctx, "n4", filepath.Join(b.fleet.dir, "n4"), b.fleet.addresses())
	if err == nil {
		_, err = ask[bool](ctx, leaving, "Drain", leaving.name)
	}
	if err == nil {
		err = b.awaitMembers(ctx, b.fleet.all[1:])
	}
	b.fleet.kill(leaving)
	return errors.Join(err, os.RemoveAll(leaving.dir))
}

// check compares each row of each member with the commands for it.
func (b *largeBench) check(ctx context.Context) error {
	if err := b.awaitMembers(ctx, b.fleet.all); err != nil {
		return err
	}
	for _, p := range b.fleet.all {
		versions, err := ask[[]int64](ctx, p, "CheckVault", b.rows())
		if err != nil {
			return err
		}
		for id, version := range versions {
			if version < b.acked[id] || version > b.sent[id] {
				return fmt.Errorf("row %d at %s has had %d commands; %d were sent and %d acknowledged", id, p.name, version, b.sent[id], b.acked[id])
			}
		}
	}
	return nil
}

func (b *largeBench) print(w io.Writer) error {
	seconds := func(s float64) string { return fmt.Sprintf("%8.1f s", s) }
	lines := []row{
		{"fill", seconds(b.Fill)}, {"start after kill -9, without rows", seconds(b.StartEmpty)}, {"start after kill -9", seconds(b.Start)},
		{"start of all", seconds(b.StartAll)}, {"move", seconds(b.Move)},
	}
	if b.bucket.Location != "" {
		lines = append(lines, row{"backup", seconds(b.Backup)}, row{"restore", seconds(b.Restore)})
	}
	lines = append(lines, row{"most memory of a process", fmt.Sprintf("%8d MiB", b.PeakMB)}, row{"data folder", fmt.Sprintf("%8d MB", b.DiskMB)},
		row{"commands meanwhile", fmt.Sprintf("%8d, and %d without an answer", b.Commands, b.Unanswered)})
	return printResult(w, b.JSON, b, fmt.Sprintf("raftfleet: an object of %d MB, 3 processes", b.MB), lines)
}
