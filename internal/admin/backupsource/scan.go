package backupsource

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/state/projection"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// A batch ends at either size.
const (
	batchBytes = 256 << 10
	batchRows  = 4096
)

var errChanged = errors.New("the files of the backup have changed since they were first read")

// Scan implements relation.Source. It reads the whole backup again, and ignores the bounds of keys.
func (s *Source) Scan(ctx context.Context, request relation.Scan) iter.Seq2[relation.Batch, error] {
	return func(yield func(relation.Batch, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		c := &scan{Source: s, request: request, ctx: ctx, out: make(chan relation.Batch, 4)}
		var err error
		go func() {
			defer close(c.out)
			err = c.run()
		}()
		defer func() {
			for cancel(); ; {
				if _, running := <-c.out; !running {
					return
				}
			}
		}()
		for b := range c.out {
			if !yield(b, nil) {
				return
			}
		}
		if err != nil {
			yield(relation.Batch{}, err)
		}
	}
}

type scan struct {
	*Source
	request relation.Scan
	ctx     context.Context
	out     chan relation.Batch
	readers []*projection.Reader // by part
	checks  []versionCheck       // likewise
	batch   relation.Batch       // that is being filled
	failed  error                // why the scan has ended, without the words that a restore adds
	unknown int                  // unused groups whose state is not known
}

func (c *scan) run() error {
	c.request.Parts = slices.Clone(c.request.Parts)
	for i, p := range c.request.Parts {
		c.request.Parts[i].Objects.Names = slices.Sorted(slices.Values(p.Objects.Names))
		t := &c.request.Parts[i].Table
		c.checks = append(c.checks, c.newVersionCheck(t))
		err := c.checks[i].checkRenames(t)
		if err != nil {
			return err
		}
		r, err := projection.NewReader(t, nil)
		if err != nil {
			return err
		}
		if c.request.MarkTimes {
			r.MarkTimes()
		}
		for _, note := range c.checks[i].notes(t) {
			c.send(relation.Batch{Note: note})
		}
		c.readers = append(c.readers, r)
	}
	if c.unlisted && !c.request.Partial {
		return fmt.Errorf("%w: its end is damaged or missing, so it may have had more groups", ErrIncomplete)
	}
	for _, note := range c.notes() {
		c.send(relation.Batch{Note: note})
	}
	left := 0
	for _, name := range slices.Sorted(maps.Keys(c.groups)) {
		switch g := c.groups[name]; {
		case c.partsOf(name, g.typ) == nil:
		case c.problem(name) == nil:
			left++
		case c.skip(name, c.problem(name)) != nil:
			return c.failed
		}
	}
	_, err := c.read(c.ctx, func(head *backup.Head) error {
		if head.ID != c.head.ID {
			return errChanged
		}
		return nil
	}, func(g *backup.Group, nth int, state *bufio.Reader) error {
		if len(g.Unused) > 0 {
			return c.unused(g)
		}
		known, parts := c.groups[g.Name], c.partsOf(g.Name, g.Type)
		if parts == nil || known == nil || c.problem(g.Name) != nil || known.nth != nth {
			return nil
		}
		left--
		return c.finish(g.Name, c.group(g.Name, state, parts))
	})
	if c.unknown > 0 {
		c.send(relation.Batch{Note: fmt.Sprintf("groups that nobody had used have no row, since this backup lacks the state of a new group: it has %d", c.unknown)})
	}
	if err = cmp.Or(c.ctx.Err(), c.failed, err); err == nil && left > 0 {
		return errChanged
	}
	return err
}

// selection has the positions of the parts that select a group, by the source and kind of their tables.
type selection map[tableID]int

var states = tableID{kind: relation.States}

func (c *scan) partsOf(name, typ string) (parts selection) {
	for i := range c.request.Parts {
		if p := &c.request.Parts[i]; p.Table.Type == typ && p.Objects.Has(name) {
			if parts == nil {
				parts = make(selection)
			}
			id := idOf(&p.Table)
			parts[tableID{source: id.source, kind: id.kind}] = i
		}
	}
	return parts
}

// send drops the batch once the scan is canceled.
func (c *scan) send(b relation.Batch) {
	select {
	case c.out <- b:
	case <-c.ctx.Done():
	}
}

func (c *scan) flush() {
	if c.batch.Rows > 0 {
		c.send(c.batch)
	}
	c.batch = relation.Batch{}
}

// add adds the row whose cells appendRow appends.
func (c *scan) add(part int, name string, appendRow func(dst []byte) ([]byte, error)) error {
	if b := &c.batch; b.Rows == 0 || b.Part != part || b.Rows == batchRows || len(b.Cells) >= batchBytes {
		if c.flush(); c.ctx.Err() != nil {
			return c.ctx.Err()
		}
		b.Part, b.Object, b.Marked = part, name, c.request.MarkTimes
	}
	cells, err := appendRow(c.batch.Cells)
	if err == nil {
		c.batch.Cells, c.batch.Rows = cells, c.batch.Rows+1
	}
	return err
}

// finish ends a group. It returns an error if the scan cannot go on.
func (c *scan) finish(name string, problem error) error {
	if c.flush(); problem == nil || c.ctx.Err() != nil {
		return c.ctx.Err()
	}
	if errors.Is(problem, ErrOtherVersion) { // the group is intact, so a partial scan must not leave it out
		c.failed = cmp.Or(c.failed, problem)
		return c.failed
	}
	return c.skip(name, problem)
}

func (c *scan) skip(name string, problem error) error {
	if !c.request.Partial {
		c.failed = cmp.Or(c.failed, fmt.Errorf("%w: group %q cannot be read: %v", ErrIncomplete, name, problem))
		return c.failed
	}
	c.send(relation.Batch{Object: name, Skipped: problem.Error()})
	return nil
}

func (c *scan) group(name string, snapshot io.Reader, parts selection) error {
	head, err := rsm.ReadStored(snapshot, name)
	var held [][]byte
	if err == nil {
		held, err = commit(head, c.moment.committed(name), nil)
	}
	if err != nil || head.Gone {
		return err
	}
	err = readRows(snapshot, head.HasRows, c.groups[name].versions, slices.Concat(held...), func(source string, kind relation.Kind, key, value []byte) error {
		part, wanted := parts[tableID{source: source, kind: kind}]
		if !wanted || value == nil {
			return nil
		}
		return c.add(part, name, func(dst []byte) ([]byte, error) {
			row := tables.StoredRow{Key: key, Value: value}
			cells, err := c.readers[part].Row(dst, row)
			if err != nil {
				return nil, err
			}
			return c.checks[part].finish(cells, name, rowVersions(kind, row))
		})
	})
	if part, wanted := parts[states]; wanted && err == nil {
		err = c.state(part, name, snapshot, head)
	}
	if err == nil {
		_, err = io.Copy(io.Discard, snapshot) // the end has the checksum
	}
	return err
}

func (c *scan) state(part int, name string, snapshot io.Reader, head *rsm.Stored) error {
	t := &c.request.Parts[part].Table
	if t.Kind == relation.Entries {
		return c.readers[part].Entries(snapshot, func(cells []byte) error {
			return c.add(part, name, func(dst []byte) ([]byte, error) { return append(dst, cells...), nil })
		})
	}
	return c.add(part, name, func(dst []byte) ([]byte, error) {
		if len(t.Columns) == 0 && c.checks[part].shown == nil {
			return dst, nil
		}
		machine, err := readState(snapshot)
		if err == nil {
			var versions [][]byte
			versions, err = head.Machines(machine)
			machine = versions[len(versions)-1]
		}
		switch {
		case err != nil:
		case len(t.Columns) == 1 && t.Columns[0] == projection.Opaque: // these bytes may only look like fields
			dst = relation.BlobOf(machine).Append(dst)
		case len(t.Columns) > 0:
			dst, err = c.readers[part].State(dst, machine)
		}
		if err != nil {
			return nil, err
		}
		var versions storedVersions
		if len(machine) > 0 {
			versions[0], _ = projection.StoredFields(machine)
		}
		return c.checks[part].finish(dst, name, versions)
	})
}

// unused gives each unused group the state of a new one. A group that was first used during the backup is also among the others.
func (c *scan) unused(g *backup.Group) error {
	state, known := c.program.NewStates[g.Type]
	for _, name := range g.Unused {
		switch part, wanted := c.partsOf(name, g.Type)[states]; {
		case !wanted || c.groups[name] != nil || c.request.Parts[part].Table.Kind == relation.Entries:
		case !known:
			c.unknown++
		default:
			if err := c.finish(name, c.state(part, name, bytes.NewReader(state), new(rsm.Stored))); err != nil {
				return err
			}
		}
	}
	return nil
}
