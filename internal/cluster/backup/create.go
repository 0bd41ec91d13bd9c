package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/state/rsm/rowpatch"
)

const (
	// parallelReads is how many states are read at once. It is low, so that callers of the groups notice nothing.
	parallelReads = 8
	// parallelLinkReads is higher, because a point is late while its groups wait for disks or leaders.
	parallelLinkReads = 128
	// smallState is the size up to which states wait in memory. Larger ones are copied while they are read, one at a time.
	smallState = 1 << 20
	// tries is how often a state is read if that ends halfway.
	tries = 3
)

// ErrGone is returned by a Source for a group that has ended or was removed since the backup began.
var ErrGone = errors.New("the group has gone")

// A Source reads the present state of a group. It sets g.Index, passes the state to use, and returns its error. After an error it
// may call use again with another copy. If it does not call use, the state counts as missing. If another group has taken the place of g,
// it changes g.
type Source func(ctx context.Context, g *Group, use func(state io.Reader) error) error

// A Job says which states a backup writes.
type Job struct {
	// Groups are those that may have changed. Index is 0, or the last index of a log that has not gone back in time since
	// the base. If the group was at the same index there, its state is not read, and the backup refers to the base. It
	// does so too if the state is read and equal. Kept states must be the first, and are always written.
	Groups []Group
	// Base has what is known of the list of the base. It may lack any group, which is then written in full.
	Base []Entry
	Read Source
	// ReadBatch is asked before Read, and may be nil.
	ReadBatch BatchSource

	// Sparse says that the groups outside of Groups are unchanged, except for those in Removed. Otherwise they are gone.
	Sparse  bool
	Removed []ident.GroupID
	// Link says that the caller keeps the list in memory for the next backup. The file then has only what a restore needs.
	Link bool
	// Urgent is set for a point of a series, and not for its bases. It reads many more groups at a time.
	Urgent bool
}

// Create writes the states of all groups, see Job.
func Create(ctx context.Context, x *scheduler.Scope, w *Writer, groups []Group, base []Entry, read Source) error {
	_, err := Job{Groups: groups, Base: base, Read: read}.Run(ctx, x, w)
	return err
}

// Run writes the states. A group whose state cannot be read is listed as missing. The error is that of ctx or of the
// writer. For a link, it returns the entries of the unchanged large states, which the next backup needs and the list
// lacks.
func (j Job) Run(ctx context.Context, x *scheduler.Scope, w *Writer) (unlisted []Entry, _ error) {
	known := make(map[ident.GroupID]Entry, len(j.Base))
	for _, e := range j.Base {
		if e.hasState() {
			if w.format != formatPatched && w.format != formatSparse {
				e.sums = nil
			}
			known[e.ID] = e
		}
	}
	w.fewSums = j.Link
	c := &creation{Job: j, exec: x, w: w, writing: scheduler.NewLock(), base: make(map[ident.GroupID]Entry)}
	c.rows = rowsIn(j.Base)
	changed := make([]*Group, 0, len(j.Groups))
	w.entries = slices.Grow(w.entries, len(j.Groups)+len(j.Removed))
	for i := range j.Groups {
		g := &j.Groups[i]
		e, had := known[g.ID]
		delete(known, g.ID)
		if had && !g.Kept && g.Index != 0 && g.Index == e.Index {
			w.List(e.inBase(*g))
		} else {
			changed = append(changed, g)
			if had && !g.Kept {
				c.base[g.ID] = e
			}
		}
	}
	for _, id := range j.Removed {
		w.List(removal(id, known[id].Group))
		delete(known, id)
	}
	for _, listed := range j.Base {
		switch e, left := known[listed.ID]; {
		case !left:
		case !j.Sparse:
			w.List(removal(e.ID, e.Group))
		case e.patchable() && j.Link:
			unlisted = append(unlisted, e.inBase(e.Group))
		case e.patchable():
			w.List(e.inBase(e.Group))
		}
	}
	// Kept states come first, because earlier releases can restore them only while no group has their names.
	first := slices.IndexFunc(changed, func(g *Group) bool { return !g.Kept })
	if first < 0 {
		first = len(changed)
	}
	parallel := parallelReads
	if j.Urgent {
		parallel = parallelLinkReads
	}
	for _, part := range [][]*Group{changed[:first], changed[first:]} {
		rest, err := c.addSmall(ctx, part)
		if err == nil {
			err = x.Each(len(rest), parallel, func(i int) error { return c.add(ctx, *rest[i]) })
		}
		if err != nil {
			return nil, err
		}
	}
	return unlisted, nil
}

