package grouptest_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
)

// recorder is a T that keeps what the group says about it.
type recorder struct {
	testing.TB
	bytes.Buffer
	failed bool
}

func (r *recorder) Helper()           {}
func (r *recorder) Fail()             { r.failed = true }
func (r *recorder) Output() io.Writer { return r }

// Desk is a state with a field for each fault.
type Desk struct {
	At     time.Time
	Number int64
	Names  map[string]int
	Text   string
	Cache  int `msgpack:"-"`
}

// desk is a type that gets another operation "run" in each test.
type desk struct {
	*group.Definition[Desk]
	fill *group.Operation[Desk, group.None, group.None]
	ring *group.Operation[Desk, any, group.None]
	mail *group.Action[Desk, any]
}

func newDesk(new func() *Desk) desk {
	d := group.Define("desk", new)
	return desk{
		d,
		group.Command(d, "fill", func(s *Desk, _ group.None) (group.None, error) {
			s.Names, s.Cache = map[string]int{"a": 1, "b": 2}, 5
			return group.None{}, nil
		}),
		group.Command(d, "ring", func(*Desk, any) (group.None, error) { return group.None{}, nil }),
		group.Effect(d, "mail", func(context.Context, group.Caller, string, any) error { return nil }),
	}
}

// operation defines "run", and returns a function that calls it.
type operation func(desk) func(context.Context, group.Caller)

func command(fn func(desk, group.Meta, *Desk) any) operation {
	return func(d desk) func(context.Context, group.Caller) {
		o := group.CommandWithMeta(d.Definition, "run", func(m group.Meta, s *Desk, _ group.None) (any, error) { return fn(d, m, s), nil })
		return func(ctx context.Context, c group.Caller) { _, _ = o.Call(ctx, c, "g", group.None{}) }
	}
}

func query(fn func(*Desk) any) operation {
	return func(d desk) func(context.Context, group.Caller) {
		o := group.Query(d.Definition, "run", func(s *Desk, _ group.None) (any, error) { return fn(s), nil })
		return func(ctx context.Context, c group.Caller) { _, _ = o.Call(ctx, c, "g", group.None{}) }
	}
}

func firstName(s *Desk) string {
	for name := range s.Names {
		return name
	}
	return ""
}

func TestFaultsAreFound(t *testing.T) {
	const differs, lacks = `command "run" of type "desk" is not deterministic`, `after a restore from a snapshot, which lacks a part of the state`
	for name, c := range map[string]struct {
		run  operation
		want []string
	}{
		"clock":          {command(func(_ desk, _ group.Meta, s *Desk) any { s.At = time.Now(); return nil }), []string{differs, ".At became 20"}},
		"hour":           {command(func(desk, group.Meta, *Desk) any { return time.Now().Hour() }), []string{differs, "it returned "}},
		"day":            {command(func(_ desk, _ group.Meta, s *Desk) any { s.Number = time.Now().Unix() / 86400; return nil }), []string{differs, ".Number became "}},
		"random numbers": {command(func(_ desk, _ group.Meta, s *Desk) any { s.Number = rand.Int64(); return nil }), []string{differs, ".Number became "}},
		"order of a map": {command(func(_ desk, _ group.Meta, s *Desk) any { s.Text = firstName(s); return nil }), []string{differs, `.Text became "`}},
		"order of effects": {command(func(d desk, m group.Meta, s *Desk) any {
			for name := range s.Names {
				_ = d.mail.Do(m, name, "hi")
			}
			return nil
		}), []string{differs, `they have the effects 1: mail "`}},
		"time of a timer": {command(func(d desk, m group.Meta, _ *Desk) any { return d.ring.Schedule(m, "k", time.Now(), 1) }), []string{differs, `they have the timers ring "k" at 20`}},
		"end":             {command(func(_ desk, m group.Meta, _ *Desk) any { endBefore2020(m); return nil }), []string{differs, "it ended the group on some of them only"}},
		"panic": {command(func(_ desk, _ group.Meta, s *Desk) any {
			if time.Now().Year() < 2020 {
				panic("too early")
			}
			return nil
		}), []string{differs, `no error and the error "panic: too early"`}},

		"query that writes":         {query(func(s *Desk) any { s.Number++; return nil }), []string{`query "run" of type "desk" changes the state: .Number was 0 and is 1`}},
		"query of a lost field":     {query(func(s *Desk) any { return s.Cache }), []string{`query "run"`, lacks, "it returned 5 and 0"}},
		"command with a lost field": {command(func(_ desk, _ group.Meta, s *Desk) any { s.Number = int64(s.Cache); return nil }), []string{`command "run"`, lacks, ".Number became 5 and 0"}},
		"timer that is not encoded": {command(func(d desk, m group.Meta, _ *Desk) any {
			_ = d.ring.Schedule(m, "k", m.Time, make(chan int))
			return nil
		}), []string{`command "run"`, "schedule ring: invalid argument", "chan"}},
		"effect that is not encoded": {command(func(d desk, m group.Meta, _ *Desk) any { _ = d.mail.Do(m, "k", make(chan int)); return nil }), []string{`command "run"`, "effect mail: invalid argument", "chan"}},

		"no fault": {command(func(d desk, m group.Meta, s *Desk) any {
			for name := range s.Names {
				s.Names[name]++
				d.ring.Cancel(m, name)
				_ = d.ring.Schedule(m, name, m.Time.Add(time.Hour), name)
			}
			s.At = m.Time
			return s
		}), nil},
		"query of the clock": {query(func(*Desk) any { return time.Now() }), nil},
		"query in any order": {query(func(s *Desk) any { return firstName(s) }), nil},
	} {
		t.Run(name, func(t *testing.T) {
			d, r := newDesk(func() *Desk { return new(Desk) }), new(recorder)
			run, g := c.run(d), grouptest.New(r, d)
			if _, err := d.fill.Call(t.Context(), g, "g", group.None{}); err != nil {
				t.Fatal(err)
			}
			for range 3 {
				run(t.Context(), g)
			}
			if r.failed != (c.want != nil) || !r.failed && r.Len() > 0 {
				t.Errorf("failed: %v: %s", r.failed, r)
			}
			for _, want := range c.want {
				if !strings.Contains(r.String(), want) {
					t.Errorf("no %q in: %s", want, r)
				}
			}
			if n := strings.Count(r.String(), "\n"); r.failed && (n != 1 || !strings.HasPrefix(r.String(), "faults_test.go:")) {
				t.Errorf("%d lines: %s", n, r)
			}
		})
	}
}

