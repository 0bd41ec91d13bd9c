// Package coordinator carries the requests between groups: it delivers their messages, and takes their transactions through both phases. What it must do is in
// the ledger of the groups that this node leads, see package rsm. Each request can be repeated, so a new leader simply begins again.
//
//	protocol.go   the requests of each errand, for a node and for package grouptest
//	in_flight.go  which transactions are direct, and which group coordinates them
//	direct.go     a direct transaction from its beginning to its end; poll.go locks its participants
//	coordinate.go how an ordered transaction locks its participants
//	transact.go   the part of the caller's node; as_function.go runs listed steps that share unique keys
//	holds.go      the holds of transaction functions; facts.go confirms what they cannot lock
//	courier.go    which groups have errands
//	errands.go    when each errand of a group runs
//	debts.go      what a group must do before it is removed
//	commits.go    what participants must hear before a backup
//	once.go       all errands of a group in turn, without a clock
package coordinator

import (
	"context"
	"errors"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/messages"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// An Address names a group.
type Address struct {
	Name   string
	Type   string // empty if any will do
	Create bool   // if the type is created on demand
	// Operation is the first one that a transaction has listed for the group, or empty.
	Operation string
}

// addressOf returns the address of the group of a step, which is the first one of a transaction in that group.
func addressOf(first *typedef.Step, create bool) Address {
	to := Address{Name: first.Group, Type: first.Type, Create: create}
	if create && first.Role == typedef.Listed {
		to.Operation = typedef.Operation(first.Body)
	}
	return to
}

// Creates reports whether a request should create its group, if that is created on demand. d may be nil.
func (a Address) Creates(d typedef.Definition) bool {
	return a.Create && d != nil && d.MayCreate(a.Operation)
}

// A Poster sends requests to groups.
type Poster interface {
	// Post sends requests together, and returns the result of each. It retries until ctx ends.
	Post(ctx context.Context, to Address, requests ...protocol.Request) []group.Result[protocol.Answer]
	// WithTimeout limits a context by the clock of the node.
	WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc)
}

const (
	// Timeout limits each request of an errand.
	Timeout = 10 * time.Second
	// PrepareTimeout is how long a participant may take before its transaction is aborted. A caller with the default timeout of 10 s must hear of that.
	PrepareTimeout = 7 * time.Second
)

func post(ctx context.Context, p Poster, to Address, r protocol.Request) (protocol.Answer, error) {
	ctx, cancel := p.WithTimeout(ctx, Timeout)
	defer cancel()
	result := p.Post(ctx, to, r)[0]
	return result.Value, result.Err
}

// unlessGone returns nil if the error says that there is no such group. Then there is nothing to tell it. An unknown outcome does not say so: the group that
// got the request may have been recovered, and its successor has the ledger.
func unlessGone(err error) error {
	if errors.Is(err, group.ErrNoGroup) && group.OutcomeOf(err) != group.Unknown {
		return nil
	}
	return err
}

// Delivery says how far Deliver has come.
type Delivery struct {
	Number  uint64 // of the last message that needs no more delivery, 0 if there is none
	Horizon uint64 // if it is not 0, the stream needs a higher stamp
	Err     error  // why the next message was not delivered
}

// Deliver sends the first messages of a stream, all of whose earlier ones are delivered.
func Deliver(ctx context.Context, p Poster, from Address, pair messages.Pair, messages []messages.Message) (d Delivery) {
	first := &messages[0]
	var requests []protocol.Request
	for i, m := range messages {
		if m.Type != first.Type || m.IsReply != first.IsReply {
			break
		}
		r := protocol.Deliver{
			Stream: pair.ID, Stamp: pair.Stamp, Number: m.Number, IsReply: m.IsReply, Asker: m.Asker,
			Sender: from.Name, Command: m.Command,
		}
		if i > 0 {
			r.Previous = messages[i-1].Number
		}
		if m.Reply != "" {
			r.SenderType, r.ReplyTo = from.Type, m.Reply
		}
		requests = append(requests, r.Request())
	}
	ctx, cancel := p.WithTimeout(ctx, Timeout)
	defer cancel()
	for i, result := range p.Post(ctx, Address{Name: pair.To, Type: first.Type, Create: !first.IsReply}, requests...) {
		if result.Err != nil && !(first.IsReply && unlessGone(result.Err) == nil) {
			d.Err = result.Err
			break
		}
		if result.Value.Status == protocol.StatusStale {
			d.Horizon = result.Value.Number
		}
		if result.Value.Status != protocol.StatusDone {
			break
		}
		d.Number = messages[i].Number
	}
	return d
}

