package sim

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/sessionclient"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
)

// client calls one group through the engines of nodes. Like a node's router, it has several
// calls in progress that share a session.
type client struct {
	w       *world
	name    string // of its group
	g       *groupModel
	session *sessionclient.Client
	leader  ident.NodeID // that it knows of

	// An implicit client registers a session only when the group has refused its implicit one.
	implicit bool
	refused  bool
	token    uint64
	count    uint64 // of the last command of its implicit session

	registering bool
	open        int         // calls in progress
	held        []*proposal // of unknown outcome, to be retried later
}

// proposal is a command that a client sends to a group.
type proposal struct {
	*command
	g       *groupModel
	slots   int
	until   int64 // when the client gives up
	attempt int   // the current one; the answers of others are late
	unsure  bool  // an earlier attempt may have been applied
}

func (w *world) newClient(name string, slots int) {
	c := &client{w: w, name: name, token: uint64(1 + len(w.clients))}
	c.implicit = (uint64(w.plan.Seed)+c.token)%2 == 0
	c.turnTo(w.named(name))
	w.clients = append(w.clients, c)
	for range slots {
		c.later()
	}
}

// named returns the group that has a name now.
func (w *world) named(name string) *groupModel {
	for i := len(w.groups) - 1; i >= 0; i-- {
		if g := w.groups[i]; g.name == name && !g.removed {
			return g
		}
	}
	return nil
}

// turnTo switches the client to another group.
func (c *client) turnTo(g *groupModel) {
	c.g, c.session, c.leader, c.held, c.registering = g, new(sessionclient.Client), 0, nil, false
	if c.refused = false; !g.begun && !c.implicit { // like a node of release 2 whose command begins a group
		g.begun = true
		c.session.SetSession(session.FirstSession(g.id))
	}
}

// later schedules the next call.
func (c *client) later() { c.w.after(c.w.pause(), c.next) }

// ended is called after each call.
func (c *client) ended() {
	c.open--
	c.later()
}

func (c *client) next() {
	w := c.w
	if w.healing {
		return
	}
	if w.now < w.idleUntil {
		w.after(time.Duration(w.idleUntil-w.now)+time.Duration(w.about(time.Second)), c.next)
		return
	}
	if g := w.named(c.name); g == nil {
		w.after(100*time.Millisecond, c.next)
		return
	} else if g != c.g {
		c.turnTo(g)
	}
	switch k := w.random.IntN(100); {
	case k < 65:
		c.command()
	case k < 90:
		c.open++
		c.read(&query{g: c.g, floor: c.g.history.floor, began: w.now})
	default:
		c.open++
		c.followerRead(c.g, c.g.history.floor, w.now)
	}
}

func (c *client) command() {
	w := c.w
	if len(c.held) > 0 && w.chance(20) {
		if c.repeat() {
			return
		}
	}
	id, slots, err := c.newID()
	if err != nil {
		w.after(20*time.Millisecond, c.next)
		return
	}
	m := &proposal{command: w.newCommand(c.name, c.g.history, c.ended), g: c.g, slots: slots}
	m.id = id
	c.begin(m)
}

// newID returns the id of a new command, or begins to register a session.
func (c *client) newID() (group.CommandID, int, error) {
	if c.implicit && !c.refused {
		n := c.target() // its clock may be wrong
		if !n.up {
			return group.CommandID{}, 0, sessionclient.ErrNoSession
		}
		c.count = max(c.count+1, session.CountAt(n.host.Clock.Now().UnixNano()))
		c.w.result.Counts["implicit"]++
		return c.session.BeginImplicit(session.ImplicitSession(c.token, c.g.id), c.count)
	}
	if c.session.Session() == 0 {
		c.register()
	}
	return c.session.Begin()
}

func (c *client) begin(m *proposal) {
	c.open++
	m.state = calling
	m.until = c.w.now + int64(time.Second) + c.w.about(8*time.Second)
	c.try(m)
}

