package rows

import (
	"encoding/binary"
	"iter"
	"slices"
	"sync"
)

// Changes are encoded one after another. Each string has its length before it, as a uvarint.
//
//	change = opSpace name | opPut key value | opDelete key | opDrop | opSize size
//	size   = rows(8) bytes(8) sum(8), little-endian
//
// opSpace names the space of the changes that follow. opSize says what it has now, so that a member need not read the rows that were replaced.
const (
	opSpace = iota
	opPut
	opDelete
	opDrop
	opSize
)

const sizeBytes = 3 * 8

// A Writer takes changes. A Store is one.
type Writer interface {
	Set(space string, key, value []byte) []byte
	Drop(space string) (undo func())
}

func appendString[T string | []byte](dst []byte, s T) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(s))), s...)
}

func appendSet(dst, key, value []byte) []byte {
	if value == nil {
		return appendString(append(dst, opDelete), key)
	}
	return appendString(appendString(append(dst, opPut), key), value)
}

func appendSize(dst []byte, space string, s Size) []byte {
	dst = append(appendString(append(dst, opSpace), space), opSize, sizeBytes)
	for _, n := range [...]uint64{uint64(s.Rows), uint64(s.Bytes), s.Sum} {
		dst = binary.LittleEndian.AppendUint64(dst, n)
	}
	return dst
}

// Apply passes encoded changes to a writer. After an error, it has had some of them.
func Apply(changes []byte, to Writer) error {
	var space string
	for len(changes) > 0 {
		op := changes[0]
		if changes = changes[1:]; op > opSize {
			return ErrMalformed
		}
		var fields [2][]byte
		for i := range [...]int{opSpace: 1, opPut: 2, opDelete: 1, opDrop: 0, opSize: 1}[op] {
			length, n := binary.Uvarint(changes)
			if n <= 0 || length > uint64(len(changes)-n) {
				return ErrMalformed
			}
			fields[i], changes = changes[n:][:length], changes[n:][length:]
		}
		switch {
		case op == opDrop:
			to.Drop(space)
		case op == opSize && len(fields[0]) != sizeBytes:
			return ErrMalformed
		case op == opSize:
			if to, ok := to.(interface{ resized(string, Size) }); ok {
				b, le := fields[0], binary.LittleEndian
				to.resized(space, Size{int64(le.Uint64(b)), int64(le.Uint64(b[8:])), le.Uint64(b[16:])})
			}
		case op != opSpace:
			to.Set(space, fields[0], fields[1])
		case space != string(fields[0]):
			space = string(fields[0])
		}
	}
	return nil
}

// A Journal is a store whose changes are recorded, so that they can be undone and replicated.
type Journal struct {
	*Memory
	changes  []byte
	undo     []undoing
	replaced int
}

var journals = sync.Pool{New: func() any { return new(Journal) }}

// maxReusedBytes is the size of the changes beyond which Close leaves the memory of a journal to the garbage collector.
const maxReusedBytes = 1 << 20

// OpenJournal returns an empty journal, which may have the memory of a closed one.
func OpenJournal(m *Memory) *Journal {
	j := journals.Get().(*Journal)
	if j.Memory = m; m != nil {
		m.tried = true
	}
	return j
}

// Close undoes all changes. Neither the journal nor any bytes from it may be used afterward.
func (j *Journal) Close() {
	j.RollBack(0)
	if j.Memory, j.replaced = nil, 0; cap(j.changes) <= maxReusedBytes {
		journals.Put(j)
	}
}

// undoing takes back the change that begins at an offset of the journal.
type undoing struct {
	offset  int
	space   string
	was     former
	old     []byte
	dropped func()
}

// Set implements Store. It keeps the key.
func (j *Journal) Set(space string, key, value []byte) []byte {
	old, was := j.swap(space, key, value)
	j.begin(undoing{space: space, was: was, old: old})
	j.replaced += len(old)
	j.changes = appendSet(j.changes, key, value)
	return old
}

// InsertUnseen is Set for a key that the space does not have, and that nobody reads before the journal is rolled back. Only the changes and the size have it.
func (j *Journal) InsertUnseen(space string, key, value []byte) {
	j.Grow(space, sizeOf(space, key, value))
	j.changes = appendSet(j.changes, key, value)
}

// Grow counts rows that the changes do not contain, because each replica adds them itself. Nobody must read them before the journal is rolled back.
func (j *Journal) Grow(space string, by Size) {
	s := j.open(space)
	j.begin(undoing{space: space, was: former{in: s, size: s.size, buffered: s.buffered, unseen: true}})
	j.grow(space, s, by)
}

// Drop implements Store.
func (j *Journal) Drop(space string) (undo func()) {
	before := j.Len()
	j.begin(undoing{space: space, dropped: j.Memory.Drop(space)})
	j.changes = append(j.changes, opDrop)
	return func() { j.RollBack(before) }
}

// begin names the space with each change, so that any part of the journal can be applied by itself.
func (j *Journal) begin(u undoing) {
	if u.offset = j.Len(); u.offset > cap(j.changes)/8*7 { // append would copy a long journal five times
		j.undo, j.changes = slices.Grow(j.undo, 2*len(j.undo)), slices.Grow(j.changes, min(2*u.offset, 1<<20))
	}
	j.undo, j.changes = append(j.undo, u), appendString(append(j.changes, opSpace), u.space)
}

// Len returns the size of the encoded changes.
func (j *Journal) Len() int { return len(j.changes) }

// Count returns the number of changes.
func (j *Journal) Count() int { return len(j.undo) }

// A Change is one in a journal.
type Change struct {
	Space    string
	Dropped  bool // the whole space. Then the other fields are not set
	Key, Old []byte
	Before   Size // of the space
}

// Changes yields those since the journal had a Count. It must not change meanwhile.
func (j *Journal) Changes(count int) iter.Seq[Change] {
	return func(yield func(Change) bool) {
		for i := count; i < len(j.undo); i++ {
			if u := &j.undo[i]; !yield(Change{u.space, u.dropped != nil, slices.Clip(u.was.row.key), u.old, u.was.size}) {
				return
			}
		}
	}
}

// Replaced returns the bytes of all values that were overwritten or deleted. They had to be read, so RollBack does not lower it.
func (j *Journal) Replaced() int { return j.replaced }

// Sizes returns what must follow all changes for Memory.Replay.
func (j *Journal) Sizes() (b []byte) {
	seen := make([]string, 0, 8)
	for i := range j.undo {
		if space := j.undo[i].space; !slices.Contains(seen, space) {
			seen, b = append(seen, space), appendSize(b, space, j.Size(space))
		}
	}
	return b
}

// Since returns the changes since the journal had a length. They are valid until the next change.
func (j *Journal) Since(length int) []byte { return j.changes[length:] }

// RollBack undoes the changes since the journal had a length.
func (j *Journal) RollBack(length int) {
	for j.Len() > length {
		u := &j.undo[len(j.undo)-1]
		if u.dropped != nil {
			u.dropped()
		} else {
			j.putBack(u.space, u.was)
		}
		j.undo, j.changes = j.undo[:len(j.undo)-1], j.changes[:u.offset]
		*u = undoing{}
	}
}
