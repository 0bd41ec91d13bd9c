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

// HashOf returns the ID that stands for some bytes.
func HashOf(b []byte) ID {
	sum := sha256.Sum256(b)
	return ID(sum[:len(ID{})])
}

// RequestKind says what a Request asks for. It is stored, so only append to the list.
type RequestKind uint8

// The kinds, with the fields that each uses. Those that are marked come from package coordinator.
const (
	RequestCommand RequestKind = iota // ID of a key or zero, Brief, Name of a token, Number: see GiveUpRequest, Previous: see Edits, Stamp: see IsTentative, Body: a command
	RequestBegin                      // ID of a key or zero, Brief, Previous: see Keyed, Name of a token, Stamp: see Locks, Body: the steps of a transaction
	RequestCollect                    // ID of a transaction: its outcome
	RequestDeliver                    // courier. ID and Stamp of a stream, Name and Type of its sender, Number, Previous, Reply, Brief, Body
	RequestPrepare                    // courier. ID, Name of the deciding group, Number: an Attempt, Brief, Stamp: see Locks, Body: the steps
	RequestDecide                     // courier. ID, Number: an Attempt, Body: a Decision
	RequestResolve                    // courier. ID, Number: the token of the lock to commit, or 0, Body: see Participant.Outcome
	RequestInquire                    // courier. ID, Name of a participant
	RequestChores                     // courier. Body: requests of the kinds below, see Chores
	RequestCancel                     // Name of a receiver, Number of a message or 0 for all

	ChoreAcknowledge // ID of a stream, Name of its receiver, Number of the last message that was delivered
	ChoreRestamp     // ID of a stream, Name of its receiver, Stamp: that one's horizon
	ChoreClose       // ID and Stamp of a stream, at its receiver
	ChoreClosed      // ID of a stream, at its sender
	ChoreForget      // ID of a transaction whose participants all know the decision
	ChoreReported    // Stamp: a group, Number: its life, which the catalog knows
	RequestWake      // Number: the life that the catalog has given to a dormant group

	RequestCancelTimers // Name of an operation, and Body: a key, or Brief: those that wait. In a state machine it needs feature.HeldTimers
	RequestFallBack     // courier. ID, Name of the first participant that the parallel attempt has not locked
	RequestRelease      // courier. ID, Number: the Attempt whose lock is dropped
	RequestSkipItem     // Name of a consumer, Number and Stamp: the position of an item. It needs feature.NamedStreams

	RequestDirect  // as RequestBegin, with Reply: the first group by name, Type: see Alone, Number: how many ns the caller waits, or 0. It is in no entry
	RequestVoted   // courier. See transaction.Direct.Voted
	RequestDecline // Number: the Status to answer, Name: its Body
	RequestHistory // see HistoryRequest. It needs feature.History
	RequestIndex   // Body: a globalindex.Inquiry, Brief: it is a probe. It needs feature.GlobalIndexes
	requestKinds
)

// A Request is the part of an ItemRequest that comes from the caller.
//
//	request = kind(1) brief(1) id(16) cut number previous stamp name type reply body(rest)
//
// Numbers are uvarints, and strings have their length before them.
type Request struct {
	Kind RequestKind
	// Brief marks a key that only covers the retries of one call. On a message it marks a reply, which never begins a group anew.
	// A prepare with it does not wait for the lock.
	Brief                   bool
	ID                      ID
	Cut                     uint64 // the newest one that the sending node knows
	Number, Previous, Stamp uint64
	Name, Type, Reply       string
	Body                    []byte
}

// Encode returns the request as it travels to the leader.
func (r *Request) Encode() []byte {
	b := append(make([]byte, 0, 64+len(r.Name)+len(r.Type)+len(r.Reply)+len(r.Body)), byte(r.Kind), binfmt.ByteOf(r.Brief))
	b = binfmt.AppendNumbers(append(b, r.ID[:]...), r.Cut, r.Number, r.Previous, r.Stamp)
	return append(binfmt.AppendStrings(b, r.Name, r.Type, r.Reply), r.Body...)
}

const requestHead = 2 + len(ID{})

// ErrBadRequest is the answer to a request that cannot be read.
var ErrBadRequest = fmt.Errorf("a request cannot be read: run the same release on all nodes: %w", binfmt.ErrMalformed)

// DecodeRequest reads what Encode wrote. The body aliases b.
func DecodeRequest(b []byte) (Request, error) {
	if len(b) < requestHead || RequestKind(b[0]) >= requestKinds {
		return Request{}, ErrBadRequest
	}
	in := binfmt.Reader{Rest: b[requestHead:]}
	r := Request{
		Kind: RequestKind(b[0]), Brief: b[1] != 0, ID: ID(b[2:]), Cut: in.Uvarint(), Number: in.Uvarint(), Previous: in.Uvarint(), Stamp: in.Uvarint(),
		Name: in.Text(), Type: in.Text(), Reply: in.Text(),
	}
	if r.Body = in.Rest; in.Failed {
		return Request{}, ErrBadRequest
	}
	return r, nil
}

// RunsCommand reports whether the body is a command.
func (r *Request) RunsCommand() bool { return r.Kind == RequestCommand || r.Kind == RequestDeliver }

// Locks reports whether the request runs steps, and so needs the lock of an object. Its Stamp is then the fleet's time at which its sender gives up,
// or 0. Only the leader's queue looks at that: the time of a group can be ahead for long.
func (r *Request) Locks() bool {
	return r.Kind == RequestBegin || r.Kind == RequestPrepare || r.Kind == RequestDirect || r.Kind == RequestVoted
}

// IsChore reports whether the request travels only inside a RequestChores.
func (r *Request) IsChore() bool { return r.Kind >= ChoreAcknowledge && r.Kind <= ChoreReported }

// Begins reports whether the request is a caller's transaction.
func (r *Request) Begins() bool { return r.Kind == RequestBegin || r.Kind == RequestDirect }

// NeedsNoSession reports whether an encoded request ends something, and does no harm if it is applied again at any later time. It goes without a
// session, since callers can use up those of its group and the slots of its node.
func NeedsNoSession(request []byte) bool {
	switch RequestKind(request[0]) {
	case RequestDecide, RequestResolve, RequestInquire, RequestChores, RequestFallBack, RequestRelease, RequestHistory, RequestIndex:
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
