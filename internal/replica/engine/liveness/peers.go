// Package liveness knows who is alive and who must wake: which nodes are up, slow or full, what time it is for groups, and which members tick,
// are quiet or sleep. It has no clock, disk or network. Callers pass the time, which is monotonic and in ns unless a comment says otherwise.
//
// A Schedule, its Places and a Stamper belong to one event loop. Any goroutine may use Peers, Clock, Speed and Behind.
package liveness

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/barging"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

const (
	// HeartbeatInterval is how often a node sends heartbeats.
	HeartbeatInterval = 200 * time.Millisecond
	// NodeTimeout is how long a node may be silent before it counts as down.
	NodeTimeout = time.Second
	// deafAfter is how long a node must say that it does not hear this one. After a partition or a pause, all say so for a moment.
	deafAfter = 2 * NodeTimeout
)

// Peers knows the other nodes that share groups with this one, and guests: see Watch and Answer.
type Peers struct {
	here       ident.NodeID
	heardFull  atomic.Int64 // time of the last heartbeat from a full disk
	heardShort atomic.Int64 // and from a node that is short of memory

	mu      barging.RWMutex
	peers   map[ident.NodeID]*Peer
	checked int64          // time of the last Check
	down    []ident.NodeID // at that time
}

// Peer is what is known of a node. It is zero for a node that is no peer.
type Peer struct {
	Heard        int64  // time of its last message
	Boot         uint64 // identifies its process
	Down         bool
	Clock        int64 // its clock relative to the monotonic one here, 0 if unknown
	Full         bool  // its disk is full
	Short        bool  // of memory for its rows
	Tight        bool  // see Heartbeat
	RefusesLoads bool  // likewise
	Rules        uint8 // the newest rules that its program knows, 0 if unknown
	HasVitals    bool  // a heartbeat of this process has shown them
	Slow         bool
	Deaf         bool // its heartbeats arrive, and say that it does not hear this node
	Stopping     bool // its process has announced a planned stop
	Stopped      bool // that stop has happened, so the node is down until another process is heard
	NoTransfers  bool // see Heartbeat

	guest       guest
	boots       [4]uint64 // the last processes that were heard of, the newest first
	justStopped bool      // since the last Check
	unheard     bool      // its last heartbeat said so
	unheardAt   int64     // since when its heartbeats have said so
	members     int       // how many members here have a peer on that node
	clockAt     int64     // time of the heartbeat that showed the clock
	agreed      int64     // like Clock, for Heartbeat.Agreed
	vitals      Vitals
	expected    uint64 // the process that Expects was last asked about
	expectedAt  int64  // when it was first asked about it
}

// Up reports whether the node is known and alive.
func (p Peer) Up() bool { return (p.members > 0 || p.guest.present) && !p.Down }

// Init names this node. It must precede Count.
func (l *Peers) Init(here ident.NodeID) { l.here, l.peers = here, make(map[ident.NodeID]*Peer) }

// Of returns what is known of a node.
func (l *Peers) Of(node ident.NodeID) Peer {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if p := l.peers[node]; p != nil {
		return *p
	}
	return Peer{}
}

// Each calls f for all peers in no order. f must not use the table.
func (l *Peers) Each(f func(ident.NodeID, Peer)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for n, p := range l.peers {
		f(n, *p)
	}
}

// Nodes returns all peers in ascending order.
func (l *Peers) Nodes() []ident.NodeID {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.peers))
}

// Runs reports whether a process of another node is alive and hears this node.
func (l *Peers) Runs(node ident.NodeID, boot uint64) bool {
	p := l.Of(node)
	return p.Up() && p.Boot == boot && !p.Deaf
}

// Expects reports whether a node that counts as down may be about to return. boot is the process that the node has
// published in the catalog, which can arrive before the first heartbeat of that process. The heartbeat is expected
// for NodeTimeout from the first call, since the process may also have died.
func (l *Peers) Expects(node ident.NodeID, boot uint64, now int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.peers[node]
	if p == nil || !p.Down || p.Boot == boot {
		return false
	}
	if p.expected != boot {
		p.expected, p.expectedAt = boot, now
	}
	return now-p.expectedAt <= int64(NodeTimeout)
}

