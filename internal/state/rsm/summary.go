package rsm

import (
	"hash/crc32"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/state/rsm/indexing"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// Summary is what the engine must know of the ledger between two entries.
type Summary struct {
	Holder    protocol.ID // the transaction that has locked the object, or zero
	ReadsWait bool        // the holder may have taken effect already
	Errands   bool        // the leader has something to send, see package coordinator
	Urgent    bool        // among that is more than decisions and a participant's lock, which are mostly taken care of
	Transacts bool        // it has a lock, or a decision that participants may not have heard
	Dormant   bool        // see package lifecycle
	Life      uint64      // likewise
	Frozen    bool        // see ledger.Ledger.Frozen
	Inherited bool        // there are effects, and all are those of a group that had the name before
	Policy    uint32      // a checksum of the global indexes that the object follows, 0 if there are none
	// EndsAt is a time at which a dormant group can end, in ns since 1970. It is 0 while the group waits for other groups.
	EndsAt int64
	Cut    uint64 // of a backup that keeps a dormant group. Then EndsAt is only when to look whether that is over
	Bytes  int64  // of memory, rounded so that it seldom changes
}

// Summary returns the zero value for a group that has never used keys, messages or transactions.
func (s *State) Summary() Summary {
	l := &s.Ledger
	if !l.Used() && s.Cut == nil {
		return Summary{}
	}
	sum := Summary{Holder: l.Holder(), Dormant: l.Dormant(), Life: l.Life(), Frozen: l.Frozen()}
	coordinates, unreported := transaction.Coordinates(l), s.Unreported() != 0
	sum.ReadsWait = l.Locked() && !sum.Holder.IsHold() && (!coordinates || transaction.ConfirmsFacts(l))
	sum.Errands = (l.HasErrands() || unreported) && s.Sealed == 0
	sum.Urgent = coordinates || sum.Holder.IsHold() || l.Count(ledger.RecordPair)+l.Count(ledger.RecordClosing) > 0 || unreported
	sum.Transacts = sum.Holder != (protocol.ID{}) || l.Count(ledger.RecordDecision) > 0
	sum.Policy = crc32.ChecksumIEEE(l.Get(ledger.IndexesKey))
	sum.Inherited = s.Effects.Len() > 0 && s.Effects.Attached() == 0
	if sum.Dormant && !sum.Frozen && !l.AwaitsOthers() && !s.owesEffects() {
		until := s.owesUntil()
		if until == s.Cut.OwedUntil() {
			until, sum.Cut = s.Cut.NextLook(s.Time), s.Cut.Number()
		}
		sum.EndsAt = max(until, l.AnswersUntil())
	}
	sum.Bytes = (l.Footprint() + int64(s.Cut.SavedBytes())) | (4<<10 - 1)
	return sum
}

// NextDue returns when the first timer fires or a stage needs an entry, 0 for never.
func (s *State) NextDue() int64 {
	if s.Ledger.Frozen() {
		return s.UpkeepDue()
	}
	next := s.Timers.Next()
	if next != 0 && s.Object != nil {
		next = max(next, s.Object.TimersResume)
	}
	return Earliest(next, s.UpkeepDue())
}

// UpkeepDue is NextDue without the timers. It goes by the group's time, and depends on the build.
func (s *State) UpkeepDue() int64 {
	due := s.Past().Due()
	if s.Object.Store() != nil && s.InFleet && indexing.Due(new(s.parts())) {
		due = Earliest(due, max(s.Time, 1))
	}
	if s.keepsUp() {
		positionsWait := feature.WaitingPositions.In(s.Rules)
		due = Earliest(due, s.Build.Schema().Due(s.Object.Store(), s.Time, s.hasEffect, positionsWait))
	}
	return due
}

// Earliest returns the earlier of two times, of which 0 is never.
func Earliest(a, b int64) int64 {
	if a == 0 || b == 0 {
		return a + b
	}
	return min(a, b)
}
