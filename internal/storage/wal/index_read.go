package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"syscall"
)

var (
	errUnusableIndex  = errors.New("the saved index is of no use")
	errUnreadIndex    = fmt.Errorf("%w: it cannot be read", errUnusableIndex)
	errMalformedIndex = errors.New("it is damaged")
	errStaleIndex     = fmt.Errorf("%w: it does not fit the segments", errUnusableIndex)
)

// A savedIndex says which part of the log the table has from the file.
type savedIndex struct {
	indexHead
	shards  [shardCount]position
	reached bool // recovery has come to the position of the last shard
}

// has reports whether the table has the records of a member in a round already.
func (x *savedIndex) has(m Member, round uint64) bool {
	return x != nil && round <= x.shards[m.Group%shardCount].round
}

// notice is told of each frame that recovery reads.
func (x *savedIndex) notice(at position) {
	if x != nil && at == x.shards[shardCount-1] {
		x.reached = true
	}
}

// read fills the index from the segments that begin at the checkpoint, with the help of the saved index if possible.
// It changes no file.
func (l *Log) read(cp checkpoint, numbers []uint64) (*recovery, error) {
	r, err := l.readAfterIndex(cp, numbers)
	if !errors.Is(err, errUnusableIndex) && !errors.Is(err, ErrCorrupt) { // a wrong index can make entries seem missing
		return r, err
	}
	if errors.Is(err, errUnusableIndex) && !errors.Is(err, fs.ErrNotExist) { // the next read reports any damage
		l.logger.Info("reading the whole log", "dir", l.dir, "reason", err)
	}
	l.forget()
	r = l.newRecovery()
	wholeErr := l.run(r, cp, numbers)
	if errors.Is(wholeErr, ErrCorrupt) && errors.Is(err, errUnreadIndex) {
		return r, err // with the index, the next start may not need the damaged part
	}
	return r, wholeErr
}

// adoptIndex keeps the saved index if recovery has used it. Any other must go before the log is written, since it may
// describe another continuation.
func (l *Log) adoptIndex(r *recovery) error {
	l.applied.at, l.applied.records = r.at, r.records
	if r.saved != nil {
		l.index.readFrom = r.saved.readFrom()
	} else if err := l.removeIndex(); err != nil {
		return fmt.Errorf("wal: remove the outdated file %s: %w; delete it, and start again", l.path(indexName), err)
	}
	return nil
}

func (l *Log) readAfterIndex(cp checkpoint, numbers []uint64) (*recovery, error) {
	r := l.newRecovery()
	err := r.readIndex(l.path(indexName), cp, len(numbers))
	if _, ofSystem := errors.AsType[syscall.Errno](err); ofSystem && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %w", errUnreadIndex, err)
	} else if err != nil {
		return nil, fmt.Errorf("%w: %w", errUnusableIndex, err)
	}
	if err := l.run(r, cp, numbers); err != nil {
		return nil, err
	}
	needsFreed := r.saved.first < cp.first && len(l.members.needing(uint32(cp.first-1))) > 0
	if !r.saved.reached || needsFreed {
		return nil, errStaleIndex
	}
	return r, nil
}

// readIndex fills the empty table from the file, for a log of so many segments.
func (r *recovery) readIndex(path string, cp checkpoint, segments int) error {
	f, err := r.fs.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	file := &window{file: f}
	if file.size, err = f.Size(); err != nil {
		return err
	}
	body, off, err := file.item(0)
	if err != nil {
		return err
	}
	head, err := decodeIndexHead(body)
	if err != nil {
		return err
	}
	end := cp.first + uint64(segments)
	if head.logID != cp.id || head.first > cp.first || head.readFrom() < cp.first || head.readFrom() >= end {
		return errors.New("it is of other segments")
	}
	// Its extents may be in segments that have been freed since. The records that follow then replace them.
	r.saved = &savedIndex{indexHead: head}
	r.expectSegments(cp.id, head.first, end)
	for i := range r.members.shards {
		if body, off, err = file.item(off); err != nil {
			return err
		}
		c := cursor{b: body, ok: true}
		if r.saved.shards[i] = c.position(); !c.ok {
			return errMalformedIndex
		}
		if err := r.members.readMembers(&r.members.shards[i], &c, r.expected); err != nil {
			return err
		}
	}
	return nil
}

// item returns the body of the item at an offset, and the offset of the next one.
func (w *window) item(off int64) (body []byte, next int64, err error) {
	b, err := w.view(off, itemHeader)
	if err != nil {
		return nil, 0, err
	}
	length := binary.LittleEndian.Uint32(b)
	if int64(length) > min(w.size-off, maxIndexItem) {
		return nil, 0, errMalformedIndex
	}
	if b, err = w.view(off, itemHeader+align8(int(length))); err != nil {
		return nil, 0, err
	}
	body, size, ok := item(b)
	if !ok || !soundItem(b, body) {
		return nil, 0, errMalformedIndex
	}
	return body, off + int64(size), nil
}

// skip checks only that a segment is the one that the saved index knows, and that it is complete.
func (x *savedIndex) skip(s *scanner, seg *segment) error {
	known := x.skipped[seg.number-x.first]
	if s.generation != known.generation || known.end < dataStart+frameBytes || known.end > s.size {
		return errStaleIndex
	}
	var seal [frameBytes]byte
	if _, err := seg.file.ReadAt(seal[:], known.end-frameBytes); err != nil {
		return err
	}
	if f, ok := decodeFrame(seal[:], s.generation); !ok || !f.seal {
		return errStaleIndex
	}
	seg.end, s.sealed = known.end, true
	return nil
}
