package sim

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/storage/rowstore"
)

// network decides which messages arrive, and when.
type network struct {
	cut      map[[2]ident.NodeID]int // how many faults cut each link
	last     map[[2]ident.NodeID]int64
	slow     map[[2]ident.NodeID]time.Duration // extra delay of each link
	loss     int                               // percent
	delay    time.Duration
	mute     [2]*node // heartbeats of the first do not reach the second
	heardAt  int64    // when the second has last got any other message from the first
	silenced *node    // only its heartbeats arrive
	starved  starvation
	msg      consensus.Message
}

// transport is the engine.Transport of a node's process.
type transport struct {
	n    *node
	boot uint64
}

func (t *transport) alive() bool { return t.n.up && t.n.boot == t.boot && !t.n.disk.dying }

// Send implements engine.Transport.
func (t *transport) Send(to ident.NodeID, encode func([]byte) []byte) error {
	w := t.n.w
	if !t.alive() {
		return nil
	}
	w.encoding = encode(w.encoding[:0])
	w.checkMessage(t.n, w.encoding)
	if peer := w.byID[to]; peer != nil && w.net.silenced != t.n && !w.net.starved.drops(w, peer) {
		w.deliver(t.n, peer, eventMessage, w.copyOf(w.encoding))
		if w.has(Huge) && w.chance(1) {
			w.deliver(t.n, peer, eventMessage, w.forged(w.encoding))
		}
	}
	return nil
}

// SendHeartbeat implements engine.Transport.
func (t *transport) SendHeartbeat(to ident.NodeID, payload []byte) {
	if peer := t.n.w.byID[to]; peer != nil && t.alive() && t.n.w.net.mute != [2]*node{t.n, peer} {
		t.n.w.deliver(t.n, peer, eventHeartbeat, payload)
	}
}

// deliver schedules the arrival of a message, unless it is lost.
func (w *world) deliver(from, to *node, kind eventKind, body []byte) {
	e := event{kind: kind, node: to, from: from, as: from.boot, body: body}
	at, ok := w.arrival(from, to)
	if !ok {
		return
	}
	w.queue.push(at, e)
	if w.has(Duplicate) && w.chance(4) {
		w.result.Counts["duplicate"]++
		e.late = true
		again := w.about(w.plan.latency)
		if w.chance(25) {
			again = w.about(10 * time.Second) // it may then be from an older term, or from an earlier process
		}
		at += again
		w.queue.push(at, e)
	}
	if kind == eventHeartbeat {
		w.noteClock(from, at)
	}
}

// arrival returns when a message that is sent now arrives; ok is false if it is lost.
func (w *world) arrival(from, to *node) (at int64, ok bool) {
	link := [2]ident.NodeID{from.id, to.id}
	if w.net.cut[link] > 0 {
		return 0, false
	}
	if w.net.loss > 0 && w.chance(w.net.loss) {
		w.result.Counts["drop"]++
		return 0, false
	}
	at = w.now + w.about(w.plan.latency) + w.about(w.net.delay) + int64(w.net.slow[link])
	if !w.has(Reorder) {
		at = max(at, w.net.last[link]+1)
		w.net.last[link] = at
	}
	return at, true
}

