package engine

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sync"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/bufpool"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/audit"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/replica/engine/routes"
)

const messageHeader = routes.MessageHeader

// messageSender encodes a message into the outgoing buffer of the transport. Each event loop has one, so that sending does
// not allocate.
type messageSender struct {
	group   ident.GroupID
	message *consensus.Message
	encode  func(dst []byte) []byte // appends them; bound once
}

func (l *eventLoop) send(m *member, messages []consensus.Message) {
	for i := range messages {
		msg := &messages[i]
		if l.stalled && routes.KeepsLeadership(msg.Kind) {
			continue
		}
		node := m.routes.NodeOf(m.core, msg.To)
		if node == 0 {
			continue
		}
		l.addOutlook(m, msg)
		l.sender.group, l.sender.message = m.spec.Group, msg
		if err := l.host.config.Transport.Send(node, l.sender.encode); err != nil {
			m.core.Unreachable(msg.To)
		}
	}
	l.sender.message = nil
}

// Obsolete reports whether a message that this node has queued is an append of an earlier term than its member has now. The next
// leader sends those entries itself. A member that leads again drops nothing. Any goroutine may call it.
func (h *Host) Obsolete(b []byte) bool {
	if len(b) <= messageHeader || consensus.MessageKind(b[messageHeader]) != consensus.MsgAppend {
		return false
	}
	m := h.member(ident.GroupID(binary.LittleEndian.Uint64(b)))
	if m == nil {
		return false
	}
	info := m.published()
	if info.Role == consensus.Leader { // the common case needs no decoding
		return false
	}
	msg, err := consensus.DecodeMessage(b[messageHeader:])
	return err == nil && msg.Term < info.Term // info can be older than the message, so the role alone does not tell
}

// sortedMessages has memory for received messages, by event loop.
var sortedMessages = sync.Pool{New: func() any { return new([][]inMessage) }}

// Messages receives consensus messages from another node. It does not block, and may overwrite the list. The bodies are
// in memory, which may be reused as soon as Messages and the users that it adds have released it.
func (h *Host) Messages(from ident.NodeID, boot uint64, bodies [][]byte, memory *bufpool.Buffer) {
	if slices.ContainsFunc(bodies, routes.FromLeader) && h.Health.peers.HeardLeader(from, boot, h.exec.Monotonic()) {
		h.Health.behind.LookAgain()
	}
	sorted := sortedMessages.Get().(*[][]inMessage)
	defer sortedMessages.Put(sorted)
	if len(*sorted) < len(h.loops) {
		*sorted = make([][]inMessage, len(h.loops))
	}
	perLoop := *sorted
	var unloaded [][]byte // messages for members that are unloaded
	bodies = slices.DeleteFunc(bodies, func(b []byte) bool {
		if len(b) < messageHeader {
			return true
		}
		g, body := ident.GroupID(binary.LittleEndian.Uint64(b)), b[messageHeader:]
		return h.loader.records.Polls.Step(from, g, body) || h.loader.catchUp.Step(from, g, body)
	})
	v := h.members.View()
	for _, b := range bodies {
		g := ident.GroupID(binary.LittleEndian.Uint64(b))
		if h.config.Retired.Has(g) {
			continue
		}
		i := h.loopOf(g).index // without a look at the member, which is not in the cache
		if m := asMember(v.Member(g)); m != nil {
			perLoop[i] = append(perLoop[i], inMessage{m, from, boot, b[messageHeader:], memory})
		} else if v.Follows(g) {
			perLoop[i] = append(perLoop[i], inMessage{nil, from, boot, b, memory})
		} else if _, u := v.Find(g); u != nil && needs(u, b[messageHeader:]) { // without u, the member was removed; the sender learns it from the catalog
			unloaded = append(unloaded, b)
		}
	}
	v.Close()
	for i, ms := range perLoop {
		if len(ms) > 0 {
			memory.Add(len(ms))
			h.loops[i].deliver(ms)
			perLoop[i] = emptied(ms)
		}
	}
	for _, b := range unloaded {
		b = bytes.Clone(b)
		g := ident.GroupID(binary.LittleEndian.Uint64(b))
		h.loader.deliver(g, residency.Message{From: from, Boot: boot, Body: b[messageHeader:]})
	}
}

// deliver passes on a message when the member that it is for is loaded.
func (h *loader) deliver(g ident.GroupID, msg residency.Message) {
	h.load(g, false, len(msg.Body), func(error) {
		if m := h.member(g); m != nil {
			m.loop.deliver([]inMessage{{m, msg.From, msg.Boot, msg.Body, nil}})
		}
	})
}

// needs reports whether an unloaded member must be loaded for a message. Checksums are lost: the next ones will tell the same.
func needs(u *residency.Unloaded, body []byte) bool {
	if len(body) > 0 && body[0] == audit.Message {
		return false
	}
	msg, err := consensus.DecodeMessage(body)
	if err != nil || msg.To != consensus.MemberID(u.Common.Member) {
		return false
	}
	return u.Work == residency.WorkUnknown || !u.Rested().Ignores(msg.To, &msg)
}

func appendUint64(dst []byte, v uint64) []byte { return binary.LittleEndian.AppendUint64(dst, v) }

// tellAll sends a message to the members of a list that are on other nodes, from any goroutine.
func (h *shared) tellAll(from *Spec, members []consensus.Member, msg consensus.Message) {
	for _, p := range members {
		if node := ident.NodeID(p.Node); node != h.node {
			msg.From, msg.To = consensus.MemberID(from.Member), p.ID
			_ = h.config.Transport.Send(node, func(b []byte) []byte { return routes.AppendMessage(b, from.Group, &msg) })
		}
	}
}
