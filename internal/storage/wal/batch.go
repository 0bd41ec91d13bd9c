package wal

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"sync"
)

// MaxBatchBytes is the largest encoded size of a batch.
const MaxBatchBytes = 512 << 20

// A batch keeps memory for up to keptRecords records, and a log's free batches for up to usualRecords.
const keptRecords, usualRecords = 16 << 10, 512

// Batch collects records that become durable together. It is filled by one goroutine,
// encodes records immediately, and belongs to the log after a successful Submit.
type Batch struct {
	log     *Log
	full    [][]byte // full chunks of the frame and records, as they are written to disk
	buf     []byte   // the chunk being filled
	before  int      // bytes in full
	records []queued
	sum     uint32
	entries bool // holds entries, so it makes the log grow
	copies  bool // holds copies from an old segment, which are far more records than usual
	err     error

	done    func(error)
	at      int64 // offset in the segment, 0 if nothing is written
	outcome error // why the writer refused the batch, or nil
}

// queued is what the writer needs to know about a record to update the index.
type queued struct {
	ml             *memberLog
	kind           byte
	hasState       bool
	off, size      uint32 // of the item in the batch
	count          uint32
	version        uint32 // of a copy: memberLog.cuts or memberLog.metas when it was made
	first          uint64
	base, baseTerm uint64
	state          State
}

// keptBatches is how many free batches a log keeps. A sync.Pool alone would lose them,
// and their buffers, at every garbage collection.
const keptBatches = 128

var batches = sync.Pool{New: func() any { return new(Batch) }}

// NewBatch returns an empty batch.
func (l *Log) NewBatch() *Batch {
	var b *Batch
	select {
	case b = <-l.spareBatches:
	default:
		b = batches.Get().(*Batch)
	}
	b.log = l
	if cap(b.buf) < frameBytes {
		b.buf = make([]byte, frameBytes, firstChunkBytes)
	}
	b.buf = b.buf[:frameBytes]
	return b
}

// Size is the number of bytes that the batch needs in the log.
func (b *Batch) Size() int {
	if len(b.records) == 0 {
		return 0
	}
	return b.before + len(b.buf)
}

// frame returns the space for the frame.
func (b *Batch) frame() []byte { return b.chunk(0)[:frameBytes] }

// chunk returns the i-th of len(full)+1 chunks.
func (b *Batch) chunk(i int) []byte {
	if i < len(b.full) {
		return b.full[i]
	}
	return b.buf
}

// record returns the item of a record.
func (b *Batch) record(q *queued) []byte {
	at, i := int(q.off), 0
	for at >= len(b.chunk(i)) {
		at -= len(b.chunk(i))
		i++
	}
	return b.chunk(i)[at:][:q.size]
}

// Discard releases a batch that will not be submitted, or that Submit refused.
func (b *Batch) Discard() {
	for i := range b.records {
		b.log.members.unuse(b.records[i].ml)
		b.records[i].ml = nil
	}
	b.records = b.records[:0]
	if cap(b.records) > keptRecords || b.copies { // otherwise each of the free batches would grow to that size in the end
		b.records = nil
	}
	b.log.chunks.giveBack(b)
	l := b.log
	b.log, b.done, b.err, b.outcome = nil, nil, nil, nil
	b.sum, b.entries, b.copies, b.at = 0, false, false, 0
	if cap(b.records) > usualRecords { // the garbage collector frees it once it is no longer needed
		batches.Put(b)
		return
	}
	select {
	case l.spareBatches <- b:
	default:
		batches.Put(b)
	}
}

// Append adds entries to the log of m and sets its state. A nil st leaves the state
// unchanged; entries may be empty. Entries are consecutive. If the log already has an entry
// with the index of the first one, Append replaces that entry and all after it. The first
// entry of a member without a Reset has index 1. Entries are encoded before Append returns.
// Errors are reported by Submit or its done function.
func (b *Batch) Append(m Member, st *State, entries []Entry) {
	if st == nil && len(entries) == 0 {
		return
	}
	need := 128
	for i := range entries {
		need += 16 + len(entries[i].Data)
	}
	if !b.grow(need) {
		return
	}
	flags, mark := byte(0), Mark{}
	if st != nil {
		flags = flagState | st.flags()
	}
	if st != nil && len(entries) == 0 {
		mark = st.Mark
	}
	q := b.begin(kindAppend, flags|mark.flags(), m)
	if st != nil {
		b.putState(*st)
		q.hasState, q.state = true, *st
		q.state.Mark = mark
	}
	b.putEntries(q, entries)
	b.buf = mark.appendTo(b.buf)
	b.finish(q)
}

// Reset empties the log of m and lets it start after base, for a new member or one that
// received a snapshot.
func (b *Batch) Reset(m Member, base, baseTerm uint64, st State) {
	b.base(kindReset, m, base, baseTerm, &st)
}

// Compact removes the entries of m up to base. A base after the last entry empties the
// log. A base that is not after the current one has no effect.
func (b *Batch) Compact(m Member, base, baseTerm uint64) {
	b.base(kindCompact, m, base, baseTerm, nil)
}

// Delete removes m, if it exists.
func (b *Batch) Delete(m Member) {
	if b.grow(32) {
		b.finish(b.begin(kindDelete, 0, m))
	}
}