// repeat retries a command whose outcome is unknown, with the same id.
func (c *client) repeat() bool {
	i := c.w.random.IntN(len(c.held))
	m := c.held[i]
	c.held = append(c.held[:i], c.held[i+1:]...)
	if !c.session.Resume(m.id) && c.w.chance(50) {
		return false // it stays unknown. Otherwise retry like a client that knows only the id
	}
	c.w.result.Counts["repeat"]++
	c.begin(m)
	return true
}

func (c *client) register() {
	w := c.w
	if c.registering {
		return
	}
	c.registering = true
	s, g := c.session, c.g
	over := false
	end := func() {
		if !over && c.session == s {
			c.registering = false
		}
		over = true
	}
	w.after(time.Second, end)
	c.call(g, c.target(), func(n *node, answer func(func())) {
		n.host.Calls.Register(g.id, func(session uint64, err error) {
			answer(func() {
				c.learn(err)
				if err == nil && !over && c.session == s && s.Session() == 0 {
					s.SetSession(session)
				}
				end()
			})
		})
	})
}

// target chooses the node to call.
func (c *client) target() *node {
	w := c.w
	if w.chance(25) && !w.healing {
		// Any node that believes it is the leader, even if it no longer is.
		if all := w.leaders(c.g); len(all) > 0 {
			return all[w.random.IntN(len(all))]
		}
	}
	if n := w.byID[c.leader]; n != nil && !w.chance(5) {
		return n
	}
	replicas := c.g.replicas
	if w.healing { // like a router that follows the catalog. Each guess of a lost node costs seconds
		replicas = slices.DeleteFunc(slices.Clone(replicas), func(s *replica) bool { return s.node.gone })
	}
	if len(replicas) > 0 && !w.chance(5) {
		return replicas[w.random.IntN(len(replicas))].node
	}
	return w.nodes[w.random.IntN(len(w.nodes))]
}

// call does something on a node. The call or its answer may be lost. twice reports that it
// is done again later, whatever the first outcome.
func (c *client) call(g *groupModel, n *node, do func(n *node, answer func(func()))) (twice bool) {
	w := c.w
	if w.net.loss > 0 && w.chance(w.net.loss) {
		return false
	}
	at := w.now + w.about(w.plan.latency)
	e := event{kind: eventDo, node: n, do: func() {
		boot, answered := n.boot, false
		n.owed++
		do(n, func(f func()) {
			if n.boot == boot {
				n.owed--
				if answered {
					w.violate(Once, "node %d: a call of group %d is answered twice", n.id, g.id)
				}
				// answered handles the answer to an attempt.
				answered = true
			}
			if n.boot != boot || !n.up || n.disk.dying || w.net.loss > 0 && w.chance(w.net.loss) {
				return
			}
			w.after(time.Duration(w.about(w.plan.latency)), f)
		})
		n.busy()
	}}
	w.queue.push(at, e)
	if w.has(Duplicate) && w.chance(10) {
		// This is like an attempt that timed out and arrives after the next one.
		w.queue.push(at+w.about(300*time.Millisecond), e)
		return true
	}
	return false
}

// learn takes the leader from an error.
func (c *client) learn(err error) {
	if err == nil {
		return
	}
	c.leader = 0
	var to *engine.NotLeaderError
	if errors.As(err, &to) {
		c.leader = to.Leader
	}
}

// try sends a command, for the first time or again.
func (c *client) try(m *proposal) {
	w := c.w
	m.attempt++
	attempt, n := m.attempt, c.target()
	if c.call(m.g, n, func(n *node, answer func(func())) {
		n.host.Calls.Propose(m.g.id, engine.Proposal{ID: m.id, Slots: m.slots, Body: m.body}, func(b []byte, err error) {
			answer(func() { c.answered(m, attempt, b, err) })
		})
	}) {
		m.unsure = true
	}
	// patience returns how long a client waits for one answer.
	patience := w.patience()
	if w.healing {
		// Retries alone can keep a member busy that applies a few commands a second.
		patience += min(time.Duration(m.attempt)*50*time.Millisecond, 5*time.Second)
	}
	w.after(patience, func() {
		if m.state == calling && m.attempt == attempt {
			m.unsure = true // it may have been applied
			c.leader = 0
			c.again(m, 0)
		}
	})
}

