package backup

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/rsm/rowpatch"
)

// A sparse backup stores an object with large tables as a patch with the rows that have changed, see package rowpatch.
// The patch applies to the state in the next older file that has one, which may be a patch of either kind itself.

// rowsIn returns the digests in a list, including those of missing groups.
func rowsIn(list []Entry) map[ident.GroupID]rowpatch.Digest {
	all := make(map[ident.GroupID]rowpatch.Digest)
	for i := range list {
		if e := &list[i]; e.Rows != "" {
			all[e.ID] = e.Rows
		}
	}
	return all
}

// copyRows writes a group as a patch of its rows, and returns false if that is not possible.
func (c *creation) copyRows(ctx context.Context, g Group) bool {
	g.PatchFrom = c.rows[g.ID]
	if g.PatchFrom == "" || g.Kept || c.w.format != formatSparse {
		return false
	}
	var small []byte
	if c.Read(ctx, &g, func(patch io.Reader) (err error) {
		small, err = io.ReadAll(io.LimitReader(patch, smallState))
		return err
	}) != nil || c.writing.Lock(ctx, c.exec) != nil {
		return false
	}
	defer c.writing.Unlock()
	if len(small) < smallState {
		return c.w.writeRows(g, bytes.NewReader(small)) == nil
	}
	return c.Read(ctx, &g, func(patch io.Reader) error { return c.w.writeRows(g, patch) }) == nil
}

func (w *Writer) writeRows(g Group, patch io.Reader) error {
	var read bytes.Buffer
	h, err := rowpatch.ReadHeader(io.TeeReader(patch, &read))
	if err != nil {
		return err
	}
	g.PatchFrom = ""
	if err := w.begin(groupRecord{Group: g, RowPatch: true}); err != nil {
		return err
	}
	if _, err := io.Copy(w, io.MultiReader(&read, patch)); err != nil {
		return errors.Join(err, w.Void())
	}
	return w.end(Entry{Group: g, Bytes: h.To.Bytes, Place: RowsPatched, Rows: rowpatch.DigestOf(h.To.Sum)})
}

// rowPatches are those of one group that wait in the spool for a whole state.
type rowPatches struct {
	at   []extent // the newest first
	last *Reader  // the file that had the oldest
}

// keepRows puts the present patch of rows aside.
func (c *Chain) keepRows(g *Group) error {
	if _, wanted := c.wanted[g.ID]; (!wanted && c.list.decides(g.ID)) || !c.selected(g) {
		return nil
	}
	at, err := c.spool.putStream(c.TempDir, c.present)
	if errors.Is(err, ErrVoid) {
		return nil
	} else if err != nil {
		return err
	}
	c.rows[g.ID] = rowPatches{append(c.rows[g.ID].at, at), c.present}
	return nil
}

// wantBeneath is called for a patch of rows in the present file's list. Now the next older state is wanted, at any
// index.
func (c *Chain) wantBeneath(e Entry) {
	if now, wanted := c.wanted[e.ID]; wanted {
		e.Group = now.Group
	} else if c.list.decides(e.ID) {
		return
	}
	if c.rows[e.ID].last == c.present {
		c.wanted[e.ID] = e
	} else { // the patch is damaged or not selected, and an older state must not pass for the group's
		delete(c.wanted, e.ID)
	}
}

// restsOn reports whether an older state with an index is the one that a wanted entry needs.
func (e *Entry) restsOn(index uint64) bool { return e.Index == index || e.Place == RowsPatched }

// withRows returns the present state with the patches that wait for it.
func (c *Chain) withRows(g *Group) io.Reader {
	var patches []io.Reader
	for _, at := range c.rows[g.ID].at {
		patches = append(patches, c.spool.getStream(at))
	}
	if len(patches) == 0 {
		return c.state
	}
	whole := &source{Reader: c.state}
	return &mergedState{name: g.Name, whole: whole, merged: rowpatch.Merge(whole, patches)}
}

// mergedState reports it as damage if patches do not fit.
type mergedState struct {
	name   string
	whole  *source
	merged io.Reader
}

func (m *mergedState) Read(b []byte) (int, error) {
	n, err := m.merged.Read(b)
	if err != nil && err != io.EOF && m.whole.err == nil && !errors.Is(err, errSpool) {
		err = &DamageError{Group: m.name, Reason: err.Error()}
	}
	return n, err
}

var errSpool = errors.New("read the temporary file")

// putStream keeps all that r has. It is not a chunk, since a merge reads many patches at once in small steps.
func (s *spool) putStream(dir string, r io.Reader) (at extent, err error) {
	if s.file == nil {
		err = s.open(dir)
	}
	from := &source{Reader: r}
	if err == nil {
		at.offset = s.size
		sealed := cipher.StreamReader{S: s.streamAt(at.offset), R: from}
		at.size, err = io.CopyBuffer(io.NewOffsetWriter(s.file, at.offset), sealed, s.sealed)
		s.size += at.size // also after an error, so that no part of the key stream is used twice
	}
	if err != nil && from.err == nil {
		err = fmt.Errorf("the restore needs a temporary file: %w: make room in that folder", err)
	}
	return at, err
}

func (s *spool) getStream(at extent) io.Reader {
	return cipher.StreamReader{S: s.streamAt(at.offset), R: spooled{io.NewSectionReader(s.file, at.offset, at.size)}}
}

func (s *spool) streamAt(offset int64) cipher.Stream {
	start := make([]byte, aes.BlockSize)
	binary.BigEndian.PutUint64(start, uint64(offset))
	return cipher.NewCTR(s.key, start)
}

// spooled marks the errors of the temporary file, which are no damage of the backup.
type spooled struct{ io.Reader }

func (s spooled) Read(b []byte) (int, error) {
	n, err := s.Reader.Read(b)
	if err != nil && err != io.EOF {
		err = fmt.Errorf("%w: %v", errSpool, err)
	}
	return n, err
}