// Chores returns what the sender must do after a delivery.
func (d Delivery) Chores(pair messages.Pair) (chores []protocol.Request) {
	if d.Horizon >= pair.Stamp {
		chores = append(chores, protocol.Restamp{Stream: pair.ID, Receiver: pair.To, Horizon: d.Horizon}.Request())
	}
	if d.Number != 0 {
		chores = append(chores, protocol.Acknowledge{Stream: pair.ID, Receiver: pair.To, Delivered: d.Number}.Request())
	}
	return chores
}

// Close tells a receiver that streams are over.
func Close(ctx context.Context, p Poster, to string, streams []messages.Closing) error {
	chores := make([]protocol.Request, len(streams))
	for i, s := range streams {
		chores[i] = protocol.CloseStream{Stream: s.ID, Stamp: s.Stamp}.Request()
	}
	return unlessGone(Settle(ctx, p, to, chores))
}

// Settle has a group do chores.
func Settle(ctx context.Context, p Poster, name string, chores []protocol.Request) error {
	_, err := post(ctx, p, Address{Name: name}, protocol.Chores(chores))
	return err
}

// Cancel removes one message to a receiver, or all for number 0. It returns how many there were.
func Cancel(ctx context.Context, p Poster, from, to string, number uint64) (int, error) {
	result := p.Post(ctx, Address{Name: from}, protocol.CancelMessages{Receiver: to, Number: number}.Request())[0]
	return int(result.Value.Number), result.Err
}

// Coordinate prepares the participants of the transaction that holds its coordinator, and has that decide. With the same request it
// forgets the decisions that are known to all their participants.
func Coordinate(ctx context.Context, p Poster, each Each, coordinator string, l transaction.Lock, known []protocol.ID) error {
	all, err := typedef.StepsFormat.Decode(l.Steps)
	if err != nil {
		return err
	}
	c := coordination{poster: p, each: each, name: coordinator, lock: l, steps: all}
	names := all.Groups()
	for _, name := range names[1:] {
		steps, positions := all.For(name, names)
		c.parts = append(c.parts, &part{name: name, steps: steps, positions: positions})
	}
	var facts part
	for i := range all {
		if all[i].Role == typedef.Absent {
			facts.steps, facts.positions = append(facts.steps, all[i]), append(facts.positions, i)
		}
	}
	if len(facts.steps) > 0 {
		c.parts = append(c.parts, &facts)
	}
	if undecided, err := c.prepareAll(ctx); !undecided {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	d := transaction.Decision{Attempt: c.lock.Attempt, Outcome: c.outcome(all), Forget: known}
	for _, part := range c.parts {
		if part.token != 0 {
			d.Participants = append(d.Participants, transaction.Participant{Name: part.name, Token: part.token})
		}
	}
	for i := range d.Participants {
		if d.Outcome.Failed {
			d.Participants[i].Token = 0
		}
	}
	_, err = post(ctx, p, Address{Name: coordinator}, d.Request(l.ID))
	return err
}

// Resolve tells a participant the decision.
func Resolve(ctx context.Context, p Poster, id protocol.ID, to transaction.Participant) error {
	_, err := post(ctx, p, Address{Name: to.Name}, to.Resolve(id))
	return unlessGone(err)
}

// ErrUndecided is returned by Inquire while the coordinator prepares other participants.
var ErrUndecided = errors.New("the coordinator waits for another group")

// Inquire asks for the decision about a participant's lock, and releases that. If the coordinator was removed, the transaction is aborted.
func Inquire(ctx context.Context, p Poster, participant string, l transaction.Lock) error {
	if l.ID.IsHold() { // its time is over
		_, err := post(ctx, p, Address{Name: participant}, protocol.Resolve{Transaction: l.ID, HoldExpired: true}.Request())
		return unlessGone(err)
	}
	inquiry := protocol.Inquire{Transaction: l.ID, Participant: participant}
	a, err := post(ctx, p, Address{Name: l.Coordinator}, inquiry.Request())
	if err = unlessGone(err); err != nil {
		return err
	}
	if a.Status == protocol.StatusPending {
		if conflict := string(a.Body); l.Attempt == protocol.Parallel && conflict != "" && participant > conflict {
			return release(ctx, p, l.ID, participant) // its release was lost, or has overtaken the prepare
		}
		return ErrUndecided
	}
	return Resolve(ctx, p, l.ID, transaction.Participant{Name: participant, Token: a.Number, Outcome: a.Body})
}
