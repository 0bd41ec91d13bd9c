package history

import (
	"encoding/binary"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// An object can have a state before its first command: one that it was added with, or the new state that release 5 gave it if it was unloaded
// early. Its history then begins at the moment of its creation, and would refuse every earlier time although the object did not exist yet.

// BeginsAtCreation reports whether the history begins when its group was added, and does not yet say that the object was absent before.
func (r *Record) BeginsAtCreation() bool {
	return r.Cause == TurnedOn && r.Since != 0 && r.Since == r.Owner.Created
}

// RecordCreation makes the times before a history that BeginsAtCreation readable. It cannot if the object began with rows or, as the caller
// says, with timers, because they have no versions. Either way, BeginsAtCreation is false afterwards.
func (w *Writer) RecordCreation(beganWithTimers bool) {
	at := w.Since - 1 // before all other changes
	if beganWithTimers || w.Before(w.journal, Position{Time: at}).hasRows() {
		w.Cause = Restored
		return
	}
	absent := Version{Space: StateSpace}
	if w.Empty() {
		w.place(at, nil)
	}
	w.Segments[0].Spaces |= spaceBit(absent.Space)
	key := Position{Time: at}.appendTo(versionKey(absent.Space, nil))
	w.journal.Set(w.slot(0).versions, key, absent.appendTo(nil, key, 0))
	w.Since = 0
}

// hasRows reports whether any space had rows. It leaves out the spaces that have changed without versions, such as an index that was built later.
func (p *Past) hasRows() bool {
	for w := range p.Written(sizeSpace, rows.Range{}) {
		if count, _ := binary.Varint(w.Old); count != 0 && !p.Lacks(string(w.Key)) {
			return true
		}
	}
	return slices.ContainsFunc(p.Spaces(), func(space string) bool {
		return Records(space) && !p.Lacks(space) && p.Size(space).Rows > 0
	})
}