// SendSnapshot implements engine.Transport.
func (t *transport) SendSnapshot(_ context.Context, to ident.NodeID, header []byte, body io.Reader) error {
	w, from := t.n.w, t.n
	b, err := io.ReadAll(body)
	if err != nil {
		return err
	}
	peer := w.byID[to]
	if peer == nil || !t.alive() {
		return errLost
	}
	state := control.IsState(header)
	if !state {
		w.result.Counts["snapshot streams"]++
		w.checkMessage(from, header)
	}
	answered, outcome := false, errLost
	answer := func(at int64, err error) {
		w.at(at, from, func() {
			if !answered {
				answered, outcome = true, err
			}
		})
	}
	if at, ok := w.arrival(from, peer); ok {
		w.at(at+w.about(20*w.plan.latency), peer, func() {
			var r io.Reader = bytes.NewReader(b)
			if w.net.loss > 0 && w.chance(w.net.loss) {
				r = io.MultiReader(bytes.NewReader(b[:w.random.IntN(len(b)+1)]), brokenReader{})
			}
			if w.has(Duplicate) && w.chance(25) {
				w.at(w.now+w.about(3*time.Second), peer, func() {
					peer.process.Go(func() { _ = peer.takeStream(from, header, bytes.NewReader(b)) })
				})
			}
			if w.has(Huge) && !state && w.chance(25) {
				forged := w.forged(header)
				peer.process.Go(func() { _ = peer.host.Snapshots.Snapshot(from.id, forged, bytes.NewReader(b)) })
			}
			peer.process.Go(func() {
				err := peer.takeStream(from, header, r)
				if at, ok := w.arrival(peer, from); ok && !peer.disk.dying {
					answer(at, err)
				}
			})
		})
	}
	answer(w.now+int64(5*time.Second), errLost)
	from.process.Park(func() bool { return answered })
	return outcome
}

// takeStream passes a snapshot to the node, or in a fleet the state of a group.
func (n *node) takeStream(from *node, header []byte, body io.Reader) error {
	if n.w.fleet != nil {
		err := n.w.fleet.machineOf(n).wire.config.Handler.Snapshot(from.id, header, body)
		if errors.Is(err, rowstore.ErrReplaced) {
			n.w.result.Counts["rows deleted while received"]++
		}
		return err
	}
	return n.host.Snapshots.Snapshot(from.id, header, body)
}

var errLost = errors.New("sim: lost on the way")

type brokenReader struct{}

func (brokenReader) Read([]byte) (int, error) { return 0, errLost }

// checkMessage checks that a message claims only what its sender's disk holds.
func (w *world) checkMessage(n *node, b []byte) {
	id := ident.GroupID(binary.LittleEndian.Uint64(b))
	m := &w.net.msg
	if b[8] == 0 { // the engine's own
		w.result.Counts["checksums"]++
		return
	}
	if err := m.Decode(b[8:]); err != nil {
		w.violate(Promised, "node %d sends what cannot be read: %v", n.id, err)
		return
	}
	g := w.groupOf(id)
	if g == nil {
		w.violate(Apart, "node %d speaks for group %d, which never was", n.id, id)
		return
	}
	w.result.Checked++
	w.trace.add(uint64(m.Kind)<<32 ^ m.Index<<8 ^ m.Term)
	from := ident.MemberID(m.From)
	switch m.Kind {
	case consensus.MsgAppend, consensus.MsgHeartbeat, consensus.MsgSleep, consensus.MsgSnapshot:
		g.leads(n, from, m.Term)
		if m.Kind != consensus.MsgSnapshot {
			g.commitTo(m.Commit, n)
		}
	case consensus.MsgAppendReply:
		if !m.Reject && m.Index > 1 { // every member begins with entry 1
			if l := g.logOf(from); l == nil || l.reach() < m.Index {
				w.violate(Promised, "group %d: member %d acknowledges %d, on its disk is %s", g.id, from, m.Index, describe(l))
			} else {
				l.acknowledged = max(l.acknowledged, m.Index)
			}
		}
	case consensus.MsgVoteReply:
		if !m.Reject {
			g.vote(from, m.Term, uint64(m.To))
			if l := g.logOf(from); l == nil || l.state.Term < m.Term || l.state.Term == m.Term && l.state.Vote != uint64(m.To) {
				w.violate(Promised, "group %d: member %d votes for %d in term %d, on its disk is %s", g.id, from, m.To, m.Term, describe(l))
			}
		}
	}
}

func describe(l *memberLog) string {
	if l == nil {
		return "nothing"
	}
	return l.describe()
}
