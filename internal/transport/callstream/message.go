// Package callstream is the protocol between package client and the admin API of a node.
//
// A client keeps one HTTP request open to each node. Its body is a stream of Requests, and the body of the response is a stream of
// Answers. An answer has the number of its request, and is sent when it is ready. Each message is a frame: its length in 4 bytes, little
// endian, and then the fields in the order of the method fields. Numbers are uvarints, and texts have their length before them. A reader
// ignores bytes after the fields that it knows, so a later release can add fields that are safe to ignore. Other changes need another Path.
package callstream

import (
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/transport/attempts"
)

const (
	// Path is where a client posts its stream.
	Path = "/v1/calls"
	// ContentType is that of both streams.
	ContentType = "application/vnd.raftfleet.calls"
	// SentHeader says that the commands of a client have Request.Sent. Clients of release 7 and older lack it, and
	// are refused.
	SentHeader = "Raftfleet-Sent"

	// MaxCalls is how many requests of one stream may be without an answer, not counting watches.
	MaxCalls = 4096
	// MaxRequestBytes limits a command or query together with its names. It leaves room for the highest group.Config.MaxCommandBytes.
	MaxRequestBytes = 16<<20 + 4<<10
	// MaxAnswerBytes limits a result, or the text of an error.
	MaxAnswerBytes = 64 << 20
	// MaxNames is how many names an answer to List may have.
	MaxNames = 1000
	// DecisionTime is how long a node waits beyond the Timeout of a request for the outcome of a transaction that has begun. Another attempt could
	// not end it sooner, and would begin it again if it is aborted.
	DecisionTime = 10 * time.Second
	// BeatEvery is how often a node sends a Beat. The first message of its stream is one.
	BeatEvery = 500 * time.Millisecond
	// MaxDelay is how long a request that only its key protects may take to reach a node. By then, another attempt may
	// have got a rejection, which its group does not keep for long; see rsm.RejectionTime.
	MaxDelay = 2 * time.Minute

	// SlotBits is how many of the low bits of a command's sequence are its slot. The others are its count. See session.Sessions.
	SlotBits = 14
	// CountUnit is the time in which the fleet's clock advances the count by one.
	CountUnit = 4096 * time.Nanosecond
)

// Verb says what a Request asks for.
type Verb uint8

const (
	// Command is a command that is safe to repeat because of its Options.Key or Options.CommandID.
	Command Verb = iota + 1
	// Open asks for a Session with a group. It creates the group if its type is created on demand.
	Open
	// SessionCommand is a command with an id from the client's Session.
	SessionCommand
	// Query is a query.
	Query
	// Watch gets answers until one has a Failure that is not from the machine, or until Cancel.
	Watch
	// Cancel ends the Watch with the same number, or says that nobody waits for that Query any longer. It has no answer of its own.
	Cancel
	// List asks for the names of groups of Options.Type, see group.Lister.
	List
	// Receipts says which results the client has received. Its Body is a message of package receipt.
	Receipts
	// ListNodes asks for a Directory with the fleet's nodes. Send it only to a node whose Beat has Nodes.
	ListNodes
	// ListRoutes likewise asks for a Directory with the routes of the names after Filter.After. It needs a Token.
	ListRoutes
)

// Request is a message from a client.
type Request struct {
	Number  uint64 // not 0; the client uses each only once in a stream
	Verb    Verb
	Timeout time.Duration // after which the node answers with a Failure; not for Watch
	Name    string        // of the group
	// Options never have OnDemand, which the node takes from its own definition of the type, or Request, which only nodes may set.
	Options calloption.Options
	// OnDemand says that the call may create the group, or be answered from a new state, if the node's definition allows that.
	OnDemand bool
	Body     []byte

	// Session is that of a SessionCommand. For Open, its Group is the one whose session the client had before, if any, and
	// Registered asks for a registered session if the name still stands for that group.
	Session Session
	// Token is the random part of the client's implicit sessions, for Open. For a SessionCommand it is their owner, see protocol.Item.Owner.
	Token uint64
	// Sequence and Slots belong to a SessionCommand, see sessionclient.Client.Begin. Proposed says that an earlier attempt may have been.
	Sequence uint64
	Slots    uint16
	Proposed bool

	// Filter and Limit belong to List.
	Filter group.Filter
	Limit  uint16

	// Overtime is how much longer than Timeout the client waits for a Query that a leader is working on. It sends Cancel when it gives up.
	Overtime time.Duration
	// Sent is the last Answer.Stamp that the client had got on the stream when it sent a Command. So a node compares its
	// clock only with itself. It is 0 in other requests.
	Sent int64
}

// IsLate reports whether the request has exceeded MaxDelay. now is the node's monotonic clock.
func (q *Request) IsLate(now int64) bool {
	return q.Sent != 0 && q.Safeguard() == attempts.Key && time.Duration(now-q.Sent) > MaxDelay
}

// NeedsLeader reports whether the request is a call that only the leader of its group answers.
func (q *Request) NeedsLeader() bool {
	return q.Verb == Command || q.Verb == SessionCommand || q.Verb == Query && q.Options.Read != calloption.Stale && q.Options.Read != calloption.Local
}

