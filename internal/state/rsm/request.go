package rsm

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// An ID names a key, a stream of messages, or a transaction. It stays the same when a group is recovered or restored.
type ID [16]byte

func (id ID) key(kind byte) string { return keyOf(kind, string(id[:])) }

// RequestKind says what a Request asks for. It is stored, so only append to the list.
type RequestKind uint8

// The kinds, with the fields that each uses. Those that are marked come from package coordinator.
const (
	RequestCommand RequestKind = iota // ID of a key or zero, Brief, Name of a token, Number: see GiveUpRequest, Previous: see Edits, Body: a command
	RequestBegin                      // ID of a key or zero, Brief, Name of a token, Stamp: see Locks, Body: the steps of a transaction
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

	RequestCancelTimers // Name of an operation, and Body: a key, or Brief: those that wait. In a state machine it needs AnswerRules
	RequestFallBack     // courier. ID, Name of the first participant that the parallel attempt has not locked
	RequestRelease      // courier. ID, Number: the Attempt whose lock is dropped
	RequestSkipItem     // Name of a consumer, Number and Stamp: the position of an item. It needs StreamRules

	RequestDirect  // as RequestBegin, with Reply and Type of the participant, Number: how many ns the caller waits, or 0. It is in no entry
	RequestVoted   // courier. See Request.Voted
	RequestDecline // Number: the Status to answer
	RequestHistory // see HistoryRequest. It needs HistoryRules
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
	b := append(make([]byte, 0, 64+len(r.Name)+len(r.Type)+len(r.Reply)+len(r.Body)), byte(r.Kind), byteOf(r.Brief))
	b = appendNumbers(append(b, r.ID[:]...), r.Cut, r.Number, r.Previous, r.Stamp)
	return append(appendStrings(b, r.Name, r.Type, r.Reply), r.Body...)
}

const requestHead = 2 + len(ID{})

var errBadRequest = fmt.Errorf("a request cannot be read: run the same release on all nodes: %w", ErrMalformed)

