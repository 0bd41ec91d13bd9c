package rowstore

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/state/rsm/snaphead"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// ErrNoRoomForBoth says that a member could get a snapshot if it had no rows yet.
var ErrNoRoomForBoth = errors.New("it is too far behind for the log, and the disk has no room for new rows beside its old ones")

// Receive writes a snapshot that comes from elsewhere, and returns the writer for the caller to commit or abort. If it has many rows, these go into a
// new set as they come, at the node's CopyRate. moved says that the snapshot is for a planned move, which can wait: it fails before it stops tables
// from growing.
func (s *Store) Receive(ctx context.Context, k store.Key, w store.SnapshotWriter, snapshot io.Reader, moved bool) (_ store.SnapshotWriter, size int64, err error) {
	in, out := bufio.NewReaderSize(snapshot, 1024), &countingWriter{ctx: ctx, to: w}
	received := &Writer{SnapshotWriter: w, store: s, owner: k, moved: moved && s != nil}
	if received.moved {
		out.admit = func(bytes int64) error { return s.admitMove(k, bytes, received.copied(out.size+bytes), true) }
	}
	if _, err = in.Peek(1); err == io.EOF {
		err = nil
	} else if err == nil && s != nil && snaphead.HasRows(in) {
		if err = snaphead.SkipToRows(io.TeeReader(in, out)); err == nil && moved {
			err = s.admitMove(k, 0, 0, false)
		}
		if err == nil {
			err = received.receiveRows(ctx, out, in)
		}
	}
	if err == nil {
		_, err = io.CopyBuffer(out, io.LimitReader(in, 64<<10), make([]byte, 1024)) // most end here
	}
	if err == nil && out.size >= 64<<10 {
		_, err = io.Copy(out, struct{ io.Reader }{in})
	}
	if err == nil && received.moved && received.received == nil { // only now is the size of a small copy known
		err = s.admitMove(k, 0, out.size, false)
	}
	switch {
	case err != nil:
		received.Abort()
		return nil, 0, err
	case received.changes == nil:
		return s.Attach(k, w, nil), out.size, nil
	}
	return received, out.size, nil
}

// copied returns the size of a copy so far, given that of its snapshot. One with rows on disk is never negligible, because its tables would stop
// growing on a volume that is Tight.
func (w *Writer) copied(snapshot int64) int64 {
	if w.received != nil {
		return math.MaxInt64
	}
	return snapshot
}

type countingWriter struct {
	ctx  context.Context
	to   io.Writer
	size int64
	// admit, if not nil, is asked for each admitBytes.
	admit func(bytes int64) error
}

const admitBytes = 64 << 10

func (c *countingWriter) Write(b []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	if c.admit != nil && (c.size+int64(len(b)))/admitBytes > c.size/admitBytes {
		if err := c.admit(int64(len(b))); err != nil {
			return 0, err
		}
	}
	n, err := c.to.Write(b)
	c.size += int64(n)
	return n, err
}

func (w *Writer) receiveRows(ctx context.Context, out io.Writer, in io.Reader) error {
	s, all := w.store, new(rows.Memory)
	create := func() rows.Disk {
		w.received = s.create(w.owner, true)
		return atomics.Load(&w.received.current)
	}
	earlier, err := all.Read(in, nil, func(frameBytes int) error {
		if w.received != nil {
			if err := cmp.Or(s.copies.Wait(ctx, s.config.Exec, frameBytes, s.config.CopyRate, 100*time.Millisecond), ctx.Err()); err != nil {
				return err
			}
		}
		if buffered, _ := all.Buffered(); buffered < s.config.SpillBytes {
			return nil
		}
		return w.storeReceived(all, create)
	})
	if buffered, _ := all.Buffered(); err == nil && w.moved && w.received != nil && buffered > 0 { // else the snapshot would have these rows too
		err = w.storeReceived(all, create)
	}
	switch err = cmp.Or(err, all.Err()); {
	case err != nil:
		return err
	case w.received == nil:
		return rows.Write(out, earlier, all)
	}
	w.changes = all.Freeze(create)
	return w.changes.WriteDelta(out)
}

