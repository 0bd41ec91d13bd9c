package catalog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/placement"
)

// An object knows its own past. But only the catalog can tell that a name had no other object at some time. An object that ends stays for as long as
// its history, so the catalog needs to remember only those that were removed or replaced.
//
// Propose the commands of this file and of rewind.go only when all nodes know version 5 of the rules.

const (
	maxHistories = 10_000 // types
	maxLosses    = 1000   // of one type
)

// A History says how much history the objects of a type keep.
type History struct {
	Type       string
	Declared   history.Policy // by the builds, see WantedHistory
	Override   history.Policy
	Overridden bool
	Epoch      int64 // see history.Policy
	Lasts      int64 // the log time until which objects may have what earlier policies have kept
	// Since is the log time from which the catalog knows every object of the type that has existed.
	Since  int64
	Losses []Loss // the oldest first
}

// A Loss is an object whose history is gone. It had its name between two log times.
type Loss struct {
	Name     string
	From, To int64
}

// Policy returns the one that is in force.
func (h *History) Policy() history.Policy {
	p := h.Declared
	if h.Overridden {
		p = h.Override
	}
	p.Epoch = h.Epoch
	return p
}

// Kept reports whether the type keeps any. h may be nil.
func (h *History) Kept() bool { return h != nil && h.Policy().Keep != 0 }

// Begins returns the earliest time for which the catalog knows the objects.
func (h *History) Begins(now int64) int64 { return max(h.Since, now-int64(h.Policy().Keep)) }

func policyFields(c *coder, p *history.Policy) {
	keep := int64(p.Keep)
	if c.int64(&keep); c.dec != nil {
		p.Keep = time.Duration(keep)
	}
	c.int64(&p.Limit)
}

func (h *History) fields(c *coder) {
	c.string(&h.Type, MaxName)
	policyFields(c, &h.Declared)
	policyFields(c, &h.Override)
	c.bool(&h.Overridden)
	c.int64(&h.Epoch)
	c.int64(&h.Lasts)
	c.int64(&h.Since)
	list(c, &h.Losses, maxLosses, func(c *coder, l *Loss) {
		c.string(&l.Name, MaxName)
		c.int64(&l.From)
		c.int64(&l.To)
	})
}

// A Setter says whose policy a SetHistory has.
type Setter uint8

// The setters.
const (
	ByBuild    Setter = iota
	ByOperator        // it overrides that of builds
	ByNobody          // the operator's policy ends
	ByErase           // no policy changes, and all objects of the type are about to drop their history
)

// SetHistory changes the policy of a type. Errors: group.ErrInvalidArgument and ErrLimit.
type SetHistory struct {
	Type   string
	By     Setter
	Policy history.Policy
}

func (s *SetHistory) fields(c *coder) {
	c.string(&s.Type, MaxName)
	enum(c, &s.By)
	policyFields(c, &s.Policy)
}

func (s *SetHistory) check() error {
	if err := s.Policy.Check(); err != nil || s.By > ByErase {
		return refuse(group.ErrInvalidArgument, "type %q: %v", s.Type, cmp.Or(err, ErrBadCommand))
	}
	return checkName("type", s.Type)
}

func (s *SetHistory) apply(m *Machine, at moment) (func(*coder), error) {
	next, old := History{Type: s.Type}, m.histories[s.Type]
	if old != nil {
		next = *old
	} else if len(m.histories) == maxHistories {
		return nil, refuse(ErrLimit, "%d types have a history", maxHistories)
	}
	if !m.hasAllGroupsEver() { // a longer window does not bring back those that are gone
		next.Since = next.Begins(at.time)
	} else if next.Since == 0 { // a backup may bring objects from before the fleet began
		next.Since = at.time
		for _, n := range m.nodes {
			next.Since = min(next.Since, n.Since)
		}
	}
	keep := int64(next.Policy().Keep)
	next.Epoch, next.Lasts = max(next.Epoch+1, at.time), max(next.Lasts, at.time+keep+keep/4)
	switch s.By {
	case ByBuild:
		next.Declared = s.Policy
	case ByErase:
		next.Since = at.time
	default:
		next.Override, next.Overridden = s.Policy, s.By == ByOperator
	}
	if m.putHistory(&next, at); old == nil && m.hasAdopted(s.Type) { // the policy was lost with those groups, and so may a rewind be
		m.releaseAll(at)
	}
	return nothing, nil
}

// hasAdopted reports whether a lost command has added a group of a type.
func (m *Machine) hasAdopted(typeName string) bool {
	if len(m.origin.lost) > 0 {
		for g := range m.groups.list().after("") {
			if g.Type == typeName && m.givenByLost(g.ID) {
				return true
			}
		}
	}
	return false
}

func (m *Machine) hasAllGroupsEver() bool {
	return m.nextGroup == uint64(ident.Catalog)+1+uint64(m.groups.count())
}

// putHistory also forgets the losses that no read can reach.
func (m *Machine) putHistory(h *History, at moment) {
	if over := len(h.Losses) - maxLosses; over > 0 {
		h.Since = max(h.Since, h.Losses[over-1].To+1)
	}
	if h.Losses = slices.DeleteFunc(slices.Clone(h.Losses), func(l Loss) bool { return l.To < h.Begins(at.time) }); len(h.Losses) == 0 {
		h.Losses = nil
	}
	all := maps.Clone(m.histories)
	if all == nil {
		all = make(map[string]*History)
	}
	all[h.Type] = h
	m.histories, m.hasLives = all, true
	atomics.Store(&m.published, &all)
}

