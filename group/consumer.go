package group

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/tables"
	"github.com/raftfleet/raftfleet/internal/typed"
)

// A Consumer passes the items of a stream to a function, see [Consume].
type Consumer[T any] struct {
	of      *StreamOf[T]
	fn      func(context.Context, Caller, string, []Item[T]) error
	timeout time.Duration
}

// Consume has fn called with the items of each object's stream, in order, up to 1 024 at a time: for an export or a webhook. fn runs on the node that leads
// the group. The object stores how far fn has got, and never trims beyond that. A consumer that a later build adds begins with the oldest item that is
// kept, when the object is used and the builds of all its members have it.
//
// A batch is an [Effect] with the consumer's name. So it is delivered at least once, a repeat may overlap with an attempt whose context has ended, and
// fn is called again until it returns nil. The group's name and [Item].Position tell repeats. fleetctl shows a batch that keeps failing, and skips it by
// canceling the effect.
//
// A consumer also gets the items that are left at [End]. If those of all consumers exceed 10 000 or 4 MiB, that command fails with [ErrTooManyPending].
//
// Call Consume in package variables. It panics like [Stream], if the type has an effect or consumer of this name, or if the stream has 16 consumers.
func Consume[T any](s *StreamOf[T], name string, fn func(ctx context.Context, c Caller, group string, items []Item[T]) error) *Consumer[T] {
	s.must(checkDefinition(name, maxTableName, fn == nil))
	s.must(checkFree(name, s.hasPart(name) || s.actions[name] != nil, len(s.table.Consumers), tables.MaxIndexes))
	c := &Consumer[T]{of: s, fn: fn}
	s.table.Consumers, s.actions[name] = append(s.table.Consumers, name), c
	return c
}

// Timeout is [Action.Timeout] for each call of the function. It returns c.
func (c *Consumer[T]) Timeout(d time.Duration) *Consumer[T] {
	if c.of.mustBeOpen(); d <= 0 {
		c.of.must(fmt.Errorf("the Timeout of a consumer is %s: give a positive duration", d))
	}
	c.timeout = d
	return c
}

func (c *Consumer[T]) attemptLimit() time.Duration { return c.timeout }

// decode recovers, since a migration runs here outside of any call.
func (c *Consumer[T]) decode(arg []byte) (group string, items []Item[T], err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%v: %w", p, ErrPanicked)
		}
		if err != nil {
			err = &typed.Unreadable{Err: fmt.Errorf("stream %q: %w", c.of.table.Name, err)}
		}
	}()
	batch, err := tables.DecodeBatch(arg)
	if err == nil {
		items, err = c.of.decodeAll(batch.Items)
	}
	return batch.Group, items, err
}

func (c *Consumer[T]) check(arg []byte) error {
	_, _, err := c.decode(arg)
	return err
}

func (c *Consumer[T]) argumentToJSON(arg []byte) ([]byte, error) {
	_, items, err := c.decode(arg)
	if err != nil {
		return nil, err
	}
	return json.Marshal(items)
}

func (c *Consumer[T]) act(ctx context.Context, caller Caller, _ string, arg []byte) error {
	group, items, err := c.decode(arg)
	if err != nil {
		return err
	}
	for some := range slices.Chunk(items, tables.BatchItems) { // the last batch of an object may have more
		failed := c.call(ctx, caller, group, some)
		if _, skips := errors.AsType[*typed.GiveUp](failed); skips {
			err = failed
		} else if failed != nil {
			return failed
		}
	}
	return err
}

func (c *Consumer[T]) call(ctx context.Context, caller Caller, group string, items []Item[T]) error {
	if c.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.timeout)
		defer cancel()
	}
	first := items[0].Position.Number
	if err := c.fn(ctx, caller, group, items); err != nil {
		return fmt.Errorf("items %d to %d of stream %q: %w", first, first+uint64(len(items))-1, c.of.table.Name, err)
	}
	return nil
}
