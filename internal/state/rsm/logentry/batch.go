// Package logentry has the format of a group's entries: a batch of items, and in an object the changes that each result has made.
package logentry

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
)

// An entry of kind EntryCommand has a batch: all commands that waited for one group in one iteration of its event loop.
// The costs of consensus, log and network arise once for each batch.
//
//	batch   = version(1) time(varint, unix nanoseconds) [base(uvarint) length(uvarint) change [length(uvarint) rows [length(uvarint) derivations]]] item*
//	item    = kind(1) [owner(4)] session(uvarint) sequence(uvarint) slots(uvarint) length(uvarint) body
//
// time is the leader's time when it proposed the batch. slots is the number of slots that the session had in use. Only an evaluated batch
// has the part in brackets: the index of the state that its results were computed from, and the change of the object, see package delta.
// One that changes tables has rowsVersion and the rows too, see AppendEvaluated. With derivedVersion it also has derivations, see package timeline.
// A kind with the bit ownedItem has an owner. Nodes send one only when the catalog has the version of release 5, so that all members can read it.
const (
	batchVersion     = 2
	evaluatedVersion = 3
	rowsVersion      = 4
	derivedVersion   = 5
	cleanupVersion   = 6 // see AppendCleanup
)

const ownedItem = 0x80

// ErrBadBatch is returned for an entry that does not follow its format.
var ErrBadBatch = errors.New("group: malformed batch in the log")

// BatchBytes is the size at which a batch takes no more items. With larger ones, followers would acknowledge their first entries later.
const BatchBytes = 512 << 10

// AppendEvaluated begins an evaluated batch. It has all changes of an object's rows in its header, beside that of the state, so no query sees one
// without the other:
//
//	rows = sum(8) change*, see package rows
//
// sum is the checksum of all rows afterwards. journal may be nil.
func AppendEvaluated(dst []byte, now int64, base uint64, change []byte, journal *rows.Journal, derivations []byte) []byte {
	version := len(dst)
	dst = binfmt.AppendBytes(binary.AppendUvarint(binary.AppendVarint(append(dst, evaluatedVersion), now), base), change)
	if journal == nil || len(journal.Since(0)) == 0 {
		return dst
	}
	dst[version] = rowsVersion
	changes, sizes := journal.Since(0), journal.Sizes()
	dst = binary.LittleEndian.AppendUint64(binfmt.AppendNumbers(dst, uint64(8+len(changes)+len(sizes))), journal.Total().Sum)
	dst = append(append(dst, changes...), sizes...)
	if derivations == nil {
		return dst
	}
	dst[version] = derivedVersion
	return binfmt.AppendBytes(dst, derivations)
}

// AppendHeader begins a batch. now is the leader's time, in ns since 1970.
func AppendHeader(dst []byte, now int64) []byte {
	dst = append(dst, batchVersion)
	return binary.AppendVarint(dst, now)
}

// AppendItem adds an item to a batch.
func AppendItem(dst []byte, it *protocol.Item) []byte {
	if it.Owner == 0 {
		dst = append(dst, byte(it.Kind))
	} else {
		dst = binary.LittleEndian.AppendUint32(append(dst, byte(it.Kind)|ownedItem), it.Owner)
	}
	dst = binary.AppendUvarint(dst, it.Session)
	dst = binary.AppendUvarint(dst, it.Sequence)
	dst = binary.AppendUvarint(dst, uint64(it.Slots))
	dst = binary.AppendUvarint(dst, uint64(len(it.Body)))
	return append(dst, it.Body...)
}

// ItemOverhead is the most that AppendItem adds to a body. The owner fits into what the slots never need.
const ItemOverhead = 1 + 4*binary.MaxVarintLen64

// Derives reports whether the replicas derive history from their own rows when they apply a batch.
func Derives(batch []byte) bool { return len(batch) > 0 && batch[0] == derivedVersion }

// A Batch reads the items of a batch. Their bodies alias the entry.
type Batch struct {
	Rest []byte // the items that were not read yet
	Time int64

	Cleanup     bool // see AppendCleanup
	Evaluated   bool
	Base        uint64
	Change      []byte
	Rows        []byte
	Derivations []byte
}

// ReadBatch reads the header of an entry.
func ReadBatch(b []byte) (Batch, error) {
	if len(b) == 0 {
		return Batch{}, ErrBadBatch
	}
	if b[0] < batchVersion || b[0] > cleanupVersion {
		return Batch{}, fmt.Errorf("%w: version %d, this program reads %d to %d", ErrBadBatch, b[0],
			batchVersion, cleanupVersion)
	}
	r := binfmt.Reader{Rest: b[1:]}
	batch := Batch{Time: r.Varint(), Cleanup: b[0] == cleanupVersion}
	if batch.Evaluated = b[0] >= evaluatedVersion && !batch.Cleanup; batch.Evaluated {
		batch.Base, batch.Change = r.Uvarint(), r.Next()
	}
	if batch.Evaluated && b[0] >= rowsVersion {
		batch.Rows = r.Next()
	}
	if b[0] == derivedVersion {
		batch.Derivations = r.Next()
	}
	if batch.Rest = r.Rest; r.Failed {
		return Batch{}, ErrBadBatch
	}
	return batch, nil
}

// Next reads the next item into it. It returns false if there is none.
func (r *Batch) Next(it *protocol.Item) (bool, error) {
	if len(r.Rest) == 0 {
		return false, nil
	}
	b := r.Rest[1:]
	it.Kind, it.Owner = protocol.ItemKind(r.Rest[0]), 0
	if it.Kind&ownedItem != 0 && len(b) >= 4 {
		it.Kind, it.Owner, b = it.Kind&^ownedItem, binary.LittleEndian.Uint32(b), b[4:]
	}
	if it.Kind >= protocol.ItemKinds || it.Kind == protocol.ItemResult && !r.Evaluated {
		return false, fmt.Errorf("%w: item of unknown kind %d", ErrBadBatch, it.Kind)
	}
	id, n := binfmt.Uvarint(b)
	b = b[max(n, 0):]
	sequence, m := binfmt.Uvarint(b)
	b = b[max(m, 0):]
	slots, k := binfmt.Uvarint(b)
	b = b[max(k, 0):]
	length, l := binfmt.Uvarint(b)
	if min(n, m, k, l) <= 0 {
		return false, ErrBadBatch
	}
	it.Session, it.Sequence, b = id, sequence, b[l:]
	if length > uint64(len(b)) || slots > session.SessionSlots {
		return false, ErrBadBatch
	}
	it.Slots = int(slots)
	it.Body, r.Rest = b[:length:length], b[length:]
	if !r.allows(it) {
		return false, ErrBadBatch
	}
	return true, nil
}
