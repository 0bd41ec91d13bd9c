package model

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/memnet"
)

// A reportRig has three nodes in a bubble, and an object "report" that the first one leads. Its query takes a second for each row.
type reportRig struct {
	*nodes
	t          *testing.T
	runs, rows atomic.Int32
	scan       *group.Operation[int, int, int]
	work       *group.Operation[int, time.Duration, int] // a command that takes so long
	app        *App
}

func withReport(t *testing.T, lease time.Duration, test func(*reportRig)) {
	r := &reportRig{t: t}
	d := group.DefineObject("report", func() *int { return new(int) }).OnDemand(group.OnDemand{})
	table := group.Table(d, "rows", func(n int) int { return n })
	r.scan = group.QueryWithMeta(d, "scan", func(m group.Meta, _ *int, rows int) (read int, _ error) {
		for r.runs.Add(1); read < rows; read++ {
			if _, _, err := table.In(m).Get(read); err != nil {
				break // the caller must not get this partial result
			}
			r.rows.Add(1)
			time.Sleep(time.Second)
		}
		return read, nil
	})
	create := group.Command0(d, "create", func(n *int) (int, error) { *n++; return *n, nil })
	r.work = group.Command(d, "work", func(n *int, takes time.Duration) (int, error) {
		time.Sleep(takes)
		*n++
		return *n, nil
	})
	r.app = &App{builds: [2][2]group.Type{1: {d, group.Define("unused", func() *int { return new(int) })}}}
	// Nothing may want to change the object while the query sleeps: waiting for a mutex would stop the bubble's clock.
	defaults := group.Config{SleepAfter: time.Hour, UnloadAfter: time.Hour, LeaseDrift: lease}
	enter, err := memnet.PrepareBubble()
	if err != nil {
		t.Fatal(err)
	}
	inBubble(func(ctx context.Context, background *sync.WaitGroup) {
		enter()
		r.nodes = &nodes{ctx: ctx, background: background, network: memnet.New(), defaults: defaults}
		defer r.network.Close()
		defer r.close()
		if err = r.start(r.app); err != nil {
			return
		}
		if _, err = create.Call(ctx, r.all[0], "report"); err != nil {
			return
		}
		if err = r.all[0].TransferLeader(ctx, "report", "n0"); err == nil {
			time.Sleep(5 * time.Second)
			test(r)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}

// A way asks the query for so many rows.
type way func(ctx context.Context, rows int) error

func (r *reportRig) through(c group.Caller) way {
	return func(ctx context.Context, rows int) error {
		read, err := r.scan.Call(ctx, c, "report", rows)
		if err == nil && read != rows {
			r.t.Errorf("it has read %d of %d rows", read, rows)
		}
		return err
	}
}

func (r *reportRig) overHTTP(ctx context.Context, rows int) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+r.admins[1]+"/v1/groups/report/query/scan", strings.NewReader(fmt.Sprint(rows)))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Raftfleet-Timeout", "1m")
	response, err := r.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	return nil
}

// check asks a query that outlasts all attempts, and then one whose caller gives up.
func (r *reportRig) check(name string, ask way) {
	const rows = 17
	ctx, cancel := context.WithTimeout(r.ctx, time.Minute)
	defer cancel()
	r.runs.Store(0)
	if err := ask(ctx, rows); err != nil || r.runs.Load() != 1 {
		r.t.Errorf("%s: it ran %d times: %v", name, r.runs.Load(), err)
	}
	r.rows.Store(0)
	time.AfterFunc(3500*time.Millisecond, cancel)
	err := ask(ctx, rows)
	time.Sleep(4 * time.Second)
	if read := r.rows.Load(); !errors.Is(err, context.Canceled) || read > 5 {
		r.t.Errorf("%s: it has read %d rows for a caller that gave up at the fourth: %v", name, read, err)
	}
}

func (r *reportRig) separate(a, b int) {
	r.network.Hold(a, b, 2*time.Minute)
	r.network.Hold(b, a, 2*time.Minute)
}

// inactiveNode starts a fourth node, which is never activated. If that fails, it returns one of the others.
func (r *reportRig) inactiveNode() group.Caller {
	if err := r.startNode(Nodes, r.app); err != nil {
		r.t.Error(err)
	}
	time.Sleep(5 * time.Second)
	return r.all[len(r.all)-1]
}

func TestASlowQueryRunsOnceAndStopsWithItsCaller(t *testing.T) {
	for _, lease := range []time.Duration{0, 50 * time.Millisecond} {
		withReport(t, lease, func(r *reportRig) {
			r.check("at the leader", r.through(r.all[0]))
			r.check("forwarded", r.through(r.all[1]))
			r.check("from a client", r.through(r.client))
			r.check("over HTTP", r.overHTTP)
			r.separate(0, 1)
			time.Sleep(10 * time.Second)
			r.check("through a relay", r.through(r.all[1]))
		})
	}
}

func TestASlowQueryStopsWithItsWatcher(t *testing.T) {
	withReport(t, 0, func(r *reportRig) {
		caller := r.inactiveNode()
		for i, n := range []group.Caller{r.all[0], r.all[1], caller} {
			ctx, cancel := context.WithCancel(r.ctx)
			r.rows.Store(0)
			time.AfterFunc(1500*time.Millisecond, cancel)
			for _, err := range r.scan.Watch(ctx, n, "report", 17) {
				if !errors.Is(err, context.Canceled) {
					t.Errorf("node %d: %v", i, err)
				}
			}
			time.Sleep(20 * time.Second)
			if read := r.rows.Load(); read != 2 {
				t.Errorf("node %d: it has read %d rows for a watcher that left at the second", i, read)
			}
		}
	})
}

func TestASlowQueryStopsWithTheNodeThatForwardedIt(t *testing.T) {
	withReport(t, 0, func(r *reportRig) {
		ctx, cancel := context.WithTimeout(r.ctx, time.Minute)
		defer cancel()
		time.AfterFunc(500*time.Millisecond, func() {
			r.separate(1, 0)
			r.separate(1, 2)
		})
		err := r.through(r.all[1])(ctx, 50)
		if read := r.rows.Load(); err == nil || read > 20 {
			t.Errorf("it has read %d rows for a node that is cut off: %v", read, err)
		}
	})
}

func TestASlowQueryStopsWithANodeThatIsNeverActivated(t *testing.T) {
	withReport(t, 0, func(r *reportRig) {
		caller := r.inactiveNode()
		ctx, cancel := context.WithTimeout(r.ctx, time.Minute)
		defer cancel()
		time.AfterFunc(500*time.Millisecond, func() {
			for i := range Nodes {
				r.separate(Nodes, i)
			}
		})
		err := r.through(caller)(ctx, 50)
		time.Sleep(time.Minute)
		if read := r.rows.Load(); err == nil || read == 0 || read > 20 {
			t.Errorf("it has read %d rows for a node that is cut off: %v", read, err)
		}
	})
}

func TestANodeThatIsNeverActivatedPassesOnItsDeadlines(t *testing.T) {
	withReport(t, 0, func(r *reportRig) {
		caller := r.inactiveNode()
		before, err := r.work.Call(r.ctx, caller, "report", 0)
		if err != nil {
			t.Error(err)
			return
		}
		r.background.Go(func() { _, _ = r.work.Call(r.ctx, r.all[0], "report", 1500*time.Millisecond) }) // it is counted below
		time.Sleep(100 * time.Millisecond)
		ctx, cancel := context.WithTimeout(r.ctx, 100*time.Millisecond)
		defer cancel()
		if _, err := r.work.Call(ctx, caller, "report", 0); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a command behind a slow one: %v", err)
		}
		if after, err := r.work.Call(r.ctx, caller, "report", 0); err != nil || after != before+2 {
			t.Errorf("%d commands were applied, want 2: %v", after-before, err)
		}
		r.check("from a node that is never activated", r.through(caller))
	})
}
