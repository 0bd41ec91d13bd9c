package engine

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/journal"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
)

// An incremental backup asks each node which groups may have changed. An entry is committed by a majority of members
// that have it and do not know that it is committed. So the journal records a member in that situation, after its log
// end shows the entry and before it acknowledges it. See internal/cluster/backup/CONTINUOUS.md for the whole argument.

// journalLimit is how many groups the journal has at most.
const journalLimit = 500_000

// appendJournal is empty until the first backup asks for it.
type appendJournal struct {
	period atomic.Uint64 // rises with each position, and is 0 before the first. Guarded by mu for writing
	mu     sync.Mutex
	groups *journal.Journal
}

// note records a group, and returns the period.
func (j *appendJournal) note(g ident.GroupID) uint64 {
	if j.period.Load() == 0 {
		return 0
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if !g.IsCatalog() {
		j.groups.Note(journal.Key{ID: uint64(g)}, j.period.Load())
	}
	return j.period.Load()
}

// journalEntries runs before a member's output is carried out. A member that was just loaded may have found entries on
// disk that it has yet to acknowledge, so this does not depend on a write.
func (m *member) journalEntries() {
	if j := &m.host.journal; m.log.journaled != j.period.Load() && m.core.LastIndex() > m.core.Commit() {
		m.log.journaled = j.note(m.spec.Group)
	}
}

// Appended takes a new position in this process's journal, and returns the groups that were recorded since an earlier
// one. known is false if that is 0, or if the journal has overflowed since.
func (h *Directory) Appended(since uint64) (position uint64, groups []ident.GroupID, known bool) {
	j := &h.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.groups == nil {
		j.groups = journal.New(journalLimit, 1)
	}
	position = max(j.period.Load(), 1)
	j.period.Store(position + 1)
	keys, known := j.groups.Since(since)
	for key := range keys {
		groups = append(groups, ident.GroupID(key.ID))
	}
	return position, groups, known
}

// Uncommitted returns the groups whose members may have entries that they do not know to be committed. It visits all
// members.
func (h *Directory) Uncommitted(ctx context.Context) (groups []ident.GroupID, _ error) {
	committed := make(map[*member]bool)
	for _, l := range h.loops {
		_, err := ask(ctx, l, func() (none struct{}, _ error) {
			for _, m := range l.inOrder() {
				committed[m] = m.running() && m.core.LastIndex() == m.core.Commit()
			}
			return none, nil
		})
		if err != nil {
			return nil, err
		}
	}
	v := h.members.View()
	defer v.Close()
	for _, m := range residency.Loaded[*member](v) {
		if !committed[m] {
			groups = append(groups, m.spec.Group)
		}
	}
	v.EachUnloaded(func(g ident.GroupID, n *residency.Numbers, c *residency.Common) {
		if n.Open > 0 || c.Changing {
			groups = append(groups, g)
		}
	})
	for g := range v.AllStopped() {
		groups = append(groups, g)
	}
	return slices.DeleteFunc(groups, ident.GroupID.IsCatalog), nil
}

// endsPerTurn is how many log ends an event loop reports at most before it serves calls again.
const endsPerTurn = 8192

// LogEndsOf is LogEnds for some groups. It passes the ends to use in the order of the groups.
func (h *Directory) LogEndsOf(ctx context.Context, groups []ident.GroupID, use func(ident.GroupID, LogEnd)) error {
	members := make([]*member, min(len(groups), endsPerTurn))
	ends := make([]LogEnd, len(members))
	for some := range slices.Chunk(groups, endsPerTurn) {
		clear(ends)
		for i, g := range some {
			members[i] = h.member(g)
		}
		if err := h.askLogEnds(ctx, members[:len(some)], ends); err != nil {
			return err
		}
		for i, g := range some {
			if ends[i] == (LogEnd{}) { // after the event loops, as in LogEnds
				ends[i] = h.logEndIfUnloaded(g)
			}
			if ends[i] != (LogEnd{}) {
				use(g, ends[i])
			}
		}
	}
	return nil
}

// askLogEnds sets the ends of the members that are running. Members may be nil. After an error, an event loop may still
// use both slices.
func (h *Directory) askLogEnds(ctx context.Context, members []*member, ends []LogEnd) error {
	for _, l := range h.loops {
		isHere := func(m *member) bool { return m != nil && m.loop == l }
		if !slices.ContainsFunc(members, isHere) {
			continue
		}
		_, err := ask(ctx, l, func() (none struct{}, _ error) {
			for i, m := range members {
				if isHere(m) && m.running() {
					ends[i] = m.logEnd()
				}
			}
			return none, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (h *Directory) logEndIfUnloaded(g ident.GroupID) LogEnd {
	v := h.members.View()
	defer v.Close()
	if n, c := v.Unloaded(g); n != nil && !c.Changing {
		return unloadedLogEnd(n, c)
	}
	return LogEnd{}
}

func (m *member) logEnd() LogEnd {
	term, _ := m.core.TermOf(m.core.Durable())
	return LogEnd{
		Last: m.core.LastIndex(), Config: m.core.ConfigIndex(), Durable: m.core.Durable(), DurableTerm: term,
		Member: m.spec.Member,
	}
}

func unloadedLogEnd(n *residency.Numbers, c *residency.Common) LogEnd {
	return LogEnd{Last: n.Last(), Config: n.ConfigIndex, Member: c.Member, Tail: n.Tail > 0}
}
