package engine

import (
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/records"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/replica/engine/routes"
)

// A group also sleeps while some of its nodes are gone, and liveness.Behind remembers them. When one is back, package
// catchup sends it what it lacks. This file gives that package the members and records.

// catchUpHost is the loader as a catchup.Host.
type catchUpHost loader

func (h *catchUpHost) Go(f func())   { h.loadWorkers.Push(f) }
func (h *catchUpHost) HasNext() bool { return h.health.behind.HasNext() }

func (h *catchUpHost) Crowded() bool { return h.memory.Crowded() }

func (h *catchUpHost) Next(n int) []ident.GroupID {
	return h.health.behind.Next(n, h.health.gone, h.needsReturnedNode)
}

// needsReturnedNode reports whether a group has a majority only with every node that is up.
func (h *catchUpHost) needsReturnedNode(g ident.GroupID) bool {
	var voters []consensus.Member
	if m, u := h.find(g); u != nil {
		voters = u.AppendVoters(make([]consensus.Member, 0, 9))
	} else if m != nil && m.published().Config != nil {
		voters = m.published().Config.Voters
	}
	t := h.health.peers.Tally(voters)
	return 2*(t.Up-1) <= t.All
}

func (h *catchUpHost) Send(to ident.NodeID, g ident.GroupID, msg consensus.Message) {
	encode := func(dst []byte) []byte { return routes.AppendMessage(dst, g, &msg) }
	_ = h.config.Transport.Send(to, encode) // the group then times out, and is woken
}

func (h *catchUpHost) Begin(g ident.GroupID) {
	h.loopOf(g).call(func() { // it fails only when the host closes
		behind := h.health.behind.Of(g)
		i := slices.IndexFunc(behind, func(node uint64) bool { return !h.health.gone(node) })
		if i < 0 || !h.directory.catchesUp(g) {
			h.catchUp.Skip(g)
			return
		}
		if u, note, ok := h.plan(g, behind[i]); ok {
			h.catchUp.Push(g, u, note)
		} else {
			h.catchUp.Wake(g, behind[i])
		}
	})
}

// catchesUp reports whether it is up to this node to bring a sleeping group's members up to date. That is left to the
// leader if there is one. Without a quorum a group sleeps on. That can only change with a node, and then all groups
// are looked at again.
func (h *Directory) catchesUp(g ident.GroupID) bool {
	info, here := h.Info(g)
	return here && info.Failed == nil && (info.Role == consensus.Leader || info.Leader == 0) && h.MayElect(g)
}

// plan returns the CatchUp of an idle object's leader for a node, and its encoded outlook. It runs on the event loop.
func (h *catchUpHost) plan(g ident.GroupID, node uint64) (c consensus.CatchUp, note []byte, ok bool) {
	m, u := h.find(g)
	switch {
	case !h.health.mayBeHeard() || h.config.Retired.Has(g):
	case u != nil:
		note = h.health.behind.Note(g)
		c, ok = u.CatchUp(ident.NodeID(node))
		return c, note, ok && note != nil
	case m != nil && m.running() && m.fenced == 0 && m.outlook().Kind == records.Idle:
		c, ok = m.core.CatchUp(node)
		return c, m.outlook().AppendTo(nil), ok
	}
	return c, nil, false
}

func (h *catchUpHost) State(g ident.GroupID, c *consensus.CatchUp, note []byte) (consensus.Message, bool) {
	_, u := h.find(g)
	if u == nil || h.host.Snapshots.streams.CountsAll() { // only streams keep to an operator's limit
		return consensus.Message{}, false
	}
	return h.records.StateMessage(g, u, c, note)
}

func (h *catchUpHost) Wake(g ident.GroupID) {
	if !h.directory.catchesUp(g) {
		return
	}
	refuse := func(error) {
		if info, here := h.directory.Info(g); here && info.Failed == nil {
			h.health.behind.Retry(g) // a leader that forgot them would believe that they have its whole log
		} else {
			h.health.behind.Set(g, nil, h.health.gone) // it is left to the next leader
		}
	}
	(*loader)(h).load(g, false, 0, func(err error) {
		if err != nil {
			refuse(err)
			return
		}
		(*loader)(h).onLoop(g, refuse, func(m *member) {
			m.core.Wake()
			m.core.AskForLeader()
		})
	})
}

func (h *catchUpHost) CaughtUp(g ident.GroupID, c consensus.CatchUp) {
	h.caughtUp.Add(1)
	l := h.loopOf(g)
	l.call(func() {
		var voters []consensus.Member
		if m, u := h.find(g); u != nil && l.recordCaughtUp(g, u, &c) {
			voters = u.AppendVoters(make([]consensus.Member, 0, 9))
		} else if m != nil && m.running() && m.core.CaughtUp(&c) {
			h.health.behind.Set(g, m.core.Behind(), h.health.gone)
			l.writeCommit(m)
			voters = m.core.Configuration().Voters
		}
		if left := h.health.behind.Of(g); left != nil {
			if slices.Contains(left, c.Follower.Node) { // the member has changed meanwhile, if only by a snapshot
				h.health.behind.Retry(g)
			}
			return
		}
		for _, v := range voters {
			if v.ID != c.Leader && v != c.Follower {
				h.Send(ident.NodeID(v.Node), g, c.Notice(v.ID))
			}
		}
	})
}

// recordCaughtUp is consensus.Core.CaughtUp for a record. Once nobody is behind, it logs the mark that lets the next
// start leave the member on disk.
func (l *eventLoop) recordCaughtUp(g ident.GroupID, u *residency.Unloaded, c *consensus.CatchUp) bool {
	h := l.host
	now, ok := u.CatchUp(ident.NodeID(c.Follower.Node))
	if !ok || !now.Same(c) {
		return false
	}
	note := h.Health.behind.Note(g)
	others := c.StillBehind(h.Health.behind.Of(g))
	h.Health.behind.Set(g, others, h.Health.gone)
	if others != nil {
		h.Health.behind.SetNote(g, note)
	} else if note != nil {
		l.records.Mark(g, u, c, records.ReadOutlook(note))
	}
	return true
}

// CatchesUpOthers reports whether this node has a backlog of entries that a returned node has missed.
func (h *Lifecycle) CatchesUpOthers() bool { return h.loader.catchUp.HasBacklog() }

// leadsWithoutSome reports whether the member is a sleeping leader whose log a node will need when it is back.
func (m *member) leadsWithoutSome() bool {
	return m.role == consensus.Leader && len(m.core.Behind()) > 0
}

// recallsBehind reports whether the next start must load a sleeping member, so that its group looks for members that lack entries. If the
// group has a leader, only the leader must.
func (m *member) recallsBehind() bool {
	info := m.published()
	return (info.Role == consensus.Leader || info.Leader == 0) && m.host.Health.behind.Of(m.spec.Group) != nil
}

// SleepingBehind returns, for each node that is back, at most limit groups that fell asleep without it, and that this
// node has yet to catch up. It does not depend on the number of groups unless there is such a node.
func (h *Directory) SleepingBehind(limit int) map[ident.NodeID][]ident.GroupID {
	out := make(map[ident.NodeID][]ident.GroupID)
	for node, groups := range h.health.behind.Returned(h.health.gone) {
		id := ident.NodeID(node)
		for _, g := range groups {
			if len(out[id]) == limit {
				break
			}
			if h.catchesUp(g) {
				out[id] = append(out[id], g)
			}
		}
	}
	return out
}