// noteLoss is called when a group loses its name in another way than by ending.
func (m *Machine) noteLoss(g *Group, at moment) {
	if old := m.histories[g.Type]; old.Kept() && g.Phase.named() {
		next := *old
		next.Losses = append(slices.Clip(next.Losses), Loss{g.Name, g.Created, at.time})
		m.putHistory(&next, at)
	}
}

// forgetObjects is for a recovered catalog, which may lack the last losses. It may also lack a rewind, so it releases all objects.
func (m *Machine) forgetObjects(at moment) {
	m.releaseAll(at)
	for _, h := range m.sortedHistories() {
		next := *h
		next.Since = max(next.Since, at.time)
		m.putHistory(&next, at)
	}
}

// releaseAll releases the objects that a lost rewind may have frozen. It starts over if it is already doing so, and waits for an operator's rewind.
func (m *Machine) releaseAll(at moment) {
	if m.rewind.Stage != RewindOver && !m.rewind.SelectsAll() {
		m.rewind.ThenReleaseAll = true
	} else if len(m.histories) > 0 {
		m.rewind = Rewind{Number: max(m.rewind.Number+1, at.time), Below: ident.GroupID(m.nextGroup), RewindProgress: RewindProgress{
			Stage: Releasing, Failure: "the catalog was recovered, so a rewind that was running then may be incomplete",
		}}
	}
}

func (m *Machine) sortedHistories() []*History {
	return slices.SortedFunc(maps.Values(m.histories), func(a, b *History) int { return cmp.Compare(a.Type, b.Type) })
}

// PassTime only moves the catalog's time, so that all later groups are created after it.
type PassTime struct{}

func (*PassTime) fields(*coder)                                {}
func (*PassTime) check() error                                 { return nil }
func (*PassTime) apply(*Machine, moment) (func(*coder), error) { return nothing, nil }

// WantedHistory returns what the builds should declare for a type, and whether that differs from what they have declared. own is the policy of the
// build on the caller's node. The result covers the policy of each node that may hold a replica. If one of them has published none, it also covers the
// present one. So a canary can ask for more history, but history is only given up once all builds agree.
func (m *Machine) WantedHistory(typeName string, own history.Policy, node ident.NodeID, build *appversion.Build) (wanted history.Policy, differs bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	h := m.histories[typeName]
	if n := m.nodes[node]; h != nil && (n == nil || !n.mayHoldReplicas()) { // the other nodes ignore its build, and would undo its change
		return h.Declared, false
	}
	wanted, agreed := own, true
	for _, n := range m.nodes {
		switch {
		case !n.mayHoldReplicas():
		case n.Build == nil:
			agreed = false
		case n.Build.Type(typeName) != nil && !n.Build.Equal(build):
			keep, limit, known := n.Build.Type(typeName).History()
			wanted, agreed = wanted.Covering(history.Policy{Keep: keep, Limit: limit}), agreed && known
		}
	}
	if h == nil {
		return wanted, wanted.Keep != 0 || agreed // objects may have history that a recovered catalog does not know of
	}
	if !agreed {
		wanted = wanted.Covering(h.Declared)
	}
	return wanted, wanted.Keep != h.Declared.Keep || wanted.Keep != 0 && wanted.MaxBytes() != h.Declared.MaxBytes()
}

func (n *Node) mayHoldReplicas() bool {
	return n.State != placement.Dead && n.State != placement.Inactive
}

// History returns that of a type, or nil. It takes no lock.
func (m *Machine) History(typeName string) *History {
	if all := atomics.Load(&m.published); all != nil {
		return (*all)[typeName]
	}
	return nil
}

// AllHistories also returns those of types that keep none.
func (m *Machine) AllHistories() []*History {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.sortedHistories()
}

// Histories returns those of the types that keep any, by type.
func (m *Machine) Histories() []*History {
	return slices.DeleteFunc(m.AllHistories(), func(h *History) bool { return !h.Kept() })
}

// HistoryPolicies describes the types whose objects may have history, also if it was turned off lately.
func (m *Machine) HistoryPolicies(now time.Time) []view.HistoryPolicy {
	all := []view.HistoryPolicy{}
	for _, h := range m.AllHistories() {
		if !h.Kept() && h.Lasts <= now.UnixNano() {
			continue
		}
		p := h.Policy()
		all = append(all, view.HistoryPolicy{
			Type: h.Type, Keep: p.Keep.Seconds(), MaxBytes: p.MaxBytes(), Overridden: h.Overridden, Since: time.Unix(0, h.Begins(now.UnixNano())).UTC(),
		})
	}
	return all
}

// HistoryPolicy returns the policy of a type in this node's copy, nil if that has none. It takes no lock.
func (l *Local) HistoryPolicy(typeName string) *history.Policy {
	if m := atomics.Load(&l.machine); m != nil {
		if h := m.History(typeName); h != nil {
			return new(h.Policy())
		}
	}
	return nil
}

// LostAt returns the names of the objects of a type that existed at a time and have lost their history. It fails if the catalog cannot know them all.
// The catalog's time must be after at.
func (m *Machine) LostAt(typeName string, at, now int64) (names []string, err error) {
	h := m.History(typeName)
	if !h.Kept() {
		return nil, fmt.Errorf("type %q keeps no history: use KeepHistory, or see fleetctl history keep --help: %w", typeName, group.ErrNoHistory)
	}
	if begins := h.Begins(max(now, m.Time())); at < begins {
		return nil, fmt.Errorf("the history of type %q begins at %s: %w", typeName, history.Format(begins), group.ErrNoHistory)
	}
	for _, l := range h.Losses {
		if l.From <= at && at <= l.To {
			names = append(names, l.Name)
		}
	}
	return names, nil
}
