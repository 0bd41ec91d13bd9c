package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/client"
)

// usersResult is what users prints.
type usersResult struct {
	Users    int                   `json:"users"`
	Loads    map[string]*usersRate `json:"loads"`
	Memory   []int64               `json:"anon_mb"`      // of each node after the loads, without mapped files
	Peak     []int64               `json:"peak_anon_mb"` // the most of that until then
	Disk     int64                 `json:"disk_mb"`      // of all nodes
	Kill     *usersKill            `json:"kill,omitempty"`
	Verified int                   `json:"verified"` // users
}

// usersRate is the result of one load.
type usersRate struct {
	rowsRate
	Errors   int64   `json:"errors"` // including calls that a node has refused because of overload
	Postgres float64 `json:"postgres_ops_per_s,omitempty"`
	Ratio    float64 `json:"ratio,omitempty"` // above 1 if raftfleet is faster
}

// usersKill is the result of killing a node under the mix.
type usersKill struct {
	Ready   float64 `json:"ready_s"`      // from the start of the new process
	Peak    int64   `json:"peak_anon_mb"` // of that process
	Slowest float64 `json:"slowest_ms"`   // of all calls
	Errors  int64   `json:"errors"`
}

// usersBench is one run of the command.
type usersBench struct {
	options
	Measured
	result         usersResult
	bytesPerUser   int64
	clients, warm  int
	loads          []string
	kill, postgres bool
	down           time.Duration

	nodes *children
	calls userCalls
}

const usersHelp = `Signs up users, each of which is an object with 300 bytes of state, a unique email address and a
table of events. Callers in this process then call random users through package client. The loads are:

  read      a query by name
  login     a lookup by email address
  update    a command that increments a counter
  keyed     an update with an idempotency key
  timer     an update that moves a timer
  row       an update that inserts an event
  effect    an update that starts an effect, which records its result
  transfer  a transaction of two users
  mix       half reads and logins, and some of each of the others

The run fails if one of 3,000 sampled users differs from the calls that were acknowledged. Profiles are
written for each load, with its name after that of the file.`

