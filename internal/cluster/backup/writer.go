package backup

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"slices"

	"github.com/klauspost/compress/flate" // twice as fast as that of the standard library
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Writer writes a backup. For each group, call Begin, Write as often as necessary, and End. Then call List for the groups whose
// state is not in this backup, and Close. After an error of the stream below, all calls return it.
type Writer struct {
	// Verdict is written by Close.
	Verdict Verdict

	to      io.Writer
	format  int
	seed    uint32    // checksum of the first line
	sum     hash.Hash // of all blocks so far
	written int64
	number  uint32 // of the next block
	records bytes.Buffer
	packed  bytes.Buffer
	text    bytes.Buffer // of one record
	deflate *flate.Writer
	err     error
	head    []byte // the first line and the first block
	held    *held  // see Hold
	// fewSums leaves out the sums of chunks that a restore does not need, see Job.Link.
	fewSums bool

	group   *Group      // that is open
	opened  groupRecord // has the memory of group
	size    int64
	crc     uint32
	state   hash.Hash
	entries []Entry
}

// NewWriter begins a backup.
func NewWriter(to io.Writer, head Head) (*Writer, error) { return NewWriterOn(to, head, nil) }

// NewWriterOn begins a backup in which Create leaves out the chunks of a base, see ReadBase.
func NewWriterOn(to io.Writer, head Head, base []Entry) (*Writer, error) {
	switch {
	case head.Fuzzy:
		return newWriter(to, head, formatFuzzy)
	case head.Sparse:
		return newWriter(to, head, formatSparse)
	case slices.ContainsFunc(base, func(e Entry) bool { return len(e.sums) > 0 }):
		return newWriter(to, head, formatPatched)
	}
	return newWriter(to, head, formatWhole)
}

func newWriter(to io.Writer, head Head, format int) (*Writer, error) {
	if len(head.ID) != len(zeroID) {
		return nil, fmt.Errorf("backup: the id %q is not sixteen digits long", head.ID)
	}
	// Anybody can read an envelope, and the names of fields and the states of new groups are part of what it protects.
	if program, _ := json.Marshal(head.Program); isEnvelope(format) || len(program) > maxProgram {
		head.Program, head.ProgramSum = nil, ""
	}
	line := []byte(firstLine(format, head.ID))
	w := &Writer{Verdict: head.Verdict, to: to, format: format, seed: crc32.Checksum(line, castagnoli), sum: sha256.New(), state: sha256.New()}
	w.deflate, _ = flate.NewWriter(&w.packed, flate.BestSpeed) // the level is valid
	w.send(line)
	w.json(kindHead, head)
	w.flush() // so that the reader learns early what this is
	w.head = append(line, w.packed.Bytes()...)
	return w, w.err
}

func (w *Writer) send(b []byte) {
	if w.err != nil {
		return
	}
	w.sum.Write(b)
	w.written += int64(len(b))
	if w.held == nil {
		_, w.err = w.to.Write(b)
		return
	}
	w.held.Write(b)
	if !w.held.may(w.held.Len()) {
		w.release()
	}
}

func (w *Writer) json(kind byte, v any) {
	w.text.Reset()
	if err := json.NewEncoder(&w.text).Encode(v); err != nil && w.err == nil {
		w.err = fmt.Errorf("backup: %w", err)
	}
	w.record(kind, bytes.TrimSuffix(w.text.Bytes(), []byte("\n")))
}

func (w *Writer) record(kind byte, b []byte) {
	if len(b) > maxRecord && w.err == nil {
		w.err = fmt.Errorf("backup: a record has %d bytes, more than %d", len(b), maxRecord)
	}
	w.records.WriteByte(kind)
	w.records.Write(binary.AppendUvarint(w.records.AvailableBuffer(), uint64(len(b))))
	w.records.Write(b)
	if w.records.Len() >= fullBlock {
		w.flush()
	}
}

// flush writes the records as a block.
func (w *Writer) flush() {
	if w.records.Len() == 0 {
		return
	}
	w.packed.Reset()
	w.packed.Write(make([]byte, blockHead))
	w.deflate.Reset(&w.packed)
	w.deflate.Write(w.records.Bytes()) // writing to memory does not fail
	w.deflate.Close()
	w.records.Reset()
	block := w.packed.Bytes()
	binary.LittleEndian.PutUint32(block, blockMark)
	binary.LittleEndian.PutUint32(block[4:], w.number)
	binary.LittleEndian.PutUint32(block[8:], uint32(len(block)-blockHead))
	binary.LittleEndian.PutUint32(block[12:], crc32.Checksum(block[blockHead:], castagnoli))
	binary.LittleEndian.PutUint32(block[16:], crc32.Update(w.seed, castagnoli, block[:16]))
	w.number++
	w.send(block)
}

