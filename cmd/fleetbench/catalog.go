package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftfleet/raftfleet/fleet/view"
)

// catalogRun takes a large fleet through the work of its operators. Its exported fields are the result.
type catalogRun struct {
	options
	Seconds map[string]float64 `json:"seconds"` // of each step
	// The live heap of the last process, which has no copy of the table if there are more than nine.
	HeapUsed int64 `json:"heap_with_used_mb"`
	HeapAll  int64 `json:"heap_with_all_mb"`
	VoterRSS int64 `json:"voter_rss_anon_mb"` // the most that a voter had after a step
	fleet    *children
	rest     time.Duration
	failures bool
	backup   string
	leader   *process // that was killed
	lost     string
}

func newCatalogCommand() *cobra.Command {
	r := &catalogRun{options: options{admin: true}, Seconds: make(map[string]float64)}
	c := &cobra.Command{
		Use: "catalog", Short: "Measure the operation of a fleet with very many groups or nodes", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := r.validate(6); err != nil {
				return err
			}
			ctx, cancel := r.bounded(cmd.Context(), 10*time.Minute+2*r.rest)
			defer cancel()
			rows, err := r.measure(ctx, cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			title := fmt.Sprintf("catalog: %d groups, %d of them used, %d processes", r.Groups, r.Used, r.Processes)
			return printResult(cmd.OutOrStdout(), r.JSON, r, title, rows)
		},
	}
	r.Processes = 12
	r.flags(c, 10_000)
	r.usedFlag(c)
	r.Profiles.flags(c.Flags())
	c.Flags().DurationVar(&r.rest, "rest", time.Minute, "how long the fleet is idle before a heap is measured")
	c.Flags().BoolVar(&r.failures, "failures", true, "kill and replace nodes before the backup")
	return c
}

