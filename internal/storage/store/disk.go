package store

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"log/slog"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/oslimit"
)

// The buckets of node.db.
var (
	bucketNode      = []byte("node") // format, identity
	bucketMembers   = []byte("members")
	bucketSnapshots = []byte("snapshots")
	bucketValues    = []byte("values")
	bucketLog       = []byte("log") // checkpoint

	buckets = [][]byte{bucketNode, bucketMembers, bucketSnapshots, bucketValues, bucketLog}

	keyFormat     = []byte("format")
	keyIdentity   = []byte("identity")
	keyCheckpoint = []byte("checkpoint")
)

// disk is the Store in a folder.
type disk struct {
	dir  string
	log  *slog.Logger
	lock *lockFile
	db   *bbolt.DB
	dbMu sync.RWMutex // held to read from db, and to replace it

	shrinker shrinker
	writers  atomics.Map // of *diskWriter, see claimFile

	commits *committer
	stamps

	identityMu sync.Mutex // one change of identity at a time
	identity   atomic.Pointer[Identity]

	closeOnce sync.Once
	closeErr  error

	// at is called between the steps of a commit, for tests.
	at func(step string)
}

func (d *disk) step(name string) {
	if d.at != nil {
		d.at(name)
	}
}

func (d *disk) Identity() Identity { return *d.identity.Load() }

func (d *disk) SetIdentity(id Identity) error {
	d.identityMu.Lock()
	defer d.identityMu.Unlock()
	have := d.Identity()
	if err := checkIdentity(have, id); err != nil {
		return fmt.Errorf("store: set the identity: %w", err)
	}
	if id == have {
		return nil
	}
	err := d.put(bucketNode, keyIdentity, encodeIdentity(id))
	if err != nil {
		return fmt.Errorf("store: set the identity: %w", err)
	}
	d.identity.Store(&id)
	return nil
}

// MemberPages reads each page while the caller works on the one before, since a start waits for a million records.
func (d *disk) MemberPages() iter.Seq2[[]MemberRecord, error] {
	return func(yield func([]MemberRecord, error) bool) {
		var reading sync.WaitGroup
		defer reading.Wait()
		page, ahead := new(memberPage), new(memberPage)
		next, err := d.readPage(page, []byte{})
		for err == nil {
			from := next
			if from != nil {
				reading.Go(func() { next, err = d.readPage(ahead, from) })
			}
			if !yield(page.records, nil) || from == nil {
				return
			}
			reading.Wait()
			page, ahead = ahead, page
		}
		yield(nil, fmt.Errorf("store: list the members: %w", err))
	}
}

// memberPage is a page of MemberPages. The next one uses its memory again.
type memberPage struct {
	records []MemberRecord
	memory  []byte
}

// keep returns a copy of b.
func (p *memberPage) keep(b []byte) []byte {
	if p.memory == nil {
		p.memory = make([]byte, 0, 4<<10)
	}
	from := len(p.memory)
	p.memory = append(p.memory, b...)
	return p.memory[from:len(p.memory):len(p.memory)]
}

// readPage reads the records from a key on. It returns the key of the next page, nil if there is none.
func (d *disk) readPage(page *memberPage, from []byte) (next []byte, err error) {
	page.records, page.memory = page.records[:0], page.memory[:0]
	err = d.view(func(tx *bbolt.Tx) error {
		members, snapshots := tx.Bucket(bucketMembers).Cursor(), tx.Bucket(bucketSnapshots).Cursor() // in the same order
		at, saved := snapshots.Seek(from)
		for key, sealed := members.Seek(from); key != nil; key, sealed = members.Next() {
			if len(page.records) == pageRecords {
				next = bytes.Clone(key)
				break
			}
			k, err := decodeKey(key)
			if err != nil {
				return err
			}
			r := MemberRecord{Key: k}
			record, err := unseal(bucketMembers, key, sealed)
			if err == nil && len(record) < keyBytes {
				err = ErrCorrupt
			}
			if err != nil {
				r.Key = trueKey(k, sealed)
				r.Err = fmt.Errorf("store: the record of %s: %w", r.Key, err)
			} else {
				r.Record = page.keep(record[keyBytes:])
			}
			for at != nil && bytes.Compare(at, key) < 0 {
				at, saved = snapshots.Next()
			}
			if bytes.Equal(at, key) {
				if h, _, err := peekHeader(saved); err == nil && h.Key == r.Key {
					r.Snapshot = h.Snapshot
					r.Snapshot.Config = page.keep(h.Config)
				}
			}
			page.records = append(page.records, r)
		}
		return nil
	})
	return next, err
}

func (d *disk) Member(k Key) ([]byte, error) {
	b, err := d.get(bucketMembers, appendKey(nil, k))
	if err == nil && len(b) < keyBytes {
		err = ErrCorrupt
	}
	if err != nil {
		return nil, &memberError{"read", k, err}
	}
	return b[keyBytes:], nil
}

func (d *disk) PutMember(k Key, record []byte) error {
	err := checkRecord(k, record)
	if err == nil {
		key := appendKey(nil, k)
		err = d.put(bucketMembers, key, append(key[:keyBytes:keyBytes], record...))
	}
	if err != nil {
		return fmt.Errorf("store: put %s: %w", k, err)
	}
	return nil
}

