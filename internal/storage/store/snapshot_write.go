package store

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"go.etcd.io/bbolt"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/oslimit"
	"github.com/raftfleet/raftfleet/internal/storage/vfs"
)

const (
	bodySuffix      = ".snap"
	temporarySuffix = ".tmp"
)

// bodyName is the name of a snapshot's file. The nonce makes the name unique, so no file is
// ever overwritten, and a record never refers to the body of another snapshot.
func bodyName(k Key, index, nonce uint64) string {
	return fmt.Sprintf("%s-%s-%d-%016x%s", k.Group, k.Member, index, nonce, bodySuffix)
}

// parseBodyName reads what bodyName wrote, with or without temporarySuffix.
func parseBodyName(name string) (k Key, temporary, ok bool) {
	name, temporary = strings.CutSuffix(name, temporarySuffix)
	base, isBody := strings.CutSuffix(name, bodySuffix)
	parts := strings.Split(base, "-")
	if !isBody || len(parts) != 4 {
		return k, false, false
	}
	group, err1 := strconv.ParseUint(parts[0], 16, 64)
	member, err2 := strconv.ParseUint(parts[1], 10, 64)
	index, err3 := strconv.ParseUint(parts[2], 10, 64)
	nonce, err4 := strconv.ParseUint(parts[3], 16, 64)
	if errors.Join(err1, err2, err3, err4) != nil {
		return k, false, false
	}
	k = Key{ident.GroupID(group), ident.MemberID(member)}
	return k, temporary, bodyName(k, index, nonce) == name
}

func (d *disk) bodyPath(h *header) string {
	return filepath.Join(d.dir, snapshotsName, bodyName(h.Key, h.Index, h.nonce))
}

// removeBody removes the file of a snapshot to which no record refers any more. If that
// fails, the next Open removes it.
func (d *disk) removeBody(h *header) {
	if h.nonce == 0 {
		return
	}
	if err := os.Remove(d.bodyPath(h)); err != nil && !errors.Is(err, os.ErrNotExist) {
		d.log.Warn("cannot remove an old snapshot: trying again at the next start", "group", h.Group, "member", h.Member, "index", h.Index, "error", err)
	}
}

func (d *disk) CreateSnapshot(k Key) (SnapshotWriter, error) {
	if err := checkKey(k); err != nil {
		return nil, fmt.Errorf("store: create a snapshot of %s: %w", k, err)
	}
	return &diskWriter{d: d, key: k}, nil
}

var errNoRecord = fmt.Errorf("the member has no record: %w", ErrNotFound)

// diskWriter keeps a body in memory until it is too large for node.db, and then in a
// temporary file.
type diskWriter struct {
	d    *disk
	key  Key
	size int64
	crc  uint32

	buf   []byte // the whole body while file is nil, afterwards the part that is not written yet
	file  *os.File
	nonce uint64
	ended chan struct{} // see claimFile

	written   int64   // bytes in the file
	published *header // set when the file has its final name

	err  error // first error of a write to the file
	done bool
}

func (w *diskWriter) Write(p []byte) (int, error) {
	if w.done {
		return 0, fmt.Errorf("store: write a snapshot of %s: %w", w.key, os.ErrClosed)
	}
	if w.err == nil {
		w.write(p)
	}
	if w.err != nil {
		return 0, fmt.Errorf("store: write a snapshot of %s: %w", w.key, w.err)
	}
	w.size += int64(len(p))
	w.crc = crc32.Update(w.crc, castagnoli, p)
	return len(p), nil
}

func (w *diskWriter) write(p []byte) {
	if len(w.buf)+len(p) <= inlineLimit {
		if w.buf == nil {
			w.buf = make([]byte, 0, len(p)+256) // a small state follows the head
		}
		w.buf = append(w.buf, p...)
		return
	}
	if w.file == nil {
		w.create()
	}
	w.flush()
	if len(p) >= inlineLimit {
		w.toFile(p)
		return
	}
	w.buf = append(w.buf, p...)
}

// create creates the temporary file, with space for the header.
func (w *diskWriter) create() {
	w.nonce = ident.Random()
	w.claimFile()
	w.file, w.err = vfs.OpenFile(w.temporaryPath(), os.O_WRONLY|os.O_CREATE|os.O_EXCL)
	if w.err != nil {
		w.err = fullError(w.err)
		return
	}
	w.toFile(make([]byte, headerArea))
}

func (w *diskWriter) temporaryPath() string {
	return filepath.Join(w.d.dir, snapshotsName, bodyName(w.key, 0, w.nonce)+temporarySuffix)
}

func (w *diskWriter) flush() {
	w.toFile(w.buf)
	w.buf = w.buf[:0]
}

func (w *diskWriter) toFile(b []byte) {
	if w.err != nil || len(b) == 0 {
		return
	}
	n, err := w.file.WriteAt(b, w.written)
	w.written += int64(n)
	w.err = fullError(err)
}

func fullError(err error) error {
	if oslimit.DiskFull(err) {
		return fmt.Errorf("%w: free some space and try again: %w", ErrFull, err)
	}
	return err
}

func (w *diskWriter) Abort() {
	if w.done {
		return
	}
	if w.published != nil {
		w.d.removeBody(w.published)
	}
	w.drop()
}

