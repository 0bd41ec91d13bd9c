package logentry

import (
	"encoding/binary"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/messages"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// The body of an ItemResult has what one command of an object did, beside changing the state. All numbers are varints, and each string has its
// length before it.
//
//	result  = answer request*
//	request = requestSchedule operation key time tries command
//	        | requestCancelTimer operation key
//	        | requestDo action key argument
//	        | requestCancelEffect action key
//	        | requestEnd
//	        | requestPut key value | requestDelete key, for a record of the ledger
//	        | requestSend receiver message, only in a Lock: its number is given when it is committed
//	        | requestCut number, only in an entry without other results
//	        | requestRows changes, only in a Lock: an entry has them in its header
//	        | requestRecur operation key time tries command period phase
//	        | requestReplaceArgument number argument, of a pending effect. An empty one removes it
//	        | requestFailure operation key time tries command period [phase] count since error final
//	        | requestBecome object, only with feature.Identities: a rewind gives the name to another of its objects
//	        | requestNoteLoss operation key error, only with feature.FailedTimers: a failed timer has found no room
const (
	requestSchedule = iota
	requestCancelTimer
	requestDo
	requestCancelEffect
	requestEnd
	requestPut
	requestDelete
	requestSend
	requestCut
	requestRows
	requestRecur
	requestReplaceArgument
	requestFailure // needs feature.FailedTimers
	requestBecome
	requestNoteLoss
)

// Requests are the encoded requests of one result.
type Requests []byte

// SetTimer adds that request, as the other methods do.
func (r *Requests) SetTimer(t *timers.Timer) {
	switch {
	case t.Failure != nil:
		*r = AppendFailure(AppendPeriod(AppendTimer(append(*r, requestFailure), t), t), t)
	case t.Every != 0:
		*r = AppendPeriod(AppendTimer(append(*r, requestRecur), t), t)
	default:
		*r = AppendTimer(append(*r, requestSchedule), t)
	}
}

func (r *Requests) CancelTimer(operation, key string) {
	*r = binfmt.AppendStrings(append(*r, requestCancelTimer), operation, key)
}

func (r *Requests) Do(action, key string, arg []byte) {
	*r = binfmt.AppendBytes(binfmt.AppendStrings(append(*r, requestDo), action, key), arg)
}

func (r *Requests) CancelEffect(action, key string) {
	*r = binfmt.AppendStrings(append(*r, requestCancelEffect), action, key)
}

func (r *Requests) ReplaceArgument(number uint64, arg []byte) {
	*r = binfmt.AppendBytes(binfmt.AppendNumbers(*r, requestReplaceArgument, number), arg)
}

func (r *Requests) Become(object uint64) { *r = binfmt.AppendNumbers(*r, requestBecome, object) }

func (r *Requests) NoteLoss(operation, key, lastError string) {
	*r = binfmt.AppendStrings(append(*r, requestNoteLoss), operation, key, lastError)
}

func (r *Requests) PutRecord(key string, value []byte) {
	if value == nil {
		*r = binfmt.AppendStrings(append(*r, requestDelete), key)
	} else {
		*r = binfmt.AppendBytes(binfmt.AppendStrings(append(*r, requestPut), key), value)
	}
}

func (r *Requests) Enqueue(m *outbox.Message) {
	*r = binfmt.AppendBytes(binfmt.AppendStrings(append(*r, requestSend), m.To), messages.AppendMessage(nil, m))
}

func (r *Requests) End()                  { *r = append(*r, requestEnd) }
func (r *Requests) MoveCut(number uint64) { *r = binfmt.AppendNumbers(*r, requestCut, number) }
func (r *Requests) CommitRows(changes []byte) {
	*r = binfmt.AppendBytes(append(*r, requestRows), changes)
}

// A Target carries out requests: a member that applies an entry, or a trial that commits a lock.
type Target interface {
	outbox.Outbox
	ledger.Sink
	SetTimer(*timers.Timer) error
	ReplaceArgument(number uint64, arg []byte) error
	Become(object uint64)
	NoteLoss(operation, key, lastError string)
	Enqueue(*outbox.Message)
	MoveCut(number uint64)
	CommitRows(changes []byte) error
}

// CarryOut carries out encoded requests. The error is ErrBadBatch if they are malformed.
func CarryOut(requests []byte, to Target) (err error) {
	r := binfmt.Reader{Rest: requests}
	for len(r.Rest) > 0 && !r.Failed && err == nil {
		switch kind := r.Uvarint(); kind {
		case requestSchedule, requestRecur, requestFailure:
			t := ReadTimer(&r)
			if kind != requestSchedule {
				ReadPeriod(&r, t)
			}
			if kind == requestFailure {
				ReadFailure(&r, t)
			}
			err = to.SetTimer(t)
		case requestCancelTimer:
			to.CancelTimer(r.Text(), r.Text())
		case requestDo:
			err = to.Do(r.Text(), r.Text(), r.Bytes())
		case requestCancelEffect:
			to.CancelEffect(r.Text(), r.Text())
		case requestEnd:
			to.End()
		case requestPut, requestDelete:
			key, value := r.Text(), []byte(nil)
			if kind == requestPut {
				value = r.Bytes()
			}
			if r.Failed = r.Failed || !ledger.ValidRecord(key, value); !r.Failed {
				to.PutRecord(key, value)
			}
		case requestSend:
			to.Enqueue(new(messages.ReadMessage(r.Text(), r.Next())))
		case requestCut:
			to.MoveCut(r.Uvarint())
		case requestRows:
			err = to.CommitRows(r.Next())
		case requestReplaceArgument:
			err = to.ReplaceArgument(r.Uvarint(), r.Bytes())
		case requestBecome:
			to.Become(r.Uvarint())
		case requestNoteLoss:
			to.NoteLoss(r.Text(), r.Text(), r.Text())
		default:
			r.Failed = true
		}
	}
	if err == nil && r.Failed {
		return ErrBadBatch
	}
	return err
}

// RowsIn returns the changes of rows among the requests of a lock, see package rows.
func RowsIn(requests []byte) []byte {
	var found onlyRows
	_ = CarryOut(requests, &found) // the commit reports damage
	return found.changes
}

// EndsIn reports whether the requests of a lock end the object.
func EndsIn(requests []byte) bool {
	var found onlyRows
	_ = CarryOut(requests, &found) // the commit reports damage
	return found.ends
}

// onlyRows is a Target that ignores all but the rows and the end.
type onlyRows struct {
	Target
	changes []byte
	ends    bool
}

func (o *onlyRows) CommitRows(changes []byte) error {
	o.changes = append(o.changes, changes...)
	return nil
}

func (*onlyRows) SetTimer(*timers.Timer) error         { return nil }
func (*onlyRows) CancelTimer(_, _ string)              {}
func (*onlyRows) Do(_, _ string, _ []byte) error       { return nil }
func (*onlyRows) CancelEffect(_, _ string)             {}
func (*onlyRows) ReplaceArgument(uint64, []byte) error { return nil }
func (*onlyRows) Become(uint64)                        {}
func (*onlyRows) NoteLoss(_, _, _ string)              {}
func (*onlyRows) PutRecord(string, []byte)             {}
func (*onlyRows) Enqueue(*outbox.Message)              {}
func (o *onlyRows) End()                               { o.ends = true }
func (*onlyRows) MoveCut(uint64)                       {}

// AppendTimer encodes a timer without its period.
func AppendTimer(dst []byte, t *timers.Timer) []byte {
	dst = binfmt.AppendStrings(dst, t.Operation, t.Key)
	return binfmt.AppendBytes(binary.AppendUvarint(binary.AppendVarint(dst, t.At), t.Tries()), t.Command)
}

// ReadTimer reads what AppendTimer wrote.
func ReadTimer(r *binfmt.Reader) *timers.Timer {
	t := &timers.Timer{Operation: r.Text(), Key: r.Text(), At: r.Varint()}
	t.SetTries(r.Uvarint())
	t.Command = r.Bytes()
	return t
}

// AppendPeriod encodes how a timer recurs.
func AppendPeriod(dst []byte, t *timers.Timer) []byte {
	if dst = binary.AppendVarint(dst, t.Every); t.Every != 0 {
		dst = binary.AppendVarint(dst, t.Phase)
	}
	return dst
}

// ReadPeriod reads what AppendPeriod wrote.
func ReadPeriod(r *binfmt.Reader, t *timers.Timer) {
	if t.Every = r.Varint(); t.Every != 0 {
		t.Phase = r.Varint()
		r.Failed = r.Failed || t.Phase < 0 || t.Phase >= t.Every
	}
}

// AppendFailure encodes the failure of a timer. Without one, that is only a count of 0.
func AppendFailure(dst []byte, t *timers.Timer) []byte {
	f := t.Failure
	if f == nil {
		return append(dst, 0)
	}
	dst = binary.AppendVarint(binary.AppendUvarint(dst, f.Count), f.Since)
	return append(binfmt.AppendStrings(dst, f.Error), binfmt.ByteOf(f.Final))
}

// ReadFailure reads what AppendFailure wrote.
func ReadFailure(r *binfmt.Reader, t *timers.Timer) {
	if count := r.Uvarint(); count != 0 {
		t.Failure = &timers.Failure{Count: count, Since: r.Varint(), Error: r.Text(), Final: r.Uvarint() != 0}
	}
}