func (r *catalogRun) measure(ctx context.Context, progress io.Writer) (rows []row, err error) {
	dir, err := os.MkdirTemp(r.Dir, "fleetbench-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	r.backup = filepath.Join(dir, "backup")
	r.fleet, err = startChildren(ctx, &r.options, progress)
	if err != nil {
		return nil, err
	}
	defer func() { r.fleet.stop() }()
	for _, step := range r.steps() {
		took, err := r.take(ctx, step.name, step.do)
		if err != nil {
			return nil, err
		}
		if step.name != "" {
			r.Seconds[step.name], rows = took, append(rows, row{step.name, fmt.Sprintf("%9.2f s", took)})
			r.fleet.say("%s: %.2f s; a voter has had up to %d MB", step.name, took, r.VoterRSS)
		}
	}
	return append(rows, row{"RssAnon of a voter", fmt.Sprintf("%9d MB", r.VoterRSS)},
		row{"last heap, with the used groups", fmt.Sprintf("%9d MB", r.HeapUsed)},
		row{"last heap, with all groups", fmt.Sprintf("%9d MB", r.HeapAll)}), nil
}

// A catalogStep is reported unless its name is empty.
type catalogStep struct {
	name string
	do   func(context.Context) error
}

func (r *catalogRun) steps() []catalogStep {
	steps := []catalogStep{
		{"use", r.use}, {"", r.weigh(&r.HeapUsed)}, {"add", r.add}, {"", r.weigh(&r.HeapAll)},
		{"status", r.get("status")}, {"doctor", r.get("status", "balance")},
		{"console", r.get("status", "top?by=load&limit=10", "balance", "balance/moves?limit=5", "history?limit=12")},
	}
	if r.failures {
		steps = append(steps, []catalogStep{
			{"failover", r.killLeader}, {"restart", r.restartLeader},
			{"new_voter", r.replaceVoter}, {"repair", r.awaitRepair}, {"", r.verify},
		}...)
	}
	return append(steps, []catalogStep{
		{"backup", r.withFile("BackUpFile")}, {"", r.renew}, {"restore", r.withFile("RestoreFile")}, {"verify", r.verify},
	}...)
}

// take runs a step, and returns its seconds.
func (r *catalogRun) take(ctx context.Context, name string, do func(context.Context) error) (float64, error) {
	profiled := r.fleet.first()
	if _, err := ask[Usage](ctx, profiled, "Begin", r.Profiles.also(name)); err != nil {
		return 0, err
	}
	began := time.Now()
	if err := do(ctx); err != nil {
		return 0, err
	}
	took := time.Since(began).Seconds()
	s, err := r.await(ctx, func(view.Status) bool { return true })
	for _, p := range r.fleet.all {
		method := "Usage"
		if p == profiled {
			method = "End"
		}
		used, failed := ask[Usage](ctx, p, method, false)
		err = errors.Join(err, failed)
		if slices.Contains(s.Catalog.Voters, p.name) {
			r.VoterRSS = max(r.VoterRSS, (used.RSS-used.Mapped)>>20)
		}
	}
	return took, err
}

func (r *catalogRun) last() *process { return r.fleet.all[len(r.fleet.all)-1] }

// await returns the first status in which the catalog has a leader and a condition holds.
func (r *catalogRun) await(ctx context.Context, holds func(view.Status) bool) (view.Status, error) {
	for {
		began := time.Now()
		s, err := ask[view.Status](ctx, r.last(), "FleetStatus", false)
		if err == nil && s.Catalog.Leader != "" && holds(s) {
			return s, nil
		}
		if ended := sleep(ctx, min(200*time.Millisecond+10*time.Since(began), 3*time.Second)); ended != nil {
			return s, errors.Join(ended, err)
		}
	}
}

func (r *catalogRun) use(ctx context.Context) error {
	_, err := askAll[[]int64](ctx, r.fleet, "Create", func(i int) any {
		return CreateArgs{Clients: 64, First: i, Step: r.Processes, Groups: r.Used}
	})
	return err
}

func (r *catalogRun) add(ctx context.Context) error {
	_, err := ask[int](ctx, r.last(), "AddVisitors", r.Groups)
	return err
}

func (r *catalogRun) weigh(heap *int64) func(context.Context) error {
	return func(ctx context.Context) error {
		if err := sleep(ctx, r.rest); err != nil {
			return err
		}
		used, err := ask[Usage](ctx, r.last(), "Peak", true)
		*heap = used.Heap >> 20
		r.fleet.say("the heap of %s has %d MB", r.last().name, *heap)
		return err
	}
}

// get returns a step that sends requests to the admin API, all at once.
func (r *catalogRun) get(paths ...string) func(context.Context) error {
	return func(ctx context.Context) error {
		address, err := ask[string](ctx, r.last(), "AdminAddr", false)
		if err != nil {
			return err
		}
		return forEach(len(paths), func(i int) error {
			response, err := (&http.Client{Timeout: time.Minute}).Get("http://" + address + "/v1/" + paths[i])
			if err != nil {
				return err
			}
			defer response.Body.Close()
			body, err := io.ReadAll(response.Body)
			if response.StatusCode != http.StatusOK {
				return fmt.Errorf("get %s: %s: %s", paths[i], response.Status, body)
			}
			return err
		})
	}
}

// kill ends the first process that the status selects.
func (r *catalogRun) kill(ctx context.Context, selects func(view.Catalog, string) bool) (victim *process, err error) {
	_, err = r.await(ctx, func(s view.Status) bool {
		at := slices.IndexFunc(r.fleet.all, func(p *process) bool { return selects(s.Catalog, p.name) })
		if at >= 0 {
			victim = r.fleet.all[at]
			r.fleet.kill(victim)
		}
		return at >= 0
	})
	return victim, err
}

func (r *catalogRun) killLeader(ctx context.Context) (err error) {
	r.leader, err = r.kill(ctx, func(c view.Catalog, name string) bool { return c.Leader == name })
	if err == nil {
		_, err = ask[bool](ctx, r.last(), "CheckVisits", Visits{r.Used, []int{r.Groups}}) // an absent name
	}
	return err
}

func (r *catalogRun) restartLeader(ctx context.Context) error {
	p, err := r.fleet.launch(ctx, r.leader.name, r.leader.dir, r.fleet.addresses())
	if err == nil {
		_, err = ask[bool](ctx, p, "CheckVisits", Visits{r.Used, []int{0, r.Groups}})
	}
	return err
}

func (r *catalogRun) replaceVoter(ctx context.Context) error {
	victim, err := r.kill(ctx, func(c view.Catalog, name string) bool {
		return c.Leader != name && slices.Contains(c.Voters, name)
	})
	if err != nil {
		return err
	}
	r.lost = victim.name
	_, err = r.await(ctx, func(s view.Status) bool {
		_, _ = ask[bool](ctx, r.last(), "GiveUp", r.lost) // refused until gossip misses the node
		return len(s.Catalog.Voters) == 5 && !slices.Contains(s.Catalog.Voters, r.lost)
	})
	return err
}

func (r *catalogRun) awaitRepair(ctx context.Context) error {
	_, err := r.await(ctx, func(s view.Status) bool {
		return !slices.ContainsFunc(s.Nodes, func(n view.Node) bool { return n.Name == r.lost })
	})
	return err
}

// verify checks the number of groups, and the states of about 2,000 of them.
func (r *catalogRun) verify(ctx context.Context) error {
	var sample []int
	for i := range 1000 {
		sample = append(sample, int(float64(i)/1000*float64(r.Used)), int(float64(i)/1000*float64(r.Groups)))
	}
	if _, err := ask[bool](ctx, r.last(), "CheckVisits", Visits{r.Used, sample}); err != nil {
		return err
	}
	s, err := r.await(ctx, func(view.Status) bool { return true })
	if err == nil && s.Groups != r.Groups {
		return fmt.Errorf("the fleet has %d groups instead of %d", s.Groups, r.Groups)
	}
	return err
}

func (r *catalogRun) withFile(method string) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := ask[bool](ctx, r.fleet.first(), method, r.backup)
		return err
	}
}

// renew replaces the fleet by an empty one.
func (r *catalogRun) renew(ctx context.Context) error {
	r.fleet.stop()
	next, err := startChildren(ctx, &r.options, r.fleet.progress)
	if err == nil {
		r.fleet = next
	}
	return err
}
