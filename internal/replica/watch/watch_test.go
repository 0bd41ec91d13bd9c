package watch

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/quota"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

// clock has the time of package synctest.
type clock struct {
	scheduler.Exec
	began time.Time
}

func (c clock) Monotonic() int64 { return 1 + int64(time.Since(c.began)) }

// unchanging returns the table of a group whose state has index 1.
func unchanging(t *testing.T, body []byte) *Table {
	return New(Config{
		Now:  time.Now,
		Name: "g", Memory: quota.New(queryOverhead + 1000),
		Exec:  clock{scheduler.System, time.Now()},
		Go:    func(f func(context.Context)) { go f(t.Context()) },
		Query: func(context.Context, string, uint64) (Result, error) { return Result{Index: 1, Body: body}, nil },
	})
}

func await(table *Table, query string, known Known) (a Answer, err error) {
	ended := make(chan struct{})
	table.Poll([]byte(query), known, context.Background().Err, func(answer Answer, failure error) { a, err = answer, failure; close(ended) })
	<-ended
	return a, err
}

func TestAPollEndsWhenItsTimeIsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		body := []byte("same")
		table := unchanging(t, body)
		if a, err := await(table, "q", Known{1, SumOf(body)}); err != nil || a.Body != nil || a.Index != 1 {
			t.Errorf("it ends with %+v, %v", a, err)
		}
		time.Sleep(2 * sweepInterval)
		if table.InUse() {
			t.Error("a query is kept that nobody watches")
		}
	})
}

// A client that watches many queries with large answers must not take the leader's memory.
func TestWatchedAnswersAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := unchanging(t, make([]byte, 500))
		_, err := await(table, "q", Known{Index: 1})
		synctest.Wait()
		if err != nil || table.config.Memory.Used() != queryOverhead+501 {
			t.Fatalf("%d bytes are counted: %v", table.config.Memory.Used(), err)
		}
		if _, err := await(table, "another", Known{Index: 1}); !errors.Is(err, group.ErrOverloaded) {
			t.Errorf("another query: %v", err)
		}
		table.Fail(context.Canceled)
		if _, err := await(table, "another", Known{Index: 1}); err != nil {
			t.Errorf("another query when nothing else is watched: %v", err)
		}
	})
}

func TestAQueryStopsOnlyWhenAllItsWatchersHaveLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table, rows := unchanging(t, nil), 0
		table.config.Query = func(ctx context.Context, _ string, _ uint64) (Result, error) {
			for range 10 {
				if ctx.Err() != nil {
					time.Sleep(time.Second)
					return Result{Index: 1, Body: []byte("part")}, nil
				}
				rows++
				time.Sleep(time.Second)
			}
			return Result{Index: 1, Body: []byte("all")}, nil
		}
		for _, stays := range []time.Duration{1500 * time.Millisecond, 3500 * time.Millisecond} {
			ctx, cancel := context.WithTimeout(t.Context(), stays)
			defer cancel()
			table.Poll([]byte("q"), Known{Index: 1}, ctx.Err, func(_ Answer, err error) {
				if err == nil {
					t.Error("a watcher that has left gets an answer")
				}
			})
		}
		time.Sleep(4500 * time.Millisecond) // the query has noticed, and has not returned yet
		if a, err := await(table, "q", Known{Index: 1}); err != nil || string(a.Body) != "all" || rows != 4+10 {
			t.Errorf("a later watcher gets %q after %d rows: %v", a.Body, rows, err)
		}
	})
}