// DecodeRequest reads what Encode wrote. The body aliases b.
func DecodeRequest(b []byte) (Request, error) {
	if len(b) < requestHead || RequestKind(b[0]) >= requestKinds {
		return Request{}, errBadRequest
	}
	in := reader{rest: b[requestHead:]}
	r := Request{
		Kind: RequestKind(b[0]), Brief: b[1] != 0, ID: ID(b[2:]), Cut: in.uvarint(), Number: in.uvarint(), Previous: in.uvarint(), Stamp: in.uvarint(),
		Name: in.text(), Type: in.text(), Reply: in.text(),
	}
	if r.Body = in.rest; in.failed {
		return Request{}, errBadRequest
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

// Begins reports whether the request is a caller's transaction.
func (r *Request) Begins() bool { return r.Kind == RequestBegin || r.Kind == RequestDirect }

// NeedsNoSession reports whether an encoded request ends something, and does no harm if it is applied again at any later time. It goes without a
// session, since callers can use up those of its group and the slots of its node.
func NeedsNoSession(request []byte) bool {
	switch RequestKind(request[0]) {
	case RequestDecide, RequestResolve, RequestInquire, RequestChores, RequestFallBack, RequestRelease, RequestHistory:
		return true
	}
	return false
}

// Chores returns one request that does many chores.
func Chores(all []Request) Request {
	var body []byte
	for i := range all {
		body = appendBytes(body, all[i].Encode())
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
	return append(appendNumbers(b, t.Cut, uint64(t.Created), uint64(t.KeyTime), uint64(t.MaxKeys), uint64(byteOf(t.OnDemand))), request...)
}

// ReadItem reads what Terms.Item wrote.
func ReadItem(body []byte) (Terms, Request, error) {
	in := reader{rest: body}
	t := Terms{Cut: in.uvarint(), Created: int64(in.uvarint()), KeyTime: time.Duration(in.uvarint()), MaxKeys: int(min(in.uvarint(), 1<<30)), OnDemand: in.uvarint() != 0}
	if in.failed {
		return t, Request{}, errBadRequest
	}
	r, err := DecodeRequest(in.rest)
	return t, r, err
}

// Status is the main part of an Answer.
type Status uint8

const (
	StatusDone     Status = iota
	StatusPending         // the transaction is not decided yet
	StatusStale           // the stream's stamp is not above the horizon, which is the Number
	StatusGap             // an earlier message has not arrived
	StatusBusy            // the parallel attempt cannot lock the object now, or a direct transaction has given up and can be tried again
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

// DecodeAnswer reads the result of a request. The body aliases b.
func DecodeAnswer(b []byte) (Answer, error) {
	in := reader{rest: b}
	a := Answer{Status: Status(in.uvarint()), Cut: in.uvarint(), Number: in.uvarint()}
	if a.Body = in.rest; in.failed {
		return Answer{}, errBadRequest
	}
	return a, nil
}

// A writer changes the ledger.
type writer interface {
	put(key string, value []byte)
}

// A runner runs commands for a clerk: in a state machine on each member, in an object on the leader.
type runner interface {
	writer
	CancelTimer(operation, key string)
	// runCommand runs a command. refused says that its error is no answer, see package retryable.
	runCommand(command []byte) (result []byte, refused bool, err error)
}

// books changes the ledger of a state at a time.
type books struct {
	*State
	to  writer
	now int64
	// The place in the log of what changes it.
	index uint64
	item  int
	// Rules hides the state's version, which is behind while a leader evaluates the entry that raises it.
	Rules uint8

	recorder *recorder // nil unless a leader evaluates an object with history
}

func (b books) set(key string, value []byte) { b.to.put(key, value) }
func (b books) remove(key string)            { b.to.put(key, nil) }
func (b books) setNumber(key string, n uint64) {
	b.set(key, binary.AppendUvarint(nil, n))
}

// own records the group's name before it first has to do with another group, see readLedger.
func (b books) own() {
	if b.Ledger.get(ownerKey) == nil {
		b.set(ownerKey, append([]byte{}, b.Name...))
	}
}

// newID returns the ID of a stream to a receiver, or of a lock for "". Like the id of an effect, it depends on nothing but its place in the log. So a
// state machine's stream stays the same when a build that also sends to others applies the log again.
func (b books) newID(to string) ID {
	b.own()
	return hashOf(append(appendNumbers(make([]byte, 0, 64), uint64(b.Group), b.index, uint64(b.item)), to...))
}

// A clerk serves one request.
type clerk struct {
	books
	Terms
	runner runner
	object *evaluator // nil in a state machine
}

// serve returns the encoded answer to a request, and whether that only says that the group is dormant.
func (c *clerk) serve(r *Request) (answer []byte, dormant bool) {
	var a Answer
	var err error
	if r.Kind != RequestCommand {
		a, err = c.answer(r)
	} else if answer, err = c.command(r); err == nil {
		return answer, false
	}
	if err != nil {
		return EncodeRefusal(err), errors.Is(err, errDormant)
	}
	return append(appendNumbers(append(make([]byte, 0, 24+len(a.Body)), resultOK), uint64(a.Status), c.State.Cut.Number(), a.Number), a.Body...), false
}

func (c *clerk) answer(r *Request) (Answer, error) {
	switch r.Kind {
	case RequestDeliver:
		return c.deliver(r)
	case RequestCancel:
		return Answer{Number: c.cancel(r.Name, r.Number)}, nil
	case RequestCancelTimers:
		return Answer{Number: c.cancelTimers(r)}, nil
	case RequestSkipItem:
		return c.skipItem(r)
	case RequestHistory:
		return c.serveHistory(r)
	case RequestChores:
		return Answer{}, c.chores(r.Body)
	case RequestBegin:
		return c.begin(r)
	case RequestCollect:
		return c.collect(r.ID)
	case RequestPrepare:
		if Attempt(r.Number) == Direct {
			return c.prepareDirect(r)
		}
		return c.prepare(r)
	case RequestVoted:
		return c.decideDirect(r)
	case RequestDecline:
		return Answer{Status: Status(r.Number)}, nil
	case RequestDecide:
		d, ok := decodeDecision(r.Body)
		if !ok {
			return Answer{}, errBadRequest
		}
		d.Attempt = Attempt(r.Number)
		c.decide(r.ID, d)
		return Answer{}, nil
	case RequestFallBack:
		return c.fallBack(r.ID, r.Name), nil
	case RequestRelease:
		c.releaseAttempt(r.ID, Attempt(r.Number))
		return Answer{}, nil
	case RequestResolve:
		c.resolve(r.ID, r.Number, r.Body)
		return Answer{}, nil
	case RequestInquire:
		return c.inquire(r.ID, r.Name), nil
	case RequestWake:
		return c.beginLife(r.Number), nil
	}
	return Answer{}, errBadRequest
}

func (c *clerk) chores(body []byte) error {
	for in := (reader{rest: body}); len(in.rest) > 0; {
		r, err := DecodeRequest(in.next())
		if err != nil {
			return err
		}
		switch r.Kind {
		case ChoreAcknowledge:
			c.acknowledge(r.Name, r.ID, r.Number)
		case ChoreRestamp:
			c.restamp(r.Name, r.ID, r.Stamp)
		case ChoreClose:
			c.closeStream(r.ID, r.Stamp)
		case ChoreClosed:
			c.remove(r.ID.key(recordClosing))
		case ChoreForget:
			c.remove(r.ID.key(recordDecision))
		case ChoreReported:
			c.noteReported(r.Stamp, r.Number)
		default:
			return errBadRequest
		}
	}
	return nil
}

// machineRunner is the runner of a state machine.
type machineRunner struct {
	*command
	failed error // the member cannot go on
}

func (m *machineRunner) runCommand(command []byte) ([]byte, bool, error) {
	m.failed = m.run(command)
	return m.out.Result, false, m.out.Err
}

// applyRequest serves a request of a state machine.
func (c *command) applyRequest(it *Item) (answer []byte, err error) {
	s := c.state
	terms, r, err := ReadItem(it.Body)
	if err != nil {
		return EncodeRefusal(err), nil
	}
	if s.Cut.passesCut(terms, &r) {
		s.moveCut(terms.Cut)
	}
	run := machineRunner{command: c}
	answer, dormant := (&clerk{books: c.books(), Terms: terms, runner: &run}).serve(&r)
	if dormant && s.Rules >= AnswerRules {
		c.out.Refusal = ErrDormant
		return nil, nil
	}
	c.out.Unheard = r.Kind == RequestDeliver && r.Reply == ""
	return answer, run.failed
}

// Passes reports whether an item can be evaluated while a transaction holds the object. All others wait in their order.
func Passes(it *Item, holder ID) bool {
	switch it.Kind {
	case ItemCommand, ItemTime, ItemEndUnused:
		return false
	case ItemRequest:
		switch r := peekItem(it.Body); r.Kind {
		case RequestCommand, RequestBegin, RequestDeliver, RequestSkipItem, RequestDirect, RequestVoted, RequestHistory:
			return false
		case RequestCollect:
			return r.ID != holder
		case RequestPrepare:
			return r.ID == holder || r.Brief
		}
	}
	return true
}

// Collects reports whether an item asks for the outcome of a transaction.
func Collects(it *Item) bool {
	return it.Kind == ItemRequest && peekItem(it.Body).Kind == RequestCollect
}

// peekItem reads only the head of a request. A queue is searched often.
func peekItem(body []byte) (r struct {
	Kind  RequestKind
	Brief bool
	ID    ID
}) {
	in := reader{rest: body}
	for range termsFields {
		in.uvarint()
	}
	if len(in.rest) >= requestHead {
		r.Kind, r.Brief, r.ID = RequestKind(in.rest[0]), in.rest[1] != 0, ID(in.rest[2:])
	}
	return r
}

var errDormant = fmt.Errorf("the group has ended: %w", group.ErrNoGroup)
