package replay

import (
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/messages"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
	"github.com/raftfleet/raftfleet/internal/state/rsm/upkeep"
)

// runCourier sends what the group owes to others. Like a new leader, it knows nothing of the requests that are in flight.
func (g *replicaSet) runCourier() {
	s := g.leader
	for pair := range messages.Pairs(&s.Ledger) {
		g.deliver(pair)
	}
	for c := range messages.Closings(&s.Ledger) {
		g.named(c.To).chore(protocol.CloseStream{Stream: c.ID, Stamp: c.Stamp}.Request(), func(protocol.Answer, error) {
			g.chore(protocol.StreamClosed{Stream: c.ID}.Request(), nil)
		})
	}
	if l, locked := transaction.LockOf(&s.Ledger, s.Ledger.Holder()); locked && l.Coordinator == "" {
		g.coordinate(l)
	} else if locked && l.ID.IsHold() { // it expires, or its function releases it
		g.request(protocol.Resolve{Transaction: l.ID, HoldExpired: g.oneIn(2)}.Request(), nil)
	} else if locked && g.oneIn(2) {
		g.inquire(l)
	}
	for id := range transaction.Decisions(&s.Ledger) {
		g.announce(id)
	}
	if life := s.Unreported(); life != 0 && g.oneIn(3) {
		g.chore(protocol.LifeReported{Group: s.Group, Life: life}.Request(), nil)
	}
	if s.Sealed != 0 && !g.hasEndedForGood() && g.oneIn(2) {
		g.propose(numberItem(protocol.ItemUnseal, s.Sealed), nil)
	}
	if s.Ledger.Frozen() && g.oneIn(2) {
		g.rewind()
	}
	if s.Ledger.Dormant() && g.oneIn(8) {
		g.wake()
	}
}

func (g *replicaSet) chore(r protocol.Request, done func(protocol.Answer, error)) {
	g.request(protocol.Chores([]protocol.Request{r}), done)
}

// deliver sends the first messages of a stream, and loses some.
func (g *replicaSet) deliver(p messages.Pair) {
	previous, left := uint64(0), 1+g.below(3)
	for m := range messages.Messages(&g.leader.Ledger, p.To, 0) {
		r := protocol.Deliver{
			Stream: p.ID, Stamp: p.Stamp, Sender: g.name, SenderType: typeName, Number: m.Number, Previous: previous,
			ReplyTo: m.Reply, IsReply: m.IsReply, Command: m.Command,
		}.Request()
		if previous = m.Number; g.oneIn(8) {
			continue
		}
		g.named(p.To).request(r, func(a protocol.Answer, err error) {
			if a.Status == protocol.StatusStale {
				g.chore(protocol.Restamp{Stream: p.ID, Receiver: p.To, Horizon: a.Number}.Request(), nil)
			} else if err == nil && a.Status == protocol.StatusDone {
				g.chore(protocol.Acknowledge{Stream: p.ID, Receiver: p.To, Delivered: m.Number}.Request(), nil)
			}
		})
		if left--; left == 0 {
			return
		}
	}
}

// runEffect ends a pending effect: it succeeds, gives up, or loses an item.
func (g *replicaSet) runEffect() {
	s := g.leader
	e := pick(g.world, s.Effects.Ordered()...)
	if e == nil {
		return
	}
	g.logf("  effect %s: %s, %s", e.ID(), showError(upkeep.CheckOrder(s.Build.Definition(), e, s.Effects.HasBefore)), showError(s.CheckUnkeyed(e)))
	if g.oneIn(2) {
		g.propose(numberItem(protocol.ItemEffectDone, e.Number), nil)
	}
	if batch, _ := tables.DecodeBatch(e.Arg); len(batch.Items) > 0 && g.oneIn(2) {
		item := pick(g.world, batch.Items...).Position
		item.Number += pick[uint64](g.world, 0, 0, 0, 1, 2)
		g.request(protocol.SkipItem{Consumer: e.Action, Item: group.Position(item)}.Request(), nil)
	} else if g.oneIn(2) {
		g.request(*protocol.GiveUpRequest(e, &typedef.GiveUp{Command: g.newCommand()}), nil)
	}
}

// cancel removes messages or timers, as an operator does.
func (g *replicaSet) cancel() {
	if g.oneIn(2) {
		key := pick(g.world, "0", "1", "2")
		g.request(protocol.CancelTimers{
			Operation: pick(g.world, "run", "novel"), Waiting: g.oneIn(3), Key: []byte(key),
		}.Request(), nil)
		return
	}
	to := pick(g.world, slices.Collect(messages.Pairs(&g.leader.Ledger))...).To
	m := pick(g.world, slices.Collect(messages.Messages(&g.leader.Ledger, to, 0))...)
	g.request(protocol.CancelMessages{Receiver: to, Number: pick(g.world, 0, m.Number)}.Request(), nil)
}

// holdTimers holds the timers that the leader's build cannot run, and releases the others.
func (g *replicaSet) holdTimers() {
	if g.build.edition == secondEdition { // a rollback leaves a timer behind
		g.callWith(encode(client.run, script{[]action{{Verb: setsTimer, N: 3 + g.below(3)}}}))
		g.lead()
		g.deploy()
	}
	g.log(g.version, nil, nil)
	if it := g.leader.HoldTimersItem(); len(it.Body) > 0 {
		g.propose(it, nil)
	}
}
