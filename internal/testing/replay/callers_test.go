package replay

import (
	"encoding/binary"
	"strconv"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/data/edit"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/keys"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
)

type clientSession struct {
	id, count uint64
	owner     uint32
	implicit  bool
}

// inSession mostly gives an item the next sequence number of a session. Two callers can draw the same implicit session.
func (g *replicaSet) inSession(it protocol.Item) protocol.Item {
	if len(g.sessions) == 0 {
		g.sessions = append(g.sessions, &clientSession{id: session.FirstSession(g.leader.Group)})
	}
	if g.oneIn(6) {
		id := session.ImplicitSession(uint64(1+g.below(16)), g.leader.Group)
		g.sessions = append(g.sessions, &clientSession{id: id, owner: uint32(g.below(3)), implicit: true})
	}
	if g.oneIn(4) {
		return it
	}
	s := pick(g.world, g.sessions[max(0, len(g.sessions)-3):]...)
	if s.count++; s.implicit {
		s.count = max(s.count, session.CountAt(g.now))
	}
	it.Slots = 1 + g.below(4)
	it.Session, it.Owner, it.Sequence = s.id, s.owner, s.count<<session.SlotBits|uint64(g.below(it.Slots))
	return it
}

// request proposes a request with the terms that a leader would add. done may be nil.
func (g *replicaSet) request(r protocol.Request, done func(protocol.Answer, error)) {
	terms := protocol.TermsOf(g.leader.Build.Definition(), g.cut, g.leader.Created)
	if g.inFleet && g.version >= lingerVersion && !g.oneIn(4) { // the catalog decides about waking
		terms.OnDemand = false
	}
	r.Cut = g.cut
	encoded := r.Encode()
	it := protocol.Item{Kind: protocol.ItemRequest, Body: terms.Item(encoded)}
	if !protocol.NeedsNoSession(encoded) && g.oneIn(2) {
		it = g.inSession(it)
	}
	g.propose(it, func(result []byte, err error) {
		var a protocol.Answer
		if err == nil && done != nil {
			a, err = protocol.DecodeAnswer(result)
		}
		if done != nil {
			done(a, err)
		}
	})
}

func (w *world) newCommand() []byte {
	var s script
	for range pick(w, 1, 1, 2, 3) {
		a := action{Verb: pick(w, w.verbs...), Then: pick(w, w.verbs...), N: w.below(9), Size: pick(w, 0, 3, 3, 40, 200), To: w.anyGroup().name}
		if a.Verb == end && !w.oneIn(3) {
			a.Verb = add
		}
		if w.oneIn(40) {
			a.Size = 3000 // too much for a state
		}
		s.Actions = append(s.Actions, a)
	}
	if w.large && w.oneIn(12) {
		s.Actions = append(s.Actions, w.largeAction())
	}
	return encode(client.run, s)
}

func (w *world) largeAction() action {
	then, to := w.below(verbs), w.anyGroup().name
	return pick(w,
		action{Verb: putRows, N: 1100, Then: then}, action{Verb: putRows, N: 1100, Then: then},
		action{Verb: putRows, N: 5, Size: 300_000, Then: then}, action{Verb: putRows, N: pick(w, 5, 7), Size: pick(w, 880_000, 898_750), Then: then},
		action{Verb: scheduleMany, N: 2100}, action{Verb: fail, Size: 70_000},
		action{Verb: largeResult, Size: pick(w, 600_000, 1100_000, 1100_000, 7400_000)},
		action{Verb: appendItems, N: 5, Size: 900_000}, action{Verb: flood, N: w.below(2), To: to},
		action{Verb: ask, Then: largeResult, Size: 300_000, To: to},
	)
}

func (w *world) newKey() string {
	return pick(w, "", "", "key", typedef.BriefKey+"brief") + pick(w, "", strconv.Itoa(w.below(8)))
}

func (g *replicaSet) call() {
	for range pick(g.world, 1, 1, 2, 4) {
		g.callWith(g.newCommand())
	}
}

func (g *replicaSet) callWith(command []byte) {
	if g.version < objectsVersion || g.oneIn(2) {
		g.propose(g.inSession(protocol.Item{Body: command}), nil)
		return
	}
	r, _ := protocol.CommandRequest(command, &calloption.Options{Key: g.newKey(), Token: pick(g.world, "", "ann")})
	g.logf("  has the key: %t", keys.HasKey(&g.leader.Ledger, &r, g.now))
	g.request(r, nil)
}