// patience is how long a client waits for one answer.
func (w *world) patience() time.Duration {
	return 300*time.Millisecond + min(time.Duration(w.about(2*w.plan.config.ElectionTimeout)), 4*time.Second)
}

// again retries, or gives up.
func (c *client) again(m *proposal, pause time.Duration) {
	w := c.w
	if w.now >= m.until && !w.healing || m.g.removed {
		c.give(m)
		return
	}
	m.attempt++ // answers to the last attempt are late
	if pause == 0 {
		c.try(m)
		return
	}
	attempt := m.attempt
	w.after(pause, func() {
		if m.state == calling && m.attempt == attempt {
			c.try(m)
		}
	})
}

// give ends a call without an answer.
func (c *client) give(m *proposal) {
	if m.unsure {
		c.w.endCommand(m.command, unknown)
		if c.session.Session() == m.id.Session {
			c.session.Retain(m.id)
			if len(c.held) < 16 {
				c.held = append(c.held, m)
			}
		}
		return
	}
	c.session.Done(m.id)
	c.w.endCommand(m.command, refused)
}

// answered takes the answer to an attempt.
func (c *client) answered(m *proposal, attempt int, b []byte, err error) {
	if m.state != calling {
		return
	}
	if err == nil {
		b, err = protocol.DecodeResult(b)
	}
	if b, err = c.w.answerOf(m.command, b, err); err == nil {
		c.session.Done(m.id)
		c.w.acknowledge(m.command, b)
		c.sendReceipt(m)
		return
	}
	m.err = err
	if m.attempt != attempt {
		if group.OutcomeOf(err) == group.Unknown {
			m.unsure = true
		}
		return
	}
	switch {
	case errors.Is(err, protocol.ErrRemoved):
		// The group has ended itself, and would have answered a command that it had applied.
		c.session.Done(m.id)
		c.w.endCommand(m.command, refused)
		return
	case errors.Is(err, group.ErrSessionExpired):
		c.w.result.Counts["expired"]++
		if m.id.Session == c.session.Session() {
			c.refused = session.IsImplicit(m.id)
		}
		c.session.Reset(m.id.Session)
		outcome := refused
		if m.unsure {
			outcome = unknown
		}
		c.w.endCommand(m.command, outcome)
		return
	case group.OutcomeOf(err) == group.Unknown:
		m.unsure = true
	}
	c.learn(err)
	pause := time.Duration(0)
	if c.leader == 0 {
		pause = 20*time.Millisecond + time.Duration(c.w.about(50*time.Millisecond))
	}
	c.again(m, max(pause, time.Millisecond))
}

// sendReceipt tells a node that the answer has arrived, whatever its size. One seed in four does that.
func (c *client) sendReceipt(m *proposal) {
	if c.w.plan.Seed%4 != 3 {
		return
	}
	c.w.result.Counts["receipts"]++
	c.call(m.g, c.target(), func(n *node, answer func(func())) {
		n.host.Calls.Received(m.g.id, []group.CommandID{m.id}, func() {})
		answer(func() {})
	})
}

// query is one linearizable read with all its attempts.
type query struct {
	g       *groupModel
	floor   uint64
	began   int64
	attempt int
	done    bool
}

