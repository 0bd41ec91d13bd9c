package rsm

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// An entry of kind EntryCommand has a batch: all commands that waited for one group in one iteration of its event loop.
// The costs of consensus, log and network arise once for each batch.
//
//	batch   = version(1) time(varint, unix nanoseconds) [base(uvarint) length(uvarint) change [length(uvarint) rows [length(uvarint) derivations]]] item*
//	item    = kind(1) [owner(4)] session(uvarint) sequence(uvarint) slots(uvarint) length(uvarint) body
//
// time is the leader's time when it proposed the batch. slots is the number of slots that the session had in use. Only an evaluated batch
// has the part in brackets: the index of the state that its results were computed from, and the change of the object, see package delta.
// One that changes tables has rowsVersion and the rows too, see tables.go. With derivedVersion it also has derivations, see derive.go.
// A kind with the bit ownedItem has an owner. Nodes send one only when the catalog follows StreamRules, so that all members can read it.
const (
	batchVersion     = 2
	evaluatedVersion = 3
	rowsVersion      = 4
	derivedVersion   = 5
)

// ItemKind says what an item does. It is stored, so only append to the list.
type ItemKind uint8

const (
	ItemCommand    ItemKind = iota // body: the machine's command
	ItemRegister                   // opens a session, see sessionID
	ItemConfigure                  // body: an encoded Config, in force from here on
	ItemSeal                       // body: number(8) of a removal; the group refuses commands from here on
	ItemUnseal                     // body: number(8); ends the seal, unless a later removal has sealed the group
	ItemRules                      // body: version(1) of the group's rules, in force from here on
	ItemTime                       // no body: only moves the group's time, so that timers fire
	ItemEffectDone                 // body: number(8) of an effect that has succeeded
	ItemEndUnused                  // body: index(8); ends the group if nothing was applied since that index
	ItemChecksum                   // body: index(8) at which all checksums were equal last; asks for another one
	ItemHold                       // body: see HoldItem
	itemResult                     // body: see requestSchedule
	ItemBuild                      // body: see BuildItem
	ItemRequest                    // body: see Terms.Item
	ItemHoldTimers                 // body: see State.HoldTimersItem
	itemKinds
)

const ownedItem = 0x80

var errBadBatch = errors.New("group: malformed batch in the log")

// An Item is a command, or something else that the group does in the order of its log.
type Item struct {
	Kind     ItemKind
	Owner    uint32 // of an implicit session, 0 if it is not known; see session_owner.go
	Session  uint64 // 0 if a command that is proposed twice is applied twice
	Sequence uint64
	Slots    int
	Body     []byte
}

func appendEvaluatedHeader(dst []byte, now int64, base uint64, change []byte) []byte {
	return appendBytes(binary.AppendUvarint(binary.AppendVarint(append(dst, evaluatedVersion), now), base), change)
}

// AppendHeader begins a batch. now is the leader's time, in ns since 1970.
func AppendHeader(dst []byte, now int64) []byte {
	dst = append(dst, batchVersion)
	return binary.AppendVarint(dst, now)
}

// AppendItem adds an item to a batch.
func AppendItem(dst []byte, it *Item) []byte {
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

// batchReader reads the items of a batch. Their bodies alias the entry.
type batchReader struct {
	rest []byte
	time int64

	evaluated bool
	base      uint64
	change    []byte
	rows      []byte

	derivations []byte
}

func readBatch(b []byte) (batchReader, error) {
	if len(b) == 0 {
		return batchReader{}, errBadBatch
	}
	if b[0] < batchVersion || b[0] > derivedVersion {
		return batchReader{}, fmt.Errorf("%w: version %d, this program reads %d to %d", errBadBatch, b[0], batchVersion, derivedVersion)
	}
	r := reader{rest: b[1:]}
	batch := batchReader{time: r.varint(), evaluated: b[0] >= evaluatedVersion}
	if batch.evaluated {
		batch.base, batch.change = r.uvarint(), r.next()
	}
	if b[0] >= rowsVersion {
		batch.rows = r.next()
	}
	if b[0] >= derivedVersion {
		batch.derivations = r.next()
	}
	if batch.rest = r.rest; r.failed {
		return batchReader{}, errBadBatch
	}
	return batch, nil
}

// next reads the next item into it. It returns false if there is none.
func (r *batchReader) next(it *Item) (bool, error) {
	if len(r.rest) == 0 {
		return false, nil
	}
	b := r.rest[1:]
	it.Kind, it.Owner = ItemKind(r.rest[0]), 0
	if it.Kind&ownedItem != 0 && len(b) >= 4 {
		it.Kind, it.Owner, b = it.Kind&^ownedItem, binary.LittleEndian.Uint32(b), b[4:]
	}
	if it.Kind >= itemKinds || it.Kind == itemResult && !r.evaluated {
		return false, fmt.Errorf("%w: item of unknown kind %d", errBadBatch, it.Kind)
	}
	session, n := uvarint(b)
	b = b[max(n, 0):]
	sequence, m := uvarint(b)
	b = b[max(m, 0):]
	slots, k := uvarint(b)
	b = b[max(k, 0):]
	length, l := uvarint(b)
	if min(n, m, k, l) <= 0 {
		return false, errBadBatch
	}
	it.Session, it.Sequence, b = session, sequence, b[l:]
	if length > uint64(len(b)) || slots > SessionSlots {
		return false, errBadBatch
	}
	it.Slots = int(slots)
	it.Body, r.rest = b[:length:length], b[length:]
	return true, nil
}