func (g *replicaSet) edit() {
	c := edit.Command{
		Source: "rows", Columns: []relation.Column{{Name: "id", Field: "ID", Type: relation.Integer}}, Rows: 1, Batch: uint64(g.below(3)),
		Mode: pick(g.world, relation.Replace, relation.Insert, relation.Delete), Cells: relation.IntegerOf(int64(g.below(3))).Append(nil),
	}
	if g.oneIn(3) {
		c.Source, c.Columns[0].Field, c.Mode = "", "Count", relation.Replace
	}
	command, _ := c.Encode()
	key := pick(g.world, "", "import", "import", "other")
	r, _ := protocol.CommandRequest(command, &calloption.Options{Key: key, Token: "operator", Edit: true})
	g.logf("  has the key: %t, last batch %d", keys.HasKey(&g.leader.Ledger, &r, g.now), keys.LastEdit(&g.leader.Ledger, key))
	if g.leader.IsObject() || g.version > lingerVersion { // an older state machine would stop
		g.request(r, nil)
	}
}

// repeat proposes a copy of an earlier item, mostly of a recent one.
func (g *replicaSet) repeat() {
	if p := pick(g.world, g.sent[max(0, len(g.sent)-pick(g.world, 2, 8, 1000)):]...); p.to != "" {
		g.named(p.to).propose(p.item, nil)
	}
}

func numberItem(kind protocol.ItemKind, n uint64) protocol.Item {
	return protocol.Item{Kind: kind, Body: binary.LittleEndian.AppendUint64(nil, n)}
}

// control proposes an item that the engine or the catalog sends.
func (g *replicaSet) control() {
	switch g.below(7) {
	case 0:
		g.propose(numberItem(protocol.ItemSeal, uint64(1+g.below(3))), nil)
	case 1:
		g.propose(numberItem(pick(g.world, protocol.ItemUnseal, protocol.ItemChecksum), uint64(g.below(4))), nil)
	case 2:
		c := group.Config{SessionTTL: pick(g.world, time.Minute, time.Hour, time.Second), MaxSessions: pick(g.world, 2, 12)}
		g.propose(protocol.Item{Kind: protocol.ItemConfigure, Body: rsm.EncodeConfig(c)}, nil)
	case 3:
		fields := typedef.Of(client.Type).Fields()
		g.propose(protocol.BuildItem(min(g.leader.Build.KnownBehavior(), g.follower.Build.KnownBehavior()), fields[:g.below(len(fields)+1)]), nil)
	case 4:
		g.propose(protocol.Item{Kind: protocol.ItemTime}, nil)
	default:
		g.propose(protocol.Item{Kind: protocol.ItemRegister}, func(id []byte, err error) {
			if err == nil {
				g.sessions = append(g.sessions, &clientSession{id: binary.LittleEndian.Uint64(id)})
			}
		})
	}
}

// changeLease turns the group's leader lease on or off.
func (g *replicaSet) changeLease() {
	c := config
	c.LeaseDrift = pick(g.world, 0, 50*time.Millisecond)
	g.propose(protocol.Item{Kind: protocol.ItemConfigure, Body: rsm.EncodeConfig(c)}, nil)
}

// end tries to end the group in one of the three ways.
func (g *replicaSet) end() {
	if g.large && g.oneIn(6) { // its burial takes several entries, and so does a rewind that revives it
		g.callWith(encode(client.run, script{[]action{{Verb: putRows, N: 2100, Then: g.below(verbs)}}}))
		g.lead()
	}
	switch g.below(4) {
	case 0:
		g.callWith(encode(client.run, script{[]action{{Verb: end}}}))
	case 1:
		if g.leader.IsObject() || g.leader.Pristine() && g.build.object {
			g.callWith([]byte(typedef.Discard))
		}
	default:
		unused := proposal{item: numberItem(protocol.ItemEndUnused, g.leader.Index-pick[uint64](g.world, 0, 0, 0, 1))}
		g.queue = append([]proposal{unused}, g.queue...)
		g.lead()
	}
}

func (g *replicaSet) wake() {
	g.request(protocol.Wake{Life: g.leader.Ledger.Life() + pick[uint64](g.world, 1, 1, 1, 0, 3)}.Request(), nil)
}

// sendMalformed proposes an item that no node would send.
func (g *replicaSet) sendMalformed() {
	switch g.below(6) {
	case 0:
		kind := pick(g.world, protocol.ItemRequest, protocol.ItemChecksum, protocol.ItemHoldTimers, protocol.ItemConfigure)
		g.propose(protocol.Item{Kind: kind, Body: []byte{1, 2, 3}}, nil)
	case 1:
		if g.leader.IsObject() {
			g.callWith([]byte("\x07unknown"))
		}
	default:
		kind := protocol.RequestKind(1 + g.below(int(protocol.RequestHistory)+1))
		if kind > protocol.RequestHistory { // a kind that no release knows
			kind = 200
		}
		r := protocol.Deliver{Number: uint64(g.below(7)), Command: pick(g.world, nil, []byte{1, 2})}.Request()
		r.Kind = kind // which gives the fields another meaning
		g.request(r, nil)
	}
}
