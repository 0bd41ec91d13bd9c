package sim

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
)

// groupModel is what the run knows about a group: who its members should be, what is
// committed, and what has been applied.
type groupModel struct {
	called   int64 // when a member that was unloaded had to elect a leader
	w        *world
	id       ident.GroupID
	ordinal  int
	name     string
	removed  bool
	excused  bool   // it has failed an exercise because it was removed meanwhile
	kind     string // in a fleet: its type,
	began    uint64 // and how many commands were in the state that it was restored from
	restored bool   // if it was
	first    []engine.Peer
	begun    bool // a client has the group's first session
	replicas []*replica
	nextID   ident.MemberID
	moving   bool  // a step of moveMembers is in progress
	changed  int64 // time of the last configuration change

	logs      []*memberLog
	committed uint64
	entries   []logEntry // of committed indexes, from 1
	knownIn   []uint64   // for each of them: the newest term with a leader when it was known to be committed
	newest    uint64     // the newest term with a leader
	ledSince  int64      // when the newest leader was first seen
	configs   []configEntry
	seen      [][]logEntry // by index: all entries that were ever durable
	leaders   map[uint64]ident.MemberID
	firstBoot uint64 // of the process that may lead the first term
	votes     map[vote]uint64
	snapshots map[uint64]uint64

	history *history // nil in a fleet
}

type vote struct {
	by   ident.MemberID
	term uint64
}

// replica is a member that a node has, had, or should have.
type replica struct {
	member  ident.MemberID
	node    *node
	voter   bool
	wanted  bool
	removed bool // it is no longer part of the group, and its node must delete it
}

// newGroup adds a group with its first voters. It begins with one committed entry, which
// stands for its configuration.
func (w *world) newGroup(id ident.GroupID, name string, first []engine.Peer) *groupModel {
	g := &groupModel{
		w: w, id: id, ordinal: len(w.groups), name: name, first: first, leaders: make(map[uint64]ident.MemberID),
		votes: make(map[vote]uint64), snapshots: make(map[uint64]uint64),
		committed: 1, entries: []logEntry{{1, uint64(id)}}, knownIn: []uint64{0},
	}
	var config consensus.Configuration
	for _, p := range first {
		config.Voters = append(config.Voters, consensus.Member{ID: consensus.MemberID(p.Member), Node: uint64(p.Node)})
	}
	slices.SortFunc(config.Voters, func(a, b consensus.Member) int { return cmp.Compare(a.ID, b.ID) })
	g.configs = []configEntry{{1, config}}
	w.groups = append(w.groups, g)
	w.byGroup[id] = g
	return g
}

// groupOf returns the group with an id; nil if there never was one.
func (w *world) groupOf(id ident.GroupID) *groupModel { return w.byGroup[id] }

// at returns a committed entry. At 0 is what a member has that waits for the group's first state.
func (g *groupModel) at(index uint64) logEntry {
	if index == 0 {
		return logEntry{}
	}
	return g.entries[index-1]
}

// logOf returns the log of a member. One that lost only its record, before it had a vote or an entry, may begin another log. For all others, disk.wrote
// reports that.
func (g *groupModel) logOf(id ident.MemberID) (found *memberLog) {
	for _, l := range g.logs {
		if l.id == id && (found == nil || found.lost && found.n == l.n) {
			found = l
		}
	}
	return found
}

// note records an entry that became durable on some disk, and reports whether it is new.
// Two entries with the same index and term must have the same history.
func (g *groupModel) note(index uint64, e logEntry, l *memberLog) bool {
	for uint64(len(g.seen)) <= index {
		g.seen = append(g.seen, nil)
	}
	for _, other := range g.seen[index] {
		if other.term == e.term {
			if other.chain != e.chain {
				g.w.violate(Matching, "group %d: member %d has another log at %d of term %d than others", g.id, l.id, index, e.term)
			}
			return false
		}
	}
	g.seen[index] = append(g.seen[index], e)
	return true
}

func (g *groupModel) vote(by ident.MemberID, term, for_ uint64) {
	key := vote{by, term}
	other, ok := g.votes[key]
	if ok && other != for_ {
		g.w.violate(OneVote, "group %d: member %d voted for %d and %d in term %d", g.id, by, other, for_, term)
	}
	if !ok {
		g.votes[key] = for_
	}
}

// leads records the leader of a term. A new leader must have every committed entry.
func (g *groupModel) leads(by *node, id ident.MemberID, term uint64) {
	if term == 1 {
		g.leadsFirst(by, id)
	}
	if other, ok := g.leaders[term]; ok {
		if other != id {
			g.w.violate(OneLeader, "group %d: %d and %d both lead term %d", g.id, other, id, term)
		}
		return
	}
	g.leaders[term] = id
	g.newest, g.ledSince = max(g.newest, term), g.w.now
	g.w.result.Counts["elections"]++
	if len(g.leaders) > 1 {
		g.w.result.Counts["changes of leader"]++
	}
	g.elected(by, id, term)
	if g.history != nil {
		g.history.noteRemoved(term)
	}
	// It need not have what was committed in its own or a later term: it may have been
	// elected before that, and paused since.
	must := g.committed
	for must > 1 && g.knownIn[must-1] >= term {
		must--
	}
	if must == 1 {
		return // every member begins with this entry, and the first leader may have nothing else on its disk
	}
	if l := g.logOf(id); l == nil || !l.holds(must, g.at(must).chain) {
		g.w.violate(Completeness, "group %d: member %d leads term %d without entry %d; on disks: %s", g.id, id, term, must, g.onDisks())
	}
}

