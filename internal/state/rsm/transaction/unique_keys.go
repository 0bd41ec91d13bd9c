package transaction

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// The steps of one object cannot always deal with a refused key by themselves. The transaction then fails in a way that
// no idempotency key stores, and the caller's node sends it again.

var errNeedsFunction = fmt.Errorf("its steps depend on the unique keys of other objects: %w",
	globalindex.ErrUnavailable)

// The failures for that. A node of release 6 takes them for retryable errors.
var (
	contended     = protocol.EncodeAnswer(nil, unapplied(globalindex.ErrContended), feature.Newest)
	needsFunction = protocol.EncodeAnswer(nil, unapplied(errNeedsFunction), feature.Newest)
)

func unapplied(err error) error {
	return protocol.Retell(err.Error(), errors.Join(err, errorid.ErrUnapplied))
}

// Contended returns the outcome of a transaction that has met another write of a key. It cannot wait for that write,
// which may need one of its locks.
func Contended(step int) typedef.Outcome {
	return typedef.Outcome{Failed: true, Step: step, Failure: contended}
}

// IsContended reports whether Contended has made an outcome.
func IsContended(o typedef.Outcome) bool { return bytes.Equal(o.Failure, contended) }

// NeedsFunction reports whether listed steps must run as a transaction function, which tracks keys across objects.
func NeedsFunction(o typedef.Outcome) bool { return bytes.Equal(o.Failure, needsFunction) }

// weighRefusals returns the outcome of steps, given the verdicts that they have met since a mark.
func (c *call) weighRefusals(steps typedef.Steps, o typedef.Outcome, since trial.Mark) typedef.Outcome {
	d := c.stage.Draft
	met, listed := d.Refusals(since), steps[0].Role == typedef.Listed
	switch waits := d.Refused(since, globalindex.ErrContended) != nil; {
	case !d.HasClaimed(since), listed && len(c.groups) == 1: // like a command, it has locked nothing else
		return o
	case waits && (listed || steps[0].Tracked):
		o = Contended(o.Step)
	case waits:
		o = Conflict(o.Step)
	case listed && feature.TrackedKeys.In(c.Rules) &&
		(slices.ContainsFunc(met, c.outreaches) || !o.Failed && !d.KeepsClaimed(since)):
		o = typedef.Outcome{Failed: true, Step: o.Step, Failure: needsFunction}
	default:
		return o
	}
	d.ForgetClaims(since)
	d.Last = protocol.Run{} // no operation has failed
	return o
}

// outreaches reports whether a key that a step has found taken matters beyond this object. Either the step has gone on,
// so the key must stay taken until all objects are locked, or another step may free it.
func (c *call) outreaches(r trial.Refusal) bool {
	owner := c.stage.Draft.Leader.Verdicts.Owners[r.Key]
	return errors.Is(r.Err, group.ErrDuplicate) && (r.WentOn || slices.Contains(c.groups, owner))
}

// standIn returns the step that Concludes, or nil.
func standIn(steps typedef.Steps) *typedef.Step {
	for i := range steps {
		if s := &steps[i]; s.Role == typedef.Concludes && len(s.Seen) == len(protocol.ID{}) {
			return s
		}
	}
	return nil
}

// concludeOrdered is conclude for the coordinator of an ordered transaction. If that stands in for listed steps, their
// outcome takes the place of its own, and the key does not store a conflict.
func (c *call) concludeOrdered(l *Lock, o typedef.Outcome) []byte {
	if !l.Taken() {
		return c.conclude(l, o)
	}
	steps, _ := typedef.StepsFormat.Borrow(l.Steps)
	listed := standIn(steps)
	switch {
	case listed == nil:
		return c.conclude(l, o)
	case o.Failed:
		return outcomeAnswer(o).Body
	}
	o, _ = typedef.OutcomeFormat.Decode(listed.Value)
	return c.conclude(l, o)
}
