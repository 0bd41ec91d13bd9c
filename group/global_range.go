package group

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// A GlobalRange is some rows of a [GlobalIndexOf], in the order of their keys. The methods that return a GlobalRange narrow it like those of a [Range],
// and read nothing. The others read through a node, a client or a grouptest.Fleet:
//
//	page, err := byTime.Reverse().Page(ctx, node, cursor, 50)
//
// A read is no snapshot, because each object answers at its own moment, and it cannot read the past. A client whose token is limited to a prefix gets only
// the rows of objects with that prefix. Besides the errors of a query, a read may fail with [ErrIndexNotReady], for which [IsTemporary] is true.
type GlobalRange[K, R any] struct {
	_    [0]func(*K, *R)
	core globalRange
}

// globalRange is the core of a GlobalRange. The methods that narrow it change it in place.
type globalRange struct {
	index     *globalIndex
	keys      rows.Range
	including []string
	invalid   error
}

// A Hit is a row or state that a global index has found.
type Hit[R any] struct {
	Object string `json:"object"` // the name of the object that has it
	Row    R      `json:"row"`
}

// From keeps the rows with keys at or above key.
func (r GlobalRange[K, R]) From(key K) GlobalRange[K, R] {
	r.core.narrow(rows.Range.From, &key)
	return r
}

// After keeps the rows with keys above key.
func (r GlobalRange[K, R]) After(key K) GlobalRange[K, R] {
	r.core.narrow(rows.Range.After, &key)
	return r
}

// Before keeps the rows with keys below key.
func (r GlobalRange[K, R]) Before(key K) GlobalRange[K, R] {
	r.core.narrow(rows.Range.Before, &key)
	return r
}

// Through keeps the rows with keys at or below key.
func (r GlobalRange[K, R]) Through(key K) GlobalRange[K, R] {
	r.core.narrow(rows.Range.Through, &key)
	return r
}

// Only keeps the rows with this key.
func (r GlobalRange[K, R]) Only(key K) GlobalRange[K, R] {
	r.core.narrow(rows.Range.Prefix, &key)
	return r
}

// Match keeps the rows whose keys have the same first n fields as key, see [Range.Match].
func (r GlobalRange[K, R]) Match(key K, n int) GlobalRange[K, R] {
	r.core.prefix(r.core.index.keys.format.Fields(&key, n))
	return r
}

// Prefix keeps the rows whose keys begin with key, see [Range.Prefix].
func (r GlobalRange[K, R]) Prefix(key K) GlobalRange[K, R] {
	r.core.prefix(r.core.index.keys.format.Prefix(&key))
	return r
}

// Reverse returns the same rows in the opposite order.
func (r GlobalRange[K, R]) Reverse() GlobalRange[K, R] {
	r.core.keys.Reverse = !r.core.keys.Reverse
	return r
}

// Including makes a read see all that was committed in some objects before it began, so that a caller can read its own writes on any node. It costs a
// query of each object, and a commit if the index is behind. A read can name up to 64 objects. A unique index needs none, because it does not lag.
func (r GlobalRange[K, R]) Including(objects ...string) GlobalRange[K, R] {
	r.core.include(objects)
	return r
}

func (r *globalRange) include(objects []string) { r.including = slices.Concat(r.including, objects) }

func (r *globalRange) narrow(to func(rows.Range, []byte) rows.Range, key any) {
	r.keys = to(r.keys, r.index.keys.format.Encode(key))
}

func (r *globalRange) prefix(prefix []byte, err error) {
	if r.keys = r.keys.Prefix(prefix); err != nil {
		r.invalid = err
	}
}

// Get returns the first row with a key, and whether there is one.
//
// In a unique index it is linearizable, and c may be the tx of [Atomically]. The transaction then sees its own changes, and commits only if the answer still
// holds. The error is [ErrIndexNotReady] if several rows have the key, which takes a forced recovery.
func (r GlobalRange[K, R]) Get(ctx context.Context, c Caller, key K) (Hit[R], bool, error) {
	hit, found, err := r.core.get(ctx, c, &key)
	return typedHit[R](hit), found, err
}

func typedHit[R any](hit Hit[any]) Hit[R] { return Hit[R]{hit.Object, valueAt[R](hit.Row)} }

func (r globalRange) get(ctx context.Context, c Caller, key any) (first Hit[any], found bool, err error) {
	if !r.index.spec.Unique {
		r.narrow(rows.Range.Prefix, key)
		r.inPages(ctx, c, 1, func(hit Hit[any], failure error) bool {
			first, found, err = hit, failure == nil, failure
			return false
		})
		return first, found, err
	}
	read, err := r.newRead(ctx, c, globalindex.Lookup)
	if err != nil {
		return Hit[any]{}, false, err
	}
	if read.Key = r.index.keys.format.Encode(key); r.invalid == nil && !r.keys.Contains(read.Key) {
		return Hit[any]{}, false, nil
	}
	hits, _, err := r.read(ctx, c, read)
	if len(hits) == 0 {
		return Hit[any]{}, false, err
	}
	return hits[0], true, nil
}

// Page returns up to limit rows after a cursor, or from the beginning for "". It ends early at 1,000 rows or 512 KiB, and after it has passed over many
// entries of rows that are gone. It may then be empty, so go on until Next is empty. It fails if the object of one of its rows is unavailable.
//
// A cursor is text that fits into a URL. It has the keys and the object's name of the last row, unencrypted, and stays valid when rows change or the index is
// spread anew. The error is [ErrInvalidArgument] if limit is not positive, if the cursor is damaged or from another index, version or direction, or if c is
// the tx of [Atomically].
func (r GlobalRange[K, R]) Page(ctx context.Context, c Caller, cursor string, limit int) (Page[Hit[R]], error) {
	page, err := r.core.page(ctx, c, cursor, limit)
	typed := Page[Hit[R]]{Next: page.Next}
	if err == nil {
		typed.Rows = make([]Hit[R], len(page.Rows))
	}
	for i, hit := range page.Rows {
		typed.Rows[i] = typedHit[R](hit)
	}
	return typed, err
}

