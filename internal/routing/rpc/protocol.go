// Package rpc defines the requests between nodes: the operations, the encoding of requests and answers, and the errors
// that errors.Is still recognizes after another node returned them.
//
// A request is one byte for the operation, and a body. Frequent requests, such as commands and queries, have a fixed
// binary head; most others use msgpack. An answer is one byte for its kind, and a body.
package rpc

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/bufpool"
	"github.com/raftfleet/raftfleet/internal/base/cancellation"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/tracing"
	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/watch"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
)

// Operation is the first byte of a request.
type Operation uint8

// The operations, with the body of each. Numbers in brackets are lengths in bytes.
const (
	OpCommand        Operation = iota + 1 // group(8) session(8) sequence(8) slots(4) timeout(4) body
	OpRegister                            // group(8): opens a session
	_                                     // no longer used
	OpReadIndex                           // group(8), and a byte if no query follows: see AppendConfirm and AppendProbe
	OpLocate                              // router.LocateRequest: where is the group of this name
	OpStatus                              // group(8): what the member on that node knows
	OpTransfer                            // control.TransferRequest
	OpForward                             // control.Request: an operation that needs a node with the catalog
	OpForwardMove                         // control.Request: one that may take long, as when the state of a group moves
	OpObserve                             // nodes: which of them does gossip hear there
	OpEnter                               // the engine.Spec of the catalog, which a new member of it needs to know
	OpReadState                           // control.readRequest: send the state of the member there to the sender
	OpReport                              // no body: how many groups this node leads, and what is wrong with it; a name: only what is wrong with that group
	OpSeal                                // group(8) epoch(8) of the removal
	OpConfigure                           // group(8) encoded group.Config
	OpCreateVote                          // bootstrap.VoteRequest: fresh nodes choose who creates the fleet
	OpDamaged                             // no body: members here whose data is damaged
	OpTransferNext                        // how many pending groups to transfer to their preferred leaders
	OpBalance                             // no body: the last decisions of the planner
	OpStart                               // no body: which start of its node the process is
	OpLagging                             // node(8): lagging voters of groups led there that have a voter on the node
	OpRelay                               // node(8) request: for a leader that the sender cannot reach
	OpQuestion                            // a question about the fleet, for a node that has the catalog
	OpGivenUp                             // node(8): whether the catalog lists it as dead, and which catalog the other node follows
	_                                     // no longer used
	OpPending                             // group(8): the timers and effects of the group; with an applier.TimerQuery after it: that page of its timers
	OpLeaders                             // groups: their leaders, as the members there know them
	OpTraced                              // trace(24) request: a command or query that is traced
	OpLogEnds                             // no body: see engine.Directory.LogEnds
	OpBusiest                             // diagnostics.Busiest: the groups led there with the most load
	OpHistory                             // diagnostics.History: what happened there
	OpRecoverCatalog                      // control.CatalogRecoverRequest
	OpScrub                               // whether to start a scrub: how far it is
	OpHalt                                // control.haltRequest: where the member there has stopped
	OpEffects                             // diagnostics.Effects: the oldest effects of the groups led there
	OpChangeEffects                       // control.effectsRequest: retry or cancel effects of the groups led there
	OpSizes                               // groups: the bytes of their members there, -1 for none, 0 for one that can move in a batch
	OpCalls                               // whether nothing has moved since the last one: planner.Calls of the program there
	OpRequest                             // as OpCommand, with a protocol.Request as its body
	OpCut                                 // the number of a backup: the newest one that is known there
	OpMessages                            // diagnostics.Messages: those of the groups led there that cannot be delivered
	OpLife                                // group(8): see engine.Calls.Life
	OpOnlyHere                            // engine.OnlyHere: the objects that only the build there can serve
	OpSettle                              // control.settleRequest: what others lose if the group is removed
	OpBacksUp                             // no body: whether a backup runs there; with a byte: one that others must wait for
	OpRows                                // applier.RowsRequest: the tables of a group, and a page of one
	OpErase                               // erase.request: how far the node is with an erase, or how far the logs of some members go
	OpUsage                               // traffic.Heavy: the traffic.Usage there
	OpCopying                             // a duration: see engine.Snapshots.Copying
	OpTicketQuery                         // group(8) ticket(16) body: a linearizable query at the leader
	OpCancelQuery                         // ticket(16): nobody waits for that query any longer
	OpRefuse                              // peers.TooOld, a list: the processes that the sender refuses because of their release
	OpSeeds                               // groups: a resting.Seed for some of them
	OpBatch                               // reconcile.BatchRequest: one round of a batch of moves
	OpScanList                            // scan.listRequest: which groups a scan reads
	OpScan                                // scan.request: the next rows of some groups that are led there
	OpPast                                // router.PastRequest: whether the catalog knows all objects of a time
	OpRefuseRelease4                      // as OpRefuse, for processes that release 5 still accepts
	OpIndexRead                           // a globalindex.Read as a query, from a node that has no copy of the catalog
	OpMembersDigest                       // a node: a digest of the members that the current catalog lists for it
	OpTicketWatch                         // group(8) ticket(16) index(8) sum(16) query: see engine.Calls.Watch
	OpCallers                             // homes.Report: the calls of groups that have entered the fleet at the sender
	OpRefuseRelease5                      // as OpRefuse, for processes that release 6 still accepts
	OpFeed                                // feed.Request: a subscriber's changes of the catalog
	OpRecords                             // catalog.Wanted: an up-to-date excerpt of the table
	OpFind                                // names: those that have a replica at the receiver
	OpObjects                             // indexes.ObjectsRequest
	OpNeeded                              // a NodeID: the redundancy that the fleet awaits from it
	OpTable                               // router.TableRequest: a part of a snapshot of the catalog
	OpRoutes                              // names: a router.Hint for those that have a group
	OpReceipts                            // see receipt.Append
	OpRoutePage                           // router.PageRequest: the routes that a client reads ahead
	OpRefuseRelease6                      // as OpRefuse, for processes that release 7 still accepts
	OpRetired                             // control.retiredRequest: groups that must never serve again
	OpFailingTimers                       // api.About: the objects whose timers keep failing there
	OpPlant                               // control.PlantRequest: the first states of restored groups
	OpRefuseRelease7                      // as OpRefuse, for processes that release 8 still accepts
	OpSuccession                          // engine.Succession: whether a process may lead on where its predecessor has led
)