// leadsFirst checks who leads the first term, which has no election: the member with the lowest id, until its process
// ends. Only a succession passes the term on to a later process, see checkSuccession.
func (g *groupModel) leadsFirst(by *node, id ident.MemberID) {
	if g.firstBoot == 0 {
		g.firstBoot = by.boot
	}
	by.checkSuccession()
	for _, p := range g.first {
		if p.Member < id || by.boot != g.firstBoot {
			g.w.violate(Elected, "group %d: member %d leads the first term in boot %d, the first was %d, of %v", g.id, id, by.boot, g.firstBoot, g.first)
		}
	}
}

// commitTo records that a member considers an index committed. The entry must be on the
// disks of a quorum.
func (g *groupModel) commitTo(index uint64, by *node) {
	if index <= g.committed {
		return
	}
	var tried [8]uint64
	n := 0
	for _, l := range g.logs {
		e, ok := l.at(index)
		if !ok || l.base > g.committed || slices.Contains(tried[:n], e.chain) || n == len(tried) {
			continue
		}
		tried[n] = e.chain
		n++
		if g.quorumHolds(l, index, e.chain) {
			g.extend(l, index)
			return
		}
	}
	g.w.violate(Durable, "group %d: node %d takes entry %d for committed, %d is; on disks: %s", g.id, by.id, index, g.committed, g.onDisks())
}

// quorumHolds reports whether an entry of log l is on the disks of a quorum: of the
// configuration at its index, or of a later one that may have committed it.
func (g *groupModel) quorumHolds(l *memberLog, index, chain uint64) bool {
	if c := g.configAt(l, index); c != nil && (g.majorities(&c.config, index, chain) || g.settles(l, c, index, chain)) {
		return true
	}
	for _, other := range g.logs {
		if !other.holds(index, chain) {
			continue
		}
		for i := range other.configs {
			if c := &other.configs[i]; c.index > index && (g.majorities(&c.config, index, chain) || g.settles(other, c, index, chain)) {
				return true
			}
		}
	}
	return false
}

// configAt returns the configuration at an index of log l, or of the committed log if l is
// nil.
func (g *groupModel) configAt(l *memberLog, index uint64) *configEntry {
	if l != nil {
		for i := len(l.configs) - 1; i >= 0; i-- {
			if c := &l.configs[i]; c.index <= index && c.index > g.committed {
				return c
			}
		}
	}
	for i := len(g.configs) - 1; i >= 0; i-- {
		if c := &g.configs[i]; c.index <= index {
			return c
		}
	}
	return nil
}

func (g *groupModel) majorities(c *consensus.Configuration, index, chain uint64) bool {
	return g.majority(c.Voters, index, chain) && (len(c.Outgoing) == 0 || g.majority(c.Outgoing, index, chain))
}

// settles reports whether a joint configuration is committed. From then on a leader may
// count votes of the incoming half only, as soon as it has appended the configuration that
// ends the joint one. Every later leader needs that half in both configurations.
func (g *groupModel) settles(l *memberLog, c *configEntry, index, chain uint64) bool {
	if !c.config.Joint() {
		return false
	}
	e, ok := l.at(c.index)
	return ok && g.majorities(&c.config, c.index, e.chain) && g.majority(c.config.Voters, index, chain)
}

func (g *groupModel) majority(half []consensus.Member, index, chain uint64) bool {
	have := 0
	for i := range half {
		if l := g.logOf(ident.MemberID(half[i].ID)); l != nil && l.holds(index, chain) {
			have++
		}
	}
	return have > len(half)/2
}

// extend advances the committed log to an index of log l.
func (g *groupModel) extend(l *memberLog, index uint64) {
	for i := range l.configs {
		if c := &l.configs[i]; c.index > g.committed && c.index <= index {
			g.configs = append(g.configs, *c)
		}
	}
	for i := g.committed + 1; i <= index; i++ {
		e, _ := l.at(i)
		g.entries = append(g.entries, e)
		g.knownIn = append(g.knownIn, g.newest)
	}
	g.committed = index
	g.w.result.Checked++
}

// checkChange checks a new configuration against its predecessor.
func (g *groupModel) checkChange(l *memberLog, index uint64, c *consensus.Configuration) {
	var before *configEntry
	if n := len(l.configs); n > 0 {
		before = &l.configs[n-1]
	} else {
		for i := len(g.configs) - 1; i >= 0 && before == nil; i-- {
			if g.configs[i].index <= l.base {
				before = &g.configs[i]
			}
		}
	}
	if before == nil {
		return
	}
	if g.w.fleet != nil && c.Joint() {
		g.checkMove(index, c)
	}
	old := &before.config
	bad := func(what string) {
		g.w.violate(Overlap, "group %d: configuration %v at %d behind %v at %d: %s", g.id, c, index, old, before.index, what)
	}
	switch {
	case before.index > g.committed:
		bad("the one before is not committed")
	case old.Joint() && (c.Joint() || !sameMembers(c.Voters, old.Voters)):
		bad("a joint one is left for something else than its incoming half")
	case !old.Joint() && c.Joint() && !sameMembers(c.Outgoing, old.Voters):
		bad("its outgoing half is another")
	case !old.Joint() && !c.Joint() && !sameMembers(c.Voters, old.Voters):
		bad("voters changed without a joint one")
	}
}

func sameMembers(a, b []consensus.Member) bool {
	return slices.EqualFunc(a, b, func(x, y consensus.Member) bool { return x.ID == y.ID })
}

func (g *groupModel) onDisks() string {
	s := ""
	for _, l := range g.logs {
		s += " " + l.describe()
		for i := range l.configs {
			s += fmt.Sprintf("%d:%v", l.configs[i].index, l.configs[i].config)
		}
	}
	c := &g.configs[len(g.configs)-1]
	return s + fmt.Sprintf("; committed at %d: %v", c.index, c.config)
}
