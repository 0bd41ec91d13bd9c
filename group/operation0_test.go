package group_test

import (
	"context"
	"slices"
	"testing"
	"time"

	. "github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
)

// alarm is a Caller of one machine whose outbox holds one timer.
type alarm struct {
	outbox.Outbox
	machineCaller
	at      time.Time
	command []byte // nil if no timer is pending
}

func (a *alarm) Command(_ context.Context, _ string, command []byte, _ ...CallOption) ([]byte, error) {
	return a.machine.(typedMachine).ApplyWith(Meta{Time: time.Unix(100, 0)}, command, a)
}

func (a *alarm) Schedule(_, _ string, at time.Time, command []byte) error {
	a.at, a.command = at, command
	return nil
}

func (a *alarm) CancelTimer(_, _ string) { a.command = nil }

func TestTimersOfCommandsWithoutAnArgument(t *testing.T) {
	d := Define("clock", func() *tally { return &tally{} })
	tick := Command0(d, "tick", func(s *tally) (None, error) {
		s.Log = append(s.Log, "tick")
		return None{}, nil
	})
	start := Command0WithMeta(d, "start", func(m Meta, _ *tally) (None, error) {
		return None{}, tick.Schedule(m, "k", m.Time.Add(time.Second))
	})
	stop := Command0WithMeta(d, "stop", func(m Meta, _ *tally) (None, error) {
		tick.Cancel(m, "k")
		return None{}, nil
	})
	log := Query0(d, "log", func(s *tally) ([]string, error) { return s.Log, nil })

	ctx, a := t.Context(), &alarm{machineCaller: machineCaller{machine: d.NewMachine()}}
	if _, err := start.Call(ctx, a, "g"); err != nil || !a.at.Equal(time.Unix(101, 0)) {
		t.Fatalf("%v, %v", a.at, err)
	}
	if _, err := a.Command(ctx, "g", a.command); err != nil {
		t.Fatal(err)
	}
	if got, err := log.Call(ctx, a, "g"); err != nil || !slices.Equal(got, []string{"tick"}) {
		t.Fatalf("after the timer: %q, %v", got, err)
	}
	if _, err := stop.Call(ctx, a, "g"); err != nil || a.command != nil {
		t.Fatalf("the timer was not canceled: %v", err)
	}
}
