package sim

import (
	"errors"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// memberLog is what is durable of one member, as the log has reported it, and as every
// restart must find it.
type memberLog struct {
	g  *groupModel
	n  *node
	id ident.MemberID

	state          wal.State
	base, baseTerm uint64
	baseChain      uint64
	entries        []logEntry // those after base
	configs        []configEntry
	snapshot       uint64 // index of the newest snapshot in the store
	acknowledged   uint64 // the highest index that the member has acknowledged to a leader
	lost           bool   // the disk is lost
	unlogged       bool   // a snapshot has everything: the log was deleted while the member rested, or has not begun
	deleted        uint64 // the last index of that log
	came           uint64 // the term on the disk when the node last came back, see runDegraded
}

// logEntry stands for an entry. chain is a hash of the entry and everything before it.
type logEntry struct{ term, chain uint64 }

type configEntry struct {
	index uint64
	// config records a configuration. A new one must follow its predecessor by the rules.
	config consensus.Configuration
}

func (l *memberLog) last() uint64 { return l.base + uint64(len(l.entries)) }

// at returns the entry at an index; false if the log does not have it.
func (l *memberLog) at(index uint64) (logEntry, bool) {
	switch {
	case index == l.base:
		return logEntry{l.baseTerm, l.baseChain}, true
	case index < l.base || index > l.last():
		return logEntry{}, false
	}
	return l.entries[index-l.base-1], true
}

// holds reports whether the log has the entry, or a snapshot that includes it.
func (l *memberLog) holds(index, chain uint64) bool {
	if index < l.base || index <= l.snapshot {
		return true
	}
	e, ok := l.at(index)
	return ok && e.chain == chain
}

// reach returns the last index that the disk has, in the log or in a snapshot.
func (l *memberLog) reach() uint64 { return max(l.last(), l.snapshot) }

func chainOf(before uint64, e *wal.Entry) uint64 {
	return mix(mix(before, e.Term<<2|uint64(e.Kind)), xxhash.Sum64(e.Data))
}

// wrote is called when a record has become durable.
func (d *disk) wrote(r *wal.Record) {
	w := d.n.w
	if r.Member.Group == 0 {
		return // the node's own
	}
	if d.harm.forgot[r.Member] && r.Kind != "delete" {
		w.violate(Forward, "node %d: member %d of group %d has forgotten what was durable, and goes on", d.n.id, r.Member.ID, r.Member.Group)
		return
	}
	g := w.groupOf(ident.GroupID(r.Member.Group))
	if g == nil {
		w.violate(Apart, "node %d logs for group %d, which never was", d.n.id, r.Member.Group)
		return
	}
	l := d.durable[r.Member]
	if l == nil {
		if r.Kind == "delete" {
			return
		}
		l = d.begin(g, r.Member)
	}
	w.result.Checked++
	l.unlogged = false
	d.countRecordWork(r, l)
	switch r.Kind {
	case "append":
		if r.HasState {
			l.setState(r.State, false)
		}
		if len(r.Entries) > 0 {
			l.append(r.Entries)
		}
	case "reset":
		l.setState(r.State, false)
		d.covered(r)
		l.rebase(r.Base, r.BaseTerm, true)
	case "compact":
		if r.Base > l.base {
			d.covered(r)
			l.rebase(r.Base, r.BaseTerm, false)
		}
	case "delete":
		if !d.rests(r.Member, l) {
			delete(d.durable, r.Member)
			l.lost = true
		}
	}
}

// countRecordWork counts what members have written without being loaded, so that a test can show that it has seen that.
func (d *disk) countRecordWork(r *wal.Record, l *memberLog) {
	if d.n.host == nil || d.looking {
		return
	}
	if info, _ := d.n.host.Directory.Info(l.g.id); !info.Unloaded {
		return
	}
	switch counts := d.n.w.result.Counts; {
	case len(r.Entries) > 0:
		counts["entries of records"]++
	case r.State.Vote != 0 && (r.State.Term > l.state.Term || l.state.Vote == 0):
		counts["votes of records"]++
	case r.State.Mark.Set && l.g.leaders[r.State.Term] == l.id:
		counts["tails of leaders"]++
	case r.Kind == "delete":
		counts["logs deleted for records"]++
	}
}

// rests is called when a member's log is gone. It returns false if the member is gone too. If not, its newest snapshot must have
// everything that the log had, and its vote or a newer one.
func (d *disk) rests(m wal.Member, l *memberLog) bool {
	s, ok, err := d.store.Store.SnapshotInfo(store.Key{Group: ident.GroupID(m.Group), Member: ident.MemberID(m.ID)})
	if err != nil || !ok {
		return false
	}
	if l.endsWithOvertakenWrite(s.Index) {
		l.g.w.result.Counts["unacknowledged entries deleted"]++
	} else if s.Index < l.last() {
		l.g.w.violate(Covered, "member %d of group %d: the log up to %d is deleted and the snapshot is of %d", l.id, l.g.id, l.last(), s.Index)
	}
	if s.VoteTerm < l.state.Term || s.VoteTerm == l.state.Term && l.state.Vote != 0 && s.Vote != l.state.Vote {
		l.g.w.violate(OneVote, "member %d of group %d: the log is deleted with the vote for %d in term %d, and the snapshot has one for %d in term %d", l.id, l.g.id, l.state.Vote, l.state.Term, s.Vote, s.VoteTerm)
	}
	l.deleted = l.last()
	l.rebase(s.Index, s.Term, true)
	l.unlogged = true
	return true
}

// endsWithOvertakenWrite reports whether a follower has entries after an index that it has never acknowledged. Its
// record may have written them when a load took over, and the core then drops them if the disk is full.
func (l *memberLog) endsWithOvertakenWrite(index uint64) bool {
	last, _ := l.at(l.last())
	return index < l.last() && l.acknowledged <= index && l.g.leaders[last.term] != l.id
}

func (d *disk) begin(g *groupModel, m wal.Member) *memberLog {
	l := &memberLog{g: g, n: d.n, id: ident.MemberID(m.ID)}
	d.durable[m] = l
	g.logs = append(g.logs, l)
	return l
}

// covered checks that a durable snapshot replaces the part of the log that is deleted.
func (d *disk) covered(r *wal.Record) {
	if r.Base <= 1 {
		return // every member begins here
	}
	key := store.Key{Group: ident.GroupID(r.Member.Group), Member: ident.MemberID(r.Member.ID)}
	if s, ok, err := d.store.Store.SnapshotInfo(key); err != nil || !ok || s.Index < r.Base {
		if _, err := d.store.Store.Member(key); errors.Is(err, store.ErrNotFound) {
			return // the member is being deleted; its snapshot and record go first
		}
		d.n.w.violate(Covered, "node %d, %v: the log up to %d is gone and the snapshot is of %d", d.n.id, key, r.Base, s.Index)
	}
}

// setState records term, vote and commit index. If a restart found them, the commit index
// may be older, because it is not synced.
func (l *memberLog) setState(s wal.State, found bool) {
	w, old := l.g.w, l.state
	l.state = s
	switch {
	case s.Term < old.Term:
		w.violate(Forward, "member %d of group %d: term %d after %d", l.id, l.g.id, s.Term, old.Term)
	case s.Term == old.Term && old.Vote != 0 && s.Vote != old.Vote:
		w.violate(OneVote, "member %d of group %d: in term %d a vote for %d after one for %d", l.id, l.g.id, s.Term, s.Vote, old.Vote)
	case s.Commit < old.Commit && !found:
		w.violate(Forward, "member %d of group %d: commit %d after %d", l.id, l.g.id, s.Commit, old.Commit)
	}
	if s.Vote != 0 {
		l.g.vote(l.id, s.Term, s.Vote)
	}
	l.g.commitTo(s.Commit, l.n)
}

// append adds entries. They replace older entries from the first index on.
func (l *memberLog) append(entries []wal.Entry) {
	g := l.g
	first := entries[0].Index
	if first <= l.base || first > l.last()+1 {
		g.w.violate(Matching, "member %d of group %d: entry %d behind base %d and last %d", l.id, g.id, first, l.base, l.last())
		return
	}
	if first <= l.last() {
		old, _ := l.at(first)
		l.cut(first)
		if first <= g.committed && old.chain == g.at(first).chain && chainOf(g.at(first-1).chain, &entries[0]) != old.chain {
			l.replacedCommitted(first)
		}
	}
	before, _ := l.at(first - 1)
	for i := range entries {
		e := &entries[i]
		if e.Term < before.term || e.Term > l.state.Term {
			g.w.violate(Matching, "member %d of group %d in term %d: entry %d of term %d behind one of term %d", l.id, g.id, l.state.Term, e.Index, e.Term, before.term)
		}
		before = logEntry{e.Term, chainOf(before.chain, e)}
		fresh := g.note(e.Index, before, l)
		l.entries = append(l.entries, before)
		if consensus.EntryKind(e.Kind) == consensus.EntryConfig {
			l.config(e, fresh)
		}
	}
}

// replacedCopies counts the cases that replacedCommitted allows. They are rare, so a run may have only
// maxReplacedCopies.
const replacedCopies, maxReplacedCopies = "committed entries replaced outside their quorum", 4

// replacedCommitted checks a replica that has just given up its copy of a committed entry. Raft allows that in one
// case: the entry was committed without this replica, in a term that it has not heard of, and a delayed append of an
// earlier leader arrives. Only later leaders must have the entry (Leader Completeness, section 5.4 of the Raft paper).
func (l *memberLog) replacedCommitted(index uint64) {
	g, counts := l.g, l.g.w.result.Counts
	unaware := l.state.Term < g.knownIn[index-1] && l.state.Commit < index
	counts[replacedCopies]++
	if !unaware || !g.quorumHolds(nil, index, g.at(index).chain) || counts[replacedCopies] > maxReplacedCopies {
		g.w.violate(Kept, "member %d of group %d replaces entry %d, which is committed; on disks: %s",
			l.id, g.id, index, g.onDisks())
	}
}

// config takes note of a configuration. One that nobody had before must follow
// the one before it by the rules.
func (l *memberLog) config(e *wal.Entry, fresh bool) {
	g := l.g
	c, err := consensus.DecodeConfiguration(append([]byte(nil), e.Data...))
	if err != nil {
		g.w.violate(Overlap, "group %d: configuration at %d: %v", g.id, e.Index, err)
		return
	}
	if fresh {
		g.checkChange(l, e.Index, &c)
	}
	l.configs = append(l.configs, configEntry{e.Index, c})
}

// cut removes everything from an index on.
func (l *memberLog) cut(index uint64) {
	l.entries = l.entries[:index-l.base-1]
	for n := len(l.configs); n > 0 && l.configs[n-1].index >= index; n-- {
		l.configs = l.configs[:n-1]
	}
}

// rebase moves the beginning of the log. Everything before it must have been committed.
func (l *memberLog) rebase(base, term uint64, reset bool) {
	g := l.g
	if base > g.committed {
		g.w.violate(Durable, "member %d of group %d: log begins behind %d, only %d is known to be committed", l.id, g.id, base, g.committed)
		return
	}
	at := g.at(base)
	if at.term != term {
		g.w.violate(Matching, "member %d of group %d: log begins behind %d of term %d, committed was term %d", l.id, g.id, base, term, at.term)
	}
	if reset || base >= l.last() {
		l.entries, l.configs = nil, nil
	} else {
		if e, _ := l.at(base); e.chain != at.chain {
			g.w.violate(Matching, "member %d of group %d: compacted at %d, where its log is not what was committed", l.id, g.id, base)
		}
		l.entries = append([]logEntry(nil), l.entries[base-l.base:]...)
		drop := 0
		for drop < len(l.configs) && l.configs[drop].index <= base {
			drop++
		}
		l.configs = l.configs[drop:]
	}
	l.base, l.baseTerm, l.baseChain = base, term, at.chain
}

// recovered compares what a restart found on the disk with what must be there. There may be
// more: writes that were in progress when the process ended.
func (d *disk) recovered(log *wal.Log) {
	w := d.n.w
	if d.dying {
		return
	}
	d.looking = true
	defer func() { d.looking = false }()
	if d.harm.unchecked {
		d.countLosses(log)
	}
	found := make(map[wal.Member]bool)
	for _, m := range log.Members() {
		if m.Group == 0 || d.harm.open && d.durable[m] == nil && d.n.w.groupOf(ident.GroupID(m.Group)).lostLog(m.ID) {
			continue
		}
		found[m] = true
		r, _ := log.Load(m)
		entries, err := log.Entries(m, r.Base+1, r.Last+1, 1<<40)
		if err != nil {
			if !d.excuses(err) && !d.dying {
				w.violate(Recovers, "node %d: %v", d.n.id, err)
			}
			return
		}
		d.recoveredMember(m, &r, entries)
	}
	for m, l := range d.durable {
		if !found[m] && !d.rests(m, l) {
			if !l.g.gaveUp(l.id) {
				w.violate(Recovers, "node %d: nothing is left of member %d of group %d", d.n.id, m.ID, m.Group)
			}
			delete(d.durable, m)
			l.lost = true
		}
	}
}

func (d *disk) recoveredMember(m wal.Member, r *wal.Recovered, entries []wal.Entry) {
	w := d.n.w
	old := d.durable[m]
	if old == nil { // it was being written
		d.wrote(&wal.Record{Kind: "reset", Member: m, HasState: true, State: r.State, Base: r.Base, BaseTerm: r.BaseTerm})
		if len(entries) > 0 {
			d.durable[m].append(entries)
		}
		return
	}
	bad := func(what string, args ...any) {
		w.violate(Recovers, "node %d, member %d of group %d, log (%d,%d] state %+v, it was (%d,%d] state %+v: "+what,
			append([]any{d.n.id, m.ID, m.Group, r.Base, r.Last, r.State, old.base, old.last(), old.state}, args...)...)
	}
	// A slow disk reports a deletion when the member is back and has a newer snapshot. Its next log begins where the deleted one ended.
	if old.unlogged && old.deleted != 0 && old.deleted <= r.Base && r.Base < old.base {
		old.rebase(r.Base, r.BaseTerm, true)
	}
	if r.Base < old.base || r.State.Term < old.state.Term {
		bad("it went back")
		return
	}
	last := *old
	last.entries, last.configs = append([]logEntry(nil), old.entries...), append([]configEntry(nil), old.configs...)
	// The log of a member that installs a snapshot is reset, and the crash may have come before that was reported. It may have had other entries
	// up to there and beyond. None of them can be committed, and append notices if any has stayed.
	atBase, has := old.at(r.Base)
	diverged := has && r.Base > old.base && atBase.term != r.BaseTerm
	if r.Base != old.base || r.BaseTerm != old.baseTerm {
		if diverged {
			d.covered(&wal.Record{Member: m, Base: r.Base})
		}
		old.rebase(r.Base, r.BaseTerm, !has || diverged)
	}
	old.setState(r.State, true)
	old.entries, old.configs = nil, nil
	if len(entries) > 0 {
		old.append(entries)
	}
	for i := max(last.base, r.Base) + 1; i <= last.last() && !diverged; i++ {
		was, _ := last.at(i)
		is, ok := old.at(i)
		if ok && is.chain == was.chain {
			continue
		}
		if ok && r.State.Term > was.term && old.g.laterLeaderHas(i, is.chain, was.term) {
			return // it has sent only the beginning of what it has from here on
		}
		// Entries of another leader may have replaced it. The end of that leader's log is
		// newer, even if the entry at this index is older. Otherwise the entry is lost.
		if end, _ := old.at(old.last()); old.last() == old.base && r.Base <= last.base || end.term <= was.term {
			bad("entry %d of term %d is lost", i, was.term)
			return
		}
	}
}

func (l *memberLog) describe() string {
	e, _ := l.at(l.last())
	s := fmt.Sprintf("%d@%d(%d,%d]/%d", l.id, l.n.id, l.base, l.last(), e.term)
	if l.snapshot > l.base {
		s += fmt.Sprintf("s%d", l.snapshot)
	}
	if l.lost {
		s += "lost"
	}
	return s
}

// laterLeaderHas reports whether an entry is in a log that a leader of a term after the given one has written.
func (g *groupModel) laterLeaderHas(index, chain, term uint64) bool {
	return slices.ContainsFunc(g.logs, func(l *memberLog) bool {
		e, has := l.at(index)
		end, _ := l.at(l.last())
		return has && e.chain == chain && end.term > term
	})
}