// storeReceived moves the rows that have arrived from memory to the disk.
func (w *Writer) storeReceived(all *rows.Memory, create func() rows.Disk) error {
	s := w.store
	if total, free := s.config.Folder.Space(); !w.moved && free < Reserve(total)/4 {
		if own, received := s.Bytes(w.owner); 0 < received && received < own {
			return ErrNoRoomForBoth
		}
		return fmt.Errorf("receive rows: only %d MiB are free: %w", free>>20, store.ErrFull)
	}
	changes := all.Freeze(create)
	if w.moved {
		s.moving.Lock() // so that two copies do not count on the same space
		defer s.moving.Unlock()
		more := all.Total().Bytes - atomics.Load(&w.received.current).total.Bytes
		if err := s.admitMove(w.owner, more, w.copied(0), true); err != nil {
			return err
		}
	}
	w.received.mu.Lock()
	defer w.received.mu.Unlock()
	return w.received.write(changes)
}

// stored is a snapshot of this node that was read up to its rows, if it has any.
type stored struct {
	head bytes.Buffer
	rest *bufio.Reader
	ref  rows.Reference // zero unless it has a delta
}

func peek(body io.Reader) (*stored, error) {
	s := &stored{rest: bufio.NewReaderSize(body, 64)}
	if _, err := s.rest.Peek(1); err != nil || !snaphead.HasRows(s.rest) {
		return s, err
	}
	if err := snaphead.SkipToRows(io.TeeReader(s.rest, &s.head)); err != nil {
		return nil, s.explain(err)
	}
	first, err := s.rest.Peek(rows.ReferenceBytes)
	if s.ref, _ = rows.ReferenceIn(first); err == io.EOF {
		err = nil
	}
	return s, err
}

// explain reads the rest, since only the last bytes of a damaged snapshot fail its checksum.
func (s *stored) explain(err error) error {
	_, damage := io.Copy(io.Discard, s.rest)
	return cmp.Or(damage, err)
}

// reference returns that of a member's snapshot. If that would make all sets of the member garbage, it checks that the snapshot is intact.
func (s *Store) reference(k store.Key) (store.Snapshot, rows.Reference, error) {
	header, body, err := s.config.Snapshots.OpenSnapshot(k)
	if err != nil {
		return header, rows.Reference{}, err
	}
	defer body.Close()
	own, err := peek(body)
	if err != nil {
		return header, rows.Reference{}, err
	}
	if s.setsOf(k) != nil && s.find(k, own.ref.ID) == nil {
		err = own.explain(nil)
	}
	return header, own.ref, err
}

// Expand turns the body of a stored snapshot into one with all rows, and takes over closing it. It sets the Size to 0 if that is not known any more.
func (s *Store) Expand(k store.Key, header *store.Snapshot, body io.ReadCloser) (io.ReadCloser, error) {
	if s == nil {
		return body, nil
	}
	own, err := peek(body)
	if err == nil && own.ref.ID == 0 {
		return struct {
			io.Reader
			io.Closer
		}{io.MultiReader(&own.head, own.rest), body}, nil
	}
	defer body.Close()
	if err != nil {
		return nil, err
	}
	all := new(rows.Memory)
	if _, err := all.Read(own.rest, s.Opener(k, *header, true), nil); err != nil {
		return nil, own.explain(err)
	}
	state, err := io.ReadAll(own.rest) // that of an object is small
	if err != nil {
		return nil, err
	}
	header.Size = 0
	out, in := io.Pipe()
	go func() { in.CloseWithError(rows.Write(in, nil, all)) }()
	return struct {
		io.Reader
		io.Closer
	}{io.MultiReader(&own.head, out, bytes.NewReader(state)), out}, nil
}

// Verify checks that a member's rows are those of its snapshot, and reads their files. See KV.Verify for read.
func (s *Store) Verify(k store.Key, read func(bytes int) error) error {
	if s == nil {
		return nil
	}
	header, ref, err := s.reference(k)
	if err != nil || ref.ID == 0 {
		return err
	}
	d, err := s.Opener(k, header, false)(ref)
	if v, _ := d.(*view); err == nil && v.from != nil {
		if err = s.kv().Verify(v.set.keys(), read); errors.Is(err, store.ErrCorrupt) {
			v.set.fail(err)
		}
	}
	if errors.Is(err, ErrReplaced) {
		return nil
	}
	return err
}