// TracedHead is the length of what AppendTraced adds to a request that is traced.
const TracedHead = 1 + tracing.Size

// AppendTraced begins the request of a traced call. It appends nothing if the call is not traced.
func AppendTraced(dst []byte, c tracing.Context) []byte {
	if c == (tracing.Context{}) {
		return dst
	}
	return c.Append(append(dst, byte(OpTraced)))
}

// DecodeTraced reads what AppendTraced wrote. It returns the request behind it, which is not empty.
func DecodeTraced(b []byte) (c tracing.Context, request []byte, err error) {
	if len(b) > 0 && Operation(b[0]) == OpTraced {
		if len(b) <= TracedHead {
			return c, nil, ErrMalformedRequest
		}
		return tracing.Decode(b[1:]), b[TracedHead:], nil
	}
	if len(b) == 0 {
		return c, nil, ErrMalformedRequest
	}
	return c, b, nil
}

const (
	// CommandHead is the most that an OpCommand request has before the body of the command.
	CommandHead = plainHead + 4
	plainHead   = 1 + 4*8
	// hasOwner is a bit beside the slots. It says that the owner of the session follows.
	hasOwner = 1 << 31
)

// AppendCommand appends an OpCommand request.
func AppendCommand(dst []byte, g ident.GroupID, c *engine.Proposal) []byte {
	op := OpCommand
	if c.Request {
		op = OpRequest
	}
	dst = append(dst, byte(op))
	millis := uint64(0) // rounded up: a command must not be dropped while its caller waits
	if c.Timeout > 0 && c.Timeout <= math.MaxUint32*time.Millisecond {
		millis = uint64((c.Timeout + time.Millisecond - 1) / time.Millisecond)
	}
	slots := uint64(c.Slots)
	if c.Owner != 0 {
		slots |= hasOwner
	}
	for _, v := range [...]uint64{uint64(g), c.ID.Session, c.ID.Sequence, millis<<32 | slots} {
		dst = binary.LittleEndian.AppendUint64(dst, v)
	}
	if c.Owner != 0 {
		dst = binary.LittleEndian.AppendUint32(dst, c.Owner)
	}
	return append(dst, c.Body...)
}

