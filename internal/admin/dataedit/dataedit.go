// Package dataedit carries out a relation.Edit on the node that was asked. It checks the whole edit, and then sends each change to its object as a command of
// package edit. The caller checks the rights.
package dataedit

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/data/edit"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

const (
	// parallelChanges is how many changes of one edit are in flight.
	parallelChanges = 64
	// maxProblems is how many problems a dry run lists. Beyond that, each change has only its first.
	maxProblems = 100_000
)

// An Editor is a relation.Sink for the objects of one type.
type Editor struct {
	Caller group.Caller // a node
	Type   group.Type   // as that node's build has it
	Token  string       // the name of the operator's token, for the history of objects
	// Each calls f for 0 to count-1, at most limit at a time. See scheduler.Scope.
	Each func(count, limit int, f func(i int) error) error
	// Compare serves relation.Edit.Compare. See scan.Scanner.
	Compare func(context.Context, *relation.Edit) ([]relation.Comparison, error)
	// Indexes serves relation.Edit.CheckKeys.
	Indexes Indexes
}

// Edit implements relation.Sink. After an error, it has called no object.
func (ed *Editor) Edit(ctx context.Context, e relation.Edit) ([]relation.Outcome, error) {
	d := typedef.Of(ed.Type)
	err := cmp.Or(checkType(d, e.Table.Type), e.Table.CheckSize(), checkTable(&e.Table))
	if err == nil {
		err = checkChanges(&e)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", group.ErrInvalidArgument, err)
	}
	if e.Compare {
		return ed.compare(ctx, &e)
	}
	if e.DryRun {
		return dryRun(d, &e)
	}
	outcomes := make([]relation.Outcome, len(e.Changes))
	return outcomes, ed.Each(len(e.Changes), parallelChanges, func(i int) error {
		outcomes[i] = ed.send(ctx, d, e.Changes[i].Object, e.Key, commandOf(&e, &e.Changes[i]))
		return nil
	})
}

func (ed *Editor) compare(ctx context.Context, e *relation.Edit) ([]relation.Outcome, error) {
	compare := ed.Compare
	if e.CheckKeys {
		compare = ed.compareKeys
	}
	all, err := compare(ctx, e)
	if err != nil {
		return nil, err
	}
	outcomes := make([]relation.Outcome, len(all))
	for i := range all {
		outcomes[i].Comparison = &all[i]
	}
	return outcomes, nil
}

func commandOf(e *relation.Edit, c *relation.Change) *edit.Command {
	return &edit.Command{Source: e.Table.Source, Columns: e.Table.Columns, Mode: e.Mode, Batch: e.Batch, Rows: c.Rows, Version: c.Version, Cells: c.Cells}
}

func dryRun(d typedef.Definition, e *relation.Edit) ([]relation.Outcome, error) {
	f, err := d.EditForm(commandOf(e, new(relation.Change)))
	if err != nil {
		return nil, fmt.Errorf("%w: %v", group.ErrInvalidArgument, err)
	}
	outcomes, room := make([]relation.Outcome, len(e.Changes)), maxProblems
	for i := range e.Changes {
		f.Command = commandOf(e, &e.Changes[i])
		if _, err := encode(f.Command); err != nil {
			outcomes[i] = failure(f.Command, err)
		} else {
			outcomes[i].Problems = f.Check(max(room, 1), tables.MaxRowBytes)
		}
		room -= len(outcomes[i].Problems)
	}
	return outcomes, nil
}

func encode(c *edit.Command) ([]byte, error) {
	b, err := c.Encode()
	if len(b) > edit.MaxBytes {
		return nil, errortable.Errorf(group.ErrCommandTooLarge, "row 0: its cells have %d bytes, and an edit allows "+
			"%d MiB for one row or state", len(c.Cells), edit.MaxBytes>>20)
	}
	return b, err
}

func (ed *Editor) send(ctx context.Context, d typedef.Definition, object, key string, c *edit.Command) relation.Outcome {
	if ctx.Err() != nil {
		return relation.Outcome{Problems: []relation.Problem{{Row: -1, Message: "the time ran out while other objects were changed", Retry: true}}}
	}
	b, err := encode(c)
	if err != nil {
		return failure(c, err)
	}
	o := calloption.Resolve(d.Options())
	o.Edit, o.Key, o.Token = true, key, ed.Token
	if !c.Creates() {
		o.OnDemand = nil
	} else if o.OnDemand == nil {
		// It has the replicas of fleetctl group add. Only with a MaxGroups does the catalog protect an archive of the name, and wake a group that lingers.
		o.OnDemand = &calloption.OnDemand{Replicas: 3, MaxGroups: math.MaxInt32, Object: true}
	}
	result, err := ed.Caller.Command(ctx, object, b, func(calloption.Options) calloption.Options { return o })
	absent := errors.Is(err, group.ErrNoGroup) || typedef.IsUncreated(err)
	switch missing := absent && group.OutcomeOf(err) == group.Final && !c.Creates(); {
	case missing && c.Version != "":
		return failure(c, errortable.Errorf(group.ErrNoGroup, "row 0: there is no object %q, so %v", object, edit.ErrChanged))
	case missing && c.Mode == relation.Delete:
		return relation.Outcome{Unchanged: c.Rows}
	case missing:
		return failure(c, errortable.Errorf(group.ErrNoGroup,
			"row 0: there is no object %q: check its name, or use the mode replace", object))
	case err != nil:
		return failure(c, err)
	}
	unchanged, n := binary.Uvarint(result)
	outcome := relation.Outcome{Unchanged: int(unchanged)}
	if previous, size := binary.Uvarint(result[n:]); size > 0 {
		life, _ := binary.Uvarint(result[n+size:])
		outcome.Continuity = &relation.Continuity{PreviousBatch: previous, Life: life}
	}
	return outcome
}

func failure(c *edit.Command, err error) relation.Outcome {
	outcome, cause := group.OutcomeOf(err), err
	if call, is := errors.AsType[*group.CallError](err); is && outcome == group.Final && call.Err != nil {
		cause = call.Err
	}
	p := c.Place(cause.Error())
	lasts := errortable.Any(err, (*errortable.Row).NeedsAction) || errors.Is(err, group.ErrInvalidArgument)
	p.Split = errors.Is(err, group.ErrTableLimit) && !errors.Is(err, group.ErrTablesFull) || errors.Is(err, group.ErrKeyReused)
	p.Retry = outcome == group.Unknown || !lasts && (outcome == group.NotProposed || errortable.IsRefusal(err))
	return relation.Outcome{Problems: []relation.Problem{p}}
}
