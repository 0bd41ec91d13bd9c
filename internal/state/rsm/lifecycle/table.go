package lifecycle

import (
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A Kind is a class of requests that every phase treats alike.
type Kind uint8

const (
	// PlainCommand is a caller's command without a key or a token.
	PlainCommand Kind = iota
	// Discard is the plain command that a node sends after the call that created an object has failed.
	Discard
	// Command is a command in a request: it has a key or a token, is an operator's edit, or follows an effect that has given up.
	Command
	// Message is a command from another group, and Reply is the answer to a message of this group.
	Message
	Reply
	// Prepare asks for the lock of a transaction, in its coordinator or in a participant.
	Prepare
	// DirectCommit runs and commits the coordinator's steps of a direct transaction.
	DirectCommit
	// WakeRequest comes from the catalog when the name of a dormant group is used again, or from a rewind.
	WakeRequest
	// Bookkeeping is any other request. It decides, resolves or asks about a transaction, acknowledges or cancels messages, cancels timers,
	// skips an item of a stream, settles or drops history, or is a step of a rewind.
	Bookkeeping
	// Register opens a session.
	Register
	// EndUnused ends a group that was not used for RemoveAfter, or a dormant one whose time is over.
	EndUnused
	// Control is any other item. It changes settings, the seal or the version, or reports that an effect is done.
	Control
	// Timer is a timer that is due, and Upkeep is a step of the work on tables, such as building an index.
	Timer
	Upkeep
	// Query reads the present state.
	Query

	// Kinds is the number of kinds.
	Kinds
)

// An Action is what a phase does with a request.
type Action uint8

const (
	// Serve handles the request in the ordinary way.
	Serve Action = iota
	// Wakes serves the request, and begins the group's next life with a new state. In an object, a command that fails wakes nothing,
	// and a transaction wakes it only when it commits a change.
	Wakes
	// NoGroup answers ErrDormant and changes nothing. A key that the group remembers still gets its stored answer.
	NoGroup
	// Drop counts a reply as delivered without running it, since the group that has asked is gone.
	Drop
	// Decline tells the caller to send the transaction again as an ordered one.
	Decline
	// Resubmit gives the item no result, so that it fails with ErrAgain. The leader then proposes it as a Command.
	Resubmit
	// AwaitRewind gives the item no result either. Its caller repeats it until the rewind has released the object.
	AwaitRewind
	// AwaitBurial ends the entry before the item, which stays in the leader's queue with all that follow it.
	AwaitBurial
	// Refuse fails with ErrRemoved or ErrEnded. Even a known key is refused, but a command that its session remembers gets its stored answer.
	Refuse
	// End ends the group. If it still owes something, it is Dormant afterwards.
	End
	// CountAsUse keeps the group, and moves its time as any use does.
	CountAsUse
	// Skip does nothing now. A timer stays due.
	Skip
)

// A cell has the action for a request that may create its group (see protocol.Terms.OnDemand), and for one that may not.
type cell struct{ onDemand, otherwise Action }

var (
	serve    = cell{Serve, Serve}
	wakes    = cell{Wakes, Wakes}
	noGroup  = cell{NoGroup, NoGroup}
	drop     = cell{Drop, Drop}
	decline  = cell{Decline, Decline}
	resubmit = cell{Resubmit, Resubmit}
	rewind   = cell{AwaitRewind, AwaitRewind}
	burial   = cell{AwaitBurial, AwaitBurial}
	refuse   = cell{Refuse, Refuse}
	end      = cell{End, End}
	use      = cell{CountAsUse, CountAsUse}
	skip     = cell{Skip, Skip}

	wakesOrNoGroup  = cell{Wakes, NoGroup}
	burialOrNoGroup = cell{AwaitBurial, NoGroup}
	burialOrDrop    = cell{AwaitBurial, Drop}
	burialOrDecline = cell{AwaitBurial, Decline}
)

// table says what each phase does with each kind of request. A dormant group has timers only under versions without feature.Lives.
var table = [Kinds][Phases]cell{
	// The columns: New, Active, Frozen, Reviving, Burying, Dormant, FrozenDormant, Sealed, Ended.
	PlainCommand: {serve, serve, rewind, rewind, resubmit, resubmit, rewind, refuse, refuse},
	Discard:      {end, serve, rewind, rewind, resubmit, resubmit, rewind, refuse, refuse},
	Command:      {serve, serve, rewind, rewind, burialOrNoGroup, wakesOrNoGroup, rewind, refuse, refuse},
	Message:      {serve, serve, rewind, rewind, burialOrNoGroup, wakesOrNoGroup, rewind, refuse, refuse},
	Reply:        {serve, serve, rewind, rewind, burialOrDrop, drop, rewind, refuse, refuse},
	Prepare:      {serve, serve, rewind, rewind, burialOrNoGroup, wakesOrNoGroup, rewind, refuse, refuse},
	DirectCommit: {serve, serve, rewind, rewind, burialOrDecline, decline, rewind, refuse, refuse},
	WakeRequest:  {serve, serve, serve, serve, burial, wakes, wakes, refuse, refuse},
	Bookkeeping:  {serve, serve, serve, serve, serve, serve, serve, refuse, refuse},
	Register:     {serve, serve, serve, serve, serve, serve, serve, refuse, refuse},
	EndUnused:    {end, end, use, use, end, end, use, skip, skip},
	Control:      {serve, serve, serve, serve, serve, serve, serve, serve, serve},
	Timer:        {serve, serve, skip, skip, serve, serve, skip, skip, skip},
	Upkeep:       {serve, serve, skip, skip, skip, skip, skip, skip, skip},
	Query:        {serve, serve, serve, noGroup, noGroup, noGroup, noGroup, refuse, refuse},
}

// Does returns the action for a kind of request that never creates its group.
func (p Phase) Does(k Kind) Action { return table[k][p].otherwise }

// ActionFor returns the action for an item.
func (p Phase) ActionFor(it *protocol.Item) Action {
	kind, onDemand := classify(it)
	if onDemand {
		return table[kind][p].onDemand
	}
	return p.Does(kind)
}

// HasResult reports whether the leader serves an item with this action. If not, the entry has only the item's session and sequence.
func (a Action) HasResult() bool { return a != Resubmit && a != AwaitRewind && a != Refuse }

func classify(it *protocol.Item) (kind Kind, onDemand bool) {
	switch it.Kind {
	case protocol.ItemCommand:
		if string(it.Body) == typedef.Discard {
			return Discard, false
		}
		return PlainCommand, false
	case protocol.ItemRequest:
		head, _, onDemand := protocol.PeekWithTerms(it)
		return classifyRequest(head), onDemand
	case protocol.ItemRegister:
		return Register, false
	case protocol.ItemEndUnused:
		return EndUnused, false
	}
	return Control, false
}

func classifyRequest(head protocol.Head) Kind {
	switch head.Kind {
	case protocol.RequestCommand:
		return Command
	case protocol.RequestDeliver:
		if head.IsReply() {
			return Reply
		}
		return Message
	case protocol.RequestBegin, protocol.RequestPrepare:
		return Prepare
	case protocol.RequestDirect, protocol.RequestVoted:
		return DirectCommit
	case protocol.RequestWake:
		return WakeRequest
	}
	return Bookkeeping
}
