package transaction

import (
	"bytes"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/keys"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// Each transaction writes and reads these several times, so they do without reflection. Numbers are uvarints, and strings have their length before them.
//
//	lock         = transaction(16) flags(1) coordinator token change requests steps key keyTime [conflict] [time label] [valueKey valueTime value] result*
//	decision     = outcome forget participants
//	participants = (name token)* | 0 version(1) (name token outcome)*
//
// Format 1 of the participants has no version, and never begins with 0, since no name is empty. Format 2 came with release 5.

const lockHead = len(protocol.ID{}) + 1

// The flags of a lock. All but the first came with release 4 or later.
const (
	lockDecides = 1 << iota
	lockParallel
	lockHasConflict
	lockHasTime  // it needs feature.History
	lockFailed   // it needs feature.DirectTransactions
	lockHasValue // it needs feature.TransactionFunctions
)

func (l *Lock) encode() []byte {
	flags := lockDecides*binfmt.ByteOf(l.Coordinator == "") | lockParallel*binfmt.ByteOf(l.Attempt == protocol.Parallel) | lockHasConflict*binfmt.ByteOf(l.Conflict != "") |
		lockHasTime*binfmt.ByteOf(l.Time != 0) | lockFailed*binfmt.ByteOf(l.Failed) | lockHasValue*binfmt.ByteOf(l.Value.ID != protocol.ID{})
	b := make([]byte, 0, 96+len(l.Coordinator)+len(l.Change)+len(l.Requests)+len(l.Steps))
	b = binfmt.AppendNumbers(binfmt.AppendStrings(append(append(b, l.ID[:]...), flags), l.Coordinator), l.Token)
	b = binfmt.AppendNumbers(binfmt.AppendBytes(binfmt.AppendBytes(binfmt.AppendBytes(binfmt.AppendBytes(b, l.Change), l.Requests), l.Steps), l.Key), uint64(l.KeyTime))
	if l.Conflict != "" {
		b = binfmt.AppendStrings(b, l.Conflict)
	}
	if l.Time != 0 {
		b = binfmt.AppendBytes(binfmt.AppendNumbers(b, uint64(l.Time)), l.Label)
	}
	if flags&lockHasValue != 0 {
		b = binfmt.AppendBytes(binfmt.AppendNumbers(binfmt.AppendBytes(b, l.Value.ID[:]), uint64(l.Value.Time)), l.Value.Encoded)
	}
	for _, result := range l.Results {
		b = binfmt.AppendBytes(b, result)
	}
	return b
}

// decodeLock returns a lock that aliases b.
func decodeLock(b []byte) (Lock, bool) {
	if len(b) < lockHead {
		return Lock{}, false
	}
	in := binfmt.Reader{Rest: b[lockHead:]}
	l := Lock{
		ID: protocol.ID(b), Coordinator: in.Text(), Token: in.Uvarint(), Held: trial.Held{Change: in.Next(), Requests: in.Next()}, Steps: in.Next(),
		Claim: keys.Claim{Key: in.Next(), KeyTime: time.Duration(in.Uvarint())},
	}
	flags := b[len(protocol.ID{})]
	l.Failed = flags&lockFailed != 0
	if flags&lockParallel != 0 {
		l.Attempt = protocol.Parallel
	}
	if flags&lockHasConflict != 0 {
		l.Conflict = in.Text()
	}
	if flags&lockHasTime != 0 {
		l.Time, l.Label = int64(in.Uvarint()), in.Next()
	}
	if flags&lockHasValue != 0 {
		copy(l.Value.ID[:], in.Next())
		l.Value.Time, l.Value.Encoded = time.Duration(in.Uvarint()), in.Next()
	}
	for len(in.Rest) > 0 && !in.Failed {
		l.Results = append(l.Results, in.Next())
	}
	return l, !in.Failed
}

// Request returns the request that decides a transaction.
func (d Decision) Request(id protocol.ID) protocol.Request {
	var forget []byte
	for _, known := range d.Forget {
		forget = append(forget, known[:]...)
	}
	outcome := typedef.OutcomeFormat.Append(make([]byte, 0, 64), d.Outcome)
	body := binfmt.AppendBytes(binfmt.AppendBytes(make([]byte, 0, 64+len(outcome)+len(forget)), outcome), forget)
	return protocol.Decide{
		Transaction: id, Attempt: d.Attempt, Decision: appendParticipants(body, d.Participants),
	}.Request()
}

func decodeDecision(b []byte) (d Decision, ok bool) {
	in := binfmt.Reader{Rest: b}
	outcome, forget := in.Next(), in.Next()
	for ; len(forget) >= len(protocol.ID{}); forget = forget[len(protocol.ID{}):] {
		d.Forget = append(d.Forget, protocol.ID(forget))
	}
	var err error
	d.Outcome, err = typedef.OutcomeFormat.Decode(outcome)
	d.Participants, ok = decodeParticipants(in.Rest)
	return d, ok && err == nil && !in.Failed && len(forget) == 0
}

func appendParticipants(dst []byte, all []Participant) []byte {
	outcomes := slices.ContainsFunc(all, func(p Participant) bool { return len(p.Outcome) > 0 })
	if outcomes {
		dst = append(dst, 0, ledger.OutcomesVersion)
	}
	for _, p := range all {
		if dst = binfmt.AppendNumbers(binfmt.AppendStrings(dst, p.Name), p.Token); outcomes {
			dst = binfmt.AppendBytes(dst, p.Outcome)
		}
	}
	return dst
}

func decodeParticipants(b []byte) (all []Participant, ok bool) {
	b, outcomes := bytes.CutPrefix(b, []byte{0, ledger.OutcomesVersion})
	in := binfmt.Reader{Rest: b}
	for len(in.Rest) > 0 && !in.Failed {
		p := Participant{Name: in.Text(), Token: in.Uvarint()}
		if outcomes {
			p.Outcome = in.Next()
		}
		all, in.Failed = append(all, p), in.Failed || p.Name == ""
	}
	return all, !in.Failed
}
