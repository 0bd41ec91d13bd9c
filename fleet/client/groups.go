package client

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

const (
	// maxSlots is how many commands for one group can be under way.
	maxSlots = 1 << callstream.SlotBits
	// maxRetained is how many commands of a group can still be repeated after their outcome stayed unknown.
	maxRetained = 1024
	// maxEntries is how many groups have an entry, of about 300 bytes. The others have only a hint.
	maxEntries = 100_000
)

// groups is what a client knows about groups: their leaders, and its sessions with them. See session.Sessions for the other side.
//
// A command is applied at most once as long as no id is given twice. A slot that is used again too early only makes the group refuse
// the older command.
type groups struct {
	token uint64 // of all implicit sessions of the client
	owner uint32 // tells them from those of a process with the same token
	limit int    // of the entries

	mu      sync.Mutex
	byName  map[string]*entry
	hints   hints
	floor   uint64    // the highest count of the entries that were dropped
	clock   uint64    // the fleet's clock, as a node has told it
	clockAt time.Time // when
}

// entry is what the client knows about a name. Its fields are guarded by groups.mu.
type entry struct {
	users   int // calls under way; an entry with some is not dropped
	leader  ident.NodeID
	count   uint64   // of the last command in any implicit session. It never goes back
	session *session // nil before the first command
	opening *opening // nil unless a call asks for a session now
}

type session struct {
	callstream.Session
	spent    bool     // a node has asked for another one
	refused  bool     // because the group has refused it
	count    uint64   // of the last command, if it is registered
	slots    []uint64 // the sequence of the command in each slot, 0 if it is free. The last one is never free
	retained []uint64 // sequences whose outcome is unknown and for which no call waits, the oldest first
}

// opening is one call's request for a session, for which other calls wait.
type opening struct {
	done  chan struct{}
	final error // why there is no session, if it is of no use to ask again
}

func newGroups(limit int) *groups {
	var b [12]byte
	rand.Read(b[:])
	return &groups{
		token: binary.LittleEndian.Uint64(b[:]), owner: max(binary.LittleEndian.Uint32(b[8:]), 1),
		limit: min(limit, maxEntries), byName: make(map[string]*entry), hints: newHints(limit),
	}
}

func (g *groups) setClock(count uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.clock, g.clockAt = count, time.Now()
}

// use returns the entry of a name, and the leader if it is known. Call leave afterwards.
func (g *groups) use(name string) (*entry, ident.NodeID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	e := g.byName[name]
	if e == nil {
		known := g.hints.get(name)
		g.makeRoom()
		e = &entry{count: g.floor}
		e.complete(known)
		g.byName[name] = e
	}
	e.users++
	return e, e.leader
}

// makeRoom turns random entries that are not in use into hints.
func (g *groups) makeRoom() {
	if len(g.byName) < g.limit {
		return
	}
	for name, e := range g.byName {
		if e.users == 0 {
			g.floor = max(g.floor, e.count)
			g.hints.put(name, e.hint())
			if delete(g.byName, name); len(g.byName) < g.limit {
				return
			}
		}
	}
}

func (g *groups) leave(e *entry, leader ident.NodeID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	e.users, e.leader = e.users-1, leader
}

// begin gives a command an id, and returns its session. If there is no session, it returns the opening to wait for. If opens is true, that
// is the caller's own: q is then the request for a session, and the caller must call opened.
func (g *groups) begin(e *entry, q *callstream.Request) (s *session, o *opening, opens bool, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if s = e.session; s == nil || s.spent {
		if opens = e.opening == nil; opens {
			e.opening = &opening{done: make(chan struct{})}
			q.Verb, q.Token, q.Session = callstream.Open, g.token, callstream.Session{}
			if s != nil {
				q.Session = callstream.Session{Group: s.Group, Registered: s.refused && !s.Registered}
			}
		}
		return nil, e.opening, opens, nil
	}
	slot := slices.Index(s.slots, 0)
	switch {
	case slot >= 0:
	case len(s.slots) < maxSlots:
		slot, s.slots = len(s.slots), append(s.slots, 0)
	case len(s.retained) > 0:
		slot, s.retained = int(s.retained[0]%maxSlots), s.retained[1:]
	default:
		return nil, nil, false, fmt.Errorf("the client has %d commands for the group under way: %w", maxSlots, group.ErrOverloaded)
	}
	count := &s.count
	if !s.Registered {
		count = &e.count
		e.count = max(e.count, g.clock+uint64(time.Since(g.clockAt)/callstream.CountUnit))
	}
	*count++
	s.slots[slot] = *count<<callstream.SlotBits | uint64(slot)
	q.Verb, q.Token, q.Session, q.Sequence, q.Slots = callstream.SessionCommand, uint64(g.owner), s.Session, s.slots[slot], uint16(len(s.slots))
	return s, nil, false, nil
}

// opened ends an opening. got is zero if it has failed.
func (g *groups) opened(e *entry, got callstream.Session, final error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	got.Created = false
	switch s := e.session; {
	case got.ID == 0:
	case s != nil && s.Session == got: // its slots may be in use
		s.spent, s.refused = false, false
	default:
		e.session = &session{Session: got}
	}
	e.opening.final = final
	close(e.opening.done)
	e.opening = nil
}

// done frees the slot of a command that was answered, or will never be applied.
func (g *groups) done(s *session, sequence uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	s.free(sequence)
}

// renew is done for a command that needs another session.
func (g *groups) renew(s *session, sequence uint64, refused bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	s.free(sequence)
	s.spent, s.refused = true, s.refused || refused
}

// retain keeps the slot of a command whose outcome is unknown, so that group.WithCommandID gets its answer.
func (g *groups) retain(s *session, sequence uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if s.retained = append(s.retained, sequence); len(s.retained) > maxRetained {
		s.free(s.retained[0])
		s.retained = s.retained[1:]
	}
}

// repeated frees the slot of a retained command that has got its answer.
func (g *groups) repeated(e *entry, id group.CommandID) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if s := e.session; s != nil && s.ID == id.Session {
		if i := slices.Index(s.retained, id.Sequence); i >= 0 {
			s.retained = slices.Delete(s.retained, i, i+1)
			s.free(id.Sequence)
		}
	}
}

func (s *session) free(sequence uint64) {
	s.slots[sequence%maxSlots] = 0
	for n := len(s.slots); n > 0 && s.slots[n-1] == 0; n-- {
		s.slots = s.slots[:n-1]
	}
}
