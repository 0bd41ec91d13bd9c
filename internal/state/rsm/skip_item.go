package rsm

import (
	"fmt"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// An operator skips one item by taking it out of its consumer's pending batch. The effect keeps its id and its place, also if its object has ended.

// SkipItemRequest returns the request for that. The Number of its answer is how many pending batches have the item. It is skipped only if that is one.
func SkipItemRequest(consumer string, item group.Position) Request {
	return Request{Kind: RequestSkipItem, Name: consumer, Number: item.Number, Stamp: item.Incarnation}
}

func (c *clerk) skipItem(r *Request) (Answer, error) {
	switch {
	case c.object == nil && c.Rules < StreamRules: // all members answer, and this is what release 4 says
		return Answer{}, errBadRequest
	case c.object == nil:
		return Answer{}, nil
	case c.Rules < StreamRules:
		return Answer{}, fmt.Errorf("%w: to skip an item, all nodes must run a release after 4: finish the upgrade", group.ErrInvalidArgument)
	}
	var batch *timers.Effect
	var rest []byte
	var a Answer
	for _, e := range c.Effects.Ordered() {
		if e.Action != r.Name || c.object.removes(e) {
			continue
		}
		if without, found := tables.Without(e.Arg, tables.Position{Incarnation: r.Stamp, Number: r.Number}); found {
			batch, rest = e, without
			a.Number++
		}
	}
	if a.Number != 1 {
		return a, nil
	}
	if batch.Index == 0 { // it has begun in this entry, and gets its number only when that is applied
		return a, c.object.replaceNew(batch, rest)
	}
	return a, c.object.replaceArgument(batch.Number, rest)
}

// replace removes an effect, and adds it again with a shorter argument unless that is empty.
func replace(effects *timers.Effects, old *timers.Effect, arg []byte) (added *timers.Effect, err error) {
	if effects.Remove(old); len(arg) == 0 {
		return nil, nil
	}
	added = new(*old)
	added.Arg = arg
	_, err = effects.Add(added)
	return added, err
}

func (t *trial) replaceNew(e *timers.Effect, arg []byte) error {
	if len(arg) == 0 {
		t.CancelEffect(e.Action, e.Key)
		return nil
	}
	return t.Do(e.Action, e.Key, arg)
}

func (t *trial) replaceArgument(number uint64, arg []byte) error {
	effects := &t.state.Effects
	old := effects.Get(number)
	if old == nil {
		return errBadBatch
	}
	added, err := replace(effects, old, arg)
	t.requests = appendBytes(appendNumbers(t.requests, requestReplaceArgument, number), arg)
	t.undo = append(t.undo, func() {
		effects.Remove(added)
		_, _ = effects.Add(old) // it had room before
	})
	return err
}

func (c *command) replaceArgument(number uint64, arg []byte) error {
	old := c.state.Effects.Get(number)
	if old == nil {
		return nil
	}
	added, err := replace(&c.state.Effects, old, arg)
	if c.stopped(old); added != nil {
		c.out.Started = append(c.out.Started, added)
	}
	return err
}
