package rows

import (
	"io"
	"maps"
	"slices"
)

// Notes has the keys that were set or deleted and the spaces that were dropped, encoded as changes without values.
type Notes struct {
	Changes []byte
	space   string
}

// NoteIn makes the store add each change to n, until it is called with nil. Versions of the store do not inherit this.
func (m *Memory) NoteIn(n *Notes) { m.notes = n }

func (n *Notes) enter(space string) {
	if len(n.Changes) == 0 || space != n.space {
		n.Changes, n.space = appendString(append(n.Changes, opSpace), space), space
	}
}

func (n *Notes) set(space string, key []byte) {
	if n != nil {
		n.enter(space)
		n.Changes = appendSet(n.Changes, key, nil)
	}
}

func (n *Notes) drop(space string) {
	if n != nil {
		n.enter(space)
		n.Changes = append(n.Changes, opDrop)
	}
}

// Keys says where two versions of the rows may differ. It is a Writer, so Apply adds Notes to it, in any order.
type Keys map[string]*keysOfSpace

type keysOfSpace struct {
	all  bool // the space was dropped
	some map[string]struct{}
}

// Set implements Writer.
func (k Keys) Set(space string, key, _ []byte) []byte {
	if k[space] == nil {
		k[space] = &keysOfSpace{some: make(map[string]struct{})}
	}
	if !k[space].all {
		k[space].some[string(key)] = struct{}{}
	}
	return nil
}

// Drop implements Writer.
func (k Keys) Drop(space string) (undo func()) {
	k[space] = &keysOfSpace{all: true}
	return nil
}

// Count returns how many rows WritePatch would read.
func (k Keys) Count(of Reader) (n int64) {
	for space, keys := range k {
		if keys.all {
			n += of.Size(space).Rows
		} else if of.Size(space).Rows > 0 {
			n += int64(len(keys.some))
		}
	}
	return n
}

// WritePatch writes what the rows have at these keys. A patch is framed like a snapshot, and has its changes in the
// order of spaces and keys. See Merge.
func (k Keys) WritePatch(w io.Writer, of *Memory) error {
	f := framer{w: w}
	for _, space := range slices.Sorted(maps.Keys(k)) {
		if k[space].all || of.Size(space).Rows == 0 {
			f.frame = append(appendString(append(f.frame, opSpace), space), opDrop)
			f.whole(space, of)
			continue
		}
		for _, key := range slices.Sorted(maps.Keys(k[space].some)) {
			if !f.set(space, []byte(key), of.Get(space, []byte(key))) {
				return f.err
			}
		}
		f.flush()
	}
	if err := of.Err(); err != nil { // rows that could not be read look deleted
		return err
	}
	f.word(frameEnd)
	return f.err
}
