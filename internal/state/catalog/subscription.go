package catalog

import (
	"fmt"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// This file has what Local does on a subscriber, and when a node changes its role.

// Standing is what a holder has said about the catalog's own group.
type Standing struct {
	Leader ident.NodeID // 0 if it knows none
	Term   uint64
	Voters []ident.NodeID
	Rules  uint8 // the cluster version
}

// Equal compares all fields.
func (s Standing) Equal(o Standing) bool {
	return s.Leader == o.Leader && s.Term == o.Term && s.Rules == o.Rules && slices.Equal(s.Voters, o.Voters)
}

// Subscribes reports whether this node's view comes from a feed.
func (l *Local) Subscribes() bool {
	m := atomics.Load(&l.machine)
	return m != nil && m.Partial()
}

// View returns this node's view, or nil if it has none. Until a subscriber reaches a holder after a restart, its view
// has only the head.
func (l *Local) View() View {
	if m := atomics.Load(&l.machine); m != nil {
		return m
	}
	return nil
}

// CurrentView returns the view if it has its records, and is of the catalog that this node follows. Nothing must be
// decided from any other.
func (l *Local) CurrentView() View {
	if m := atomics.Load(&l.machine); m != nil && m.ID() == l.Group() && !m.OnlyHead() {
		return m
	}
	return nil
}

// OnlyHead reports whether this view was read from a subscriber's disk. Its NextGroup may be too low.
func (m *Machine) OnlyHead() bool { return m.part != nil && m.part.stored }

// OnlyHead reports whether the view is still the one from the disk.
func (l *Local) OnlyHead() bool {
	m := atomics.Load(&l.machine)
	return m != nil && m.OnlyHead()
}

// Standing returns the zero value unless this node subscribes. It takes no lock.
func (l *Local) Standing() Standing {
	if s := atomics.Load(&l.standing); s != nil && l.Subscribes() {
		return *s
	}
	return Standing{}
}

// SetStanding records what a holder has said. The cluster version never falls, although a catalog that release 7
// has recovered begins again with the first.
func (l *Local) SetStanding(s Standing) {
	l.switching.Lock()
	defer l.switching.Unlock()
	s.Rules = max(s.Rules, feature.Subscribers.Since(), l.Standing().Rules)
	if old := atomics.Swap(&l.standing, &s); old == nil || !old.Equal(s) {
		l.Changes.Raise()
	}
}

// SubscribedRules returns the cluster version on a subscriber, and 0 on any other node.
func (l *Local) SubscribedRules() uint8 { return l.Standing().Rules }

// BeyondMembers returns the registered nodes if the catalog's group does not have them all, in any order. On a
// subscriber it also returns the voters.
func (l *Local) BeyondMembers() (nodes, voters []ident.NodeID) {
	m := atomics.Load(&l.machine)
	if m == nil {
		return nil, nil
	}
	if !m.mu.TryRLock() { // heartbeats must not wait for a long command
		if last := atomics.Load(&l.registered); last != nil {
			nodes = *last
		}
		return nodes, l.Standing().Voters
	}
	defer m.mu.RUnlock()
	if m.Partial() || m.hasSubscribers() {
		for id, n := range m.nodes {
			if n.Member != 0 {
				nodes = append(nodes, id)
			}
		}
	}
	atomics.Store(&l.registered, &nodes)
	return nodes, l.Standing().Voters
}

// Subscribe loads a new view, which replaces the present view or copy. hosted lists the node's replicas, and fetch
// calls Feed on a holder. Errors: ErrOvertaken, and those of fetch.
func (l *Local) Subscribe(node ident.NodeID, hosted func() []Replica, fetch func(Cursor) ([]byte, error)) error {
	from, old := Position{Catalog: l.Group()}, atomics.Load(&l.machine)
	if old != nil && old.ID() == from.Catalog {
		from = old.Seen()
	}
	m, err := loadView(node, from, func() []Replica {
		all := hosted()
		if old != nil && old.ID() != from.Catalog { // the node may still be starting these
			for g := range old.EachOn(node) {
				if own, listed := g.MemberOn(node); listed {
					all = append(all, Replica{Group: g.ID, Member: own.ID})
				}
			}
		}
		return all
	}, fetch)
	if err != nil {
		return err
	}
	l.switching.Lock()
	defer l.switching.Unlock()
	if old != nil { // a copy must not go on between the check and the switch
		old.mu.RLock()
		defer old.mu.RUnlock()
		m.catchUpWith(old)
	}
	if atomics.Load(&l.machine) != old || old != nil && !m.Reaches(Position{old.id(), old.seen}) {
		return ErrOvertaken
	}
	atomics.Store(&l.machine, m)
	l.announce()
	return nil
}

// catchUpWith adds what the node's own copy has applied while the view was loaded. Otherwise a view might never
// overtake a busy copy. The caller holds the copy's lock for reading, and checks the outcome.
func (m *Machine) catchUpWith(own *Machine) {
	if own.Partial() {
		return
	}
	u, err := own.changesLocked(new(m.cursor()))
	if err != nil {
		return
	}
	b, _ := pack(u.fields) // writing to memory does not fail
	if checked, err := readUpdate(b); err == nil {
		_, _ = m.advance(checked)
	}
}

// Advance brings the view up to date with one call of fetch. Errors: ErrTooOld if the view must be loaded again,
// ErrOvertaken, and those of fetch.
func (l *Local) Advance(fetch func(Cursor) ([]byte, error)) error {
	m := atomics.Load(&l.machine)
	switch {
	case m == nil || !m.Partial():
		return ErrOvertaken
	case m.OnlyHead() || m.ID() != l.Group():
		return ErrTooOld
	}
	b, err := fetch(m.cursor())
	if err != nil {
		return err
	}
	u, err := readUpdate(b)
	if err != nil {
		return err
	}
	l.switching.Lock()
	defer l.switching.Unlock()
	if atomics.Load(&l.machine) != m {
		return ErrOvertaken
	}
	changed, err := m.advance(u)
	if changed {
		l.announce()
	}
	return err
}

func (l *Local) announce() {
	l.viewIndexes()
	l.Changes.Raise()
}

// HideCopy stops using the copy of this node's member, until TakeCopy.
func (l *Local) HideCopy() {
	l.switching.Lock()
	defer l.switching.Unlock()
	atomics.CompareAndSwap(&l.machine, l.Load(), nil)
}

// TakeCopy replaces a subscriber's view by the copy of its member, if that has overtaken the view.
func (l *Local) TakeCopy() bool {
	l.switching.Lock()
	defer l.switching.Unlock()
	m, whole := atomics.Load(&l.machine), atomics.Load(&l.copy)
	if m == nil || whole == nil || !whole.Reaches(m.Seen()) {
		return false
	}
	atomics.Store(&l.machine, whole)
	l.announce()
	return true
}

// AwaitsCopy reports whether a subscriber's copy is so new that it lists the node as a holder, as the view does.
func (l *Local) AwaitsCopy() bool {
	m, whole := atomics.Load(&l.machine), atomics.Load(&l.copy)
	if m == nil || whole == nil || !m.Partial() || m.ID() != whole.ID() {
		return false
	}
	inView, _ := m.Node(m.part.node)
	inCopy, _ := whole.Node(m.part.node)
	return inView.HoldsTable() && inCopy.Member == inView.Member
}

const storedVersion = 1

type storedView struct {
	standing Standing
	update   []byte
}

func (s *storedView) fields(c *coder) {
	c.version(storedVersion)
	enum(c, &s.standing.Rules)
	list(c, &s.standing.Voters, MaxNodes, id[ident.NodeID])
	c.bytes(&s.update, maxAnswer)
}

// ToStore returns what a subscriber must keep on its disk, unless its tag is still the given one. That is the head, and
// the few records whose names differ from those that their replicas know. Any other node gets nil and an empty tag.
func (l *Local) ToStore(stored string) (b []byte, tag string) {
	standing, m := l.Standing(), atomics.Load(&l.machine)
	if m == nil || !m.Partial() {
		return nil, ""
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	head, renamed := m.encodeHead(), slices.Sorted(maps.Keys(m.part.renamed))
	tag = fmt.Sprint(head.digest, standing.Rules, standing.Voters, renamed)
	if tag == stored {
		return nil, tag
	}
	u := update{index: m.index, seen: m.seen, nextGroup: m.nextGroup, time: m.time, head: head.bytes}
	for _, id := range renamed {
		u.groups = append(u.groups, m.part.renamed[id])
	}
	s := storedView{standing: standing}
	s.update, _ = pack(u.fields) // writing to memory does not fail
	b, _ = pack(s.fields)
	return b, tag
}

// OpenStored begins with what ToStore has returned. Call it before any member starts.
func (l *Local) OpenStored(node ident.NodeID, b []byte) error {
	var s storedView
	if err := unpack(b, s.fields); err != nil {
		return fmt.Errorf("catalog: read the stored head: %w", err)
	}
	u, err := readUpdate(s.update)
	if err != nil {
		return err
	}
	m := newView(node)
	for _, g := range u.groups {
		m.part.strays[g.ID] = 0
	}
	m.merge(u)
	m.index, m.part.stored = u.index, true
	m.ring.reset(m.index)
	l.SetStanding(s.standing)
	atomics.Store(&l.machine, m)
	return nil
}