func newUsersCommand() *cobra.Command {
	b := &usersBench{options: options{Processes: 3, admin: true, background: BackgroundBuild{Users: true}}}
	c := &cobra.Command{
		Use: "users", Short: "Measure a service with one small object for each user", Long: usersHelp,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := b.check(); err != nil {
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
	b.Measured.flags(f)
	f.IntVar(&b.Groups, "users", 100_000, "number of users")
	f.Int64Var(&b.bytesPerUser, "memory", 268,
		"a node's MemberMemory in bytes for each user, or 0 for its default; 268 is 256 MiB for a million users")
	f.IntVar(&b.clients, "clients", 96, "number of callers")
	f.IntVar(&b.warm, "warm", 2, "updates for each user before the loads, so that deferred work is measured too")
	f.StringSliceVar(&b.loads, "loads",
		[]string{"read", "login", "update", "keyed", "timer", "row", "effect", "transfer", "mix"},
		"what to measure after the sign-ups, in this order")
	f.BoolVar(&b.kill, "kill", false, "then kill a node under the mix, and measure how soon it is ready after its start")
	f.DurationVar(&b.down, "down", 2*time.Second, "how long the killed node is down")
	f.BoolVar(&b.postgres, "postgres", false, "then run the same loads on a replicated PostgreSQL")
	return c
}

func (b *usersBench) check() error {
	unknown := func(load string) bool { return load != "mix" && userMix[load] == 0 }
	switch {
	case b.Groups < 2 || b.Groups > 9_000_000:
		return fmt.Errorf("--users %d: give 2 to 9000000", b.Groups)
	case b.bytesPerUser < 0 || b.bytesPerUser > 1<<20:
		return fmt.Errorf("--memory %d: give 0 to 1048576", b.bytesPerUser)
	case b.clients < 1 || b.clients > 1024 || (b.postgres && b.clients > 96):
		return fmt.Errorf("--clients %d: give 1 to 1024, and at most 96 with --postgres", b.clients)
	case b.warm < 0 || b.warm > 100:
		return fmt.Errorf("--warm %d: give 0 to 100", b.warm)
	case b.down < 0 || b.down > time.Hour:
		return fmt.Errorf("--down %s: give 0 to 1h", b.down)
	case slices.ContainsFunc(b.loads, unknown):
		return errors.New("give read, login, update, keyed, timer, row, effect, transfer or mix for --loads")
	}
	return errors.Join(b.options.validate(3), b.Measured.validate())
}

func (b *usersBench) run(ctx context.Context, progress io.Writer) error {
	loads := time.Duration(len(b.loads)+1) * (b.Warmup + b.Duration + 10*time.Second)
	filling := time.Duration(b.Groups) * time.Duration(5+b.warm) * 2 * time.Millisecond
	ctx, cancel := b.bounded(ctx, 2*loads+filling+b.down)
	defer cancel()
	var pg *postgres
	if b.postgres { // a run must not take minutes to find out that PostgreSQL is missing
		var err error
		if pg, err = newPostgres("", b.Dir); err != nil {
			return err
		}
		defer pg.stop()
	}
	b.result = usersResult{Users: b.Groups, Loads: map[string]*usersRate{}}
	if err := b.measureFleet(ctx, progress); err != nil || pg == nil {
		return err
	}
	return b.measurePostgres(ctx, pg, progress)
}

func (b *usersBench) measureFleet(ctx context.Context, progress io.Writer) (err error) {
	b.memory = Memory{MemberBytes: b.bytesPerUser * int64(b.Groups), WatchPeak: true}
	if b.nodes, err = startChildren(ctx, &b.options, progress); err != nil {
		return err
	}
	defer b.nodes.stop()
	admins, err := askAll[string](ctx, b.nodes, "AdminAddr", func(int) any { return true })
	if err != nil {
		return err
	}
	remote, err := client.New(client.Config{Addresses: admins, Direct: true})
	if err != nil {
		return err
	}
	defer remote.Close()
	b.calls = userCalls{remote: remote, models: make([]userModel, b.Groups)}
	if err := b.signUp(ctx); err != nil {
		return fmt.Errorf("signup: %w", err)
	}
	update := b.calls.of("update")
	if _, err := b.repeat(ctx, b.warm*b.Groups, func(int) error { return update(ctx, "") }); err != nil {
		return fmt.Errorf("--warm: %w", err)
	}
	for _, name := range b.loads {
		m := Measured{b.Warmup, b.Duration, b.Measured.Profiles.also(name)}
		rate, own, err := b.nodes.measureFromHere(ctx, b.callers(b.calls.of(name)), m)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		b.note(name, rate, own)
	}
	if err := b.noteMemory(ctx); err != nil {
		return err
	}
	if b.kill {
		if err := b.killNode(ctx); err != nil {
			return err
		}
	}
	b.result.Verified, err = b.calls.verify(ctx)
	return err
}

// callers returns callers that repeat a call, which chooses its user by itself.
func (b *usersBench) callers(call func(context.Context, string) error) *drive {
	return &drive{call: call, groups: 1, name: func(int) string { return "" }, load: load{Clients: b.clients}}
}

// repeat has the callers make a number of calls, and retry those that fail. The report counts the failed attempts.
func (b *usersBench) repeat(ctx context.Context, times int, call func(i int) error) (Report, error) {
	var attempts outcomes
	before := usageNow(false)
	latencies, err := CreateArgs{Clients: b.clients, Step: 1, Groups: times}.callEach(func(i int) error {
		attempt := attempts.of(func(context.Context, string) error { return call(i) })
		return retry(ctx, func() error { return attempt(ctx, "") })
	})
	after := usageNow(false)
	own := Report{Seconds: after.At.Sub(before.At).Seconds(), CPUSeconds: (after.CPU - before.CPU).Seconds()}
	own.Latencies = latencies
	attempts.report(&own)
	return own, err
}

func (b *usersBench) signUp(ctx context.Context) error {
	// The fleet first creates the shards of the index.
	if err := retry(ctx, func() error {
		_, _, err := usersByEmail.Get(ctx, b.calls.remote, userEmail(0))
		return err
	}); err != nil {
		return err
	}
	before, err := askAll[Usage](ctx, b.nodes, "Begin", func(i int) any { return b.in(i).Profiles.also("signup") })
	if err != nil {
		return err
	}
	own, err := b.repeat(ctx, b.Groups, func(id int) error {
		return onlyError(userSignUp.Call(ctx, b.calls.remote, userName(id), userEmail(id)))
	})
	if err != nil {
		return err
	}
	after, err := askAll[Usage](ctx, b.nodes, "End", func(int) any { return true })
	if err != nil {
		return err
	}
	var nodes []Report
	for i, used := range after {
		nodes = append(nodes, Report{CPUSeconds: (used.CPU - before[i].CPU).Seconds(), Usage: used})
	}
	b.note("signup", rateOf(b.clients, own, nodes), own)
	return nil
}

func (b *usersBench) note(load string, rate rowsRate, own Report) {
	b.result.Loads[load] = &usersRate{rowsRate: rate, Errors: own.Errors + own.Refused}
	b.nodes.say("%s: %.0f a second", load, rate.OpsPerS)
	if own.Errors > 0 {
		b.nodes.say("%s: %d calls have failed, the first with: %s", load, own.Errors, own.FirstError)
	}
}

func (b *usersBench) noteMemory(ctx context.Context) error {
	all, err := askAll[Usage](ctx, b.nodes, "Peak", func(int) any { return false })
	for _, used := range all {
		now := used.RSS - used.Mapped
		b.result.Memory = append(b.result.Memory, now>>20)
		b.result.Peak = append(b.result.Peak, max(now, used.Peak)>>20)
	}
	b.result.Disk = diskUse(b.nodes.dir) >> 20
	return err
}

// killNode kills a node and starts it again, while the callers run the mix.
func (b *usersBench) killNode(ctx context.Context) error {
	var calls outcomes
	var running sync.WaitGroup
	d := b.callers(calls.of(b.calls.of("mix")))
	d.start(&running)
	kill, err := b.restartKilled(ctx)
	d.stop.Store(true)
	if err != nil {
		return err
	}
	running.Wait()
	kill.Slowest, kill.Errors = calls.slowest.Seconds()*1000, calls.failures
	if calls.first != nil {
		b.nodes.say("kill: %d calls have failed, the first with: %v", calls.failures, calls.first)
	}
	b.result.Kill = &kill
	return nil
}

func (b *usersBench) restartKilled(ctx context.Context) (kill usersKill, err error) {
	if err := sleep(ctx, b.Warmup); err != nil {
		return kill, err
	}
	p := b.nodes.first()
	b.nodes.say("killing %s", p.name)
	b.nodes.kill(p)
	if err := sleep(ctx, b.down); err != nil {
		return kill, err
	}
	began := time.Now()
	if p, err = b.nodes.launch(ctx, p.name, p.dir, b.nodes.addresses()); err != nil {
		return kill, err
	}
	if _, err := ask[bool](ctx, p, "AwaitReady", true); err != nil {
		return kill, err
	}
	kill.Ready = time.Since(began).Seconds()
	used, err := ask[Usage](ctx, p, "Peak", false)
	kill.Peak = max(used.RSS-used.Mapped, used.Peak) >> 20
	return kill, err
}

// AwaitReady waits until the node would pass its readiness probe.
func (c *child) AwaitReady(_ bool, _ *bool) error {
	for c.node.Ready() != nil {
		if err := sleep(c.ctx, 10*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

func (b *usersBench) print(w io.Writer) error {
	r := b.result
	header := fmt.Sprintf("%9s %11s %11s %11s %7s", "a second", "CPU each", "p50", "p99", "errors")
	if b.postgres {
		header += fmt.Sprintf(" %11s %6s", "PostgreSQL", "ratio")
	}
	rows := []row{{"", header}}
	for _, name := range slices.Concat([]string{"signup"}, b.loads) {
		l := r.Loads[name]
		line := fmt.Sprintf("%9.0f %8.0f µs %8.1f ms %8.1f ms %7d", l.OpsPerS, l.CPU, l.P50, l.P99, l.Errors)
		if b.postgres {
			line += fmt.Sprintf(" %11.0f %6.2f", l.Postgres, l.Ratio)
		}
		rows = append(rows, row{name, line})
	}
	rows = append(rows,
		row{"memory of each node", fmt.Sprintf("%v MB, at most %v MB, without mapped files", r.Memory, r.Peak)},
		row{"disk, all nodes", fmt.Sprintf("%9d MB", r.Disk)})
	if k := r.Kill; k != nil {
		rows = append(rows,
			row{"a killed node is ready after", fmt.Sprintf("%9.2f s, with at most %d MB", k.Ready, k.Peak)},
			row{"slowest call meanwhile", fmt.Sprintf("%9.0f ms, %d errors", k.Slowest, k.Errors)})
	}
	rows = append(rows, row{"users verified", fmt.Sprintf("%9d", r.Verified)})
	return printResult(w, b.JSON, r, fmt.Sprintf("users: %d users, 3 processes, %d callers", r.Users, b.clients), rows)
}