func (r globalRange) page(ctx context.Context, c Caller, cursor string, limit int) (Page[Hit[any]], error) {
	read, err := r.newRead(ctx, c, globalindex.Page)
	if err != nil {
		return Page[Hit[any]]{}, err
	}
	read.Span = globalindex.SpanOf(r.keys, limit)
	if err := read.Resume(cursor); err != nil {
		r.invalid = err
	}
	hits, next, err := r.read(ctx, c, read)
	return Page[Hit[any]]{hits, read.Cursor(next)}, err
}

// All yields the rows, and reads them a page at a time. An error is the last thing that it yields, so check it.
func (r GlobalRange[K, R]) All(ctx context.Context, c Caller) iter.Seq2[Hit[R], error] {
	return func(yield func(Hit[R], error) bool) {
		r.core.inPages(ctx, c, 16, func(hit Hit[any], err error) bool { return yield(typedHit[R](hit), err) })
	}
}

// Count returns the number of rows that [GlobalRange.All] would yield. It reads each of them, so it takes as long,
// and a range with many thousands of rows is better counted by your own commands.
//
// The count is exact if the range does not change meanwhile, and the index has caught up. Otherwise it may lack the
// newest rows of an index that lags, and a row whose key changes during the call may be counted twice or not at all.
// So do not enforce a limit with it. It fails like [GlobalRange.Page].
func (r GlobalRange[K, R]) Count(ctx context.Context, c Caller) (int, error) {
	return r.core.count(ctx, c)
}

func (r globalRange) count(ctx context.Context, c Caller) (count int, err error) {
	r.inPages(ctx, c, largestPage, func(_ Hit[any], failure error) bool {
		count, err = count+1, failure
		return true
	})
	if err != nil {
		return 0, err
	}
	return count, nil
}

const largestPage = 512

// inPages doubles the size of its pages, since each row costs a read and many loops end early.
func (r globalRange) inPages(ctx context.Context, c Caller, size int, yield func(Hit[any], error) bool) {
	for cursor := ""; ; r.including, size = nil, min(2*size, largestPage) {
		page, err := r.page(ctx, c, cursor, size)
		if err != nil {
			yield(Hit[any]{}, err)
			return
		}
		for _, hit := range page.Rows {
			if !yield(hit, nil) {
				return
			}
		}
		if cursor = page.Next; cursor == "" {
			return
		}
	}
}

// CatchUp returns when the index is ready, and has all that was committed before the call. It asks each object of the type, so it is meant for tests and
// deploys. Without a deadline in ctx, it fails if the index is not ready within the time limit of c.
func (x *GlobalIndexOf[K, R]) CatchUp(ctx context.Context, c Caller) error {
	return x.core.catchUp(ctx, c)
}

func (r globalRange) catchUp(ctx context.Context, c Caller) error {
	read, err := r.newRead(ctx, c, globalindex.CatchUp)
	if err != nil {
		return err
	}
	for read.Span = new(globalindex.Span); ; {
		_, next, err := r.read(ctx, c, read)
		if read.Span.After = next; next == nil {
			return err
		}
	}
}

func (r globalRange) newRead(ctx context.Context, c Caller, verb globalindex.Verb) (*globalindex.Read, error) {
	shape, err := r.index.shapeIn(ctx, c)
	return &globalindex.Read{Verb: verb, Type: r.index.source.typeName, Shape: shape, Including: r.including}, err
}

// read returns the hits that have their keys in this build.
func (r globalRange) read(
	ctx context.Context, c Caller, read *globalindex.Read,
) ([]Hit[any], *globalindex.Place, error) {
	x := r.index
	if r.invalid == nil {
		r.invalid = read.Check()
	}
	if r.invalid != nil {
		return nil, nil, indexFailure(read, Final, r.invalid)
	}
	var result globalindex.Result
	var err error
	if tx, inside := c.(*transaction); inside {
		result, err = tx.lookUp(ctx, read, calloption.Resolve(x.source.all.options()))
	} else {
		result, err = readIndex(ctx, c, read)
	}
	if err != nil {
		return nil, nil, err
	}
	hits, err := x.decodeHits(ctx, c, read, result.Hits)
	if err != nil {
		return nil, nil, err
	}
	return hits, result.Next, nil
}

func readIndex(ctx context.Context, c Caller, read *globalindex.Read) (globalindex.Result, error) {
	answer, err := c.Query(ctx, globalindex.Reserved, read.Query(), ofType(read.Type))
	if call, is := err.(*CallError); is {
		err = indexFailure(read, call.Outcome, call.Err)
	}
	if err != nil {
		return globalindex.Result{}, err
	}
	result, err := globalindex.ResultFormat.Decode(answer)
	switch {
	case err != nil:
		return result, indexFailure(read, Final, fmt.Errorf("the answer cannot be read: %T must pass on its queries unchanged", c))
	case result.NotReady != "":
		return result, indexFailure(read, NotProposed, fmt.Errorf("%s: %w", result.NotReady, ErrIndexNotReady))
	}
	return result, nil
}

// indexFailure returns the error of a read. It names the index in place of a group.
func indexFailure(read *globalindex.Read, outcome Outcome, err error) error {
	return &CallError{Op: "query", Group: globalindex.Reserved + " " + read.Shape.Name, Outcome: outcome, Err: err}
}
