package globalindex

import (
	"bytes"
	"cmp"
	"fmt"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// A Place is the position of an entry in the order of its index.
type Place struct {
	Key    []byte `msgpack:"k"`
	Object string `msgpack:"o"`
	Row    []byte `msgpack:"r"` // its key in the table. It is empty for a state, and in the entries of a unique index
}

// Compare orders places as shards do.
func (p *Place) Compare(o *Place) int {
	return cmp.Or(bytes.Compare(p.Key, o.Key), cmp.Compare(p.Object, o.Object), bytes.Compare(p.Row, o.Row))
}

// MaxPlaceBytes limits the parts of a place together. A shard's key escapes each zero byte, so those count twice.
const MaxPlaceBytes = 1000

// Check returns an error if a place is too large for a shard.
func (p *Place) Check() error {
	zero := []byte{0}
	if size := len(p.Key) + len(p.Object) + len(p.Row) + bytes.Count(p.Key, zero) + bytes.Count(p.Row, zero); size > MaxPlaceBytes {
		return fmt.Errorf("the key has %d bytes together with the row's key and the object's name, and the limit is %d: %w", size, MaxPlaceBytes, tables.ErrLimit)
	}
	return nil
}

// A Stamp is a position in the log of an object. A later group of the same name has a higher ID, so stamps only rise.
type Stamp struct {
	Group ident.GroupID `msgpack:"g"`
	Index uint64        `msgpack:"i"`
}

// Before reports whether s is earlier than another stamp.
func (s Stamp) Before(o Stamp) bool {
	return s.Group < o.Group || s.Group == o.Group && s.Index < o.Index
}

// Next returns the stamp of the following log entry.
func (s Stamp) Next() Stamp { return Stamp{s.Group, s.Index + 1} }

// An Entry says that an object may have a row with a key. Only the row is the truth.
//
// Its Stamp is at or after the log entry that adds the row. To remove an entry takes a proof, which is an Entry too: at its stamp, the object had no such row
// and no lock that could add one. A proof removes only entries that are not later, so all changes of a shard can be repeated or come late.
type Entry struct {
	Place Place  `msgpack:"p"`
	Stamp Stamp  `msgpack:"s"`
	Life  uint64 `msgpack:"l,omitempty"` // see LifeOf
	// Reserved is a group that is to get the object's name, and has the key in its first state. An earlier group of the name cannot speak for it. In a
	// proof, it says that this group has been asked or is gone.
	Reserved ident.GroupID `msgpack:"r,omitempty"`
}

// Disproves reports whether a proof removes an entry of the same place.
func (proof *Entry) Disproves(e *Entry) bool {
	return !proof.Stamp.Before(e.Stamp) && e.Reserved <= max(proof.Stamp.Group, proof.Reserved)
}

// Merged returns the entry that stands for two of the same place. It has the later stamp and the later reservation.
func (e Entry) Merged(o Entry) Entry {
	if e.Stamp.Before(o.Stamp) {
		e.Stamp, e.Life = o.Stamp, o.Life
	}
	if e.Reserved = max(e.Reserved, o.Reserved); e.Reserved <= e.Stamp.Group {
		e.Reserved = 0
	}
	return e
}

// LifeOf counts how often an object has ended, from the life in its ledger or in the catalog. A command runs just before it wakes its object, so that
// must not change the count.
func LifeOf(life uint64) uint64 { return (life + 1) / 2 }
