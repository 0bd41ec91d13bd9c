package rsm

import (
	"bytes"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// Each transaction writes and reads these several times, so they do without reflection. Numbers are uvarints, and strings have their length before them.
//
//	lock         = transaction(16) flags(1) coordinator token change requests steps key keyTime [conflict] [time label] result*
//	decision     = outcome forget participants
//	participants = (name token)* | 0 version(1) (name token outcome)*
//
// Format 1 of the participants has no version, and never begins with 0, since no name is empty.

const (
	lockHead = len(ID{}) + 1
	// outcomesVersion is the format of participants of which one has an outcome. It needs DirectRules.
	outcomesVersion = 2
)

// The flags of a lock. All but the first need AnswerRules.
const (
	lockDecides = 1 << iota
	lockParallel
	lockHasConflict
	lockHasTime // it needs HistoryRules
)

func (l *Lock) encode() []byte {
	flags := lockDecides*byteOf(l.Coordinator == "") | lockParallel*byteOf(l.Attempt == Parallel) | lockHasConflict*byteOf(l.Conflict != "") |
		lockHasTime*byteOf(l.Time != 0)
	b := make([]byte, 0, 96+len(l.Coordinator)+len(l.Change)+len(l.Requests)+len(l.Steps))
	b = appendNumbers(appendStrings(append(append(b, l.ID[:]...), flags), l.Coordinator), l.Token)
	b = appendNumbers(appendBytes(appendBytes(appendBytes(appendBytes(b, l.Change), l.Requests), l.Steps), l.Key), uint64(l.KeyTime))
	if l.Conflict != "" {
		b = appendStrings(b, l.Conflict)
	}
	if l.Time != 0 {
		b = appendBytes(appendNumbers(b, uint64(l.Time)), l.Label)
	}
	for _, result := range l.Results {
		b = appendBytes(b, result)
	}
	return b
}

// decodeLock returns a lock that aliases b.
func decodeLock(b []byte) (Lock, bool) {
	if len(b) < lockHead {
		return Lock{}, false
	}
	in := reader{rest: b[lockHead:]}
	l := Lock{
		ID: ID(b), Coordinator: in.text(), Token: in.uvarint(), Change: in.next(), Requests: in.next(), Steps: in.next(), Key: in.next(),
		KeyTime: time.Duration(in.uvarint()),
	}
	flags := b[len(ID{})]
	if flags&lockParallel != 0 {
		l.Attempt = Parallel
	}
	if flags&lockHasConflict != 0 {
		l.Conflict = in.text()
	}
	if flags&lockHasTime != 0 {
		l.Time, l.Label = int64(in.uvarint()), in.next()
	}
	for len(in.rest) > 0 && !in.failed {
		l.Results = append(l.Results, in.next())
	}
	return l, !in.failed
}

// Request returns the request that decides a transaction.
func (d Decision) Request(id ID) Request {
	var forget []byte
	for _, known := range d.Forget {
		forget = append(forget, known[:]...)
	}
	outcome := typedef.OutcomeFormat.Append(make([]byte, 0, 64), d.Outcome)
	body := appendBytes(appendBytes(make([]byte, 0, 64+len(outcome)+len(forget)), outcome), forget)
	return Request{Kind: RequestDecide, ID: id, Number: uint64(d.Attempt), Body: appendParticipants(body, d.Participants)}
}

func decodeDecision(b []byte) (d Decision, ok bool) {
	in := reader{rest: b}
	outcome, forget := in.next(), in.next()
	for ; len(forget) >= len(ID{}); forget = forget[len(ID{}):] {
		d.Forget = append(d.Forget, ID(forget))
	}
	var err error
	d.Outcome, err = typedef.OutcomeFormat.Decode(outcome)
	d.Participants, ok = decodeParticipants(in.rest)
	return d, ok && err == nil && !in.failed && len(forget) == 0
}

func appendParticipants(dst []byte, all []Participant) []byte {
	outcomes := slices.ContainsFunc(all, func(p Participant) bool { return len(p.Outcome) > 0 })
	if outcomes {
		dst = append(dst, 0, outcomesVersion)
	}
	for _, p := range all {
		if dst = appendNumbers(appendStrings(dst, p.Name), p.Token); outcomes {
			dst = appendBytes(dst, p.Outcome)
		}
	}
	return dst
}

func decodeParticipants(b []byte) (all []Participant, ok bool) {
	b, outcomes := bytes.CutPrefix(b, []byte{0, outcomesVersion})
	in := reader{rest: b}
	for len(in.rest) > 0 && !in.failed {
		p := Participant{Name: in.text(), Token: in.uvarint()}
		if outcomes {
			p.Outcome = in.next()
		}
		all, in.failed = append(all, p), in.failed || p.Name == ""
	}
	return all, !in.failed
}