// drop removes the temporary file and closes the writer.
func (w *diskWriter) drop() {
	defer w.releaseFile()
	w.done, w.buf = true, nil
	if w.file != nil {
		w.file.Close()
		os.Remove(w.temporaryPath()) // if this fails, the next Open removes the file
	}
}

func (w *diskWriter) Commit(s Snapshot) error {
	ready := make(chan error, 1)
	w.CommitThen(s, func(err error) { ready <- err })
	return <-ready
}

func (w *diskWriter) CommitThen(s Snapshot, done func(error)) {
	if w.done {
		done(fmt.Errorf("store: commit a snapshot of %s: %w", w.key, os.ErrClosed))
		return
	}
	h := &header{Key: w.key, Snapshot: s, nonce: w.nonce}
	h.Size, h.CRC = w.size, w.crc
	ended := func(err error) {
		if w.done = w.done || !errors.Is(err, ErrFull); err != nil {
			err = fmt.Errorf("store: commit the snapshot of %s at index %d: %w", w.key, h.Index, err)
		}
		if w.done {
			w.releaseFile()
		}
		done(err)
	}
	switch err := w.prepare(&s, h); {
	case err != nil:
		ended(err)
	case w.file == nil:
		w.d.record(h, w.buf, func(old *header, err error) {
			if err == nil && old.nonce != 0 { // removing a file takes too long for the committer
				go func() {
					w.d.removeOld(old)
					ended(nil)
				}()
			} else {
				ended(err)
			}
		})
	default:
		ended(w.d.recordFile(h))
	}
}

// prepare checks a snapshot, and makes its file durable if it has one.
func (w *diskWriter) prepare(s *Snapshot, h *header) error {
	err := w.err
	if err == nil {
		err = checkSnapshot(s)
	}
	if err == nil {
		err = checkBody(s, w.size, w.crc)
	}
	if err != nil {
		w.drop()
		return err
	}
	if w.file != nil && w.published == nil {
		if err := w.publish(h); err != nil {
			return err
		}
		w.published = h
	}
	return nil
}

// publish makes the file durable under its final name. If a sync fails, the store fails, except
// when syncing the file failed because the disk is full.
func (w *diskWriter) publish(h *header) error {
	// After ErrFull the next attempt writes this again.
	_, err := w.file.WriteAt(w.buf, w.written)
	if err == nil {
		_, err = w.file.WriteAt(h.append(nil), 0)
	}
	if err != nil {
		if err = fullError(err); !errors.Is(err, ErrFull) {
			w.drop()
		}
		return err
	}
	w.d.step("written")
	if err := w.file.Sync(); err != nil {
		w.drop()
		if oslimit.DiskFull(err) {
			return err // not ErrFull: the file is gone, so Commit cannot be called again
		}
		return w.d.commits.fail(err)
	}
	w.d.step("synced")
	if err := w.file.Close(); err != nil {
		w.drop()
		return err
	}
	final := w.d.bodyPath(h)
	if err := vfs.Rename(w.temporaryPath(), final); err != nil {
		w.drop()
		return err
	}
	w.d.step("renamed")
	if err := vfs.SyncDir(filepath.Dir(final)); err != nil {
		return w.d.commits.fail(err)
	}
	w.d.step("folder synced")
	return nil
}

// record replaces a member's snapshot record in one transaction, together with a small
// body. done gets the previous record, and must not block.
func (d *disk) record(h *header, body []byte, done func(old *header, err error)) {
	key := appendKey(nil, h.Key)
	value := append(h.append(make([]byte, 0, headerFixed+len(h.Config)+DueBytes+4+len(body))), body...)
	var old header
	d.commits.submit(len(value), h.Patient, func(tx *bbolt.Tx) error {
		old = header{}
		bucket := tx.Bucket(bucketSnapshots)
		bucket.FillPercent = 0.9            // no key comes between two others, and most states grow much only at first
		if b := bucket.Get(key); b == nil { // else the member has a record: both are deleted together
			if tx.Bucket(bucketMembers).Get(key) == nil {
				return refused{errNoRecord}
			}
		} else {
			// A damaged record is replaced. The next Open removes its file.
			have, _, err := decodeHeader(b)
			if err == nil {
				if err := checkProgress(have.Index, have.Term, &h.Snapshot); err != nil {
					return refused{err}
				}
				old = have
			}
		}
		return bucket.Put(key, value)
	}, func(err error) { done(&old, err) })
}

// recordFile records a snapshot whose file is durable, and removes the file of the previous one.
func (d *disk) recordFile(h *header) (err error) {
	var old *header
	ready := make(chan struct{})
	d.record(h, nil, func(was *header, failure error) {
		old, err = was, failure
		close(ready)
	})
	if <-ready; err == nil {
		d.removeOld(old)
	} else if errors.Is(err, ErrNotFound) || errors.Is(err, ErrStale) || errors.Is(err, ErrClosed) {
		d.removeBody(h) // no record refers to it
	}
	return err
}

func (d *disk) removeOld(old *header) {
	d.step("recorded")
	d.removeBody(old)
	d.step("old removed")
}
