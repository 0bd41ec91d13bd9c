// Package followers lets the unloaded members of objects take their leaders' entries without being loaded.
//
// A call to an unloaded object loads only its leader. The followers append its entry as they are, see residency.Table.Follow. They take only entries that
// leave their idle marks true, see logentry.Passive. So the agenda still knows when to look at them, and a start leaves them on disk. If memory is short,
// the leader then leaves with the same tail, and no member writes a snapshot.
//
// Tails is the node's share of that, and any goroutine may use it. A Loop belongs to one event loop.
package followers

import (
	"bytes"
	"math"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/state/rsm/logentry"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

const (
	// commitPatience is how long an unloaded follower waits for the news of a commit. Then it is loaded, and asks. If the
	// leader's node has died, that is known by then.
	commitPatience = liveness.NodeTimeout + 2*liveness.HeartbeatInterval
	// sweepTime is about how long a tail stays if its group is not called again.
	sweepTime = time.Hour
	// foldsAtOnce is how many members are loaded with a heartbeat, only to fold their tails into snapshots.
	foldsAtOnce = 256
)

// An openEntry is one that an unloaded follower has acknowledged.
type openEntry struct {
	group ident.GroupID
	index uint64
	until int64 // monotonic; see commitPatience
}

// A Driver is what unloaded followers need from their event loop.
type Driver interface {
	Now() int64 // monotonic
	// TakesWrites reports whether the log accepts entries now.
	TakesWrites() bool
	// Batch returns the batch of the log to add to.
	Batch() *wal.Batch
	// Await calls Loop.Appended when that batch is durable or has failed.
	Await(Write)
	// Journal records for backups that a member is about to acknowledge entries.
	Journal(ident.GroupID)
	Send(to ident.NodeID, g ident.GroupID, msg *consensus.Message)
}

// A Write is that of an unloaded follower in a batch of the log.
type Write struct {
	*residency.Append
	leader ident.NodeID
	member consensus.MemberID
}

// A Loop drives the unloaded followers of one event loop.
type Loop struct {
	Tails  *Tails
	Driver Driver

	message  consensus.Message // that is being stepped
	appender durable.Appender
	open     []openEntry // the oldest first
}

// Step lets an unloaded member take a message, and returns false if it cannot.
func (l *Loop) Step(g ident.GroupID, from ident.NodeID, body []byte) bool {
	t, msg := l.Tails, &l.message
	clear(msg.Entries)
	if msg.Decode(body) != nil || msg.Snapshot != nil {
		return false
	}
	passive, ok := readPassive(msg)
	if !ok || !l.Driver.TakesWrites() {
		return false
	}
	appends := len(msg.Entries) > 0
	ahead := appends && passive.Time > t.RoughNow()+int64(liveness.ClockTolerance)
	room := t.hasRoom()
	var redeliver func(error)
	if appends {
		kept := bytes.Clone(body)
		redeliver = func(error) { t.Redeliver(from, g, kept) }
	}
	f, taken := t.Members.Follow(g, msg, func(u residency.Unloaded) bool {
		fits := !appends || room || u.Tail > 0
		return t.allAreUp(&u, from) && fits && keepsAgenda(&u, passive, ahead)
	}, redeliver)
	if !taken {
		return false
	}
	if f.Append == nil {
		l.carryOut(g, from, msg.To, &f)
		return true
	}
	key := durable.LogKey(store.Key{Group: g, Member: ident.MemberID(msg.To)})
	if f.Reset {
		l.Driver.Batch().Reset(key, msg.Index, msg.LogTerm, *f.State)
	}
	l.appender.Append(l.Driver.Batch(), key, f.State, msg.Entries)
	l.Driver.Await(Write{f.Append, from, msg.To})
	return true
}

// keepsAgenda reports whether the agenda still looks at a member in time after it has taken some entries. ahead says that their time is ahead of
// this node's, so that the agenda would be late for anything that is due.
func keepsAgenda(u *residency.Unloaded, passive logentry.Passive, ahead bool) bool {
	if ahead && u.Due != 0 {
		return false
	}
	return passive.FirstTimer == math.MaxInt64 || u.Timers > 0 && u.Due != 0 && u.Due <= passive.FirstTimer
}

// readPassive sums up the entries of a message, unless a follower must be loaded for one of them.
func readPassive(msg *consensus.Message) (all logentry.Passive, ok bool) {
	all.FirstTimer = math.MaxInt64
	for i := range msg.Entries {
		e := &msg.Entries[i]
		p, passive := logentry.ReadPassive(e.Data)
		if !passive || e.Kind != consensus.EntryCommand || e.Term != msg.Term {
			return all, false
		}
		all = logentry.Passive{Time: max(all.Time, p.Time), FirstTimer: min(all.FirstTimer, p.FirstTimer)}
	}
	return all, true
}

// Appended acknowledges a write that is durable.
func (l *Loop) Appended(w Write, durable bool) {
	t := l.Tails
	if f, last := t.Members.Appended(w.Append, durable, t.Memory.UnloadedEarly()); last != 0 {
		l.Driver.Journal(w.Group)
		l.carryOut(w.Group, w.leader, w.member, &f)
		l.open = append(l.open, openEntry{w.Group, last, l.Driver.Now() + int64(commitPatience)})
	}
}

// carryOut sends the reply of an unloaded follower, and writes its commit index. Nothing waits for that.
func (l *Loop) carryOut(g ident.GroupID, leader ident.NodeID, member consensus.MemberID, f *residency.Followed) {
	if f.State != nil {
		l.Driver.Batch().Append(durable.LogKey(store.Key{Group: g, Member: ident.MemberID(member)}), f.State, nil)
	}
	if f.Reply.Kind != 0 {
		l.Driver.Send(leader, g, new(f.Reply))
	}
}

// AskForCommits loads the followers that have waited too long for the news of a commit. It runs at each tick.
func (l *Loop) AskForCommits() {
	for len(l.open) > 0 && l.open[0].until <= l.Driver.Now() {
		e, v := l.open[0], l.Tails.Members.View()
		waits := v.AwaitsCommit(e.group, e.index)
		v.Close()
		if l.open = l.open[1:]; waits {
			l.Tails.Load(e.group)
		}
	}
}
