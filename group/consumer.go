package group

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// A Consumer passes the items of a stream to a function, see [Consume].
type Consumer[T any] struct {
	_    [0]func(*T)
	core *consumer
}

// consumer is the core of a Consumer.
type consumer struct {
	of      *stream
	fn      consumerFunc
	timeout time.Duration
}

// A consumerFunc gives the program's function a copy of the items, which it may reorder.
type consumerFunc func(ctx context.Context, c Caller, group string, items []Item[any]) error

// Consume has fn called with the items of each object's stream, in order, up to 1 024 at a time: for an export or a webhook. fn runs on the node that leads
// the group. The object stores how far fn has got, and never trims beyond that. A consumer that a later build adds begins with the oldest item that is
// kept, when the object is used and the builds of all its members have it or lack the stream. Once all nodes have the
// consumer, the fleet also visits the objects that nobody uses, up to 600 a second; fleetctl status shows the progress.
//
// A batch is an [Effect] with the consumer's name. So it is delivered at least once, a repeat may overlap with an attempt whose context has ended, and
// fn is called again until it returns nil. The group's name and [Item].Position tell repeats. fleetctl shows a batch that keeps failing. To get past
// one bad item, fn returns [SkipItem], or an operator runs fleetctl effect skip. Canceling the effect skips the whole batch.
//
// A batch waits while the leader's build cannot read one of its items, or lacks a field of one. If a deploy moves the name to another stream, the consumer
// begins there like a new one, and the items of the former stream wait for a build that consumes it, or until they are dropped.
//
// A consumer also gets the items that are left at [End]. If the consumers are behind by more than 10,000 items or 4 MiB in all before
// that command, it fails with [ErrTooManyPending]. The command's own items do not count for that limit.
//
// Call Consume in package variables. It panics like [Stream], if the type has an effect or consumer of this name, or if the stream has 16 consumers.
//
//go:noinline
func Consume[T any](s *StreamOf[T], name string, fn func(ctx context.Context, c Caller, group string, items []Item[T]) error) *Consumer[T] {
	run := func(ctx context.Context, c Caller, group string, items []Item[any]) error {
		typed := make([]Item[T], len(items))
		for i, item := range items {
			typed[i] = typedItem[T](item)
		}
		return fn(ctx, c, group, typed)
	}
	return &Consumer[T]{core: s.core.addConsumer(name, fn == nil, run)}
}

func (s *stream) addConsumer(name string, missing bool, fn consumerFunc) *consumer {
	s.must(checkDefinition(name, maxTableName, missing))
	s.must(checkFree(name, s.hasPart(name) || s.actions[name] != nil, len(s.table.Consumers), tables.MaxIndexes))
	c := &consumer{of: s, fn: fn}
	s.table.Consumers, s.actions[name] = append(s.table.Consumers, name), c
	return c
}

// Timeout is [Action.Timeout] for each call of the function. It returns c.
func (c *Consumer[T]) Timeout(d time.Duration) *Consumer[T] {
	c.core.setTimeout(d)
	return c
}

func (c *consumer) setTimeout(d time.Duration) {
	if c.of.mustBeOpen(); d <= 0 {
		c.of.must(fmt.Errorf("the Timeout of a consumer is %s: give a positive duration", d))
	}
	c.timeout = d
}

func (c *consumer) attemptLimit() time.Duration { return c.timeout }

// SkipItem returns an error with which the function of a [Consumer] skips one item of those that it was given. It may be wrapped. The function is then
// called again at once with all the other items, also with those before the skipped one, since it may not have stored them.
//
//	if err := upload(ctx, items); errors.As(err, &rejected) {
//		return group.SkipItem(items[rejected.Index].Position)
//	}
//
// The skip is not stored: if the attempt fails afterwards, the next one has the item again. A position that is not among the items is an ordinary failure.
func SkipItem(item Position) error { return skipItem(item) }

type skipItem Position

func (s skipItem) Error() string {
	return "skip item " + Position(s).String() + ", which the call did not get"
}

// decode returns the items of a batch, unless this build cannot read all of them whole.
func (c *consumer) decode(arg []byte) ([]Item[any], error) {
	batch, err := tables.DecodeBatch(arg)
	if err == nil && batch.Stream != "" && batch.Stream != c.of.table.Name {
		err = tables.ErrOtherStream(batch.Stream)
	}
	items := make([]Item[any], len(batch.Items))
	for i := 0; i < len(items) && err == nil; i++ {
		items[i], err = c.decodeItem(batch.Items[i])
	}
	if err != nil {
		return nil, &typedef.Unreadable{Err: fmt.Errorf("stream %q: %w", c.of.table.Name, err)}
	}
	return items, nil
}

// decodeItem recovers, since a migration runs here outside of any call.
func (c *consumer) decodeItem(stored tables.Item) (item Item[any], err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("item %s: %v: %w", Position(stored.Position), p, ErrPanicked)
		}
	}()
	return c.of.decodeItem(stored, true)
}

func (c *consumer) check(arg []byte) error {
	_, err := c.decode(arg)
	return err
}

func (c *consumer) argumentToJSON(arg []byte) ([]byte, error) {
	items, err := c.decode(arg)
	if err != nil {
		return nil, err
	}
	return json.Marshal(items)
}

func (c *consumer) act(ctx context.Context, caller Caller, _ string, arg []byte) error {
	items, err := c.decode(arg)
	if err != nil {
		return err
	}
	for some := range slices.Chunk(items, tables.BatchItems) { // the last batch of an object may have more
		failed := c.deliver(ctx, caller, some)
		if _, skips := errors.AsType[*typedef.GiveUp](failed); skips {
			err = failed
		} else if failed != nil {
			return failed
		}
	}
	return err
}

// deliver calls the function until it skips no further item.
func (c *consumer) deliver(ctx context.Context, caller Caller, items []Item[any]) error {
	for len(items) > 0 {
		err := c.call(ctx, caller, items)
		skipped, skips := errors.AsType[skipItem](err)
		i := slices.IndexFunc(items, func(item Item[any]) bool {
			return tables.Position(item.Position).Is(tables.Position(skipped))
		})
		if !skips || i < 0 || ctx.Err() != nil {
			return err
		}
		items = slices.Delete(items, i, i+1)
	}
	return nil
}

func (c *consumer) call(ctx context.Context, caller Caller, items []Item[any]) error {
	if c.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.timeout)
		defer cancel()
	}
	first, last := items[0].Position.Number, items[len(items)-1].Position.Number
	if err := c.fn(ctx, caller, typedef.GroupOf(ctx), items); err != nil {
		return fmt.Errorf("items %d to %d of stream %q: %w", first, last, c.of.table.Name, err)
	}
	return nil
}
