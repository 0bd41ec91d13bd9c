package ledger

import (
	"fmt"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// AppendTo appends all records: the section of a snapshot.
func (l *Ledger) AppendTo(dst []byte) []byte {
	if l.records != nil {
		recordsOf(l).Ascend(func(r record) bool {
			dst = binfmt.AppendBytes(binfmt.AppendStrings(dst, r.key), r.value)
			return true
		})
	}
	if l.lock != nil {
		dst = binfmt.AppendBytes(binfmt.AppendStrings(dst, LockKey), l.lock)
	}
	for _, kind := range []byte{RecordKey, RecordOutcome} {
		a := l.answersOf(kind)
		for _, id := range a.sortedIDs() {
			dst = binfmt.AppendBytes(binfmt.AppendStrings(dst, KeyFor(kind, id)), a.byID[id])
		}
	}
	return dst
}

// ValidRecord reports whether a key, and a value that is not nil, have the lengths that their kind needs.
func ValidRecord(key string, value []byte) bool {
	if key == "" {
		return false
	}
	switch key[0] {
	case RecordKey, RecordOutcome:
		return len(key) == 1+len(protocol.ID{}) && (value == nil || len(value) >= rememberedHead)
	case RecordDecision: // one of an unknown format must not be taken for an abort
		return len(key) == 1+len(protocol.ID{}) && (len(value) < 2 || value[0] != 0 || value[1] == OutcomesVersion)
	case RecordClosing, RecordSender:
		return len(key) == 1+len(protocol.ID{})
	case RecordLock:
		return len(key) == 1
	case RecordSuccessor:
		return len(key) == 2 && (value == nil || len(value) > len(protocol.ID{}))
	case RecordMessage:
		return len(key) > 1+8 && strings.IndexByte(key, 0) == len(key)-9
	}
	return key[0] < recordKinds
}

// Read replaces the ledger by the one in a section. If another is true, the section may be that of another group. If that had another name, this
// one is a copy, which must not send the messages of the original again, or act in its transactions. Then only the keys stay.
func (l *Ledger) Read(section []byte, name string, another bool) (copied bool, err error) {
	*l = Ledger{}
	for r := (binfmt.Reader{Rest: section}); len(r.Rest) > 0; {
		key, value := r.Text(), r.Bytes()
		if r.Failed || !ValidRecord(key, value) {
			return copied, fmt.Errorf("snapshot: the section of the ledger: %w", binfmt.ErrMalformed)
		}
		if key == ownerKey { // the counters come first
			copied = another && string(value) != name
		}
		if !copied || key[0] == RecordKey {
			l.Put(key, value)
		}
	}
	return copied, nil
}

// Join adds the records of a dormant group, but not its life. Where both have one, the dormant group's is the later one.
func (l *Ledger) Join(old *Ledger) {
	horizon := max(l.Number(CounterHorizon), old.Number(CounterHorizon))
	asker, unset := l.Get(CounterAsker), l.Get(CounterUnset) // they belong to the object, which is that of l
	for r := (binfmt.Reader{Rest: old.AppendTo(nil)}); len(r.Rest) > 0; {
		l.Put(r.Text(), r.Bytes())
	}
	for _, counter := range []string{CounterDormant, CounterLife, CounterReported, CounterHorizon, CounterFrozen} {
		l.Put(counter, nil)
	}
	l.Put(CounterRejected, nil) // it speaks only of the keys of one of them
	l.Put(CounterAsker, asker)
	l.Put(CounterUnset, unset)
	if horizon != 0 {
		l.Put(CounterHorizon, binfmt.AppendNumbers(nil, horizon))
	}
}