// DecodeCommand reads an OpCommand request. The body aliases b.
func DecodeCommand(b []byte) (g ident.GroupID, c engine.Proposal, err error) {
	if len(b) < plainHead {
		return 0, c, ErrMalformedRequest
	}
	at := func(i int) uint64 { return binary.LittleEndian.Uint64(b[1+8*i:]) }
	c.ID = group.CommandID{Session: at(1), Sequence: at(2)}
	slots, body := uint32(at(3)), b[plainHead:]
	if slots&hasOwner != 0 && len(body) >= 4 && binary.LittleEndian.Uint32(body) != 0 {
		slots, c.Owner, body = slots&^hasOwner, binary.LittleEndian.Uint32(body), body[4:]
	}
	if slots > session.SessionSlots {
		return 0, c, ErrMalformedRequest
	}
	c.Slots, c.Body, c.Request = int(slots), body, Operation(b[0]) == OpRequest
	c.Timeout = time.Duration(at(3)>>32) * time.Millisecond
	return ident.GroupID(at(0)), c, nil
}

// GroupHead is the length of an operation and a group at the start of a request.
const GroupHead = 1 + 8

// AppendGroup appends a request that begins with a group. Some operations have a node in its place.
func AppendGroup(dst []byte, op Operation, g ident.GroupID, body []byte) []byte {
	dst = append(dst, byte(op))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(g))
	return append(dst, body...)
}

// AppendConfirm appends an OpReadIndex request for engine.Calls.Confirm.
func AppendConfirm(dst []byte, g ident.GroupID) []byte {
	return AppendGroup(dst, OpReadIndex, g, []byte{1})
}

// DecodeGroup reads what AppendGroup wrote. The body aliases b.
func DecodeGroup(b []byte) (g ident.GroupID, body []byte, err error) {
	if len(b) < GroupHead {
		return 0, nil, ErrMalformedRequest
	}
	return ident.GroupID(binary.LittleEndian.Uint64(b[1:])), b[GroupHead:], nil
}

const knownBytes = 8 + 16

// AppendWatch appends an OpTicketWatch request.
func AppendWatch(dst []byte, g ident.GroupID, t cancellation.Ticket, known watch.Known, query []byte) []byte {
	dst = appendTicket(AppendGroup(dst, OpTicketWatch, g, nil), t)
	dst = binary.LittleEndian.AppendUint64(dst, known.Index)
	return append(append(dst, known.Sum[:]...), query...)
}

// DecodeWatch reads what AppendWatch wrote. The query aliases b.
func DecodeWatch(b []byte) (g ident.GroupID, t cancellation.Ticket, known watch.Known, query []byte, err error) {
	g, t, b, err = DecodeQuery(b)
	if err != nil || len(b) < knownBytes {
		return 0, t, known, nil, ErrMalformedRequest
	}
	known.Index, known.Sum = binary.LittleEndian.Uint64(b), [16]byte(b[8:])
	return g, t, known, b[knownBytes:], nil
}

// EncodeWatched makes the answer to an OpTicketWatch request: index(8) body.
func EncodeWatched(a watch.Answer) []byte {
	return append(binary.LittleEndian.AppendUint64(make([]byte, 0, 8+len(a.Body)), a.Index), a.Body...)
}

// DecodeWatched reads what EncodeWatched wrote. The body aliases b.
func DecodeWatched(b []byte) (a watch.Answer, err error) {
	if len(b) < 8 {
		return a, ErrMalformedRequest
	}
	a.Index = binary.LittleEndian.Uint64(b)
	if len(b) > 8 {
		a.Body = b[8:]
	}
	return a, nil
}

// EncodeRequest makes a request with a msgpack body.
func EncodeRequest(op Operation, v any) []byte {
	b, err := msgpack.Marshal(v)
	if err != nil {
		panic("fleet: a request of plain fields does not encode: " + err.Error()) // cannot happen
	}
	return append([]byte{byte(op)}, b...)
}

// DecodeBody decodes a request or an answer. The bytes may come from anybody, so they are decoded only if they are
// complete and not nested too deeply.
func DecodeBody(b []byte, v any) error {
	err := codec.Check(b)
	if err == nil {
		err = msgpack.Unmarshal(b, v)
	}
	if err != nil {
		return fmt.Errorf("%w: %v", ErrMalformedRequest, err)
	}
	return nil
}

