package release1

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/codec"
)

// machine is a state that takes the snapshots and commands of release 1.
type machine interface {
	restore(state []byte) error
	// apply returns the size of the answer that release 1 kept for the caller. An error means that the state is of no use.
	apply(meta group.Meta, command []byte) (answer int, err error)
}

// replay is the replicated state of a group, while its log is applied.
type replay struct {
	machine machine
	index   uint64
	time    int64 // ns since 1970
	sealed  bool  // a removal has closed the group

	ttl         time.Duration
	maxSessions int
	sessions    map[uint64]*session
	earliest    int64 // no session was last active before this
}

// session has what decides whether a command of one client is applied.
type session struct {
	active  int64
	mark    uint64         // lower sequences are never applied
	answers map[uint64]int // sizes, by the sequence of the applied command
	bytes   int
}

const (
	sessionWindow   = 1 << 14
	maxSessionBytes = 8 << 20
	maxSequence     = 1 << 62
)

// The kinds of items in an entry.
const (
	itemCommand = iota
	itemRegister
	itemConfigure
	itemSeal
)

// run applies all that a replica has to a new machine.
func run(ctx context.Context, r *replica, g *Group, m machine) (*replay, error) {
	p := &replay{machine: m, index: r.from, sessions: make(map[uint64]*session)}
	err := p.configure(g.firstConfig)
	if err == nil && r.snapshot != nil {
		var body []byte
		if body, err = r.snapshot.body(r.dir); err == nil {
			err = p.restore(body)
		}
	} else if err == nil && len(g.initial) > 0 {
		err = m.restore(g.initial)
	}
	if err != nil {
		return nil, fmt.Errorf("the state at index %d: %w", r.from, err)
	}
	for e, err := range r.entries(r.from+1, r.last) {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		if p.index = e.Index; consensus.EntryKind(e.Kind) == consensus.EntryCommand {
			if err := p.batch(g, e.Data); err != nil {
				return nil, fmt.Errorf("entry %d: %w", e.Index, err)
			}
		}
	}
	return p, nil
}

// DecodeConfig reads the configuration of a group. It may be outside of today's limits.
func DecodeConfig(b []byte) (c group.Config, err error) {
	if len(b) == 0 {
		return c, nil
	}
	if err = codec.Check(b); err == nil {
		err = msgpack.Unmarshal(b, &c)
	}
	return c, err
}

func (p *replay) configure(b []byte) error {
	c, err := DecodeConfig(b)
	p.ttl, p.maxSessions = cmp.Or(c.SessionTTL, time.Hour), cmp.Or(c.MaxSessions, 10_000)
	return err
}

// restore reads the body of a snapshot:
//
//	body     = version(1) flags(1) index(8) time(8) config(length 4, bytes) sessions(length 4, bytes) machine
//	sessions = version(1) now count (id idle mark count (step length answer)*)*, in varints
func (p *replay) restore(body []byte) error {
	r := reader{rest: body}
	r.expect(r.fixed(1) == 1)
	p.sealed = r.fixed(1)&1 != 0
	r.expect(r.fixed(8) == p.index)
	p.time = int64(r.fixed(8))
	r.expect(p.configure(r.bytes(r.fixed(4))) == nil)
	table := reader{rest: r.bytes(r.fixed(4))}
	table.expect(!r.failed && table.fixed(1) == 1)
	now := table.varint()
	for n := table.uvarint(); n > 0 && !table.failed; n-- {
		id := table.uvarint()
		s := &session{active: now - int64(table.uvarint()), mark: table.uvarint(), answers: make(map[uint64]int)}
		sequence := s.mark
		for n := table.uvarint(); n > 0 && !table.failed; n-- {
			sequence += table.uvarint()
			s.answers[sequence] = len(table.sized())
			s.bytes += s.answers[sequence]
		}
		p.sessions[id] = s
	}
	if err := table.end("the head of a snapshot"); err != nil {
		return err
	}
	return p.machine.restore(r.rest)
}

// batch applies an entry:
//
//	version(1) time (kind(1) session sequence acknowledged length body)*, in varints
//
// acknowledged is how far below sequence the client's mark is.
func (p *replay) batch(g *Group, entry []byte) error {
	r := reader{rest: entry}
	r.expect(r.fixed(1) == 1)
	p.time = max(p.time, r.varint())
	p.expire()
	meta := group.Meta{Group: g.ID, Index: p.index, Time: time.Unix(0, p.time).UTC()}
	for i := 0; len(r.rest) > 0; i++ {
		kind, id, sequence, behind, body := r.fixed(1), r.uvarint(), r.uvarint(), r.uvarint(), r.sized()
		if r.expect(kind <= itemSeal && behind <= sequence); r.failed {
			break
		}
		var err error
		switch kind {
		case itemCommand:
			err = p.command(meta, id, sequence, sequence-behind, body)
		case itemRegister:
			p.register(sessionID(uint64(g.ID), p.index, i))
		case itemConfigure:
			err = p.configure(body)
		case itemSeal:
			p.sealed = len(body) > 0
		}
		if err != nil {
			return err
		}
	}
	if whole, ok := p.machine.(indexed); ok && !r.failed {
		whole.AppliedUpTo(p.index)
	}
	return r.end("the commands")
}

// indexed is a machine that is told of the end of each entry.
type indexed interface{ AppliedUpTo(index uint64) }

// command applies a command, unless release 1 refused it or had applied it before.
func (p *replay) command(meta group.Meta, id, sequence, mark uint64, body []byte) error {
	s := p.sessions[id]
	if id != 0 {
		if s == nil {
			return nil
		}
		s.acknowledge(min(mark, maxSequence))
		_, again := s.answers[sequence]
		if again || sequence < s.mark || sequence >= maxSequence || sequence-s.mark >= sessionWindow || s.bytes >= maxSessionBytes {
			return nil
		}
	}
	if p.sealed {
		return nil
	}
	answer, err := p.machine.apply(meta, body)
	if id != 0 {
		s.active, s.answers[sequence] = p.time, answer
		s.bytes += answer
	}
	return err
}

func (s *session) acknowledge(mark uint64) {
	for q := s.mark; q < mark && q-s.mark < sessionWindow && len(s.answers) > 0; q++ {
		s.bytes -= s.answers[q]
		delete(s.answers, q)
	}
	s.mark = max(s.mark, mark)
}

func (p *replay) register(id uint64) {
	if p.sealed {
		return
	}
	if p.expire(); len(p.sessions) < p.maxSessions && p.sessions[id] == nil {
		p.sessions[id] = &session{active: p.time, mark: 1, answers: make(map[uint64]int)}
	}
}

func (p *replay) expire() {
	if p.time-p.earliest <= int64(p.ttl) {
		return
	}
	maps.DeleteFunc(p.sessions, func(_ uint64, s *session) bool { return p.time-s.active > int64(p.ttl) })
	p.earliest = p.time
	for _, s := range p.sessions {
		p.earliest = min(p.earliest, s.active)
	}
}

// sessionID returns the id of the session that item i of an entry opens.
func sessionID(group, index uint64, i int) uint64 {
	x := group * 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return max(1, (index<<16|uint64(i&0xffff))^x^x>>31)
}
