package protocol

import (
	"encoding/binary"
	"iter"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
)

// DirectBegin starts a direct transaction. The coordinator's leader keeps it in memory, and proposes a Voted or a
// Decline in its place, so it is in no entry.
type DirectBegin struct {
	Key      Key
	Token    string        // the name of the caller's token, if it has one
	First    string        // the first group by name
	Alone    bool          // it must not lock its participant together with other transactions
	Patience time.Duration // how long the caller waits, or 0
	Expires  int64         // see Request.Expires
	Steps    []byte        // in typedef.StepsFormat
}

const aloneMark = "\x00alone"

// Request packs d for sending.
func (d DirectBegin) Request() Request {
	r := Request{
		Kind: RequestDirect, id: d.Key.ID, brief: d.Key.Brief, previous: d.Key.Use, name: d.Token, reply: d.First,
		number: uint64(d.Patience), stamp: uint64(d.Expires), Body: d.Steps,
	}
	if d.Alone {
		r.typ = aloneMark
	}
	return r
}

// DirectBegin unpacks a RequestDirect.
func (r *Request) DirectBegin() DirectBegin {
	return DirectBegin{
		Key: r.Key(), Token: r.name, First: r.reply, Alone: r.typ == aloneMark,
		Patience: time.Duration(r.number), Expires: int64(r.stamp), Steps: r.Body,
	}
}

// DirectPrepare locks a participant of a direct transaction, and runs its steps.
type DirectPrepare struct {
	Transaction ID
	Coordinator string
	Key         Key    // zero unless this participant stores the caller's key
	Token       string // the name of the caller's token, if it has one
	NoWait      bool   // answer StatusBusy instead of waiting for the lock
	HoldsOthers bool   // the transaction already keeps others away from some group
	InSeries    bool   // if it waits, it may share the lock with other transactions of its coordinator
	Expires     int64  // see Request.Expires
	Steps       []byte // in typedef.StepsFormat
}

// The encoded flags of a DirectPrepare.
const (
	prepareHoldsOthers = 1 << iota
	prepareInSeries
)

// keyBytes is the length of the Key in a DirectPrepare: id(16) brief(1) use(8).
const keyBytes = idBytes + 1 + 8

// Request packs p for sending.
func (p DirectPrepare) Request() Request {
	r := Request{
		Kind: RequestPrepare, number: uint64(Direct), id: p.Transaction, name: p.Coordinator, typ: p.Token,
		brief: p.NoWait, stamp: uint64(p.Expires), Body: p.Steps,
	}
	if p.HoldsOthers {
		r.previous |= prepareHoldsOthers
	}
	if p.InSeries {
		r.previous |= prepareInSeries
	}
	if p.Key != (Key{}) {
		key := append(make([]byte, 0, keyBytes), p.Key.ID[:]...)
		r.reply = string(binary.BigEndian.AppendUint64(append(key, binfmt.ByteOf(p.Key.Brief)), p.Key.Use))
	}
	return r
}

// DirectPrepare unpacks a RequestPrepare for which PreparesDirect is true. A key of the wrong length counts as none.
func (r *Request) DirectPrepare() DirectPrepare {
	p := DirectPrepare{
		Transaction: r.id, Coordinator: r.name, Token: r.typ, NoWait: r.brief, Expires: int64(r.stamp), Steps: r.Body,
		HoldsOthers: r.previous&prepareHoldsOthers != 0, InSeries: r.previous&prepareInSeries != 0,
	}
	if len(r.reply) == keyBytes {
		key := []byte(r.reply)
		p.Key = Key{ID: ID(key), Brief: key[idBytes] != 0, Use: binary.BigEndian.Uint64(key[idBytes+1:])}
	}
	return p
}

// Voted has the coordinator run its own steps and decide a direct transaction.
type Voted struct {
	Transaction ID
	Begin       DirectBegin // First and Alone are not sent
	Votes       string      // encoded by package transaction
}

// Request packs v for sending, together with the IDs of earlier decisions that all their participants know.
func (v Voted) Request(forget ...ID) Request {
	ids := append(make([]byte, 0, idBytes*(1+len(forget))), v.Transaction[:]...)
	for _, known := range forget {
		ids = append(ids, known[:]...)
	}
	r := v.Begin.Request()
	r.Kind, r.typ, r.reply = RequestVoted, string(ids), v.Votes
	return r
}

// Voted unpacks a RequestVoted, and reports whether its IDs are well-formed.
func (r *Request) Voted() (v Voted, ok bool) {
	v = Voted{Begin: r.DirectBegin(), Votes: r.reply}
	v.Begin.First, v.Begin.Alone = "", false
	copy(v.Transaction[:], r.typ)
	return v, r.typ != "" && len(r.typ)%idBytes == 0
}

// Forgotten yields the earlier decisions that a RequestVoted removes. A slice in Voted would cost an allocation.
func (r *Request) Forgotten() iter.Seq[ID] {
	return func(yield func(ID) bool) {
		for at := idBytes; at+idBytes <= len(r.typ); at += idBytes {
			if !yield(ID([]byte(r.typ[at : at+idBytes]))) {
				return
			}
		}
	}
}

// Decline takes the place of a DirectBegin for which nothing is done. Its fields become the answer.
type Decline struct {
	Status Status
	Cause  string // the name of the group that is the cause, if any
}

// Request packs d for sending.
func (d Decline) Request() Request {
	return Request{Kind: RequestDecline, number: uint64(d.Status), name: d.Cause}
}

// Decline unpacks a RequestDecline.
func (r *Request) Decline() Decline { return Decline{Status: Status(r.number), Cause: r.name} }
