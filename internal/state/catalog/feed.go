package catalog

import (
	"errors"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// This file has the holder's side of a feed. See DESIGN.md.

var (
	// ErrBehind is returned by a holder whose copy is older than the subscriber's view, or of another catalog.
	ErrBehind = errors.New("this copy of the catalog is older than the subscriber's view")
	// ErrTooOld is returned when the changes since a cursor are no longer known. The subscriber must start over.
	ErrTooOld = errors.New("the changes since the subscriber's view are no longer known")
)

// A Cursor says what a subscriber has.
type Cursor struct {
	Node    ident.NodeID
	Catalog ident.GroupID
	Index   uint64 // the view has all changes up to here
	Seen    uint64 // and none after this
	Head    uint64 // the digest of its head

	// Strays are the node's replicas that their records may not list. Each update has a verdict about them.
	Strays []Replica `msgpack:",omitempty"`

	// Loads asks for a page of the node's records, with names after After, instead of the changes.
	Loads bool   `msgpack:",omitempty"`
	After string `msgpack:",omitempty"`
}

// Replica identifies a member of a group.
type Replica struct {
	_msgpack struct{} `msgpack:",as_array"` //lint:ignore U1000 package msgpack reads the tag
	Group    ident.GroupID
	Member   ident.MemberID
}

const updateVersion = 1

// An update has the present values of all that has changed for a subscriber.
type update struct {
	since, index, seen, nextGroup uint64
	time                          int64

	digest uint64
	head   []byte // empty if the cursor had this digest

	groups    []*Group
	ended     []*Ended
	released  []ident.GroupID // the node's replica may be deleted
	undecided []ident.GroupID // see MayExist
	after     string          // where the next page begins; empty after the last one
}

func (u *update) fields(c *coder) {
	c.version(updateVersion)
	for _, number := range [...]*uint64{&u.since, &u.index, &u.seen, &u.nextGroup, &u.digest} {
		c.uint(number)
	}
	c.int64(&u.time)
	c.bytes(&u.head, maxAnswer)
	list(c, &u.groups, maxListed, record[Group])
	list(c, &u.ended, maxListed, record[Ended])
	list(c, &u.released, maxListed, id[ident.GroupID])
	list(c, &u.undecided, maxListed, id[ident.GroupID])
	c.string(&u.after, MaxName)
}

// beginUpdate needs the lock for reading.
func (m *Machine) beginUpdate(from *Cursor) (*update, error) {
	if m.id() != from.Catalog || m.index < from.Seen {
		return nil, ErrBehind
	}
	head := m.encodeHead()
	u := &update{since: from.Index, index: m.index, seen: m.seen, nextGroup: m.nextGroup, time: m.time}
	u.digest = head.digest
	if head.digest != from.Head {
		u.head = head.bytes
	}
	return u, nil
}

// Feed returns the update for a subscriber. Errors: ErrBehind and ErrTooOld.
func (m *Machine) Feed(from *Cursor) ([]byte, error) {
	collect := m.changesSince
	if from.Loads {
		collect = func(from *Cursor) (*update, error) { return m.page(from, pageRecords) }
	}
	u, err := collect(from)
	if err != nil {
		return nil, err
	}
	return pack(u.fields)
}

func (m *Machine) changesSince(from *Cursor) (*update, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.changesLocked(from)
}

func (m *Machine) changesLocked(from *Cursor) (*update, error) {
	u, err := m.beginUpdate(from)
	if err != nil {
		return nil, err
	}
	changed, _, complete := m.ring.concerning(from.Node, from.Index)
	if !complete {
		return nil, ErrTooOld
	}
	strays := make(map[ident.GroupID]ident.MemberID, len(from.Strays))
	for _, r := range from.Strays {
		changed, strays[r.Group] = append(changed, r.Group), r.Member
	}
	slices.Sort(changed)
	for _, id := range slices.Compact(changed) {
		g, exists := m.groupWithID(id)
		stray, asked := strays[id]
		switch {
		case exists && (g.concerns(from.Node) || asked && !g.Releases(stray)):
			u.groups = append(u.groups, g)
		case m.endedByID[id] != nil:
			u.ended = append(u.ended, m.endedByID[id])
		case m.mayExist(id):
			u.undecided = append(u.undecided, id)
		default:
			u.released = append(u.released, id)
		}
	}
	return u, nil
}

// A page ends after pageRecords of the node's records.
const pageRecords = 4096

// page returns some of a node's records. The first page also has those without a name.
func (m *Machine) page(from *Cursor, limit int) (*update, error) {
	m.mu.Lock() // cloning a tree is a write
	u, err := m.beginUpdate(from)
	named, apart, ended := m.groups.clone(), m.apart.Clone(), m.ended.Clone()
	m.mu.Unlock()
	if err != nil {
		return nil, err
	}
	if from.After == "" {
		apart.Ascend(func(g *Group) bool {
			if g.concerns(from.Node) {
				u.groups = append(u.groups, g)
			}
			return true
		})
		ended.Ascend(func(e *Ended) bool {
			if slices.Contains(e.Nodes, from.Node) {
				u.ended = append(u.ended, e)
			}
			return true
		})
	}
	for g := range named.on(from.After, from.Node) {
		u.groups = append(u.groups, detach(*g))
		if len(u.groups) >= limit {
			u.after = g.Name
			break
		}
	}
	return u, nil
}

// A Wait finds out when a subscriber needs an update. It looks at each change only once.
type Wait struct {
	From     Cursor
	examined int
}

// Over reports whether something has changed for the subscriber, or its cursor could soon be too old.
func (w *Wait) Over(m *Machine) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	changed, examined, complete := m.ring.concerning(w.From.Node, w.From.Index)
	unfinished := w.From.Index < w.From.Seen
	w.From.Index, w.examined = m.index, w.examined+examined
	return len(changed) > 0 || !complete || unfinished || w.examined > ringSize/8 ||
		m.encodeHead().digest != w.From.Head
}
