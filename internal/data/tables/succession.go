package tables

// A stream belongs to one object of its name. When a rewind takes the name from that object, the items stay in place,
// because consumers may not have them yet and because the rewind can be undone. But readers no longer get them.

// leftItems describes the items of earlier objects in a stream.
type leftItems struct {
	Last  uint64 `msgpack:"l"` // the number of the newest one
	Until int64  `msgpack:"u"` // when they can be trimmed, because no rewind can return to their object
	// Object has written the newest of them. Before is what Last was while it had the name.
	Object uint64 `msgpack:"o"`
	Before uint64 `msgpack:"b,omitempty"`
}

// lastLeft returns the number of the newest item that the present object has not written, or 0.
func (r *record) lastLeft() uint64 {
	if r.Left == nil {
		return 0
	}
	return r.Left.Last
}

// beforeFirst returns the number before that of the oldest item that readers get.
func (r *record) beforeFirst() uint64 { return max(r.Trimmed.Number, r.lastLeft()) }

// A Succession says that a rewind gives a name to another object. See package lifecycle.
type Succession struct {
	From, To  uint64
	Emptied   bool  // To has no state and no rows yet
	KeepUntil int64 // when the history no longer reaches From
}

// HandOverStreams is called when a rewind has put back all rows. It covers the streams of other builds too.
func (tx *Tx) HandOverStreams(s Succession) error {
	var names []string
	for name := range tx.rows.Scan(recordSpace, everything) {
		names = append(names, string(name))
	}
	for _, name := range names {
		r, err := decodeRecord(name, tx.rows.Get(recordSpace, []byte(name)))
		if err != nil {
			return err
		}
		if !isStream(r.KeyShape) {
			continue
		}
		if left := r.leftAfter(s, r.lastNumber(tx.rows, name)); left != r.Left {
			r.Left = left
			tx.save(name, r)
		}
	}
	return nil
}

// leftAfter returns Left after a succession. last is the number of the newest item.
func (r *record) leftAfter(s Succession, last uint64) *leftItems {
	// The rewind has appended its own changes to a stream of changes, so that stream still describes its table.
	ofChanges := r.KeyShape != StreamShape
	returns := r.Left != nil && r.Left.Object == s.To && (ofChanges || last == r.Left.Last)
	switch {
	case returns:
		return &leftItems{Last: r.Left.Before, Until: r.Left.Until, Object: s.From, Before: r.Left.Before}
	case ofChanges && !s.Emptied, last == r.lastLeft():
		return r.Left
	}
	return &leftItems{Last: last, Until: s.KeepUntil, Object: s.From, Before: r.lastLeft()}
}
