package catalog

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/history"
)

// A View is what every node of a fleet has of the catalog: the head, and the records of at least its own groups. On a
// holder it is the whole Machine, which documents the methods.
type View interface {
	ID() ident.GroupID
	Index() uint64
	Seen() Position
	Reaches(Position) bool
	Lacks(Position) bool
	Continues(previous ident.GroupID) bool
	LostTable() bool
	Told(ident.NodeID) bool
	NextGroup() ident.GroupID
	Partial() bool
	OnlyHead() bool

	Nodes() []Node
	Holders() []ident.NodeID
	Node(ident.NodeID) (Node, bool)
	FindNode(string) (Node, error)
	Names() Names
	Builds() *appversion.Fleet

	Settings() map[string]string
	Restored() string
	Restores() Restores
	Erases() Erases
	FollowRules() FollowRules
	Rewind() Rewind

	// A subscriber's histories have no losses.
	History(typeName string) *History
	Histories() []*History
	HistoryPolicies(time.Time) []view.HistoryPolicy
	WantedHistory(string, history.Policy, ident.NodeID, *appversion.Build) (history.Policy, bool)

	// On a subscriber, these know only its own groups. A missing record proves nothing about a group. But if the node
	// has a replica of it, and MayExist is false, that replica may be deleted.
	Group(name string) (*Group, bool)
	GroupByID(ident.GroupID) (*Group, bool)
	Ended(ident.GroupID) (*Ended, bool)
	EachOn(ident.NodeID) iter.Seq[*Group]
	MayExist(ident.GroupID) bool
	Outdated(*globalindex.Index, *globalindex.Layout) bool
	NumGroups() int
	NumHosted(ident.NodeID) int
	Changes(since uint64) (groups []ident.GroupID, nodes []ident.NodeID, index uint64, complete bool)
}

// Partial reports whether this is a subscriber's view.
func (m *Machine) Partial() bool { return m.part != nil }

// part is what a subscriber's view has beside the state.
type part struct {
	node      ident.NodeID
	stored    bool // it was read from the disk, and lacks the records
	strays    map[ident.GroupID]ident.MemberID
	undecided map[ident.GroupID]bool
	renamed   map[ident.GroupID]*Group // see freeName
}

func newView(node ident.NodeID) *Machine {
	m := New()
	m.part = &part{
		node: node, strays: make(map[ident.GroupID]ident.MemberID),
		undecided: make(map[ident.GroupID]bool), renamed: make(map[ident.GroupID]*Group),
	}
	return m
}

func (m *Machine) cursor() Cursor {
	m.mu.RLock()
	defer m.mu.RUnlock()
	c := Cursor{Node: m.part.node, Catalog: m.id(), Index: m.index, Seen: m.seen, Head: m.encodeHead().digest}
	for _, g := range slices.Sorted(maps.Keys(m.part.strays)) {
		c.Strays = append(c.Strays, Replica{Group: g, Member: m.part.strays[g]})
	}
	return c
}

// ErrOvertaken is returned for an update that no longer fits the view. The subscriber must ask again.
var ErrOvertaken = errors.New("the view of the catalog has changed meanwhile")

// A checkedUpdate was read, and can be applied without an error.
type checkedUpdate struct {
	update
	image *image // of the head, if it has one
}

func readUpdate(b []byte) (*checkedUpdate, error) {
	u := new(checkedUpdate)
	err := unpack(b, u.fields)
	if err == nil && len(u.head) > 0 {
		u.image, err = readImage(bytes.NewReader(u.head))
	}
	for _, g := range u.groups {
		if err == nil && (g.ID <= ident.Catalog || uint64(g.ID) >= u.nextGroup) {
			err = errWrongID(g.ID)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("catalog: read an update of the feed: %w", err)
	}
	return u, nil
}

// advance applies changes to a view, unless it has them already. It reports whether readers should look again.
func (m *Machine) advance(u *checkedUpdate) (changed bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case u.index < m.seen: // updates can arrive in any order
		return false, nil
	case u.since > m.index || u.image == nil && u.digest != m.encodeHead().digest:
		return false, ErrOvertaken
	case u.index == m.index:
		// Readers have passed this index, and would miss changes under it. They come again with the whole entry.
		return false, nil
	}
	m.merge(u)
	m.index = u.index
	m.ring.end(u.index)
	return true, nil
}

// merge replaces the values that an update has.
func (m *Machine) merge(u *checkedUpdate) {
	p := m.part
	if u.image != nil {
		m.replaceHead(u.image, headOf(u.head))
	}
	m.seen, m.time, m.nextGroup = u.seen, u.time, u.nextGroup
	for _, id := range u.released {
		m.forgetRecord(id)
		delete(p.strays, id)
	}
	for _, id := range u.undecided {
		p.undecided[id] = true
	}
	for _, e := range u.ended {
		m.forgetRecord(e.ID)
		m.enterEnded(e)
		p.strays[e.ID] = 0 // otherwise a node that it does not list would never hear that it is dropped
		if slices.Contains(e.Nodes, p.node) {
			delete(p.strays, e.ID)
		}
	}
	for _, g := range u.groups { // first all of them, because a name may pass from one to another
		m.forgetRecord(g.ID)
	}
	for _, g := range u.groups {
		stray, asked := p.strays[g.ID]
		if !asked && !g.concerns(p.node) {
			continue // an earlier update has released it
		}
		if g.Lists(stray) || g.Releases(stray) {
			delete(p.strays, g.ID)
		}
		m.enterGroup(g)
		if m.origin.id != 0 && g.LostItsName() {
			p.renamed[g.ID] = g
		}
	}
}

func (m *Machine) forgetRecord(id ident.GroupID) {
	if g, exists := m.groupWithID(id); exists {
		m.leaveGroup(g)
	}
	if e := m.endedByID[id]; e != nil {
		m.leaveEnded(e)
		m.origin.gone = nil // only holders need it
	}
	delete(m.part.undecided, id)
	delete(m.part.renamed, id)
	m.ring.group(id)
}

// loadView builds a subscriber's view from pages, and then adds the changes since the first page. The view is at least
// as new as from, and has a verdict about each of the replicas. fetch calls Feed on a holder.
func loadView(
	node ident.NodeID, from Position, replicas func() []Replica, fetch func(Cursor) ([]byte, error),
) (*Machine, error) {
	m := newView(node)
	next := func(c Cursor) (*checkedUpdate, error) {
		b, err := fetch(c)
		if err != nil {
			return nil, err
		}
		u, err := readUpdate(b)
		if err == nil {
			m.merge(u)
		}
		return u, err
	}
	for c := (Cursor{Node: node, Catalog: from.Catalog, Seen: from.Index, Loads: true}); c.Loads; {
		u, err := next(c)
		if err != nil {
			return nil, err
		}
		if c.After == "" {
			m.index = u.index
		}
		c.Seen, c.Head, c.After, c.Loads = u.seen, u.digest, u.after, u.after != ""
	}
	for _, r := range replicas() {
		if g, exists := m.groupWithID(r.Group); !exists || !g.Lists(r.Member) {
			m.part.strays[r.Group] = max(m.part.strays[r.Group], r.Member)
		}
	}
	u, err := next(m.cursor())
	if err != nil {
		return nil, err
	}
	m.index = u.index
	m.ring.reset(m.index)
	return m, nil
}
