package group

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"strconv"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/quote"
)

// A Position names an item of a stream. The zero value is before the oldest item that is kept.
type Position struct {
	// Incarnation is another one for the items that are appended after the object has ended, or was restored or recovered. Their numbers may have been
	// used before. It also changes once in a stream that release 4 created, when all nodes are upgraded. 0 stands for whichever item has the number now.
	Incarnation uint64
	Number      uint64
}

// String returns the number and the incarnation, such as "42-9f3c51d07a6be418", or only the number if the incarnation is 0.
func (p Position) String() string {
	if p.Incarnation == 0 {
		return strconv.FormatUint(p.Number, 10)
	}
	return strconv.FormatUint(p.Number, 10) + "-" + strconv.FormatUint(p.Incarnation, 16)
}

// ParsePosition reads what [Position.String] returns, or "" for the zero value. The error is [ErrInvalidArgument].
func ParsePosition(text string) (p Position, err error) {
	number, incarnation, both := strings.Cut(text, "-")
	if text != "" {
		p.Number, err = strconv.ParseUint(number, 10, 64)
	}
	if both && err == nil {
		p.Incarnation, err = strconv.ParseUint(incarnation, 16, 64)
	}
	if err != nil {
		return Position{}, fmt.Errorf("%w: %q is no position: give that of an item, or its number", ErrInvalidArgument, quote.Short(text, maxQuoted))
	}
	return p, nil
}

// MarshalText returns [Position.String].
func (p Position) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText is [ParsePosition].
func (p *Position) UnmarshalText(text []byte) (err error) {
	*p, err = ParsePosition(string(text))
	return err
}

// Read is [StreamItems.Read] as a query to a group.
func (s *StreamOf[T]) Read(ctx context.Context, c Caller, group string, after Position, limit int, opts ...CallOption) (Items[T], error) {
	items, err := s.read(ctx, c, group, readItems{after, limit}, opts...)
	if errors.Is(err, ErrNotFound) && after != (Position{}) {
		err = fmt.Errorf("%w: %w", err, ErrStreamBroken)
	}
	return items, err
}

// Follow yields the items after a position, each once and in order, and then waits for new ones. It goes on through changes of the leader. It reads a
// page when the loop is ready for it, so a slow loop costs other processes no memory.
//
//	for item, err := range events.Follow(ctx, node, "channel/7", last) {
//		if err != nil {
//			return err
//		}
//		show(item.Value)
//		last = item.Position
//	}
//
// Any error ends it. It is [ErrTrimmed] if the next item is gone. It is [ErrStreamBroken] if the stream no longer has the item at the position,
// because the object has ended, or a restore or recovery has set it back. The last items before such an end may not arrive. Other errors are those
// of [Operation.Watch] and [Operation.Call]; after them, follow again from the last position.
func (s *StreamOf[T]) Follow(ctx context.Context, c Caller, group string, after Position) iter.Seq2[Item[T], error] {
	return follow(s.watch(ctx, c, group, None{}), after, func(after Position) (Items[T], error) { return s.Read(ctx, c, group, after, 0) })
}

// FollowJSON is [StreamOf.Follow] for the stream with a name, with the values in JSON. The error is [ErrUnknownOperation] if the type has no such stream.
func FollowJSON(ctx context.Context, c Caller, t Type, group, stream string, after Position) iter.Seq2[Item[json.RawMessage], error] {
	ends := func(yield func(Position, error) bool) {
		for text, err := range WatchJSON(ctx, c, t, group, stream+lastSuffix, nil) {
			var last Position
			if err == nil {
				err = json.Unmarshal(text, &last)
			}
			if !yield(last, err) {
				return
			}
		}
	}
	return follow(ends, after, func(after Position) (page Items[json.RawMessage], err error) {
		text, err := CallJSON(ctx, c, t, group, stream+readSuffix, fmt.Appendf(nil, `{"after":%q}`, after), true)
		if err == nil {
			err = json.Unmarshal(text, &page)
		}
		return page, err
	})
}

// follow reads up to each end of a stream that it hears of. All followers of a stream share the watch that yields these.
func follow[T any](ends iter.Seq2[Position, error], from Position, read func(after Position) (Items[T], error)) iter.Seq2[Item[T], error] {
	return func(yield func(Item[T], error) bool) {
		after := from
		for end, err := range ends {
			// An end below the position is either late, or the stream was set back. One read tells.
			for more := end != after; more && err == nil; more = after.Number < end.Number {
				var page Items[T]
				if page, err = readToward(end, after, read); err != nil {
					break
				}
				for _, item := range page.Items {
					if !yield(item, nil) {
						return
					}
				}
				if after = page.Next; len(page.Items) == 0 {
					break
				}
			}
			if matchesAny(err, ErrNoGroup, ErrNotFound) && !errors.Is(err, ErrStreamBroken) && after != (Position{}) {
				err = fmt.Errorf("%w: %w", err, ErrStreamBroken)
			}
			if err != nil {
				yield(Item[T]{}, err)
				return
			}
		}
	}
}

// readToward reads after a position. One before the first item fits every incarnation, so there the end must show whether the stream has broken.
func readToward[T any](end, after Position, read func(after Position) (Items[T], error)) (Items[T], error) {
	page, err := read(after)
	if err == nil && after.Number == 0 && end.Number > 0 && page.Next.Incarnation != end.Incarnation {
		if _, gone := read(end); gone != nil && !errors.Is(gone, ErrTrimmed) {
			return Items[T]{}, gone
		}
	}
	return page, err
}
