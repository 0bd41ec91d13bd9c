package group

import (
	"context"
	"fmt"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/stray"
)

// decodeHits returns the hits whose rows still have their keys.
func (x *globalIndex) decodeHits(
	ctx context.Context, c Caller, read *globalindex.Read, found []globalindex.Hit,
) ([]Hit[any], error) {
	var newer *globalindex.NewerReader
	hits := make([]Hit[any], 0, len(found))
	for _, h := range found {
		var row any
		var hasKey bool
		unreadable := x.decode(h.Value, func(decoded any) { row, hasKey = decoded, x.keys.finds(decoded, h.Place.Key) })
		if unreadable != nil {
			if newer == nil {
				newer = x.newerReader(ctx, c)
			}
			decoded, reading, err := newer.Read(h.Value, func(row any) bool { return x.keys.finds(row, h.Place.Key) })
			if err != nil {
				return nil, err
			}
			if reading == globalindex.Rejected {
				return nil, indexFailure(read, Final, fmt.Errorf("object %q: %w", h.Place.Object, unreadable))
			}
			row, hasKey = decoded, reading == globalindex.HasKey
		}
		if hasKey {
			hits = append(hits, Hit[any]{h.Place.Object, row})
		} else if x.spec.Unique {
			return nil, indexFailure(read, Final,
				fmt.Errorf("this build gives a row of object %q another key: give the index a new Version: %w",
					h.Place.Object, ErrStateMismatch))
		}
	}
	return hits, nil
}

func (x *globalIndex) newerReader(ctx context.Context, c Caller) *globalindex.NewerReader {
	return &globalindex.NewerReader{Source: x.stored, Ask: func(fresh bool) (globalindex.RowForm, error) {
		written, err := x.describe(ctx, c, fresh)
		return written.Rows, err
	}}
}

// shapeIn returns the shape under which a fleet knows the index. Few indexes have more than one to choose from.
func (x *globalIndex) shapeIn(ctx context.Context, c Caller) (globalindex.Shape, error) {
	d := x.declared()
	if len(d.Same) == 0 {
		return d.Shape, nil
	}
	for _, fresh := range []bool{false, true} {
		written, err := x.describe(ctx, c, fresh)
		recorded := d.Shape
		recorded.Form = written.Form
		if err != nil || d.Computes(recorded) {
			return recorded, err
		}
	}
	return d.Shape, nil
}

// describe asks how the fleet has recorded the index. The answer has no data, so it is no part of a transaction.
func (x *globalIndex) describe(ctx context.Context, c Caller, fresh bool) (globalindex.Written, error) {
	if tx, inside := c.(*transaction); inside {
		ctx, c = stray.Own(ctx), tx.outside
	}
	result, err := readIndex(ctx, c,
		&globalindex.Read{Verb: globalindex.Describe, Type: x.source.typeName, Shape: x.declared().Shape, Fresh: fresh})
	if err != nil || result.Written == nil {
		return globalindex.Written{}, err
	}
	return *result.Written, nil
}
