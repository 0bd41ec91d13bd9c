package protocol

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// An ID names a key, a stream of messages, or a transaction. It stays the same when a group is recovered or restored.
type ID [16]byte

const idBytes = len(ID{})

// HashOf returns the ID that stands for some bytes.
func HashOf(b []byte) ID {
	sum := sha256.Sum256(b)
	return ID(sum[:len(ID{})])
}

// RequestKind says what a Request asks for. It is stored, so only append to the list.
type RequestKind uint8

// The kinds, each with the type that has its fields.
const (
	RequestCommand RequestKind = iota // Command or GiveUp
	RequestBegin                      // Begin
	RequestCollect                    // Collect
	RequestDeliver                    // Deliver
	RequestPrepare                    // Prepare or DirectPrepare
	RequestDecide                     // Decide
	RequestResolve                    // Resolve
	RequestInquire                    // Inquire
	RequestChores                     // see Chores
	RequestCancel                     // CancelMessages

	ChoreAcknowledge // Acknowledge
	ChoreRestamp     // Restamp
	ChoreClose       // CloseStream
	ChoreClosed      // StreamClosed
	ChoreForget      // Forget
	ChoreReported    // LifeReported
	RequestWake      // Wake

	RequestCancelTimers // CancelTimers
	RequestFallBack     // FallBack
	RequestRelease      // Release
	RequestSkipItem     // SkipItem

	RequestDirect  // DirectBegin
	RequestVoted   // Voted
	RequestDecline // Decline
	RequestHistory // see HistoryRequest
	RequestIndex   // AskIndex

	RequestRetryTimers      // RetryTimers
	RequestForgetRejections // ForgetRejections
	requestKinds
)

// A Request is the part of an ItemRequest that comes from the caller. It is an envelope for a value such as a Prepare:
// the sender packs the value with its Request method, and the receiver checks Kind and unpacks the value with the
// method that is named after its type. Unlike an interface, the envelope needs no allocation.
//
//	request = kind(1) brief(1) id(16) cut number previous stamp name type reply body(rest)
//
// Numbers are uvarints, and strings have their length before them.
type Request struct {
	Kind RequestKind

	// All kinds share these slots of the encoding. Only this package knows what each kind keeps in them.
	brief                   bool
	id                      ID
	number, previous, stamp uint64
	name, typ, reply        string

	Cut  uint64 // the newest one that the sending node knows
	Body []byte // the payload, which is a command if RunsCommand is true, and steps if Locks is true
}

// Encode returns the request as it travels to the leader.
func (r *Request) Encode() []byte {
	b := make([]byte, 0, 64+len(r.name)+len(r.typ)+len(r.reply)+len(r.Body))
	b = append(b, byte(r.Kind), binfmt.ByteOf(r.brief))
	b = binfmt.AppendNumbers(append(b, r.id[:]...), r.Cut, r.number, r.previous, r.stamp)
	return append(binfmt.AppendStrings(b, r.name, r.typ, r.reply), r.Body...)
}

const requestHead = 2 + idBytes

// ErrBadRequest is the answer to a request that cannot be read.
var ErrBadRequest = fmt.Errorf("a request cannot be read: run the same release on all nodes: %w", binfmt.ErrMalformed)

// DecodeRequest reads what Encode wrote. The body aliases b.
func DecodeRequest(b []byte) (Request, error) {
	if len(b) < requestHead || RequestKind(b[0]) >= requestKinds {
		return Request{}, ErrBadRequest
	}
	in := binfmt.Reader{Rest: b[requestHead:]}
	r := Request{
		Kind: RequestKind(b[0]), brief: b[1] != 0, id: ID(b[2:]),
		Cut: in.Uvarint(), number: in.Uvarint(), previous: in.Uvarint(), stamp: in.Uvarint(),
		name: in.Text(), typ: in.Text(), reply: in.Text(),
	}
	if r.Body = in.Rest; in.Failed {
		return Request{}, ErrBadRequest
	}
	return r, nil
}

// RunsCommand reports whether the body is a command.
func (r *Request) RunsCommand() bool { return r.Kind == RequestCommand || r.Kind == RequestDeliver }

// Locks reports whether the request runs steps, and so needs the lock of an object.
func (r *Request) Locks() bool { return r.Kind.Locks() }

// Locks is Request.Locks.
func (k RequestKind) Locks() bool {
	return k == RequestBegin || k == RequestPrepare || k == RequestDirect || k == RequestVoted
}

// Expires returns the fleet's time at which the sender stops waiting for the lock, in ns since 1970, or 0. Only the
// leader checks it, before the evaluation, because the time of a group can be ahead for long.
func (r *Request) Expires() int64 {
	if !r.Locks() {
		return 0
	}
	return int64(r.stamp)
}

