package wal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
)

// budget bounds how much data is read. The first entry is always read.
type budget struct {
	bytes uint64
	taken bool
	spent bool
}

func (b *budget) take(n int) bool {
	switch {
	case b.spent:
		return false
	case b.taken && uint64(n) > b.bytes:
		b.spent = true
		return false
	default:
		b.bytes -= min(b.bytes, uint64(n))
	}
	b.taken = true
	return true
}

// readAtOnce is how many extents are looked up under one lock.
const readAtOnce = 16

// Entries returns the entries of m in [lo, hi): all of them, or as many as have maxBytes of
// data together, but at least one. It returns durable entries only, and may be called at any
// time. The caller may keep Data, which is nil if empty.
//
// The error is ErrCompacted if lo is not after the base, ErrUnavailable if hi is beyond the last
// entry plus one or m is unknown, and ErrCorrupt if the data on the disk is damaged.
func (l *Log) Entries(m Member, lo, hi uint64, maxBytes uint64) ([]Entry, error) {
	if lo >= hi {
		return nil, nil
	}
	entries := make([]Entry, 0, min(hi-lo, readAtOnce))
	left := budget{bytes: maxBytes}
	for lo < hi && !left.spent {
		var found [readAtOnce]extent
		n, err := l.members.pin(m, lo, hi, &found)
		if err != nil {
			if len(entries) > 0 && !errors.Is(err, ErrCorrupt) {
				break // the log was truncated while it was read: the entries read before are valid
			}
			return nil, l.unreadable(m, lo, hi, err)
		}
		for i := range found[:n] {
			e := &found[i]
			if err == nil && !left.spent {
				entries, err = l.readExtent(entries, m, e, lo, min(hi, e.end()), &left)
				lo = e.end()
			}
			l.release(e.segment)
		}
		if err != nil {
			return nil, err
		}
	}
	return entries, nil
}

func (l *Log) unreadable(m Member, lo, hi uint64, err error) error {
	return fmt.Errorf("wal: entries [%d, %d) of group %016x member %d: %w", lo, hi, m.Group, m.ID, err)
}

// pin finds the extents with entries from lo on. Their segments are not recycled until they
// are released.
func (ml *memberLog) pin(lo, hi uint64, found *[readAtOnce]extent) (n int, err error) {
	ml.mu.Lock()
	defer ml.mu.Unlock()
	switch {
	case !ml.exists:
		return 0, ErrUnavailable
	case lo <= ml.base:
		return 0, ErrCompacted
	case hi > ml.last+1:
		return 0, ErrUnavailable
	}
	for i := ml.find(lo); i < len(ml.extents) && n < len(found) && ml.extents[i].first < hi; i++ {
		found[n] = ml.extents[i]
		found[n].segment.refs.Add(1)
		n++
	}
	if n == 0 {
		return 0, ErrUnavailable
	}
	return n, nil
}

// readBuffers is a pool of buffers for extents from which entries are copied.
var readBuffers = sync.Pool{New: func() any { b := make([]byte, mergeBytes); return &b }}

// readExtent appends the entries [lo, hi) of one extent.
func (l *Log) readExtent(entries []Entry, m Member, e *extent, lo, hi uint64, left *budget) ([]Entry, error) {
	var buf []byte
	shared := e.size <= mergeBytes
	if shared {
		pooled := readBuffers.Get().(*[]byte)
		defer readBuffers.Put(pooled)
		buf = (*pooled)[:e.size]
	} else {
		buf = make([]byte, e.size)
	}
	fail := func(at int, reason string) error {
		err := corrupt(l.dir, e.segment.number, int64(e.off)+int64(at), "group %016x member %d: %s", m.Group, m.ID, reason)
		return withRemedy(err, remedyScrub)
	}
	if _, err := e.segment.file.ReadAt(buf, int64(e.off)); err != nil {
		if errors.Is(err, io.EOF) {
			return nil, fail(0, "segment is shorter than it was")
		}
		return nil, fmt.Errorf("wal: read %s at %d: %w", l.path(segmentName(e.segment.number)), e.off, err)
	}
	from, size := len(entries), 0
	own := binary.AppendUvarint(binary.AppendUvarint(make([]byte, 0, 2*binary.MaxVarintLen64), m.Group), m.ID) // among many groups, few records have it
	for at := 0; at < len(buf) && lo < hi && !left.spent; {
		body, length, ok := item(buf[at:])
		if !ok {
			return nil, fail(at, "no record where one was written")
		}
		begin := at
		at += length
		if body[0] != kindAppend && body[0] != kindMove || len(body) > 2 && !bytes.HasPrefix(body[2:], own) {
			continue
		}
		r, ok := decodeRecord(body)
		if ok && (r.member != m || lo < r.first || lo >= r.first+uint64(r.count)) {
			continue
		}
		if !ok || !soundItem(buf[begin:], body) {
			return nil, fail(begin, "record with a wrong checksum")
		}
		rest := r.entries
		for i := range r.count {
			var entry Entry
			if entry, rest, ok = nextEntry(rest); !ok {
				return nil, fail(begin, "record ends within its entries")
			}
			if entry.Index = r.first + uint64(i); entry.Index < lo {
				continue
			}
			if entry.Index >= hi || !left.take(len(entry.Data)) {
				break
			}
			size += len(entry.Data)
			entries = append(entries, entry)
			lo++
		}
	}
	if lo < hi && !left.spent {
		return nil, fail(0, fmt.Sprintf("entry %d is not where it was written", lo))
	}
	if shared {
		slab := make([]byte, 0, size)
		for i := from; i < len(entries); i++ {
			if d := entries[i].Data; d != nil {
				n := len(slab)
				slab = append(slab, d...)
				entries[i].Data = slab[n:len(slab):len(slab)]
			}
		}
	}
	return entries, nil
}
