package durable

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// LongSnapshot is the size in bytes above which writing or loading a snapshot takes noticeable time.
const LongSnapshot = 64 << 10

// ErrDestroyed refuses a write after Member.Destroy.
var ErrDestroyed = errors.New("the member was removed meanwhile")

// Written is a snapshot whose body is complete, but not durable yet. If Err is set, the body could not be
// written.
type Written struct {
	Writer store.SnapshotWriter
	Size   int64
	Err    error

	Mark    IdleMark
	Patient bool // see store.Snapshot
}

// ChangesRows reports whether the commit also writes or deletes rows on disk.
func (s *Written) ChangesRows() bool {
	_, does := s.Writer.(*rowstore.Writer)
	return does
}

// Header returns what the store keeps beside the body.
func (s *Written) Header(meta consensus.SnapshotMeta, voted Vote) store.Snapshot {
	config, mark := meta.Config.AppendBinary(nil), s.Mark
	if len(config) > store.MaxConfigBytes-store.DueBytes || mark.Trouble != nil {
		mark = IdleMark{} // it goes into the record
	}
	return store.Snapshot{
		Index: meta.Index, Term: meta.Term, Config: config, ConfigIndex: meta.ConfigIndex,
		VoteTerm: voted.term, Vote: uint64(voted.member), Idle: mark.Index != 0, Due: mark.Due, Size: s.Size, Patient: s.Patient,
	}
}

// Receive writes a snapshot that comes from elsewhere.
func (d *Disk) Receive(ctx context.Context, k store.Key, snapshot io.Reader) Written {
	return d.ReceiveFor(ctx, k, snapshot, false)
}

// ReceiveFor is Receive for a member that may be new. moved says that it is: see rowstore.Store.Receive.
func (d *Disk) ReceiveFor(ctx context.Context, k store.Key, snapshot io.Reader, moved bool) (s Written) {
	if s.Writer, s.Err = d.Store.CreateSnapshot(k); s.Err == nil {
		s.Writer, s.Size, s.Err = d.Rows.Receive(ctx, k, s.Writer, snapshot, moved)
	}
	return s
}

// maxCommitting is how many bytes of small snapshots may wait for the store beside the snapshot workers. Each counts 2 KiB more.
const maxCommitting = 8 << 20

// Commit makes a written snapshot durable, unless the member is gone or has a newer one. It runs on a snapshot worker. If the snapshot is small,
// the worker goes on meanwhile, so that many share a transaction. So done must not block.
func (m *Member) Commit(s Written, meta consensus.SnapshotMeta, voted Vote, done func(error)) {
	if s.Err != nil {
		done(s.Err)
		return
	}
	if m.disk.Manual {
		m.mu.Lock()
	} else if s.ChangesRows() || !m.mu.TryLock() { // another snapshot of the member may wait for the store
		m.disk.Workers.Go(func() {
			m.mu.Lock()
			m.commitLocked(s, meta, voted, done)
		})
		return
	}
	m.commitLocked(s, meta, voted, done)
}

// commitLocked goes on with Commit, and unlocks mu before it calls done.
func (m *Member) commitLocked(s Written, meta consensus.SnapshotMeta, voted Vote, done func(error)) {
	d := m.disk
	if stores, err := m.mayStore(meta.Index, s.ChangesRows() || m.damaged.Load()); !stores {
		s.Writer.Abort()
		m.mu.Unlock()
		done(err)
		return
	}
	m.storedUpTo = max(m.storedUpTo, meta.Index)
	header := s.Header(meta, voted)
	committed := func(err error) {
		if err == nil {
			atomics.Store(&m.savedVote, &voted)
			if header.Idle {
				atomics.Store(&m.mark, &StoredMark{IdleMark: s.Mark})
			}
		}
		m.mu.Unlock()
		done(err)
	}
	share := s.Size + 2<<10
	w, queues := s.Writer.(store.QueuingWriter)
	if !queues || s.Size > LongSnapshot || d.Manual || d.committing.Load()+share > maxCommitting {
		committed(s.Writer.Commit(header))
		return
	}
	d.committing.Add(share)
	d.Workers.Hold()
	w.CommitThen(header, func(err error) {
		if err == nil {
			committed(nil)
		} else { // it is logged, and the program's logger may block
			d.Workers.Go(func() { committed(err) })
		}
		d.committing.Add(-share)
		d.Workers.Release()
	})
}

// mayStore reports whether the store should get a snapshot of an index. With again, it replaces one of that index. The caller holds mu.
func (m *Member) mayStore(index uint64, again bool) (bool, error) {
	if m.destroyed {
		return false, ErrDestroyed
	}
	if index > m.storedUpTo {
		return true, nil
	}
	have, ok, err := m.disk.Store.SnapshotInfo(m.spec.Key())
	if err != nil || !ok {
		return true, nil
	}
	return have.Index < index || have.Index == index && again, nil
}

// A SmallSnapshot was read at once, and is intact.
type SmallSnapshot struct {
	store.Snapshot
	Body bytes.Buffer
}

// OpenSmall returns a member's newest snapshot if that is small and can be read, or else nil.
func (d *Disk) OpenSmall(k store.Key) *SmallSnapshot {
	s, body, err := d.Store.OpenSnapshot(k)
	if err != nil {
		return nil
	}
	defer body.Close()
	if s.Size > LongSnapshot {
		return nil
	}
	b, err := store.ReadBody(s, body)
	if err != nil {
		return nil
	}
	return &SmallSnapshot{s, *bytes.NewBuffer(b)}
}

// ExplainByDamage replaces the error of a reader that did not understand a snapshot, if the rest of the body shows that it is damaged. Only
// its last bytes fail the checksum.
func ExplainByDamage(err error, body io.Reader) error {
	if _, damage := io.Copy(io.Discard, body); errors.Is(damage, store.ErrCorrupt) {
		return damage
	}
	return err
}

// OpenSnapshot opens a snapshot that somebody else reads, with all its rows. If that turns out to be damaged, mend is called, at the latest when it is closed.
func (d *Disk) OpenSnapshot(k store.Key, mend func()) (store.Snapshot, io.ReadCloser, error) {
	s, body, err := d.Store.OpenSnapshot(k)
	if err == nil {
		body, err = d.Rows.Expand(k, &s, body)
	}
	if errors.Is(err, rowstore.ErrReplaced) {
		return d.OpenSnapshot(k, mend)
	}
	if errors.Is(err, store.ErrCorrupt) {
		mend()
	}
	return s, &damageNoter{ReadCloser: body, mend: mend}, err
}

type damageNoter struct {
	io.ReadCloser
	mend   func()
	damage atomic.Bool
}

func (r *damageNoter) Read(b []byte) (int, error) {
	n, err := r.ReadCloser.Read(b)
	if errors.Is(err, store.ErrCorrupt) {
		r.damage.Store(true)
	}
	return n, err
}

func (r *damageNoter) Close() error {
	if r.damage.Load() {
		r.mend()
	}
	return r.ReadCloser.Close()
}

// SetDamaged says whether the snapshot is damaged, so that one of the same index replaces it. It returns what was known before.
func (m *Member) SetDamaged(damaged bool) (was bool) { return m.damaged.Swap(damaged) }

// Damaged returns what SetDamaged has set.
func (m *Member) Damaged() bool { return m.damaged.Load() }
