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
	// used before. 0 stands for whichever item has the number now.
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
	var items Items[T]
	err := s.core.query(ctx, c, group, readItems{after, limit}, &items, opts)
	return items, err
}

func (s *stream) query(ctx context.Context, c Caller, group string, r readItems, items any, opts []CallOption) error {
	err := s.read.call(ctx, c, group, &r, items, opts)
	if errors.Is(err, ErrNotFound) && r.After != (Position{}) {
		err = fmt.Errorf("%w: %w", err, ErrStreamBroken)
	}
	return err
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
	return follow[T](s.core.follower(ctx, c, group), after)
}

// A follower has the two queries with which a stream is followed.
type follower struct {
	ends iter.Seq2[Position, error]
	read func(after Position, items any) error // into an *Items
}

func (s *stream) follower(ctx context.Context, c Caller, group string) follower {
	return follower{typedWatch[Position](ctx, c, s.last, group, &None{}), func(after Position, items any) error {
		return s.query(ctx, c, group, readItems{After: after}, items, nil)
	}}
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
	read := func(after Position, items any) error {
		text, err := CallJSON(ctx, c, t, group, stream+readSuffix, fmt.Appendf(nil, `{"after":%q}`, after), true)
		if err == nil {
			err = json.Unmarshal(text, items)
		}
		return err
	}
	return follow[json.RawMessage](follower{ends, read}, after)
}

//go:noinline
func follow[T any](f follower, from Position) iter.Seq2[Item[T], error] {
	read := func(after Position) (itemPage, error) {
		page := new(Items[T])
		err := f.read(after, page)
		return itemPage{page, page.Next, len(page.Items) == 0}, err
	}
	return func(yield func(Item[T], error) bool) {
		err := followPages(f.ends, from, read, func(page any) bool {
			for _, item := range page.(*Items[T]).Items {
				if !yield(item, nil) {
					return false
				}
			}
			return true
		})
		if err != nil {
			yield(Item[T]{}, err)
		}
	}
}

// An itemPage is an *Items, with what followPages must know about it.
type itemPage struct {
	items any
	next  Position
	empty bool
}

// followPages reads up to each end of a stream that it hears of. All followers of a stream share the watch that yields
// these.
//
//go:noinline
func followPages(
	ends iter.Seq2[Position, error], after Position, read func(Position) (itemPage, error), yield func(items any) bool,
) error {
	for end, err := range ends {
		// An end below the position is either late, or the stream was set back. One read tells.
		for more := end != after; more && err == nil; more = after.Number < end.Number {
			var page itemPage
			if page, err = readToward(end, after, read); err != nil {
				break
			}
			if !yield(page.items) {
				return nil
			}
			if after = page.next; page.empty {
				break
			}
		}
		if matchesAny(err, ErrNoGroup, ErrNotFound) && !errors.Is(err, ErrStreamBroken) && after != (Position{}) {
			err = fmt.Errorf("%w: %w", err, ErrStreamBroken)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readToward reads after a position. One before the first item fits every incarnation, so there the end must show whether the stream has broken.
func readToward(end, after Position, read func(after Position) (itemPage, error)) (itemPage, error) {
	page, err := read(after)
	if err == nil && after.Number == 0 && end.Number > 0 && page.next.Incarnation != end.Incarnation {
		if _, gone := read(end); gone != nil && !errors.Is(gone, ErrTrimmed) {
			return itemPage{}, gone
		}
	}
	return page, err
}
