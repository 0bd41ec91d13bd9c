package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
)

var (
	errMalformedIndex = errors.New("it is damaged")
	errStaleIndex     = errors.New("it does not fit the segments")
)

// A savedIndex says which part of the log the table has from the file.
type savedIndex struct {
	indexHead
	cuts    [shardCount]cut
	reached bool // recovery has found the frame of the last cut
}

// has reports whether the table has the records of a member in a round already.
func (x *savedIndex) has(m Member, round uint64) bool {
	return x != nil && round <= x.cuts[m.Group%shardCount].round
}

// notice is told of each frame that recovery reads.
func (x *savedIndex) notice(segment uint64, off int64, f frame) {
	if x != nil && !x.reached && off == x.cuts[shardCount-1].off {
		x.reached = cutAt(segment, off, f) == x.cuts[shardCount-1]
	}
}

// read fills the index from the segments that begin at the checkpoint, with the help of the saved index if possible.
func (l *Log) read(cp checkpoint, numbers []uint64) (*recovery, error) {
	r, unusable := l.readAfterIndex(cp, numbers)
	if unusable == nil {
		l.index.readFrom = r.saved.readFrom()
		return r, nil
	}
	l.forget()
	r = l.newRecovery()
	err := l.run(r, cp, numbers)
	if errors.Is(unusable, fs.ErrNotExist) || err != nil && !errors.Is(err, ErrCorrupt) {
		return r, err
	}
	// The log may continue in another way than the one that the file describes.
	l.logger.Info("the whole log was read, because its saved index is of no use", "dir", l.dir, "reason", unusable)
	if err := l.removeIndex(); err != nil {
		return r, fmt.Errorf("wal: remove the saved index: %w", err)
	}
	return r, err
}

func (l *Log) readAfterIndex(cp checkpoint, numbers []uint64) (*recovery, error) {
	file, err := l.fs.Open(l.path(indexName))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	size, err := file.Size()
	if err != nil {
		return nil, err
	}
	r := l.newRecovery()
	if err := r.readIndex(&window{file: file, size: size}, cp, len(numbers)); err != nil {
		return nil, err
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
func (r *recovery) readIndex(file *window, cp checkpoint, segments int) error {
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
		return errStaleIndex
	}
	// Its extents may be in segments that have been freed since. The records that follow then replace them.
	r.saved = &savedIndex{indexHead: head}
	r.expectSegments(cp.id, head.first, end)
	for i := range r.members.shards {
		if body, off, err = file.item(off); err != nil {
			return err
		}
		c := cursor{b: body, ok: true}
		if r.saved.cuts[i] = c.cut(); !c.ok {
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
	if b, err = w.view(off, itemHeader+align8(int(binary.LittleEndian.Uint32(b)))); err != nil {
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