func (c *client) read(q *query) {
	w := c.w
	q.attempt++
	attempt := q.attempt
	again := func(pause time.Duration) {
		w.after(pause, func() {
			switch {
			case q.done || q.attempt != attempt:
			case w.now >= q.began+int64(20*time.Second) && !w.healing || q.g.removed:
				q.done = true
				c.ended()
			default:
				c.read(q)
			}
		})
	}
	w.after(w.patience(), func() {
		if !q.done && q.attempt == attempt {
			c.leader = 0 // it may be gone
			again(0)
		}
	})
	c.call(q.g, c.target(), func(n *node, answer func(func())) {
		committed, core := q.g.committed, n.host.Core(q.g.id)
		quiet, atOnce := core != nil && core.Quiet(), true
		defer func() { atOnce = false }()
		look := typedef.ReadQuery(w.lookQuery())
		n.host.Calls.GrantFor(q.g.id, look, func(grant engine.ReadGrant, err error) {
			if grant.LeaseUntil != 0 && grant.Index < committed {
				w.violate(Fresh, "group %d: node %d grants a query at %d under a lease, and %d was committed before", q.g.id, n.id, grant.Index, committed)
			}
			if grant.LeaseUntil != 0 && atOnce {
				w.result.Counts["lease reads without the event loop"]++
			}
			if grant.LeaseUntil != 0 && quiet {
				w.result.Counts["lease reads at a quiet leader"]++
			}
			if err != nil {
				answer(func() {
					c.learn(err)
					again(20 * time.Millisecond)
				})
				return
			}
			// The process may pause between the grant and the query.
			pause := 100 * time.Microsecond
			if w.random.IntN(40) == 0 {
				pause = 6 * time.Second // so long that its member may be replaced
			}
			w.at(w.now+w.random.Int64N(int64(pause)), n, func() {
				n.process.Go(func() {
					b, err := n.queryGranted(q.g.id, &grant, look)
					holds := err == nil && n.host.Calls.Holds(context.Background(), grant)
					w.at(w.now+w.about(50*time.Microsecond), n, func() {
						if !holds {
							answer(func() { again(time.Millisecond) })
							return
						}
						if grant.LeaseUntil != 0 {
							w.result.Counts["lease reads"]++
						}
						if grant.Record != nil {
							w.result.Counts["reads of records"]++
						}
						answer(func() {
							if !q.done {
								q.done = true
								w.checkRead(b, c.name, q.began, q.g.history, q.floor, true)
								c.ended()
							}
						})
					})
				})
			})
		})
	})
}

// queryGranted answers from the record that has given a grant, or else from whichever member the node has by now.
func (n *node) queryGranted(g ident.GroupID, grant *engine.ReadGrant, q typedef.Query) ([]byte, error) {
	if grant.Record == nil {
		return n.host.Calls.QueryLocal(context.Background(), g, q)
	}
	b, _, err := n.host.Calls.QueryGranted(context.Background(), grant, q)
	return b, err
}

// followerRead asks the leader for a read index and reads on another member.
func (c *client) followerRead(g *groupModel, floor uint64, began int64) {
	w := c.w
	over := false
	end := func() {
		if !over {
			over = true
			c.ended()
		}
	}
	w.after(2*time.Second, end)
	c.call(g, c.target(), func(n *node, answer func(func())) {
		if info, ok := n.host.Directory.Info(g.id); !ok || info.Role != consensus.Leader {
			answer(end)
			return
		}
		n.process.Go(func() {
			index, err := n.host.Calls.ReadIndex(noContext, g.id)
			answer(func() {
				if err != nil || over {
					end()
					return
				}
				c.leader = 0
				c.call(g, c.target(), func(n *node, answer func(func())) {
					n.process.Go(func() {
						b, err := n.host.Calls.QueryAt(noContext, g.id, index, typedef.ReadQuery(w.lookQuery()))
						if err != nil {
							answer(end)
							return
						}
						answer(func() {
							if !over {
								w.result.Counts["follower reads"]++
								w.checkRead(b, g.name, began, g.history, floor, true)
							}
							end()
						})
					})
				})
			})
		})
	})
}
