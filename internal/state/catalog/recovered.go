package catalog

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// A catalog whose voters are lost is replaced by a new one, which begins with a copy of the old one. That copy may lack the last
// commands. So:
//
//   - Everything that the catalog numbers continues from a number that is higher than any before, see ident.GroupID.FirstGroup and
//     Generation.
//   - The copy cannot say whether a group exists whose GroupID was given after it. Nodes keep such a group and report it, see
//     AdoptGroup and MayExist.
//   - The copy may not know a group's present members. Its record is Unconfirmed until the group's leader has reported them. Then
//     the target is what the group has.

// Position is a place in the history of a fleet's catalogs: an index in the log of one of them.
type Position struct {
	Catalog ident.GroupID
	Index   uint64
}

// idRange has the GroupIDs from From up to To, without To.
type idRange struct{ From, To uint64 }

func (r *idRange) fields(c *coder) {
	c.uint(&r.From)
	c.uint(&r.To)
}

// origin is where a recovered catalog comes from. It is zero in the first catalog.
type origin struct {
	id    ident.GroupID // of the catalog itself
	from  Position      // the last entry of the previous catalog that it has
	lost  []idRange     // GroupIDs that previous catalogs may have given after that
	gone  []uint64      // those of them whose groups existed and do not exist any more, sorted
	told  []uint64      // nodes that nobody waits for, see Told; sorted
	waits bool          // it waits for its state
	parts []byte        // of the state that have arrived
}

func (o *origin) fields(c *coder) {
	id(c, &o.id)
	id(c, &o.from.Catalog)
	c.uint(&o.from.Index)
	list(c, &o.lost, ident.MaxRecoveries, func(c *coder, r *idRange) { r.fields(c) })
	list(c, &o.gone, maxCatalogBytes, (*coder).uint)
	list(c, &o.told, maxCatalogBytes, (*coder).uint)
	c.bool(&o.waits)
	c.bytes(&o.parts, maxCatalogBytes)
}

// maxCatalogBytes is more than the state of a catalog can have.
const maxCatalogBytes = min(1<<40, math.MaxInt)

// NewRecovered returns the state with which a recovered catalog begins. It refuses every command except LoadPart and
// RecoverCatalog, which give it its content.
func NewRecovered() *Machine {
	m := New()
	m.origin.waits = true
	return m
}

// ID returns the GroupID of the catalog that this is a copy of.
func (m *Machine) ID() ident.GroupID {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.id()
}

func (m *Machine) id() ident.GroupID { return max(m.origin.id, ident.Catalog) }

// Complete reports whether the copy has content. A recovered catalog gets its content by its first commands.
func (m *Machine) Complete() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return !m.origin.waits
}

// Seen returns the position of the last log entry of which a command was applied. Reads before the call included no later changes.
func (m *Machine) Seen() Position {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return Position{m.id(), m.seen}
}

// Reaches reports whether this copy is at least as new as a position.
func (m *Machine) Reaches(p Position) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.id() > p.Catalog || m.id() == p.Catalog && m.index >= p.Index
}

// Lacks reports whether what a previous catalog decided up to a position was lost, or may have been.
func (m *Machine) Lacks(p Position) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.id() > p.Catalog && p.Index > 0 && (m.origin.from.Catalog != p.Catalog || m.origin.from.Index < p.Index)
}

// Continues reports whether this catalog was recovered from a copy of the given one.
func (m *Machine) Continues(previous ident.GroupID) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.origin.from.Catalog == previous
}

// MayExist reports whether a group may exist although this copy does not list it: its GroupID was given after this copy, or by a
// catalog whose last commands were lost. Its members must not be deleted.
func (m *Machine) MayExist(id ident.GroupID) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.part != nil {
		return m.part.stored || uint64(id) >= m.nextGroup || m.part.undecided[id]
	}
	return m.mayExist(id)
}

func (m *Machine) mayExist(id ident.GroupID) bool {
	return uint64(id) >= m.nextGroup || m.wasLost(id)
}

// LostTable reports whether this catalog was recovered without any copy of the table, see [Local.WriteHead].
func (m *Machine) LostTable() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.lostTable()
}

func (m *Machine) lostTable() bool { return len(m.origin.lost) == 1 && m.origin.lost[0].From == 0 }

// wasLost reports whether a GroupID may have been given by a lost command, and no group with it is known.
func (m *Machine) wasLost(id ident.GroupID) bool {
	_, known := m.groupWithID(id)
	if _, gone := slices.BinarySearch(m.origin.gone, uint64(id)); known || gone || m.endedByID[id] != nil {
		return false
	}
	return m.givenByLost(id)
}

func (m *Machine) givenByLost(id ident.GroupID) bool {
	return slices.ContainsFunc(m.origin.lost, func(r idRange) bool { return uint64(id) >= r.From && uint64(id) < r.To })
}

// noteGone records that a group does not exist any more, if its GroupID alone does not say so.
func (m *Machine) noteGone(id ident.GroupID) {
	if !m.givenByLost(id) {
		return
	}
	if at, known := slices.BinarySearch(m.origin.gone, uint64(id)); !known {
		m.origin.gone = slices.Insert(slices.Clone(m.origin.gone), at, uint64(id))
	}
}

