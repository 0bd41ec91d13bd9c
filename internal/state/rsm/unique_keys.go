package rsm

import (
	"bytes"
	"cmp"
	"io"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// MarkCopy returns the snapshot of a named group for a copy of it, which stays outside all global indexes. It needs feature.GlobalIndexes.
func MarkCopy(snapshot io.Reader, original string) (io.Reader, error) {
	var s State
	var head bytes.Buffer
	s.Init(program.Identity{Name: original}, group.Config{}, 0, 0)
	if err := s.readForeignHead(io.TeeReader(snapshot, &head)); err != nil {
		return nil, err
	}
	if s.Object == nil || s.Ledger.Dormant() || s.Ledger.Get(ledger.CopyKey) != nil {
		return io.MultiReader(&head, snapshot), nil
	}
	s.Ledger.Put(ledger.CopyKey, []byte(original))
	return io.MultiReader(bytes.NewReader(s.Head()), snapshot), nil
}

// UniqueKeys are the keys that a snapshot has in one index.
type UniqueKeys struct {
	*globalindex.Declared
	Rows map[string]int // by key. A key that only an undecided transaction adds has one
	// Undecided has the keys that a lock takes or frees. If such a key is moving, another object of the same backup has it
	// too.
	Undecided map[string]bool
	// Unreadable is the error of a row whose keys are missing here.
	Unreadable error

	byRow map[string]rowKeys
}

type rowKeys struct {
	keys tables.KeySet
	err  error
}

// ReadUniqueKeys returns the keys that an object has in some indexes if it begins with a snapshot. It keeps no rows in memory, and may not read to the end.
func ReadUniqueKeys(snapshot io.Reader, name string, indexes []*globalindex.Declared) ([]*UniqueKeys, error) {
	var all keyReader
	for _, d := range indexes {
		all = append(all, &UniqueKeys{Declared: d, Undecided: make(map[string]bool), byRow: make(map[string]rowKeys)})
	}
	head, err := ReadStored(snapshot, name)
	if err != nil || head.IsCopy(name) {
		return all, err
	}
	if head.HasRows {
		if err := rows.Frames(snapshot, func(changes []byte) error { return rows.Apply(changes, all) }); err != nil {
			return nil, err
		}
	}
	var state []byte
	if slices.ContainsFunc(indexes, func(d *globalindex.Declared) bool { return d.Table == "" }) {
		if state, err = readObjectData(snapshot); err != nil {
			return nil, err
		}
	}
	if !head.blank {
		all.setState(state)
	}
	all.count(head.Gone)
	return all, all.addLocks(head, state)
}

// A keyReader follows the changes of rows.
type keyReader []*UniqueKeys

// addLocks adds the keys that the object gets if the transactions that hold it commit.
func (all keyReader) addLocks(head *Stored, state []byte) error {
	locks := slices.Collect(transaction.AllPrepared(head.Ledger))
	if transaction.Coordinates(head.Ledger) {
		own, _ := transaction.LockOf(head.Ledger, head.Holder())
		locks = append(locks, own)
	}
	for _, l := range locks {
		changes, err := head.Commit(&l)
		if err = cmp.Or(err, rows.Apply(changes, all)); err != nil {
			return err
		}
		if state != nil && len(l.Change) > 0 {
			states, err := head.Machines(state)
			if err != nil {
				return err
			}
			all.setState(states[len(states)-1])
		}
		all.count(head.Gone)
	}
	return nil
}

// count sets Rows at its first call. Later calls add what a lock has changed.
func (all keyReader) count(gone bool) {
	for _, x := range all {
		if gone { // its rows may still wait for their burial
			clear(x.byRow)
		}
		now := make(map[string]int)
		for row := range maps.Values(x.byRow) {
			x.Unreadable = cmp.Or(x.Unreadable, row.err)
			for _, key := range row.keys {
				now[string(key)]++
			}
		}
		if x.Rows == nil {
			x.Rows = now
			continue
		}
		for key := range x.Rows {
			if now[key] == 0 {
				x.Undecided[key] = true
			}
		}
		for key := range now {
			if x.Rows[key] == 0 {
				x.Rows[key], x.Undecided[key] = 1, true
			}
		}
	}
}

func (x *UniqueKeys) set(key, row []byte) {
	if len(row) == 0 {
		delete(x.byRow, string(key))
		return
	}
	keys, err := x.KeysOf(row)
	x.byRow[string(key)] = rowKeys{keys, err}
}

func (all keyReader) setState(state []byte) {
	for _, x := range all {
		if x.Table == "" {
			x.set(nil, state)
		}
	}
}

// Set implements rows.Writer.
func (all keyReader) Set(space string, key, value []byte) []byte {
	for _, x := range all {
		if x.Table == space && space != "" {
			x.set(key, value)
		}
	}
	return nil
}

// Drop implements rows.Writer.
func (all keyReader) Drop(space string) func() {
	for _, x := range all {
		if x.Table == space && space != "" {
			clear(x.byRow)
		}
	}
	return nil
}
