package rsm

import (
	"encoding/binary"
	"fmt"
	"iter"
	"strings"

	"github.com/google/btree"
)

// The ledger has what a group owes to others: the answers to keys, messages, and its part in transactions. It is a map of bytes beside
// the machine or object. So an object's entries hold changes of the ledger as they hold those of the state, and no build computes them again.
//
// The key of a record begins with its kind. The kinds are stored, so only append to the list.
const (
	recordCounter  = iota // name of the counter → number
	recordKey             // hash of a caller's key → see remembered
	recordOutcome         // transaction, or hash of a brief key or of that of an edit → see remembered
	recordPair            // receiver → see Pair
	recordMessage         // receiver 0 number(8) → see Message
	recordClosing         // stream → see Closing
	recordSender          // stream → number of its last message that was applied
	recordLock            // nothing → a Lock
	recordDecision        // transaction → the participants
	recordKinds
)

// The counters. They are absent if they are 0.
const (
	counterHorizon  = "\x00h" // see deliver
	counterDormant  = "\x00d" // see linger
	counterLife     = "\x00l" // see Life, which is one more in a dormant group
	counterReported = "\x00r" // see report
	counterFrozen   = "\x00f" // see Frozen
	ownerKey        = "\x00o" // no counter: the name under which other groups know this one
)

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

// Ledger is nil in a group that has never had a record. All methods that read it allow that.
type Ledger struct {
	tallies [recordKinds]struct{ count, bytes int }
	brief   int                   // how many of the bytes of recordOutcome are those of brief keys
	lock    []byte                // the one of recordLock
	dormant bool                  // counterDormant, which is read after each entry
	frozen  bool                  // counterFrozen, likewise
	life    uint64                // counterLife, likewise
	answers [2]answers            // of recordKey and recordOutcome
	records *btree.BTreeG[record] // of the other kinds, nil before the first one
}

func isAnswer(kind byte) bool { return kind == recordKey || kind == recordOutcome }

func (l *Ledger) answersOf(kind byte) *answers { return &l.answers[kind-recordKey] }

func idIn(key string) (id ID) {
	copy(id[:], key[1:])
	return id
}

func keyOf(kind byte, rest string) string { return string(rune(kind)) + rest }

func sortable(n uint64) string { return string(binary.BigEndian.AppendUint64(make([]byte, 0, 8), n)) }

// put sets a record, or deletes it if value is nil. It returns the former value.
func (s *State) put(key string, value []byte) []byte {
	if s.Ledger == nil {
		s.Ledger = new(Ledger)
	}
	l, tally := s.Ledger, &s.Ledger.tallies[key[0]]
	var old record
	switch {
	case isAnswer(key[0]):
		old.value = l.answersOf(key[0]).put(idIn(key), value)
		l.brief += briefBytes(key, value) - briefBytes(key, old.value)
	case key[0] == recordLock:
		old.value, l.lock = l.lock, value
	case value != nil:
		if l.records == nil {
			l.records = btree.NewG(16, record.less)
		}
		old, _ = l.records.ReplaceOrInsert(recordOf(key, value))
	case tally.count > 0:
		old, _ = l.records.Delete(recordOf(key, nil))
	}
	switch key {
	case counterDormant:
		l.dormant = value != nil
	case counterFrozen:
		l.frozen = value != nil
	case counterLife:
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

// get returns the value of a record, nil if there is none.
func (l *Ledger) get(key string) []byte {
	if l.count(key[0]) == 0 {
		return nil
	}
	if isAnswer(key[0]) {
		return l.answersOf(key[0]).byID[idIn(key)]
	} else if key[0] == recordLock {
		return l.lock
	}
	r, _ := l.records.Get(recordOf(key, nil))
	return r.value
}

func (l *Ledger) number(key string) uint64 {
	n, _ := binary.Uvarint(l.get(key))
	return n
}

func (l *Ledger) count(kind byte) int {
	if l == nil {
		return 0
	}
	return l.tallies[kind].count
}

func (l *Ledger) bytes(kind byte) int {
	if l == nil {
		return 0
	}
	return l.tallies[kind].bytes
}

// scan yields the records whose keys begin with a prefix, from prefix+from on, without the prefix. They must not be answers or the lock, and the ledger must not
// change meanwhile.
func (l *Ledger) scan(prefix, from string) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		if l.count(prefix[0]) > 0 {
			l.records.AscendGreaterOrEqual(recordOf(prefix+from, nil), func(r record) bool {
				rest, within := strings.CutPrefix(r.key, prefix)
				return within && yield(rest, r.value)
			})
		}
	}
}

