package grouptest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// AdvanceWithEffects is [Group.Advance] that also runs effects, as a fleet would while the time passes. It stops at the
// beginning, at the time of each timer, and at the end. At each stop it runs every pending effect once, including
// those that other effects lead to. So a timer sees the results of the effects that earlier timers have started.
//
// An effect that fails runs again at the next stop. AdvanceWithEffects returns the errors of the last stop, or that of
// ctx. The test fails if effects follow each other for 10,000 rounds at one stop.
func (g *Group) AdvanceWithEffects(ctx context.Context, d time.Duration) error {
	groups := func() []*Group { return []*Group{g} }
	return stepper{t: g.t, clock: g, groups: groups, deliver: func() error { return nil }}.advance(ctx, d)
}

// AdvanceWithEffects is [Group.AdvanceWithEffects] for all groups together, so their timers fire in the order of their
// times. At each stop it also delivers messages, and the result includes the error of the last [Fleet.Deliver].
func (f *Fleet) AdvanceWithEffects(ctx context.Context, d time.Duration) error {
	return stepper{t: f.t, clock: f, groups: f.withFormer, deliver: f.Deliver}.advance(ctx, d)
}

// withFormer returns the groups that were replaced, and then the others in the order of their names.
func (f *Fleet) withFormer() []*Group {
	f.mu.Lock()
	defer f.mu.Unlock()
	groups := slices.Clone(f.former)
	for _, name := range f.names() {
		groups = append(groups, f.groups[name])
	}
	return groups
}

// A stepper moves the time of a Group or a Fleet from one timer to the next.
type stepper struct {
	t     testing.TB
	clock interface {
		Now() time.Time
		Advance(time.Duration)
	}
	groups  func() []*Group
	deliver func() error
}

func (s stepper) advance(ctx context.Context, d time.Duration) error {
	until := s.clock.Now().Add(max(d, 0))
	for {
		err := s.settle(ctx)
		now := s.clock.Now()
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case !now.Before(until), errors.Is(err, errEndless):
			return err
		}
		s.clock.Advance(s.nextStop(now, until).Sub(now))
	}
}

// nextStop returns the time of the first timer after now, or until if that is earlier.
func (s stepper) nextStop(now, until time.Time) time.Time {
	next := timers.Time(until)
	for _, g := range s.groups() {
		g.mu.Lock()
		if due := g.live.NextDue(); due > now.UnixNano() && !g.ended() {
			next = rsm.Earliest(next, due)
		}
		g.mu.Unlock()
	}
	if next == timers.Time(until) { // until may be beyond the range of timers
		return until
	}
	return time.Unix(0, next)
}

var errEndless = errors.New("grouptest: effects follow each other without end")

// settle does all that is due now, and tries no effect twice.
func (s stepper) settle(ctx context.Context) error {
	var errs []error
	tried := make(map[string]bool)
	for range 10_000 {
		undelivered := s.deliver()
		before, fired := len(tried), false
		for _, g := range s.groups() {
			g.mu.Lock()
			pending, due := g.pending(), g.live.NextDue()
			fired = fired || (due != 0 && due <= g.now.UnixNano() && !g.ended())
			g.mu.Unlock()
			for _, e := range pending {
				if tried[e.ID()] {
					continue
				}
				tried[e.ID()] = true
				if err := g.runEffect(ctx, e); err != nil {
					errs = append(errs, fmt.Errorf("effect %s %q: %w", e.Action, e.Key, err))
				}
			}
		}
		if ctx.Err() != nil || (len(tried) == before && !fired) {
			return errors.Join(append(errs, undelivered)...)
		}
		s.clock.Advance(0) // effects and messages may have set timers that are due at once
	}
	s.t.Error(errEndless)
	return errEndless
}
