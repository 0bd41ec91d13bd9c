package rig

import (
	"context"
	"errors"

	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
)

// A Run is a case in progress. A specification embeds it, and adds the other methods of a driver.Spec.
type Run struct {
	Fleet
	driver.Result
}

// Play takes a new fleet through the steps of a case, and returns the result. spec must embed r.
func Play[Step any](r *Run, t Target, seed uint64, c Config, spec driver.Spec[Step], steps []Step) driver.Result {
	r.Result = driver.NewResult()
	start := func(use func(Fleet)) error { return t(seed, c, use) }
	r.Violate(driver.Play(start, &r.Fleet, spec, steps))
	return r.Result
}

// Fail ends the case with a violation.
func (r *Run) Fail(kind, format string, args ...any) {
	r.Violate(driver.Violationf(kind, format, args...))
}

// GoesOn reports whether the case has passed so far, including the fleet's own checks.
func (r *Run) GoesOn() bool {
	if err := r.Err(); err != nil {
		r.Fail("a check of the fleet has failed", "%v", err)
	}
	return r.Passing()
}

// GiveUp ends a case of which the model has lost track. A failed check of the fleet takes precedence.
func (r *Run) GiveUp(why string) {
	if r.GoesOn() {
		r.Result.GiveUp(why)
	}
}

// Operate runs jobs at about the same time, and waits for them.
func (r *Run) Operate(jobs ...Job) { r.Start(jobs...)() }

// ErrCrashed stands for the error of a job that has never returned.
var ErrCrashed = errors.New("the caller's node has crashed")

// Try runs a job once, and returns its error or ErrCrashed.
func (r *Run) Try(job func(context.Context, Node) error) error {
	err := ErrCrashed
	r.Operate(func(ctx context.Context, n Node) { err = job(ctx, n) })
	return err
}
