// Package ledger stores what a group owes to others: the answers to keys, messages, and its part in transactions. It is a map of bytes beside
// the machine or object. So an object's entries hold changes of the ledger as they hold those of the state, and no build computes them again.
//
// The stages that own the records know their formats. The ledger gives them all one section of the snapshot and one way to undo.
package ledger

import (
	"encoding/binary"
	"iter"
	"strings"

	"github.com/google/btree"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// The key of a record begins with its kind. The kinds are stored, so only append to the list.
const (
	RecordCounter   = iota // name of the counter → number
	RecordKey              // hash of a caller's key → see Remembered
	RecordOutcome          // transaction, or hash of a brief key or of that of an edit → see Remembered
	RecordPair             // receiver → see messages.Pair
	RecordMessage          // receiver 0 number(8) → see messages.Message
	RecordClosing          // stream → see messages.Closing
	RecordSender           // stream → number of its last message that was applied
	RecordLock             // nothing → a transaction.Lock
	RecordDecision         // transaction → the participants
	RecordSuccessor        // position(1) → a transaction.Lock that is next after that of RecordLock. It needs feature.DirectTransactions
	recordKinds
)

// The counters. They are absent if they are 0.
const (
	CounterHorizon  = "\x00h" // see package messages
	CounterDormant  = "\x00d" // see package lifecycle
	CounterLife     = "\x00l" // see Life, which is one more in a dormant group
	CounterReported = "\x00r" // see lifecycle.Unreported
	CounterFrozen   = "\x00f" // see Frozen
	CounterAsker    = "\x00a" // see package messages. It needs feature.Identities
	CounterUnset    = "\x00u" // see StateUnset
	CounterRejected = "\x00j" // see RejectedAt. It needs feature.ForgottenRejections
	IndexesKey      = "\x00i" // no counter: see package indexing
	CopyKey         = "\x00c" // no counter: the name of the object of which this one is a copy, until it ends. Both need feature.GlobalIndexes
	ownerKey        = "\x00o" // no counter: the name under which other groups know this one
)

// OutcomesVersion is the newest format of a RecordDecision.
const OutcomesVersion = 2

// recordOverhead is about what a record costs in memory beside its bytes.
const recordOverhead = 80

type record struct {
	head  uint64 // the first bytes of the key. Among many groups, to follow the pointer of each key would miss the cache
	key   string
	value []byte
}

func recordOf(key string, value []byte) record {
	var head [8]byte
	copy(head[:], key)
	return record{binary.BigEndian.Uint64(head[:]), key, value}
}

func (a record) less(b record) bool { return a.head < b.head || a.head == b.head && a.key < b.key }

// A Ledger has the records of one group. The zero value is that of a group that has never had one, and needs no memory.
type Ledger struct{ *contents }

// Used reports whether this replica has had a record since it was loaded, if only in an evaluation. So replicas can differ in it.
func (l *Ledger) Used() bool { return l.contents != nil }

// Empty reports whether the group has no record. Its snapshot then has no section for the ledger.
func (l *Ledger) Empty() bool {
	return !l.Used() || l.tallies == [recordKinds]struct{ count, bytes int }{}
}

type contents struct {
	tallies [recordKinds]struct{ count, bytes int }
	brief   int             // how many of the bytes of RecordOutcome are those of brief keys
	quotas  map[Quota]Usage // of the commands that have their own
	lock    []byte          // the one of RecordLock
	dormant bool            // CounterDormant, which is read after each entry
	frozen  bool            // CounterFrozen, likewise
	life    uint64          // CounterLife, likewise
	answers [2]answers      // of RecordKey and RecordOutcome
	records any             // of the other kinds, nil before the first one; see recordsOf
}

// recordsOf returns the tree of a ledger that has one. If a field or a method named its type, every package that can
// reach a Ledger would compile the B-tree again.
func recordsOf(l *Ledger) *btree.BTreeG[record] { return l.records.(*btree.BTreeG[record]) }

// noFreeList saves each tree its own.
var noFreeList any = btree.NewFreeListG[record](0)

// IsAnswer reports whether the records of a kind are Remembered answers.
func IsAnswer(kind byte) bool { return kind == RecordKey || kind == RecordOutcome }

func (l *Ledger) answersOf(kind byte) *answers { return &l.answers[kind-RecordKey] }

func idIn(key string) (id protocol.ID) {
	copy(id[:], key[1:])
	return id
}

// KeyOf returns the key of a record.
func KeyOf(kind byte, rest string) string { return string(rune(kind)) + rest }

// KeyFor returns the key of a record that belongs to an ID.
func KeyFor(kind byte, id protocol.ID) string { return KeyOf(kind, string(id[:])) }

// LockKey is the key of the only record of kind RecordLock.
const LockKey = string(rune(RecordLock))

// Put sets a record, or deletes it if value is nil. It returns the former value.
func (l *Ledger) Put(key string, value []byte) []byte {
	if l.contents == nil {
		l.contents = new(contents)
	}
	tally := &l.tallies[key[0]]
	var old record
	switch {
	case IsAnswer(key[0]):
		old.value = l.answersOf(key[0]).put(idIn(key), value)
		l.brief += briefBytes(key, value) - briefBytes(key, old.value)
		l.countKey(key, value, 1)
		l.countKey(key, old.value, -1)
	case key[0] == RecordLock:
		old.value, l.lock = l.lock, value
	case value != nil:
		if l.records == nil {
			l.records = btree.NewWithFreeListG(16, record.less, noFreeList.(*btree.FreeListG[record]))
		}
		old, _ = recordsOf(l).ReplaceOrInsert(recordOf(key, value))
	case tally.count > 0:
		old, _ = recordsOf(l).Delete(recordOf(key, nil))
	}
	switch key {
	case CounterDormant:
		l.dormant = value != nil
	case CounterFrozen:
		l.frozen = value != nil
	case CounterLife:
		l.life, _ = binary.Uvarint(value)
	}
	if value != nil {
		tally.count, tally.bytes = tally.count+1, tally.bytes+len(key)+len(value)
	}
	if old.value != nil {
		tally.count, tally.bytes = tally.count-1, tally.bytes-len(key)-len(old.value)
	}
	return old.value
}

// Try is Put for a change that may be taken back.
func (l *Ledger) Try(key string, value []byte) (undo func()) {
	had := l.contents
	old := l.Put(key, value)
	return func() {
		l.Put(key, old)
		l.contents = had
	}
}

// Get returns the value of a record, nil if there is none.
func (l *Ledger) Get(key string) []byte {
	if l.Count(key[0]) == 0 {
		return nil
	}
	if IsAnswer(key[0]) {
		return l.answersOf(key[0]).byID[idIn(key)]
	} else if key[0] == RecordLock {
		return l.lock
	}
	r, _ := recordsOf(l).Get(recordOf(key, nil))
	return r.value
}

// Number returns the value of a record that is a number, 0 if there is none.
func (l *Ledger) Number(key string) uint64 {
	n, _ := binary.Uvarint(l.Get(key))
	return n
}

// Count returns the number of records of a kind.
func (l *Ledger) Count(kind byte) int {
	if !l.Used() {
		return 0
	}
	return l.tallies[kind].count
}

// Bytes returns the size of the records of a kind.
func (l *Ledger) Bytes(kind byte) int {
	if !l.Used() {
		return 0
	}
	return l.tallies[kind].bytes
}

// Scan yields the records whose keys begin with a prefix, from prefix+from on, without the prefix. They must not be answers or the lock, and the ledger must not
// change meanwhile.
func (l *Ledger) Scan(prefix, from string) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		if l.Count(prefix[0]) > 0 {
			recordsOf(l).AscendGreaterOrEqual(recordOf(prefix+from, nil), func(r record) bool {
				rest, within := strings.CutPrefix(r.key, prefix)
				return within && yield(rest, r.value)
			})
		}
	}
}