var ErrMalformedRequest = errors.New("fleet: a request from another node cannot be read; run the same version on all nodes")

// answer is the first byte of an answer. The body follows it.
type answer uint8

const (
	answerOK        answer = iota // body
	answerNotLeader               // leader(8) term(8)
	answerError                   // code, text
)

// remoteErrors are the errors that errors.Is still recognizes after another node returned them. The index of an error
// is its code between nodes, so only append. The first match counts, unless a later one is a special case of it.
var remoteErrors = [...]error{
	nil,
	group.ErrNoMember, group.ErrOverloaded, applier.ErrTransferring, applier.ErrLeadershipLost,
	group.ErrSessionExpired, group.ErrTooManySessions, group.ErrCommandTooLarge, group.ErrMemberFailed,
	engine.ErrStopped, group.ErrNoGroup, catalog.ErrGroupExists, group.ErrUnknownType,
	group.ErrUnknownOperation, group.ErrInvalidArgument, engine.ErrTransferAborted, catalog.ErrNoNode, ErrNotActive,
	catalog.ErrRefused, catalog.ErrNoArchive, ErrNodeInUse, protocol.ErrEnded, protocol.ErrRemoved, ErrNobodyToAsk, ErrNoLeader,
	group.ErrTooManyGroups,
	engine.ErrCommandNotDeployed, engine.ErrTypeNotDeployed, protocol.ErrDormant,
	errortable.ErrDiskFull, errortable.ErrMemoryShort, errortable.ErrLocked, group.ErrNoHistory,
	ErrRelayFailed,
}

// AnswerBody makes the answer of a request that succeeded.
func AnswerBody(b []byte) []byte { return append([]byte{byte(answerOK)}, b...) }

// ReplyWith is reply(AnswerBody(body)) without garbage, for bodies that may be large. reply must not keep its argument.
func ReplyWith(reply func([]byte), body []byte) {
	b := bufpool.New(1 + len(body))
	defer b.Release()
	b.Bytes = append(append(b.Bytes, byte(answerOK)), body...)
	reply(b.Bytes)
}

// AnswerFor makes the answer of a request that failed.
func AnswerFor(err error) []byte {
	// If err is the result of a call that this node made for the request, its cause describes that call and not the
	// request. A leader that it names may lead another group. And if that call may have been carried out, the error
	// must not look retriable.
	var call *group.CallError
	called := errors.As(err, &call)
	var nl *engine.NotLeaderError
	if !called && errors.As(err, &nl) {
		b := []byte{byte(answerNotLeader)}
		b = binary.LittleEndian.AppendUint64(b, uint64(nl.Leader))
		return binary.LittleEndian.AppendUint64(b, nl.Term)
	}
	code := 0
	for i, e := range remoteErrors {
		if errors.Is(err, e) && (code == 0 || errors.Is(e, remoteErrors[code])) {
			code = i
		}
	}
	if called && call.Outcome == group.Unknown {
		code = 0
	}
	return append([]byte{byte(answerError), byte(code)}, err.Error()...)
}

// RemoteError is an error that another node returned. It unwraps to the same error of remoteErrors as it did there.
type RemoteError struct {
	node     ident.NodeID
	text     string
	sentinel error
}

func (e *RemoteError) Error() string { return e.text }
func (e *RemoteError) Unwrap() error { return e.sentinel }

// ReadAnswer returns the body of an answer, or the error that the other node returned.
func ReadAnswer(from ident.NodeID, groupName string, b []byte) ([]byte, error) {
	if len(b) == 0 {
		return nil, ErrMalformedRequest
	}
	switch answer(b[0]) {
	case answerOK:
		return b[1:], nil
	case answerNotLeader:
		if len(b) < 17 {
			return nil, ErrMalformedRequest
		}
		return nil, &engine.NotLeaderError{
			Group:  groupName,
			Leader: ident.NodeID(binary.LittleEndian.Uint64(b[1:])), Term: binary.LittleEndian.Uint64(b[9:]),
		}
	case answerError:
		if len(b) < 2 {
			return nil, ErrMalformedRequest
		}
		e := &RemoteError{node: from, text: string(b[2:])}
		if int(b[1]) < len(remoteErrors) {
			e.sentinel = remoteErrors[b[1]]
		}
		return nil, e
	}
	return nil, ErrMalformedRequest
}
