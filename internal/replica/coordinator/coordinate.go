package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// Each calls f for 0 to count-1, and returns when all calls have. On a node it is scheduler.Scope.Each.
type Each func(count, limit int, f func(i int) error) error

// inTurn is an Each without goroutines.
func inTurn(count, _ int, f func(i int) error) (err error) {
	for i := range count {
		err = errors.Join(err, f(i))
	}
	return err
}

// A vote is the last thing that a participant has said.
type vote uint8

const (
	voteUnknown vote = iota // it was not asked, or has not answered. It may have a lock
	voteLocked
	voteFailed
)

// A part is the share of one participant in a transaction.
type part struct {
	name      string
	steps     typedef.Steps
	positions []int
	vote      vote
	token     uint64
	outcome   typedef.Outcome
}

// A coordination is one run of the first phase of an ordered transaction. Those of deposed leaders may run at the same time.
type coordination struct {
	poster Poster
	each   Each
	name   string
	lock   transaction.Lock
	steps  typedef.Steps
	parts  []*part // by name, and then one with the steps that lock nothing
}

// prepareAll asks the participants until all are locked, or the first one that is not has failed. It returns false if the transaction is decided already.
func (c *coordination) prepareAll(ctx context.Context) (undecided bool, err error) {
	if c.lock.Attempt == protocol.Parallel { // an earlier release has begun it
		fallBack := protocol.FallBack{Transaction: c.lock.ID, Conflict: c.parts[0].name}
		a, err := post(ctx, c.poster, Address{Name: c.name}, fallBack.Request())
		if err != nil || a.Status != protocol.StatusPending {
			return false, err
		}
		c.lock.Attempt, c.lock.Conflict = protocol.Ordered, string(a.Body)
	}
	if c.lock.Conflict != "" {
		c.releaseLater(ctx)
	}
	for next := c.next(); len(next) > 0; next = c.next() {
		_ = c.each(len(next), len(next), func(i int) error {
			c.await(ctx, next[i], len(next) == 1)
			return nil
		})
	}
	return true, nil
}

// next returns the first participant that is not locked, or none if the outcome is known. If a function holds that one
// and those after it, they need no turn, and next returns them all. Otherwise the later holds would run out.
func (c *coordination) next() []*part {
	i := slices.IndexFunc(c.parts, func(p *part) bool { return p.vote != voteLocked })
	if i < 0 || c.parts[i].vote == voteFailed {
		return nil
	}
	end := i
	for end < len(c.parts) && len(c.parts[end].steps[0].Hold) > 0 && c.parts[end].steps[0].Role != typedef.Absent {
		end++
	}
	return c.parts[i:max(end, i+1)]
}

// releaseLater gives up the locks of the parallel attempt after the conflict. A participant that misses this learns it when it inquires.
func (c *coordination) releaseLater(ctx context.Context) {
	ctx, cancel := c.poster.WithTimeout(ctx, roundTimeout)
	defer cancel()
	later := slices.DeleteFunc(slices.Clone(c.parts), func(p *part) bool { return p.name <= c.lock.Conflict })
	_ = c.each(len(later), len(later), func(i int) error { return release(ctx, c.poster, c.lock.ID, later[i].name) })
}

func release(ctx context.Context, p Poster, id protocol.ID, participant string) error {
	r := protocol.Release{Transaction: id, Attempt: protocol.Parallel}
	_, err := post(ctx, p, Address{Name: participant}, r.Request())
	return err
}

// await prepares a participant, and waits for its lock if it may. One that has a lock although its answer was lost asks
// for the decision by itself.
func (c *coordination) await(ctx context.Context, p *part, waits bool) {
	ctx, cancel := c.poster.WithTimeout(ctx, PrepareTimeout)
	defer cancel()
	if err := c.prepare(ctx, p, waits); err != nil {
		p.vote, p.outcome = voteFailed, transaction.Failure(0, abortReason(err))
	}
}

// prepare asks for a vote. A group is created only now that all earlier names have succeeded: it must not take the last room of a type from one of them.
func (c *coordination) prepare(ctx context.Context, p *part, waits bool) error {
	if p.steps[0].Role == typedef.Absent {
		return c.confirmFacts(ctx, p)
	}
	a, err := post(ctx, c.poster, addressOf(&p.steps[0], true), protocol.Prepare{
		Transaction: c.lock.ID, Coordinator: c.name, NoWait: !waits, Replaces: protocol.HoldRef(p.steps[0].Hold),
		Steps: typedef.StepsFormat.Append(nil, p.steps),
	}.Request())
	if err != nil {
		return err
	}
	if a.Status == protocol.StatusBusy { // its hold has ended
		p.vote, p.outcome = voteFailed, transaction.Conflict(0)
		return nil
	}
	o, err := typedef.OutcomeFormat.Decode(a.Body)
	fitsSteps := o.Step >= 0 && o.Step < len(p.steps) && (o.Failed || len(o.Results) == len(p.steps))
	if err != nil || !fitsSteps {
		return binfmt.ErrMalformed
	}
	if p.vote, p.token, p.outcome = voteLocked, a.Number, o; o.Failed {
		p.vote = voteFailed
	}
	return nil
}

// abortReason returns the error of a transaction whose participant has not voted.
func abortReason(err error) error {
	known := group.OutcomeOf(err) != group.Unknown
	if call, ok := errors.AsType[*group.CallError](err); ok {
		err = call.Err
	}
	for _, lasting := range []error{group.ErrNoGroup, group.ErrWrongType, group.ErrUnknownType, group.ErrTooManyGroups, group.ErrInvalidArgument} {
		if known && errors.Is(err, lasting) {
			return err
		}
	}
	return fmt.Errorf("%v: %w", err, group.ErrAborted)
}

// outcome returns the failure of the first group by name, or else the results of all steps.
func (c *coordination) outcome(all typedef.Steps) typedef.Outcome {
	results := make([][]byte, len(all))
	_, own := all.Of(c.name)
	for i, result := range c.lock.Results {
		results[own[i]] = result
	}
	for _, p := range c.parts {
		if o := p.outcome; o.Failed {
			o.Step = p.positions[o.Step]
			return o
		}
		for i, result := range p.outcome.Results {
			results[p.positions[i]] = result
		}
	}
	outcome := transaction.SummarizeResults(results)
	for _, p := range c.parts {
		if !outcome.Failed {
			outcome.Time = max(outcome.Time, p.outcome.Time)
		}
	}
	return outcome
}