// SetTimeout says how long after now the sender stops waiting for the lock. It ignores a request that needs no lock.
func (r *Request) SetTimeout(now time.Time, left time.Duration) {
	if r.Locks() {
		r.stamp = uint64(now.Add(left).UnixNano())
	}
	if r.Kind == RequestDirect {
		r.number = uint64(max(left, 0))
	}
}

// SetToken sets the Token of a Begin or DirectBegin. It ignores other requests.
func (r *Request) SetToken(name string) {
	if r.Begins() {
		r.name = name
	}
}

// IsChore reports whether the request travels only inside a RequestChores.
func (r *Request) IsChore() bool { return r.Kind >= ChoreAcknowledge && r.Kind <= ChoreReported }

// Begins reports whether the request is a caller's transaction.
func (r *Request) Begins() bool { return r.Kind == RequestBegin || r.Kind == RequestDirect }

// NeedsNoSession reports whether an encoded request ends something, and does no harm if it is applied again at any later time. It goes without a
// session, since callers can use up those of its group and the slots of its node.
func NeedsNoSession(request []byte) bool {
	switch RequestKind(request[0]) {
	case RequestDecide, RequestResolve, RequestInquire, RequestChores, RequestFallBack, RequestRelease,
		RequestHistory, RequestIndex, RequestForgetRejections:
		return true
	}
	return false
}

// Chores returns one request that does many chores.
func Chores(all []Request) Request {
	var body []byte
	for i := range all {
		body = binfmt.AppendBytes(body, all[i].Encode())
	}
	return Request{Kind: RequestChores, Body: body}
}

// Terms are what the leader adds to a request. They come from its build and its node, so members whose builds differ still act alike.
type Terms struct {
	Cut      uint64
	Created  int64 // when the group was added, in ns since 1970
	KeyTime  time.Duration
	MaxKeys  int
	OnDemand bool // a command wakes a dormant group
}

const termsFields = 5

// TermsOf returns the terms of a type. d is nil if it has raw machines.
func TermsOf(d typedef.Definition, cut uint64, created int64) Terms {
	t := Terms{Cut: cut, Created: created}
	if d != nil {
		t.KeyTime, t.MaxKeys = d.Keys()
		t.OnDemand = d.OnDemand()
	}
	t.KeyTime, t.MaxKeys = cmp.Or(t.KeyTime, typedef.DefaultKeyTime), cmp.Or(t.MaxKeys, typedef.DefaultMaxKeys)
	return t
}

// Item returns the body of an ItemRequest: cut created keyTime maxKeys onDemand, each a uvarint, and an encoded request.
func (t Terms) Item(request []byte) []byte {
	b := make([]byte, 0, 40+len(request))
	return append(binfmt.AppendNumbers(b, t.Cut, uint64(t.Created), uint64(t.KeyTime), uint64(t.MaxKeys), uint64(binfmt.ByteOf(t.OnDemand))), request...)
}

// ReadItem reads what Terms.Item wrote.
func ReadItem(body []byte) (Terms, Request, error) {
	in := binfmt.Reader{Rest: body}
	t := Terms{Cut: in.Uvarint(), Created: int64(in.Uvarint()), KeyTime: time.Duration(in.Uvarint()), MaxKeys: int(min(in.Uvarint(), 1<<30)), OnDemand: in.Uvarint() != 0}
	if in.Failed {
		return t, Request{}, ErrBadRequest
	}
	r, err := DecodeRequest(in.Rest)
	return t, r, err
}

// Status is the main part of an Answer.
type Status uint8

const (
	StatusDone     Status = iota
	StatusPending         // the transaction is not decided yet
	StatusStale           // the stream's stamp is not above the horizon, which is the Number
	StatusGap             // an earlier message has not arrived
	StatusBusy            // a prepare that does not wait cannot lock the object now, or a direct transaction must start over Alone
	StatusDeclined        // nothing was done for a direct transaction, and it needs a RequestBegin
	StatusAborted         // nothing was done for a direct transaction, since one of its groups took too long
)

// An Answer is the result of all requests but RequestCommand, which has that of its command.
type Answer struct {
	Status Status
	Cut    uint64 // of the group that answers
	Number uint64
	Body   []byte
}

// Encode returns the answer as the result of a request.
func (a Answer) Encode() []byte {
	b := append(make([]byte, 0, 24+len(a.Body)), resultOK)
	return append(binfmt.AppendNumbers(b, uint64(a.Status), a.Cut, a.Number), a.Body...)
}

// DecodeAnswer reads the result of a request. The body aliases b.
func DecodeAnswer(b []byte) (Answer, error) {
	in := binfmt.Reader{Rest: b}
	a := Answer{Status: Status(in.Uvarint()), Cut: in.Uvarint(), Number: in.Uvarint()}
	if a.Body = in.Rest; in.Failed {
		return Answer{}, ErrBadRequest
	}
	return a, nil
}