// Told reports whether this catalog knows all groups that a node hosts, see AdoptGroup. Until it does, a group that seems not to exist may
// be on that node. It is also true for a node that an operator gave up by ForgetNode with Force.
func (m *Machine) Told(node ident.NodeID) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	_, told := slices.BinarySearch(m.origin.told, uint64(node))
	return told || m.origin.id == 0
}

// allTold is added to origin.told when a node joins after all listed nodes have reported their groups. No node has
// this ID.
const allTold ident.NodeID = 0

// collecting reports whether a catalog that has lost its table still waits for a node to report its groups. Once that
// wait is over, a node that joins does not begin it again.
func (m *Machine) collecting() bool {
	if !m.lostTable() || slices.Contains(m.origin.told, uint64(allTold)) {
		return false
	}
	for id := range m.nodes {
		if !slices.Contains(m.origin.told, uint64(id)) {
			return true
		}
	}
	return false
}

func (m *Machine) noteTold(node ident.NodeID) {
	if at, known := slices.BinarySearch(m.origin.told, uint64(node)); !known && m.origin.id != 0 {
		m.origin.told = slices.Insert(slices.Clone(m.origin.told), at, uint64(node))
	}
}

// continueAs turns the restored state of the previous catalog into the present one. Only the given node has a member of it.
func (m *Machine) continueAs(r *RecoverCatalog, onlyHead bool, at moment) {
	inGroup, next := r.ID.Generation(), uint64(r.ID.FirstGroup(ident.GroupID(m.nextGroup)))
	lost := append(slices.Clone(m.origin.lost), idRange{m.nextGroup, next})
	if onlyHead || m.collecting() {
		lost = []idRange{{0, next}}
	}
	m.origin = origin{id: r.ID, from: r.From, lost: lost, gone: m.origin.gone}
	m.nextGroup = next
	m.forgetObjects(at)
	m.nextMember = uint64(FirstMember) + 1
	for _, known := range m.nodes {
		next := *known
		next.Member = 0
		if next.ID == r.Node {
			next.Member, next.Subscribes = FirstMember, false
		}
		m.nodes[next.ID] = &next
	}
	for known := range eachGroup(m.groups.clone(), m.apart.Clone()) {
		next := known.copy()
		if next.Phase == Loading { // it may serve by now, or never
			next.Phase, next.PhaseSince, next.MayLackState = Serving, at.time, true
			next.Replaces, next.ReplacesEpoch = 0, 0
			next.Name = m.freeName(next.Name, next.ID)
		}
		next.Unconfirmed, next.Life, next.OnlyRejections = true, 0, false // the copy may not know that it has begun again
		next.NextMember = max(next.NextMember, inGroup)
		next.Epoch = max(next.Epoch, inGroup)
		if known.Settled == known.Epoch {
			next.Settled = next.Epoch
		}
		if next.Phase != Archived { // see ClosedBy
			next.PhaseEpoch = max(next.PhaseEpoch, inGroup)
		}
		if next.Phase == Recovering {
			next.Phase = Serving // the higher PhaseEpoch cancels the recovery
		}
		m.enterGroup(next)
	}
}

// freeName returns a name for a group whose own name may belong to another one: that name, NAME.ID, NAME.ID.2 and so on. If that gets
// too long, "adopted" takes the place of NAME.
//
// Release 2 takes NAME.ID also if another group has it. All copies must agree, so this program does the same until the catalog has a
// build, which no program of release 2 can read: see SetBuild. That also keeps the outcome of a log that release 2 wrote.
func (m *Machine) freeName(name string, id ident.GroupID) string {
	if !m.nameTaken(name) {
		return name
	}
	for n := 1; ; n++ {
		suffix := "." + id.String()
		if n > 1 {
			suffix = fmt.Sprintf("%s.%d", suffix, n)
		}
		next := name + suffix
		if checkName("name", next) != nil {
			next = "adopted" + suffix
		}
		if !m.nameTaken(next) || !hasBuilds(slices.Collect(maps.Values(m.nodes))) {
			return next
		}
	}
}

// LostItsName reports whether a group has a name from freeName in place of its own.
func (g *Group) LostItsName() bool { return LostItsName(g.Name, g.ID) }

// LostItsName is Group.LostItsName for a caller that has no record.
func LostItsName(name string, id ident.GroupID) bool { return strings.Contains(name, "."+id.String()) }

// NameOf returns the name under which others reach a group that this node hosts. Its replicas know only the name that
// it began with, which a recovered catalog may have given to another group.
func (l *Local) NameOf(id ident.GroupID, own string) string {
	if c := l.View(); c != nil && l.Group() != ident.Catalog {
		if g, known := c.GroupByID(id); known {
			return g.Name
		}
	}
	return own
}

func (m *Machine) nameTaken(name string) bool {
	_, taken := m.groupNamed(name)
	return taken || m.unused.Has(name)
}

// FirstMember is the first member of the catalog's group.
const FirstMember ident.MemberID = 1