// Gone reports whether a node is down. A node of which nothing is known may be alive.
func (l *Peers) Gone(node uint64) bool { return l.Of(ident.NodeID(node)).Down }

// AnyFull reports whether the disk of a peer is full. It seldom asks for the time.
func (l *Peers) AnyFull(now func() int64) bool { return heardLately(&l.heardFull, now) }

// AnyShort is AnyFull for Short and Tight.
func (l *Peers) AnyShort(now func() int64) bool { return heardLately(&l.heardShort, now) }

func heardLately(last *atomic.Int64, now func() int64) bool {
	at := last.Load()
	return at != 0 && (now()-at <= int64(NodeTimeout) || !last.CompareAndSwap(at, 0))
}

// Count takes the nodes on which a member has peers, and those on which it had them before.
func (l *Peers) Count(nodes, before []ident.NodeID, now func() int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, n := range nodes {
		p := l.peers[n]
		if p == nil {
			p = &Peer{Heard: now()}
			l.peers[n] = p
		}
		p.members++
	}
	for _, n := range before {
		if p := l.peers[n]; p != nil {
			if p.members--; p.members == 0 && !p.guest.present {
				delete(l.peers, n)
			}
		}
	}
}

// HeardLeader records that a leader on another node has sent a message. The node no longer counts as down: otherwise its next silence would wake
// no group. A group can begin and be unloaded before the first heartbeat, and must know by then which process leads it. Other messages do
// not count: a node whose disk hangs sends them too, and must lose its sleeping groups.
func (l *Peers) HeardLeader(node ident.NodeID, boot uint64, now int64) (returned bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p := l.peers[node]; p != nil && (!p.Stopped || p.Boot != boot) {
		if p.Boot == 0 {
			p.Boot = boot
			p.hearOf(boot)
		}
		returned = p.Down
		p.Heard, p.Down = max(p.Heard, now), false
	}
	return returned
}

// Receive records what ReadHeartbeat has returned.
func (l *Peers) Receive(from ident.NodeID, boot uint64, beat *Heartbeat, whole bool, now int64) (known, returned, restarted bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.peers[from]
	if p == nil {
		return false, false, false
	}
	if p.Stopped && p.Boot == boot {
		return true, false, false
	}
	returned, restarted = p.Down, p.Boot != 0 && p.Boot != boot
	if p.Boot != boot {
		p.hearOf(boot)
		p.Rules = 0 // it may run another program now
		p.HasVitals, p.Slow = false, false
		p.Stopping, p.Stopped, p.justStopped = false, false, false
	}
	p.Heard, p.Down, p.Boot = max(p.Heard, now), false, boot
	if whole {
		p.Clock, p.clockAt = beat.Clock-now, now
		p.agreed = 0
		if beat.Agreed != 0 {
			p.agreed = beat.Agreed - now
		}
		if p.Full = beat.Full; p.Full {
			l.heardFull.Store(now)
		}
		p.RefusesLoads, p.NoTransfers = beat.RefusesLoads, beat.NoTransfers
		p.Stopping = p.Stopping || beat.Stopping
		p.noteUnheard(beat.Unheard, returned || restarted, now)
		if p.Short, p.Tight = beat.Short, beat.Tight; p.Short || p.Tight {
			l.heardShort.Store(now)
		}
		p.Rules, p.vitals, p.HasVitals, p.Slow = beat.Rules, beat.Vitals, beat.hasVitals, beat.Cause != NotSlow
	}
	return true, returned, restarted
}

func (p *Peer) hearOf(boot uint64) {
	if !slices.Contains(p.boots[:], boot) {
		copy(p.boots[1:], p.boots[:])
		p.boots[0] = boot
	}
}

// Succeeds reports whether the process to of a node is the first one that this node has heard of since the process
// from. The question counts as hearing of it.
func (l *Peers) Succeeds(node ident.NodeID, from, to uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.peers[node]
	if p == nil || from == 0 {
		return false
	}
	p.hearOf(to)
	return p.boots[0] == to && p.boots[1] == from
}

