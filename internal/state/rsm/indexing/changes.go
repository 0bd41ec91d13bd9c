package indexing

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// maxQueueBytes limits the changes that wait. Beyond it the object forgets them, and later sends all its entries again.
const maxQueueBytes = 64 << 20

// Changed implements tables.Observer. The table is empty for the state.
func (s *Stage) Changed(c tables.Change) error {
	if c.Dropped {
		s.dropTable(c.Table)
		return nil
	}
	if s.Draft.State.Ledger.IsCopy(s.Draft.State.Name) || bytes.Equal(c.Old, c.New) {
		return nil
	}
	if !c.Rewinds && (s.isUnsure() || s.policy == nil && s.mustAdopt(s.fleet) && !s.Draft.IsTrial) {
		return globalindex.ErrUnread
	}
	for i := 0; s.policy != nil && i < len(s.policy.Indexes); i++ {
		if x := &s.policy.Indexes[i]; x.Table == c.Table {
			if err := s.reindex(x, &c); err != nil {
				return err
			}
		}
	}
	for _, d := range s.declared {
		if d.Unique && !d.Dropped && d.Table == c.Table && !c.Rewinds && s.policy.Find(d.Name) == nil {
			if err := s.claimUnrecorded(d, &c); err != nil {
				return err
			}
		}
	}
	return nil
}

// dropTable forgets the rows of a table that a deploy has dropped. Its indexes may stay for longer, and sweeps remove their entries.
func (s *Stage) dropTable(table string) {
	for i := 0; s.policy != nil && i < len(s.policy.Indexes); i++ {
		if x := &s.policy.Indexes[i]; x.Table == table {
			s.drop(entrySpace(x.Name))
			s.setPass(x.Name, nil)
		}
	}
}

// keysOf returns the keys of a row that may be absent.
func keysOf(d *globalindex.Declared, row []byte) (tables.KeySet, error) {
	if len(row) == 0 {
		return nil, nil
	}
	return d.KeysOf(row)
}

// reindex follows a change for one index.
func (s *Stage) reindex(x *globalindex.Kept, c *tables.Change) error {
	d := s.maintainer(x.Shape)
	if d == nil && x.Unique && !c.Rewinds {
		return x.ErrLacking()
	} else if d == nil {
		s.startOver(x)
		return nil
	}
	now, err := keysOf(d, c.New)
	if err != nil && !c.Rewinds {
		return err
	}
	old, unreadable := keysOf(d, c.Old)
	if unreadable != nil && x.Unique { // such a row can still be deleted or replaced
		old = s.view().keysOfRow(x.Name, c.Key)
	} else if !d.Computes(x.Shape) {
		old = s.indexedKeys(x, d, c, old)
	}
	if err != nil {
		s.startOver(x)
	}
	if slices.EqualFunc(old, now, bytes.Equal) {
		return nil
	}
	if err := s.checkKeys(x.Shape, c.Key, now); err != nil && c.Rewinds {
		s.startOver(x) // the pass reports it
		return nil
	} else if err != nil {
		return err
	}
	for _, key := range old {
		if !now.Has(key) {
			if err := s.remove(x, key, c); err != nil {
				return err
			}
		}
	}
	for _, key := range now {
		if !old.Has(key) {
			if err := s.add(x, key, c); err != nil {
				return explainEmptyKey(err, d, key)
			}
		}
	}
	return nil
}

// explainEmptyKey names the usual cause of a duplicate among states: a field that no command has set yet.
func explainEmptyKey(err error, d *globalindex.Declared, key []byte) error {
	if d.Table != "" || !bytes.Equal(key, d.EmptyKey) || !errors.Is(err, tables.ErrDuplicate) {
		return err
	}
	return fmt.Errorf("this object's key is empty, so set it, or leave such objects out with the index's Where: %w", err)
}

func (s *Stage) checkKeys(x globalindex.Shape, row []byte, keys tables.KeySet) error {
	return checkKeys(x, s.Draft.State.Name, row, keys)
}

