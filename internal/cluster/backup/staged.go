package backup

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"slices"
	"sync"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
)

// Staged has the selected groups of a backup in a temporary file, so that a restore can look at all of them before it adds the first one.
type Staged struct {
	exec   *scheduler.Scope
	dir    string
	result view.Restored

	mu     sync.Mutex // for all below
	spool  spool
	groups []stagedGroup
}

type stagedGroup struct {
	Group
	sums chunkSums
}

// Stage reads a backup as Restore does, and shows each group to look. That need not read the state. The caller closes the result, also after an error.
func Stage(ctx context.Context, x *scheduler.Scope, from *Chain, partial bool, selected view.Selection, look Target) (s *Staged, err error) {
	s = &Staged{exec: x, dir: from.TempDir}
	s.result, err = Restore(ctx, x, from, partial, selected, func(ctx context.Context, g *Group, state io.Reader) error {
		kept := &stagedWriter{to: s}
		buffer := bufio.NewWriterSize(kept, minChunk)
		state = io.TeeReader(state, buffer)
		if err := look(ctx, g, state); err != nil {
			return err
		}
		if _, err := io.Copy(io.Discard, state); err != nil {
			return err
		}
		if err := buffer.Flush(); err != nil {
			return err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.groups = append(s.groups, stagedGroup{*g, kept.sums})
		return nil
	})
	s.result.Groups = 0
	return s, err
}

type stagedWriter struct {
	to   *Staged
	sums chunkSums
}

func (w *stagedWriter) Write(b []byte) (int, error) {
	w.to.mu.Lock()
	defer w.to.mu.Unlock()
	for chunk := range slices.Chunk(b, maxChunk) {
		sum := sha256.Sum256(chunk)
		if err := w.to.spool.put(w.to.dir, chunkSum(sum[:]), chunk); err != nil {
			return 0, err
		}
		w.sums = append(w.sums, sum[:sumBytes]...)
	}
	return len(b), nil
}

// Restore adds the groups. Like the function Restore, it ends at the first one that cannot be added, and adds those that nobody had used last.
func (s *Staged) Restore(ctx context.Context, add Target) (view.Restored, error) {
	var failure error
	restore := func(g *stagedGroup) {
		count := max(1, len(g.Unused))
		err := add(ctx, &g.Group, s.stateOf(g))
		s.mu.Lock()
		defer s.mu.Unlock()
		switch {
		case err == nil:
			s.result.Groups += count
		case errors.Is(err, ErrAlready):
			s.result.Already += count
		case failure == nil:
			failure = g.failure(err)
		}
	}
	for _, unused := range []bool{false, true} {
		_ = s.exec.Each(len(s.groups), parallelAdds, func(i int) error {
			s.mu.Lock()
			failed := failure != nil
			s.mu.Unlock()
			if g := &s.groups[i]; !failed && unused == (len(g.Unused) > 0) {
				restore(g)
			}
			return nil
		})
	}
	return s.result, failure
}

func (s *Staged) stateOf(g *stagedGroup) io.Reader {
	rest := g.sums
	return &pieces{next: func() ([]byte, error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if len(rest) == 0 {
			return nil, io.EOF
		}
		chunk, err := s.spool.get(chunkSum(rest))
		rest = rest[sumBytes:]
		return bytes.Clone(chunk), err
	}}
}

// Close removes the temporary file.
func (s *Staged) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.spool.close()
}