// Begin begins a group.
func (w *Writer) Begin(g Group) error { return w.begin(groupRecord{Group: g}) }

func (w *Writer) begin(g groupRecord) error {
	if w.group != nil {
		return fmt.Errorf("backup: group %q has not ended", w.group.Name)
	}
	w.opened = g
	w.group, w.size, w.crc = &w.opened.Group, 0, 0
	w.state.Reset()
	w.json(kindGroup, &w.opened)
	return w.err
}

// Write writes a part of the group's state.
func (w *Writer) Write(p []byte) (int, error) {
	if w.group == nil {
		return 0, errors.New("backup: no group has begun")
	}
	w.size += int64(len(p))
	w.state.Write(p)
	w.crc = crc32.Update(w.crc, castagnoli, p)
	for rest := p; len(rest) > 0 && w.err == nil; {
		n := min(len(rest), maxState)
		w.record(kindState, rest[:n])
		rest = rest[n:]
	}
	if w.err != nil {
		return 0, w.err
	}
	return len(p), nil
}

// End ends the group. Its state is complete.
func (w *Writer) End() error {
	if w.group == nil {
		return errors.New("backup: no group has begun")
	}
	return w.end(Entry{Group: *w.group, Bytes: w.size, Place: Here, Sum: sumOf(w.state)})
}

func (w *Writer) end(e Entry) error {
	w.record(kindDone, binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint64(nil, uint64(w.size)), w.crc))
	w.entries = append(w.entries, e)
	w.group = nil
	return w.err
}

// sumOf returns Entry.Sum.
func sumOf(state hash.Hash) string { return hex.EncodeToString(state.Sum(nil)[:sha256.Size/2]) }

// Void ends the group without its state, of which readers ignore what was written. The group may begin again.
func (w *Writer) Void() error {
	w.record(kindVoid, nil)
	w.group = nil
	return w.err
}

// List adds a group whose state is not in this backup.
func (w *Writer) List(e Entry) { w.entries = append(w.entries, e) }

// Listed returns the list so far, in no order.
func (w *Writer) Listed() []Entry { return w.entries }

// Close ends the backup with the list of its groups, and returns the list, sorted by name. It does not close the stream below.
func (w *Writer) Close() ([]Entry, error) {
	if w.group != nil {
		return nil, fmt.Errorf("backup: group %q has not ended", w.group.Name)
	}
	w.release()
	sortByName(w.entries)
	for i := range w.entries {
		e := &w.entries[i]
		for some := range slices.Chunk(w.storedSums(e), maxState) {
			w.json(kindGroup, groupRecord{Group: Group{ID: e.ID}, Sums: some})
		}
	}
	var e Entry
	for _, e = range w.entries {
		e.Chunks, e.Group.Unused = w.storedSums(&e).count(), e.unusedNames()
		w.json(kindEntry, &e)
	}
	w.flush()
	w.json(kindEnd, end{Entries: len(w.entries), Bytes: w.written, SHA256: hex.EncodeToString(w.sum.Sum(nil)), Verdict: w.Verdict})
	w.flush()
	return w.entries, w.err
}

// sortByName is a stable sort. Entries are large, so it sorts their positions, and then moves each entry once.
func sortByName(entries []Entry) {
	order := make([]int, len(entries))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Or(cmp.Compare(entries[a].Name, entries[b].Name), a-b) })
	for start := range order {
		first, at := entries[start], start
		for order[at] != start {
			from := order[at]
			entries[at], order[at], at = entries[from], at, from
		}
		entries[at], order[at] = first, at
	}
}

func (w *Writer) storedSums(e *Entry) chunkSums {
	if w.fewSums && e.Place != Patched {
		return nil
	}
	return e.sums
}

// Fail ends a backup that cannot be finished, so that its readers learn why.
func (w *Writer) Fail(why error) {
	w.Rewind() // the readers need none of it
	w.release()
	text := why.Error()
	w.record(kindFault, []byte(text[:min(len(text), maxState)]))
	w.flush()
}