// checkKeys returns an error if the keys of a row are past a limit.
func checkKeys(x globalindex.Shape, object string, row []byte, keys tables.KeySet) error {
	var err error
	for i := 0; err == nil && i < len(keys); i++ {
		err = (&globalindex.Place{Key: keys[i], Object: object, Row: row}).Check()
	}
	if err = cmp.Or(err, keys.Check(row)); err != nil {
		return fmt.Errorf("global index %q: %w", x.Name, err)
	}
	return nil
}

func (s *Stage) remove(x *globalindex.Kept, key []byte, c *tables.Change) error {
	if place := (globalindex.Place{Key: key, Object: s.Draft.State.Name, Row: c.Key}); place.Check() != nil { // the row is older than the index, and has no entry
		return nil
	}
	if x.Unique {
		s.Draft.Frees(x.Shape, key)
		p, _ := s.view().pass(x.Name)
		if s.Draft.Journal().Set(entrySpace(x.Name), slices.Concat(key, c.Key), nil) == nil && !p.Builds {
			if !c.Rewinds {
				return fmt.Errorf("global index %q: this build gives a stored row another key: give the index a new Version: %w", x.Name, tables.ErrMismatch)
			}
			s.startOver(x)
		}
	}
	s.enqueue(x, change{Key: key, Row: c.Key})
	return nil
}

func (s *Stage) add(x *globalindex.Kept, key []byte, c *tables.Change) error {
	if x.Unique && !c.Rewinds {
		v := s.view()
		if len(v.rowsWith(x.Name, key)) > 0 {
			return globalindex.Taken(x.Name)
		}
		p, _ := v.pass(x.Name)
		if err := s.Draft.Claim(globalindex.Claim{Key: globalindex.Key{Index: x.Name, Key: string(key)}, Shape: x.Shape, Unchecked: p.Builds}); err != nil {
			return err
		}
	} else { // a claim is the entry already
		s.enqueue(x, change{Added: true, Key: key, Row: c.Key})
	}
	if x.Unique {
		s.Draft.Journal().Set(entrySpace(x.Name), slices.Concat(key, c.Key), entryValue(key))
	}
	return nil
}

// claimUnrecorded makes a write wait if the fleet is about to record an index, as it is just after its first start.
func (s *Stage) claimUnrecorded(d *globalindex.Declared, c *tables.Change) error {
	now, _ := keysOf(d, c.New) // an index that the fleet has not accepted fails no command
	old, _ := keysOf(d, c.Old)
	for _, key := range now {
		if !old.Has(key) {
			if err := s.Draft.Claim(globalindex.Claim{Key: globalindex.Key{Index: d.Name, Key: string(key)}, Shape: d.Shape, Unrecorded: true}); err != nil {
				return err
			}
		}
	}
	return nil
}

// enqueue adds a change to the queue. Its number begins with the log index, so a late acknowledgment cannot remove a newer change.
func (s *Stage) enqueue(x *globalindex.Kept, c change) {
	if x.Layout == 0 {
		return
	}
	d, v := s.Draft, s.view()
	if d.Journal().Size(queueSpace).Bytes > cmp.Or(v.IndexLimits.QueueBytes, maxQueueBytes) {
		s.drop(queueSpace)
		for _, other := range s.policy.Indexes {
			p, _ := v.pass(other.Name)
			s.beginPass(other, p.Builds)
		}
	}
	number := (d.State.Index + 1) << 20
	for last := range v.rows.Scan(queueSpace, rows.Range{Reverse: true}) {
		number = max(number, binary.BigEndian.Uint64(last)+1)
		break
	}
	if c.Time, c.Index = d.Now, x.Name; x.Unique {
		c.Row = nil
	}
	d.Journal().Set(queueSpace, binary.BigEndian.AppendUint64(nil, number), changeFormat.Append(nil, c))
	s.startEffect()
}

// forget removes the changes up to one that was sent, and returns how many.
func (s *Stage) forget(last []byte) int {
	if len(last) == 0 {
		return 0
	}
	j := s.Draft.Journal()
	var sent [][]byte
	for key := range j.Scan(queueSpace, rows.Range{}.Through(last)) {
		sent = append(sent, key)
	}
	if int64(len(sent)) == j.Size(queueSpace).Rows && len(sent) > 16 {
		j.Drop(queueSpace)
		return len(sent)
	}
	for _, key := range sent {
		j.Set(queueSpace, key, nil)
	}
	return len(sent)
}