func (b *Batch) base(kind byte, m Member, base, baseTerm uint64, st *State) {
	if base >= maxIndex {
		b.fail(fmt.Errorf("%w: group %016x member %d: base %d is beyond all indexes", ErrInvalid, m.Group, m.ID, base))
	}
	if !b.grow(128) {
		return
	}
	var mark Mark
	if st != nil {
		mark = st.Mark
	}
	q := b.begin(kind, st.flags()|mark.flags(), m)
	if st != nil {
		b.putState(*st)
		q.hasState, q.state = true, *st
	}
	b.buf = binary.AppendUvarint(b.buf, base)
	b.buf = binary.AppendUvarint(b.buf, baseTerm)
	b.buf = mark.appendTo(b.buf)
	q.base, q.baseTerm = base, baseTerm
	b.finish(q)
}

// meta adds a copy of an idle member's state and base, as of the given version.
func (b *Batch) meta(ml *memberLog, st State, base, baseTerm uint64, version uint32) {
	b.base(kindMeta, ml.member, base, baseTerm, &st)
	if b.err == nil {
		b.copied(&b.records[len(b.records)-1], version)
	}
}

// move adds a copy of an idle member's entries, as of the given version of its log.
func (b *Batch) move(ml *memberLog, entries []Entry, version uint32) {
	need := 96
	for i := range entries {
		need += 16 + len(entries[i].Data)
	}
	if !b.grow(need) {
		return
	}
	q := b.begin(kindMove, 0, ml.member)
	b.copied(q, version)
	b.putEntries(q, entries)
	b.finish(q)
}

// copied sets the version of a member's log from which a copy was made.
func (b *Batch) copied(q *queued, version uint32) { q.version, b.copies = version, true }

func (b *Batch) fail(err error) {
	if b.err == nil {
		b.err = err
	}
}

// grow makes space for a record of at most n bytes in one chunk. It returns false if the
// batch has an error or becomes too large.
func (b *Batch) grow(n int) bool {
	if b.before+len(b.buf)+n > MaxBatchBytes {
		b.fail(fmt.Errorf("%w: more than %d bytes; submit in smaller batches", ErrTooLarge, MaxBatchBytes))
	}
	if b.err != nil {
		return false
	}
	if n += 8; cap(b.buf)-len(b.buf) < n {
		b.full = append(b.full, b.buf)
		b.before += len(b.buf)
		b.buf = b.log.chunks.take(n)
	}
	return true
}

func (b *Batch) begin(kind, flags byte, m Member) *queued {
	b.records = append(b.records, queued{kind: kind, off: uint32(b.before + len(b.buf))})
	q := &b.records[len(b.records)-1]
	q.ml = b.log.members.use(m)
	b.buf = append(b.buf, 0, 0, 0, 0, 0, 0, 0, 0, kind, flags)
	b.buf = binary.AppendUvarint(b.buf, m.Group)
	b.buf = binary.AppendUvarint(b.buf, m.ID)
	return q
}

func (b *Batch) putState(st State) {
	b.buf = binary.AppendUvarint(b.buf, st.Term)
	b.buf = binary.AppendUvarint(b.buf, st.Vote)
	b.buf = binary.AppendUvarint(b.buf, st.Commit)
}

func (b *Batch) putEntries(q *queued, entries []Entry) {
	if len(entries) == 0 {
		b.buf = append(b.buf, 0, 0)
		return
	}
	b.entries = true
	q.first, q.count = entries[0].Index, uint32(len(entries))
	b.buf = binary.AppendUvarint(b.buf, q.first)
	b.buf = binary.AppendUvarint(b.buf, uint64(q.count))
	for i := range entries {
		e := &entries[i]
		if e.Index != q.first+uint64(i) || e.Index == 0 || e.Index >= maxIndex {
			b.fail(fmt.Errorf("%w: group %016x member %d: entry %d follows entry %d", ErrInvalid, q.ml.member.Group, q.ml.member.ID, e.Index, q.first+uint64(i)-1))
		}
		b.buf = binary.AppendUvarint(b.buf, e.Term)
		b.buf = append(b.buf, e.Kind)
		b.buf = binary.AppendUvarint(b.buf, uint64(len(e.Data)))
		b.buf = append(b.buf, e.Data...)
	}
}

// finish completes the last record.
func (b *Batch) finish(q *queued) {
	rec := b.buf[int(q.off)-b.before:]
	binary.LittleEndian.PutUint32(rec, uint32(len(rec)-itemHeader))
	binary.LittleEndian.PutUint32(rec[4:], crc32.Checksum(rec[itemHeader:], castagnoli))
	b.sum = crc32.Update(b.sum, castagnoli, rec[:itemHeader])
	for len(b.buf)%8 != 0 {
		b.buf = append(b.buf, 0)
	}
	q.size = uint32(b.before+len(b.buf)) - q.off
}

// void turns an outdated copy into a record without effect.
func (b *Batch) void(q *queued) {
	q.kind = kindVoid
	rec := b.record(q)
	body, _, _ := item(rec)
	body[0] = kindVoid
	binary.LittleEndian.PutUint32(rec[4:], crc32.Checksum(body, castagnoli))
	b.sum = 0
	for i := range b.records {
		b.sum = crc32.Update(b.sum, castagnoli, b.record(&b.records[i])[:itemHeader])
	}
}