// ConfirmStop marks a node as down if it has announced a stop. It reports whether that is news.
func (l *Peers) ConfirmStop(node ident.NodeID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.peers[node]
	if p == nil || !p.Stopping || p.Stopped {
		return false
	}
	p.Down, p.Stopped, p.justStopped = true, true, true
	return true
}

// noteUnheard records whether a heartbeat says that its sender does not hear this node. first is true for the first heartbeat after a silence.
func (p *Peer) noteUnheard(unheard, first bool, now int64) {
	if first || !p.unheard {
		p.unheardAt = now
	}
	p.unheard = unheard
	p.Deaf = unheard && now-p.unheardAt >= int64(deafAfter)
}

// A Round is what Check has found.
type Round struct {
	All, Down   []ident.NodeID // ascending
	Answered    []ident.NodeID // those of All that are peers only because they have asked for it
	DownChanged bool
	Silent      map[ident.NodeID]bool // those that are down since this round
	Clocks      []int64               // for Clock.Follow
	agreed      []int64               // for Clock.FollowAgreed
	Vitals      []Vitals              // for Speed.Judge
}

// Check looks for silent nodes. Call it with each heartbeat.
func (l *Peers) Check(now int64, c *Clock) Round {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := Round{Silent: make(map[ident.NodeID]bool)}
	// While this process was paused, it heard nobody, and what the others have sent still waits to be read. So that time does not count.
	paused := max(0, now-l.checked-2*int64(HeartbeatInterval))
	l.checked = now
	for n, p := range l.peers {
		p.guest.expire(now)
		switch {
		case p.members > 0 || now < p.guest.watchedUntil:
		case p.guest.present:
			r.Answered = append(r.Answered, n)
		default:
			delete(l.peers, n)
			continue
		}
		r.All = append(r.All, n)
		p.Heard = min(now, p.Heard+paused)
		if !p.Down && now-p.Heard > int64(NodeTimeout) {
			p.Down = true
			r.Silent[n] = true
		}
		if p.justStopped {
			r.Silent[n], p.justStopped = true, false
		}
		if !p.Down && p.HasVitals && !p.Stopping && p.members > 0 {
			r.Vitals = append(r.Vitals, p.vitals)
		}
		switch {
		case p.Down:
			r.Down = append(r.Down, n)
		case p.Clock == 0:
		case now-p.clockAt <= int64(NodeTimeout):
			r.Clocks = append(r.Clocks, p.Clock)
		case c.Certain():
			// The node is back, or this one was paused. Its clock may have been corrected since, and what it showed must not make
			// a majority with one that is wrong now. Until its next heartbeat, it counts for the time as it is.
			r.Clocks = append(r.Clocks, c.Ahead())
		}
		if !p.Down && p.agreed != 0 && now-p.clockAt <= int64(NodeTimeout) {
			r.agreed = append(r.agreed, p.agreed)
		}
	}
	slices.Sort(r.All)
	slices.Sort(r.Down)
	r.DownChanged, l.down = !slices.Equal(r.Down, l.down), r.Down
	return r
}

// A Tally counts the voters of a group.
type Tally struct {
	All, Up int // this node is up
	Here    int // 1 if this node has one
	Before  int // those that are up, and come before that one
	Full    int // those on other nodes that are up, and whose disks are full
}

// Quorum reports whether most voters are up.
func (t Tally) Quorum() bool { return 2*t.Up > t.All }

// Tally counts voters by what is known of their nodes.
func (l *Peers) Tally(voters []consensus.Member) Tally {
	l.mu.RLock()
	defer l.mu.RUnlock()
	t := Tally{All: len(voters)}
	for _, v := range voters {
		if node := ident.NodeID(v.Node); node == l.here {
			t.Here, t.Before, t.Up = 1, t.Up, t.Up+1
		} else if p := l.peers[node]; p != nil && !p.Down {
			if t.Up++; p.Full {
				t.Full++
			}
		}
	}
	return t
}

// LacksQuorum reports whether the nodes that are alive hold no majority of a group's voters.
func (l *Peers) LacksQuorum(c *consensus.Configuration) bool {
	return len(c.Voters) > 0 && !l.Tally(c.Voters).Quorum() || len(c.Outgoing) > 0 && !l.Tally(c.Outgoing).Quorum()
}