// Prepares reports whether the request only prepares or follows calls, and so does not count as one toward the rate of
// a token.
func (q *Request) Prepares() bool {
	return q.Verb == Open || q.Verb == ListNodes || q.Verb == ListRoutes || q.Verb == Receipts
}

// Size returns what counts for MaxRequestBytes.
func (r *Request) Size() int {
	return len(r.Name) + len(r.Options.Type) + len(r.Options.Key) + len(r.Body) + len(r.Filter.Prefix) + len(r.Filter.After)
}

func (r *Request) fields(c *coder) {
	number(c, &r.Number)
	number(c, &r.Verb)
	number(c, &r.Timeout)
	c.text(&r.Name)
	number(c, &r.Options.Read)
	number(c, &r.Options.MaxStale)
	number(c, &r.Options.CommandID.Session)
	number(c, &r.Options.CommandID.Sequence)
	c.text(&r.Options.Type)
	number(c, &r.Options.Group)
	c.text(&r.Options.Key)
	c.flag(&r.Options.Transaction)
	c.flag(&r.OnDemand)
	c.bytes(&r.Body)
	r.Session.fields(c)
	number(c, &r.Token)
	number(c, &r.Sequence)
	number(c, &r.Slots)
	c.flag(&r.Proposed)
	c.text(&r.Filter.Prefix)
	c.text(&r.Filter.After)
	c.flag(&r.Filter.Used)
	number(c, &r.Limit)
	readsIdentity := true // without it, a node of release 8 would add to the text of errors
	c.flag(&readsIdentity)
	number(c, &r.Overtime)
	c.flag(&r.Options.Tentative)
	if (c.reads && c.more()) || r.Sent != 0 {
		number(c, &r.Sent)
	}
}

// Session is a session between a client and one group.
type Session struct {
	Group      ident.GroupID
	ID         uint64
	Registered bool // it counts its commands from 1, and not by the fleet's clock
	Created    bool // Open has created the group. The next command says so too, so that an object is not kept if it fails
}

func (s *Session) fields(c *coder) {
	number(c, &s.Group)
	number(c, &s.ID)
	c.flag(&s.Registered)
	c.flag(&s.Created)
}

// A Renewal is what a node knows when it hands a SessionCommand back, so that the client opens another session.
type Renewal struct {
	Needed  bool // travels as Failure.Renew
	Created bool // the command has had a group created for its name; travels as Answer.Session.Created
}

// Answer is a message from a node. Without a Failure or a Beat it is a success.
type Answer struct {
	Number  uint64       // of the request; 0 for a Beat
	Leader  ident.NodeID // of the group, as far as the node knows; 0 if it does not
	Body    []byte
	Session Session  // for Open; see also Renewal
	Count   uint64   // for Open and with a Beat: the fleet's clock in CountUnits, 0 if the node is not sure
	Names   []string // for List
	Failure *Failure
	Beat    *Beat
	Stamp   int64 // with a Beat: the node's monotonic clock, see Request.Sent

	Directory *Directory // for ListNodes and ListRoutes
}

func (a *Answer) fields(c *coder) {
	number(c, &a.Number)
	number(c, &a.Leader)
	c.bytes(&a.Body)
	a.Session.fields(c)
	number(c, &a.Count)
	list(c, &a.Names, MaxNames, c.text)
	if present(c, &a.Failure) {
		a.Failure.fields(c)
	}
	if present(c, &a.Beat) {
		number(c, &a.Beat.Node)
		number(c, &a.Beat.Fleet)
		c.flag(&a.Beat.Ready)
	}
	if a.Failure != nil {
		c.text((*string)(&a.Failure.Identity))
	}
	if a.Beat != nil {
		c.flag(&a.Beat.KeySlots)
		c.text(&a.Beat.Zone)
		number(c, &a.Beat.Nodes)
	}
	// Most answers end here.
	settled, stamped := a.Failure != nil && a.Failure.Settled, a.Stamp != 0
	if (c.reads && c.more()) || a.Directory != nil || settled || stamped {
		if present(c, &a.Directory) {
			a.Directory.fields(c)
		}
	}
	if a.Failure != nil && ((c.reads && c.more()) || settled || stamped) {
		c.flag(&a.Failure.Settled)
	}
	if (c.reads && c.more()) || stamped {
		number(c, &a.Stamp)
	}
}

// EndsWatch reports whether no answer to a Watch follows this one.
func (a *Answer) EndsWatch() bool { return a.Failure != nil && !a.Failure.Machine }

// Beat shows that a node is alive.
type Beat struct {
	Node  ident.NodeID
	Fleet ident.FleetID // 0 until it has joined one
	Ready bool          // see fleet.Node.Ready
	// KeySlots says that the fleet has feature.KeySlots.
	KeySlots bool
	// Zone is empty until the node is activated.
	Zone string
	// Nodes is a digest of the answer to ListNodes. It is 0 if the node has no answer.
	Nodes uint64
}

// CommandID returns the id of a SessionCommand.
func (r *Request) CommandID() group.CommandID {
	return group.CommandID{Session: r.Session.ID, Sequence: r.Sequence}
}

// Size returns the bytes that count for MaxAnswerBytes.
func (a *Answer) Size() int {
	if a.Failure != nil {
		return len(a.Body) + len(a.Failure.Text)
	}
	if a.Directory != nil {
		return a.Directory.size()
	}
	return len(a.Body)
}