// Counts says how many records of some kinds a ledger has. Keys are those of the SharedQuota.
type Counts struct{ Keys, Messages, Decisions int }

// Counts returns those of the group.
func (l *Ledger) Counts() Counts {
	return Counts{l.Keys(SharedQuota).Keys, l.Count(RecordMessage), l.Count(RecordDecision)}
}

// Footprint returns about how many bytes of memory the records need.
func (l *Ledger) Footprint() (bytes int64) {
	for kind := range byte(recordKinds) {
		bytes += int64(l.Bytes(kind) + recordOverhead*l.Count(kind))
	}
	return bytes
}

// Dormant reports whether the group has ended and lingers.
func (l *Ledger) Dormant() bool { return l.Used() && l.dormant }

// Frozen reports whether a rewind holds the object.
func (l *Ledger) Frozen() bool { return l.Used() && l.frozen }

// StateUnset reports whether an edit has deleted the object's state, or created the object without one, and nothing has
// set the state since. It needs feature.UnsetStates.
func (l *Ledger) StateUnset() bool { return l.Used() && l.Get(CounterUnset) != nil }

// IsCopy reports whether the object with a name was restored from another one, and so stays outside all global indexes.
func (l *Ledger) IsCopy(name string) bool {
	original := l.Get(CopyKey)
	return original != nil && string(original) != name
}

// Life returns how often the group has become dormant and was woken.
func (l *Ledger) Life() uint64 {
	if !l.Used() {
		return 0
	}
	return l.life + uint64(binfmt.ByteOf(l.dormant))
}

// Locked reports whether a transaction holds the object.
func (l *Ledger) Locked() bool { return l.Holder() != protocol.ID{} }

// Holder returns the transaction that has locked the object, or zero.
func (l *Ledger) Holder() protocol.ID {
	if l.Used() && len(l.lock) > len(protocol.ID{}) {
		return protocol.ID(l.lock)
	}
	return protocol.ID{}
}

// EncodedLock returns the record of the lock, or nil. The bytes never change.
func (l *Ledger) EncodedLock() []byte { return l.Get(LockKey) }

// HasErrands reports whether the leader has something to send to other groups.
func (l *Ledger) HasErrands() bool {
	return l.Count(RecordPair)+l.Count(RecordClosing)+l.Count(RecordLock)+l.Count(RecordDecision) > 0
}

// AwaitsOthers reports whether a message or a transaction with another group is still open.
func (l *Ledger) AwaitsOthers() bool { return l.HasErrands() || l.Count(RecordSender) > 0 }
