package durable

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine/workers"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// Disk has what the members of a node share. Its exported fields do not change once it is used.
type Disk struct {
	Store     store.Store
	Log       *wal.Log
	Rows      *rowstore.Store // may be nil
	Exec      scheduler.Exec
	Workers   *workers.Pool // that save and install snapshots
	Manual    bool          // no goroutines are started
	OnFailure func(error)   // is called when the store has failed for good

	committing atomic.Int64 // see maxCommitting
	storeFull  atomic.Int64 // when the last write to the store found a full disk (monotonic), 0 if it did not
}

// storeRetried is within which time a write to the store that is still needed was tried again.
const storeRetried = 30 * time.Second

// Full reports whether the store lacks room for members and snapshots. The log may still have room then.
func (d *Disk) Full() bool {
	at := d.storeFull.Load()
	return at != 0 && d.Exec.Monotonic()-at < int64(storeRetried)
}

// Note takes the result of a write to the store and returns it. It ends the node if the store has failed for good: without
// it the log cannot shrink, and no member can be added or removed.
func (d *Disk) Note(err error) error {
	full := int64(0)
	if errors.Is(err, store.ErrFull) {
		full = d.Exec.Monotonic()
	}
	d.storeFull.Store(full)
	if errors.Is(err, store.ErrFailed) {
		d.OnFailure(err)
	}
	return err
}

// Stored returns what the store keeps of a new member without a snapshot.
func (s *Spec) Stored() (store.NewMember, error) {
	record, err := (&Record{Spec: *s}).encode()
	return store.NewMember{MemberRecord: store.MemberRecord{Key: s.Key(), Record: record}}, err
}

func (r *Record) encode() ([]byte, error) {
	b, err := msgpack.Marshal(r)
	if err != nil {
		return nil, fmt.Errorf("group %q: encode the member's record: %w", r.Name, err)
	}
	return b, nil
}

// Save writes a record.
func (d *Disk) Save(r *Record) error {
	b, err := r.encode()
	if err != nil {
		return err
	}
	if err := d.Note(d.Store.PutMember(r.Key(), b)); err != nil {
		return fmt.Errorf("group %q: record the member: %w", r.Name, err)
	}
	return nil
}

// parallelRewrites is how many records share a transaction of the store.
const parallelRewrites = 512

// RewriteRecords saves the records for which change returns true. It skips damaged ones: they are written again when their members start.
func (d *Disk) RewriteRecords(x *scheduler.Scope, change func(*Record) bool) (int, error) {
	stored, err := store.Members(d.Store)
	if err != nil {
		return 0, err
	}
	var changed []Record
	for i := range stored {
		var r Record
		if stored[i].Err == nil && msgpack.Unmarshal(stored[i].Record, &r) == nil && change(&r) {
			changed = append(changed, r)
		}
	}
	return len(changed), x.Each(len(changed), parallelRewrites, func(i int) error { return d.Save(&changed[i]) })
}

// scrubBytes is how much ReadAll reads at a time.
const scrubBytes = 256 << 10

// ReadAll reads the record, the snapshot, the rows and the log of a member. It calls read with the size of each piece, and ends with its error.
func (d *Disk) ReadAll(k store.Key, read func(bytes int) error) error {
	record, err := d.Store.Member(k)
	if err == nil {
		err = read(len(record))
	}
	if err != nil {
		return err
	}
	if _, body, err := d.Store.OpenSnapshot(k); err == nil {
		defer body.Close()
		for err == nil {
			var n int64
			if n, err = io.CopyN(io.Discard, body, scrubBytes); err == nil || err == io.EOF {
				if stop := read(int(n)); stop != nil {
					return stop
				}
			}
		}
		if err == io.EOF {
			err = d.Rows.Verify(k, read)
		}
		if err != nil {
			return err
		}
	} else if !errors.Is(err, store.ErrNotFound) {
		return err
	}
	m := LogKey(k)
	logged, _ := d.Log.Load(m)
	for next := logged.Base + 1; next <= logged.Last; {
		entries, err := d.Log.Entries(m, next, logged.Last+1, scrubBytes)
		if err != nil || len(entries) == 0 {
			return err
		}
		bytes := 0
		for _, e := range entries {
			bytes += len(e.Data)
		}
		if err := read(bytes); err != nil {
			return err
		}
		next += uint64(len(entries))
	}
	return nil
}

// CreateSmall returns a snapshot that has its whole body, and is ready to be committed.
func (d *Disk) CreateSmall(k store.Key, body []byte) (store.SnapshotWriter, error) {
	w, err := d.Store.CreateSnapshot(k)
	if err != nil {
		return nil, err
	}
	if _, err := w.Write(body); err != nil {
		w.Abort()
		return nil, err
	}
	return w, nil
}

// Prepared is a small snapshot of a member that is not loaded, before the store has it.
type Prepared struct {
	Writer store.SnapshotWriter
	Header store.Snapshot
}

// CommitAll makes some snapshots durable, if possible in one transaction. It returns the error of each.
func (d *Disk) CommitAll(all []Prepared) []error {
	errs := make([]error, len(all))
	var committing sync.WaitGroup
	for i, p := range all {
		w, queues := p.Writer.(store.QueuingWriter)
		if !queues || d.Manual {
			errs[i] = p.Writer.Commit(p.Header)
			continue
		}
		p.Header.Patient = i < len(all)-1
		committing.Add(1)
		w.CommitThen(p.Header, func(err error) {
			errs[i] = err
			committing.Done()
		})
	}
	committing.Wait()
	for i, err := range errs {
		if d.Note(err) != nil {
			all[i].Writer.Abort()
		}
	}
	return errs
}

// MayHaveRecord returns false if the store says that a log belongs to no member.
func (d *Disk) MayHaveRecord(k wal.Member) bool {
	_, err := d.Store.Member(store.Key{Group: ident.GroupID(k.Group), Member: ident.MemberID(k.ID)})
	return !errors.Is(err, store.ErrNotFound)
}