// removal returns the entry of a group that is gone. was describes it, and may be zero.
func removal(id ident.GroupID, was Group) Entry {
	was.ID, was.Unsettled = id, false
	return Entry{Group: was, Place: Removed}
}

type creation struct {
	Job
	exec    *scheduler.Scope
	w       *Writer
	writing scheduler.Lock                    // for w
	base    map[ident.GroupID]Entry           // of the groups that are read, and may be unchanged
	rows    map[ident.GroupID]rowpatch.Digest // on which patches can build
}

// add writes a group, or lists it as missing.
func (c *creation) add(ctx context.Context, g Group) error {
	if c.copyRows(ctx, g) {
		return nil
	}
	var err error
	asked := g
	for range tries {
		began := false
		if err = c.copy(ctx, &g, &began); err == nil || !began || ctx.Err() != nil {
			break
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := c.writing.Lock(ctx, c.exec); err != nil {
		return err
	}
	defer c.writing.Unlock()
	gone := errors.Is(err, ErrGone)
	if err != nil && !gone {
		c.w.List(Entry{Group: g, Place: Missing, Error: err.Error(), Rows: c.rows[g.ID]})
	}
	if c.Sparse && (gone || g.ID != asked.ID) { // or an older file would bring it back
		c.w.List(removal(asked.ID, asked))
	}
	return c.w.err
}

// copy writes a group with its state. A large one is read while it is written, and all others wait.
func (c *creation) copy(ctx context.Context, g *Group, began *bool) error {
	var small []byte
	var unchanged bool
	if err := c.Read(ctx, g, func(state io.Reader) (err error) {
		*began = true
		small, err = io.ReadAll(io.LimitReader(state, smallState))
		if before, ok := c.comparableBase(g); err == nil && ok {
			sum := sha256.New()
			sum.Write(small)
			if len(small) == smallState {
				_, err = io.Copy(sum, state)
			}
			unchanged = err == nil && sumOf(sum) == before.Sum
		}
		return err
	}); err != nil {
		return err
	}
	if err := c.writing.Lock(ctx, c.exec); err != nil {
		return err
	}
	defer c.writing.Unlock()
	if before := c.base[g.ID]; unchanged {
		c.w.List(before.inBase(*g))
		return nil
	}
	if len(small) < smallState {
		return c.write(g, bytes.NewReader(small))
	}
	// It is read again, since it may have waited for long.
	return c.Read(ctx, g, func(state io.Reader) error { return c.writeLarge(g, state) })
}

// comparableBase returns a group's entry in the base, if a hash can show that the state is the same.
func (c *creation) comparableBase(g *Group) (Entry, bool) {
	before := c.base[g.ID]
	return before, before.Sum != "" && before.Index == g.Index
}

// writeLarge writes a large state, or the chunks of it that the base lacks.
func (c *creation) writeLarge(g *Group, state io.Reader) (err error) {
	in := rowpatch.Measure(state)
	if base := c.base[g.ID].sums; len(base) > 0 {
		err = c.w.writePatch(*g, in, base)
	} else if c.Link {
		err = c.w.writeChunks(*g, in)
	} else {
		err = c.write(g, in)
	}
	if err == nil {
		c.w.entries[len(c.w.entries)-1].Rows = in.Digest()
	}
	return err
}

func (c *creation) write(g *Group, state io.Reader) error {
	if err := c.w.Begin(*g); err != nil {
		return err
	}
	if _, err := io.Copy(c.w, state); err != nil {
		return errors.Join(err, c.w.Void())
	}
	return c.w.End()
}
