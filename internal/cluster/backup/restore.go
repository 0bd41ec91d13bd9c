package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

const (
	// parallelAdds is how many groups are added at once.
	parallelAdds = 64
	// parallelUnused is how many records of unused groups are added at once.
	parallelUnused = 16
)

// A Target adds a group with the state that it reads, or the groups of Group.Unused. It returns ErrAlready if an earlier attempt to
// restore the same backup has added the group.
type Target func(ctx context.Context, g *Group, state io.Reader) error

// ErrAlready is returned by a Target for a group that was restored before.
var ErrAlready = errors.New("the group was restored before")

// Restore adds the groups of a backup that are selected. It ends at the first group that cannot be added, and can be repeated. It
// also ends at the first damage, or with partial continues with the groups that are intact. Kept states are only restored if all groups are
// selected.
func Restore(ctx context.Context, x *scheduler.Scope, from *Chain, partial bool, selected view.Selection, add Target) (view.Restored, error) {
	r := &restoration{
		exec: x, from: from, partial: partial, selected: selected, add: add, reading: scheduler.NewLock(),
		added: make(map[ident.GroupID]bool), result: view.Restored{Damaged: []string{}, Missing: []string{}},
	}
	from.selects = r.wants
	defer from.spool.close()
	err := x.Each(parallelAdds, parallelAdds, func(int) error {
		for {
			if more, err := r.next(ctx); err != nil || !more {
				return err
			}
		}
	})
	entries, listed := from.Entries()
	r.result.Unlisted, r.result.Unconfirmed = !listed, from.Head.Verdict.Unconfirmed
	if err == nil {
		err = r.addAllUnused(ctx, entries)
	}
	for _, e := range entries {
		switch {
		case !r.wants(&e.Group) || r.added[e.ID] || err != nil:
		case e.Place == Missing:
			r.result.Missing = append(r.result.Missing, e.Name)
		case e.Place != Removed && e.Place != Unused:
			r.result.Damaged = append(r.result.Damaged, e.Name)
		}
	}
	return r.result, err
}

type restoration struct {
	exec     *scheduler.Scope
	partial  bool
	selected view.Selection
	add      Target

	reading scheduler.Lock // for from
	from    *Chain
	ended   atomic.Bool

	mu     sync.Mutex // for all below
	added  map[ident.GroupID]bool
	result view.Restored
}

// next restores the next group, and returns false if there is none. A large state is read while it is sent, and all others wait.
func (r *restoration) next(ctx context.Context) (more bool, err error) {
	if err := r.reading.Lock(ctx, r.exec); err != nil {
		return false, err
	}
	unlock := sync.OnceFunc(r.reading.Unlock)
	defer unlock()
	if r.ended.Load() {
		return false, nil
	}
	defer func() {
		if !more || err != nil {
			r.ended.Store(true)
		}
	}()
	g, err := r.from.Next()
	if errors.Is(err, io.EOF) || r.partial && errors.Is(err, io.ErrUnexpectedEOF) {
		return false, nil
	}
	if err != nil {
		return true, r.unreadable(err)
	}
	if !r.wants(g) {
		return true, nil
	}
	small, err := io.ReadAll(io.LimitReader(r.from, smallState))
	if err != nil {
		return true, r.unreadable(err)
	}
	state := &source{Reader: bytes.NewReader(small)}
	if len(small) < smallState {
		unlock()
	} else {
		state.Reader = io.MultiReader(state.Reader, r.from)
	}
	err = r.add(ctx, g, state)
	if state.err != nil {
		return true, r.unreadable(state.err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case errors.Is(err, ErrAlready):
		r.result.Already++
	case err != nil:
		return true, g.failure(err)
	default:
		r.result.Groups++
	}
	r.added[g.ID] = true
	return true, nil
}

// addAllUnused adds several records at a time, so that they share the syncs of the catalog.
func (r *restoration) addAllUnused(ctx context.Context, entries []Entry) error {
	var failed atomic.Bool
	return r.exec.Each(len(entries), parallelUnused, func(i int) error {
		if entries[i].Place != Unused || failed.Load() {
			return nil
		}
		err := r.addUnused(ctx, entries[i].Group)
		if err != nil {
			failed.Store(true)
		}
		return err
	})
}

func (r *restoration) addUnused(ctx context.Context, g Group) error {
	g.Unused, g.packed = slices.Clone(g.unusedNames()), nil
	g.Unused = slices.DeleteFunc(g.Unused, func(name string) bool { return !r.selected.Has(name, g.Type) })
	if len(g.Unused) == 0 {
		return nil
	}
	err := r.add(ctx, &g, bytes.NewReader(nil))
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case errors.Is(err, ErrAlready):
		r.result.Already += len(g.Unused)
	case err != nil:
		return g.failure(err)
	default:
		r.result.Groups += len(g.Unused)
	}
	return nil
}

// failure describes the error of a Target.
func (g *Group) failure(err error) error {
	if len(g.Unused) > 0 {
		return fmt.Errorf("restore %d groups that nobody had used, such as %q: %w", len(g.Unused), g.Unused[0], err)
	}
	return fmt.Errorf("restore group %q: %w", g.Name, err)
}

func (r *restoration) wants(g *Group) bool {
	return r.selected.Has(g.Name, g.Type) && (!g.Kept || r.selected.All())
}

// unreadable returns nil if the other groups can still be restored.
func (r *restoration) unreadable(err error) error {
	if errors.Is(err, ErrVoid) || r.partial && errors.Is(err, ErrDamaged) {
		return nil
	}
	return err
}

// source remembers why a state could not be read, since the error of a Target may not tell.
type source struct {
	io.Reader
	err error
}

func (s *source) Read(p []byte) (int, error) {
	n, err := s.Reader.Read(p)
	if err != nil && err != io.EOF {
		s.err = err
	}
	return n, err
}
