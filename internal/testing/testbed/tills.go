package testbed

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// A Sightings counts what has happened, by its description.
type Sightings struct {
	Mu     sync.Mutex
	Counts map[string]int
}

func (s *Sightings) Add(what ...any) {
	s.Mu.Lock()
	defer s.Mu.Unlock()
	if s.Counts == nil {
		s.Counts = make(map[string]int)
	}
	s.Counts[strings.TrimSpace(fmt.Sprintln(what...))]++
}

// Expect checks that each of some things has happened once since the last call, and nothing else.
func (s *Sightings) Expect(t *testing.T, once ...string) {
	t.Helper()
	time.Sleep(5 * time.Second)
	s.Mu.Lock()
	defer s.Mu.Unlock()
	want := make(map[string]int)
	for _, what := range once {
		want[what]++
	}
	if !maps.Equal(s.Counts, want) {
		t.Errorf("these have happened: %v, want %v", s.Counts, want)
	}
	clear(s.Counts)
}

type TillState struct{ Cents int }

type tillSlip struct {
	Name  string
	Stamp uint64
}

var ErrTillShort = errors.New("not enough money")

// Tills are created on demand, and safes must be added.
type Tills struct {
	*group.Definition[TillState]
	Safes         *group.Definition[TillState]
	Add           *group.Operation[TillState, int, int]
	Cents, InSafe *group.Operation0[TillState, int]
	File, Slip    *group.Operation[TillState, string, uint64]
	Disarm        *group.Operation[TillState, string, uint64]
	Arm           *group.Operation[TillState, string, int]
	Bid           *group.Operation[TillState, time.Time, time.Time]
	Roll          *group.Operation0[TillState, uint64]
}

func NewTills() *Tills {
	fresh := func() *TillState { return new(TillState) }
	read := func(s *TillState) (int, error) { return s.Cents, nil }
	ts := &Tills{Definition: group.DefineObject("till", fresh).OnDemand(group.OnDemand{}).Errors(ErrTillShort), Safes: group.DefineObject("safe", fresh)}
	slips := group.Table(ts.Definition, "slips", func(s tillSlip) string { return s.Name })
	ts.Cents, ts.InSafe = group.Query0(ts.Definition, "cents", read), group.Query0(ts.Safes, "cents", read)
	ts.Add = group.Command(ts.Definition, "add", func(s *TillState, cents int) (int, error) {
		if s.Cents += cents; s.Cents < 0 {
			return 0, ErrTillShort
		}
		return s.Cents, nil
	})
	ts.File = group.CommandWithMeta(ts.Definition, "file", func(m group.Meta, _ *TillState, name string) (uint64, error) {
		slip := tillSlip{name, rand.Uint64() | 1}
		return slip.Stamp, slips.In(m).Put(slip)
	})
	ts.Slip = group.QueryWithMeta(ts.Definition, "slip", func(m group.Meta, _ *TillState, name string) (uint64, error) {
		slip, _, err := slips.In(m).Get(name)
		return slip.Stamp, err
	})
	ts.defineRandomOperations()
	return ts
}

// A TillFleet is a fleet of nodes or one of package grouptest. Both run each function twice.
type TillFleet struct {
	*Tills
	T       *testing.T
	Ctx     context.Context
	Callers []group.Caller
	AddSafe func(name string)
}

func (f TillFleet) Pay(name string, cents int) {
	f.T.Helper()
	_, err := f.Add.Call(f.Ctx, f.Callers[1], name, cents)
	NoErrors(f.T, err)
}

func (f TillFleet) Expect(name string, want int) {
	f.T.Helper()
	if got, err := f.Cents.Call(f.Ctx, f.Callers[2], name); got != want || err != nil {
		f.T.Fatalf("%s has %d cents (%v), want %d", name, got, err, want)
	}
}

func (f TillFleet) Objects() []string {
	f.T.Helper()
	names, err := f.Callers[0].(group.Lister).GroupNames(f.Ctx, "till", group.Filter{}, 100)
	NoErrors(f.T, err)
	return names
}

// Crowd runs functions at once that each add a cent and then take some time. It returns how many have failed.
func (f TillFleet) Crowd(ctx context.Context, count int, takes time.Duration, through func(i int) group.Caller) int {
	var all sync.WaitGroup
	var failed atomic.Int32
	for i := range count {
		all.Go(func() {
			if _, err := group.Atomically(ctx, through(i), func(tx group.Caller) (int, error) {
				defer time.Sleep(takes)
				return f.Add.Call(ctx, tx, "a", 1)
			}); err != nil {
				failed.Add(1)
			}
		})
	}
	all.Wait()
	return int(failed.Load())
}

func (f TillFleet) AnyNode(i int) group.Caller { return f.Callers[i%3] }

// ExpectFree checks that a transaction gets the object within a time. Unlike a command, it queues behind all holds.
func (f TillFleet) ExpectFree(within time.Duration) {
	f.T.Helper()
	began := time.Now()
	for range 3 {
		NoErrors(f.T, group.Transact(f.Ctx, f.Callers[0], f.Add.On("a", 0)))
	}
	if took := time.Since(began); took > within {
		f.T.Errorf("the object was held for %v", took)
	}
}

// KeepBusy changes a till ten times a second until stop is called.
func (f TillFleet) KeepBusy(name string) (stop func()) {
	ctx, cancel := context.WithCancel(f.Ctx)
	var writer sync.WaitGroup
	writer.Go(func() {
		for ctx.Err() == nil {
			if err := group.Transact(f.Ctx, f.Callers[1], f.Add.On("a", 1), f.Add.On(name, 1)); err != nil {
				f.T.Errorf("a transaction that waits for the function: %v", err)
			}
			time.Sleep(100 * time.Millisecond)
		}
	})
	return func() { cancel(); writer.Wait() }
}

func (ts *Tills) defineRandomOperations() {
	ts.Bid = group.CommandWithMeta(ts.Definition, "bid", func(m group.Meta, s *TillState, deadline time.Time) (time.Time, error) {
		if s.Cents++; !deadline.IsZero() && m.Time.After(deadline) {
			return m.Time, ErrTillShort
		}
		return m.Time, nil
	})
	ts.Roll = group.Query0(ts.Definition, "roll", func(*TillState) (uint64, error) { return rand.Uint64(), nil })
	ts.Arm = group.CommandWithMeta(ts.Definition, "arm", func(m group.Meta, _ *TillState, key string) (int, error) {
		err := ts.Add.Schedule(m, key, m.Time.Add(time.Hour), 1)
		timers, later := ts.Add.Timers(m)
		return len(timers), errors.Join(err, later)
	})
	ts.Disarm = group.CommandWithMeta(ts.Definition, "disarm", func(m group.Meta, _ *TillState, key string) (uint64, error) {
		ts.Add.Cancel(m, key)
		return rand.Uint64(), nil
	})
}
