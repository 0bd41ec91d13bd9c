package transaction

import (
	"encoding/binary"
	"fmt"
	"iter"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/keys"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
)

// maxHeldBytes limits what a lock holds back. An entry must have room for it.
const maxHeldBytes = 6 << 20

// hold runs steps, and locks the object with their result if all succeed.
func (c *call) hold(l *Lock, steps typedef.Steps) typedef.Outcome {
	if !c.IsObject {
		return Failure(0, NoObject(c.Name))
	}
	outcome := c.rehearse(l, steps, false)
	if !outcome.Failed {
		l.Results, l.Stamp = outcome.Results, c.Timeline.Prepares(steps, l.peers(c.Name))
		c.lock(l)
		if c.stage.Draft.AllRuns {
			c.stage.Rehearsal.note(l, steps, len(c.stage.series) > 0)
		}
	}
	return outcome
}

// peers yields the other groups that the holder of a lock knows.
func (l *Lock) peers(self string) iter.Seq[string] {
	coordinator, steps := l.Coordinator, l.Steps
	return func(yield func(string) bool) {
		if coordinator != "" {
			yield(coordinator)
			return
		}
		all, _ := typedef.StepsFormat.Decode(steps)
		for _, name := range all.Groups() {
			if name != self && !yield(name) {
				return
			}
		}
	}
}

// lock gives a lock its token, and stores it.
func (c *call) lock(l *Lock) {
	id := c.NewID("")
	if l.Token = binary.LittleEndian.Uint64(id[:]) | 1; l.decides() {
		l.ID = id
	}
	c.Set(c.stage.series.nextKey(), l.encode())
}

// rehearse runs steps, puts what they did into a lock, and takes it back. A transient lock is never stored.
func (c *call) rehearse(l *Lock, steps typedef.Steps, transient bool) typedef.Outcome {
	d := c.stage.Draft
	before := d.BeginHolding()
	defer d.EndHolding(before)
	if earlier := c.stage.series; len(earlier) > 0 {
		for i := range earlier {
			c.commit(&earlier[i])
		}
		before = d.BeginHolding()
	}
	var outcome typedef.Outcome
	if steps[0].Role == typedef.Listed {
		outcome = c.runListed(steps)
	} else {
		outcome = c.repeat(l, steps)
	}
	if outcome = c.weighRefusals(steps, outcome, before); outcome.Failed {
		d.GiveUpClaims(before)
		return outcome
	}
	l.Held, c.ends = d.Held(before, transient), d.Ended()
	if size := len(l.Change) + len(l.Requests); size > maxHeldBytes {
		return Failure(len(steps)-1, fmt.Errorf("the steps of a group change %d bytes, and a transaction allows %d: %w", size, maxHeldBytes, group.ErrStateTooLarge))
	}
	return outcome
}

// runListed runs steps until one fails.
func (c *call) runListed(steps typedef.Steps) typedef.Outcome {
	d := c.stage.Draft
	results, size := make([][]byte, len(steps)), 0
	for i := range steps {
		var err error
		step := &steps[i]
		switch name := d.State.Type.TypeName(); {
		case step.Type != name:
			err = fmt.Errorf("group %q is of type %q and not of type %q: %w", c.Name, name, step.Type, group.ErrWrongType)
			return Failure(i, err)
		case d.Ended():
			return Failure(i, fmt.Errorf("%w: an earlier step has ended the group", group.ErrInvalidArgument))
		case step.Query:
			results[i], err = d.Ask(step.Body)
		default:
			results[i], err = d.Try(stage.Command{Body: step.Body, Token: step.Token})
		}
		if err != nil {
			return c.failedStep(i, step, err)
		}
		if size += len(results[i]); size > keys.MaxKeptResult {
			break // it fails
		}
	}
	return SummarizeResults(results)
}

// failedStep returns the outcome for the error of an operation.
func (c *call) failedStep(position int, step *typedef.Step, err error) typedef.Outcome {
	c.stage.Draft.Last = protocol.Run{Command: step.Body, Err: err}
	answered := feature.RetryableErrors.In(c.Rules) && errortable.KeyOf(err) == errortable.Stored
	return typedef.Outcome{Failed: true, Step: position, Failure: protocol.EncodeAnswer(nil, err, int(c.Rules)), Answered: answered}
}

// release removes a lock. With commit, what it has held back takes effect. at is the Time of the transaction's outcome.
func (c *call) release(l *Lock, commit bool, at int64) {
	c.Remove(ledger.LockKey)
	if c.advance(commit); !commit || !c.IsObject {
		return
	}
	c.Timeline.Commits(l.Stamp, at, l.decides())
	c.stage.Draft.Steps = c.stage.Rehearsal.runsIn(l)
	if len(l.Change)+len(l.Requests) > 0 {
		lifecycle.Wake(&c.Writer)
	}
	c.commit(l)
}

// commit carries out what rehearse has put into a lock.
func (c *call) commit(l *Lock) {
	l.Value.Keep(c.Context)
	if err := c.stage.Draft.Commit(&l.Held); err != nil {
		c.stage.broken = fmt.Errorf("the result of a transaction does not fit the object: %v: %w", err, protocol.ErrDiffers)
	}
}

// withToken gives the decoded steps of a RequestBegin the name of its token, and returns them encoded.
func withToken(steps typedef.Steps, r *protocol.Begin) []byte {
	if !steps.SetToken(r.Token) {
		return r.Steps
	}
	return typedef.StepsFormat.Append(nil, steps)
}