// appendTo appends all records: the section of a snapshot.
func (l *Ledger) appendTo(dst []byte) []byte {
	if l.records != nil {
		l.records.Ascend(func(r record) bool {
			dst = appendBytes(appendStrings(dst, r.key), r.value)
			return true
		})
	}
	if l.lock != nil {
		dst = appendBytes(appendStrings(dst, lockKey), l.lock)
	}
	for _, kind := range []byte{recordKey, recordOutcome} {
		a := l.answersOf(kind)
		for _, id := range a.sortedIDs() {
			dst = appendBytes(appendStrings(dst, id.key(kind)), a.byID[id])
		}
	}
	return dst
}

// readLedger replaces the ledger by the one in a section, which may be that of another group. If that had another name, this one is a copy, which must not
// send the messages of the original again, or act in its transactions. Then only the keys stay.
func (s *State) readLedger(b []byte, another bool) error {
	s.Ledger = nil
	copied := false
	defer func() {
		if copied {
			s.Cut = nil
		}
	}()
	for r := (reader{rest: b}); len(r.rest) > 0; {
		key, value := r.text(), r.bytes()
		if r.failed || !validRecord(key, value) {
			return fmt.Errorf("snapshot: the section of the ledger: %w", ErrMalformed)
		}
		if key == ownerKey { // the counters come first
			copied = another && string(value) != s.Name
		}
		if !copied || key[0] == recordKey {
			s.put(key, value)
		}
	}
	return nil
}

// validRecord reports whether a key, and a value that is not nil, have the lengths that their kind needs.
func validRecord(key string, value []byte) bool {
	if key == "" {
		return false
	}
	switch key[0] {
	case recordKey, recordOutcome:
		return len(key) == 1+len(ID{}) && (value == nil || len(value) >= rememberedHead)
	case recordDecision: // one of an unknown format must not be taken for an abort
		return len(key) == 1+len(ID{}) && (len(value) < 2 || value[0] != 0 || value[1] == outcomesVersion)
	case recordClosing, recordSender:
		return len(key) == 1+len(ID{})
	case recordLock:
		return len(key) == 1
	case recordMessage:
		return len(key) > 1+8 && strings.IndexByte(key, 0) == len(key)-9
	}
	return key[0] < recordKinds
}

// Summary is what the engine must know of the ledger between two entries.
type Summary struct {
	Holder    ID     // the transaction that has locked the object, or zero
	ReadsWait bool   // another group decides about the holder
	Errands   bool   // the leader has something to send, see package coordinator
	Urgent    bool   // among that is more than decisions and a participant's lock, which are mostly taken care of
	Dormant   bool   // see linger
	Life      uint64 // likewise
	Frozen    bool   // see Ledger.Frozen
	Inherited bool   // there are effects, and all are those of a group that had the name before
	// EndsAt is a time at which a dormant group can end, in ns since 1970. It is 0 while the group waits for other groups.
	EndsAt int64
	Cut    uint64 // of a backup that keeps a dormant group. Then EndsAt is only when to look whether that is over
	Bytes  int64  // of memory, rounded so that it seldom changes
}

// Summary returns the zero value for a group that has never used keys, messages or transactions.
func (s *State) Summary() Summary {
	l := s.Ledger
	if l == nil && s.Cut == nil {
		return Summary{}
	}
	sum := Summary{Holder: l.Holder(), Errands: (l.hasErrands() || s.Unreported() != 0) && s.Sealed == 0, Dormant: s.Ledger.Dormant(), Life: s.Ledger.Life()}
	sum.Inherited, sum.Frozen = s.Effects.Len() > 0 && s.Effects.Attached() == 0, l.Frozen()
	sum.ReadsWait = sum.Holder != ID{} && !l.decidesItself()
	sum.Urgent = sum.Holder != ID{} && !sum.ReadsWait || l.count(recordPair)+l.count(recordClosing) > 0 || s.Unreported() != 0
	if sum.Dormant && !sum.Frozen && !l.awaitsOthers() && !s.owesEffects() {
		until := s.owesUntil()
		if s.Cut != nil && s.Cut.number%2 == 1 && until == s.Cut.until {
			until, sum.Cut = min(until, s.Time+int64(cutPause)), s.Cut.number
		}
		sum.EndsAt = max(until, l.answersOf(recordKey).bound, l.answersOf(recordOutcome).bound)
	}
	for kind := range byte(recordKinds) {
		sum.Bytes += int64(l.bytes(kind) + recordOverhead*l.count(kind))
	}
	if s.Cut != nil {
		sum.Bytes += int64(len(s.Cut.saved))
	}
	sum.Bytes |= 4<<10 - 1
	return sum
}

// Counts says how many records of some kinds a ledger has.
type Counts struct{ Keys, Messages, Decisions int }

// Counts returns those of the group.
func (l *Ledger) Counts() Counts {
	return Counts{Keys: l.count(recordKey), Messages: l.count(recordMessage), Decisions: l.count(recordDecision)}
}

func (l *Ledger) hasErrands() bool {
	return l.count(recordPair)+l.count(recordClosing)+l.count(recordLock)+l.count(recordDecision) > 0
}