func endBefore2020(m group.Meta) {
	if time.Now().Year() < 2020 {
		group.End(m)
	}
}

// Ledger writes its own snapshots, and they are wrong.
type Ledger struct{ sum int }

func (l *Ledger) Snapshot() (func(io.Writer) error, error) {
	sum := l.sum
	return func(w io.Writer) error { _, err := w.Write([]byte{byte(sum)}); return err }, nil
}

func (l *Ledger) Restore(r io.Reader) error {
	b, err := io.ReadAll(r)
	if b[0] == 7 {
		return errors.New("seven")
	}
	l.sum = int(b[0]) / 2 * 2
	return err
}

func TestSnapshotsThatAreWrong(t *testing.T) {
	d := group.Define("ledger", func() *Ledger { return new(Ledger) })
	set := group.Command(d, "set", func(l *Ledger, n int) (int, error) { l.sum = n; return 0, nil })
	for n, want := range map[int]string{
		2: "",
		3: `does not bring the same state back: the snapshot from byte 1 on was "\x03" and is "\x02"`,
		7: "a snapshot cannot be restored: the machine cannot restore it: restore of a state of type \"ledger\": seven",
	} {
		r := new(recorder)
		if _, err := set.Call(t.Context(), grouptest.New(r, d), "g", n); err != nil {
			t.Fatal(err)
		}
		if r.failed != (want != "") || !strings.Contains(r.String(), want) {
			t.Errorf("%d: %s, want %s", n, r, want)
		}
	}
}

func TestNewStatesThatDiffer(t *testing.T) {
	r := new(recorder)
	grouptest.New(r, newDesk(func() *Desk { return &Desk{At: time.Now()} }))
	if want := `the state of a new group of type "desk" is not always the same: .At is 20`; !strings.Contains(r.String(), want) {
		t.Errorf("%s, want %s", r, want)
	}
}

// In a bubble, which has its own clock, faults are found too, and the clock stands still.
func TestInABubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, r, began := newDesk(func() *Desk { return new(Desk) }), new(recorder), time.Now()
		run, g := command(func(_ desk, _ group.Meta, s *Desk) any { s.Number = rand.Int64(); return nil })(d), grouptest.New(r, d)
		run(t.Context(), g)
		if !r.failed || time.Since(began) != 0 {
			t.Errorf("failed: %v, after %s", r.failed, time.Since(began))
		}
	})
}