func (d *disk) DeleteMember(k Key) error {
	if err := checkKey(k); err != nil {
		return fmt.Errorf("store: delete %s: %w", k, err)
	}
	key := appendKey(nil, k)
	var old header
	err := d.commits.do(0, func(tx *bbolt.Tx) error {
		old = header{}
		if b := tx.Bucket(bucketSnapshots).Get(key); b != nil {
			// The file of a damaged record is removed by the next Open.
			old, _, _ = decodeHeader(b)
		}
		if err := tx.Bucket(bucketSnapshots).Delete(key); err != nil {
			return err
		}
		return tx.Bucket(bucketMembers).Delete(key)
	})
	if err != nil {
		return fmt.Errorf("store: delete %s: %w", k, err)
	}
	d.removeBody(&old)
	d.shrinkLater()
	return nil
}

func (d *disk) Get(key string) ([]byte, error) {
	if err := checkValue(key, nil); err != nil {
		return nil, fmt.Errorf("store: get: %w", err)
	}
	v, err := d.get(bucketValues, []byte(key))
	if err != nil {
		return nil, fmt.Errorf("store: get %q: %w", key, err)
	}
	return v, nil
}

func (d *disk) Put(key string, value []byte) error {
	err := checkValue(key, value)
	switch {
	case err != nil:
	case value == nil:
		err = d.commits.do(0, func(tx *bbolt.Tx) error {
			return tx.Bucket(bucketValues).Delete([]byte(key))
		})
	default:
		err = d.put(bucketValues, []byte(key), value)
	}
	if err != nil {
		return fmt.Errorf("store: put %q: %w", key, err)
	}
	return nil
}

func (d *disk) LoadCheckpoint() ([]byte, error) {
	v, err := d.get(bucketLog, keyCheckpoint)
	if errors.Is(err, ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("store: load the log's checkpoint: %w", err)
	}
	return v, nil
}

func (d *disk) SaveCheckpoint(b []byte) error {
	err := checkSize("checkpoint", len(b), MaxCheckpointBytes)
	if err == nil {
		err = d.put(bucketLog, keyCheckpoint, b)
	}
	if err != nil {
		return fmt.Errorf("store: save the log's checkpoint: %w", err)
	}
	return nil
}

func (d *disk) Close() error {
	d.closeOnce.Do(func() {
		sound := d.commits.close()
		d.shrinker.stop()
		if sound {
			d.closeErr = d.db.Close()
		}
		// After a panic bbolt may still hold its own locks, and Close would hang.
		if err := d.lock.release(); d.closeErr == nil {
			d.closeErr = err
		}
		if d.closeErr != nil {
			d.closeErr = fmt.Errorf("store: close %s: %w", d.dir, d.closeErr)
		}
	})
	return d.closeErr
}

// put writes one sealed value.
func (d *disk) put(bucket, key, value []byte) error {
	sealed := seal(bucket, key, value)
	return d.commits.do(len(sealed), func(tx *bbolt.Tx) error {
		b := tx.Bucket(bucket)
		b.FillPercent = 0.9 // new members mostly come last, and their records do not grow
		return b.Put(key, sealed)
	})
}

// get returns a copy of one sealed value.
func (d *disk) get(bucket, key []byte) (value []byte, err error) {
	err = d.view(func(tx *bbolt.Tx) error {
		sealed := tx.Bucket(bucket).Get(key)
		if sealed == nil {
			return ErrNotFound
		}
		v, err := unseal(bucket, key, sealed)
		value = append([]byte{}, v...)
		return err
	})
	if err != nil {
		return nil, err
	}
	return value, nil
}

// view runs a read transaction. It must be short, because bbolt cannot reuse pages
// meanwhile.
func (d *disk) view(fn func(*bbolt.Tx) error) (err error) {
	d.dbMu.RLock()
	defer d.dbMu.RUnlock()
	return guard(func() error { return translate(d.db.View(fn)) })
}

// guard returns ErrCorrupt if fn panics because of a damaged page, or because the mapped
// file cannot be read.
func guard(fn func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = damaged("%v", p)
		}
	}()
	return fn()
}

func translate(err error) error {
	if errors.Is(err, berrors.ErrDatabaseNotOpen) {
		return ErrClosed
	}
	return err
}

// isFullWrite reports whether err means that a write failed because the disk is full. A sync
// that fails with the same error is worse: data that was written before may be lost.
func isFullWrite(err error) bool {
	var path *fs.PathError
	return oslimit.DiskFull(err) && errors.As(err, &path) && path.Op != "sync" || err != nil && isFullResize(err.Error())
}

// isFullResize recognizes the error of growing the database, of which bbolt keeps only the text. That comes before it writes a page.
func isFullResize(text string) bool {
	return strings.HasPrefix(text, "file resize error: ") && (strings.HasSuffix(text, syscall.ENOSPC.Error()) || strings.HasSuffix(text, syscall.EDQUOT.Error()))
}

var _ Store = (*disk)(nil)
