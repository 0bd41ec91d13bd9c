package catalog

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
)

// mayLoad refuses all commands but those that load the state.
func mayLoad(c Command) error {
	switch c.(type) {
	case *LoadPart, *RecoverCatalog:
		return nil
	}
	return refuse(ErrRefused, "the catalog is being recovered: try again")
}

// LoadPart gives a recovered catalog the next part of its state. At is how many bytes it has already; a part that is repeated
// changes nothing. Errors: group.ErrInvalidArgument and ErrRefused.
type LoadPart struct {
	At   uint64
	Part []byte
}

// MaxPart is the most bytes of one LoadPart.
const MaxPart = 4 << 20

func (l *LoadPart) check() error { return checkSize("part", l.Part, MaxPart) }

func (l *LoadPart) fields(c *coder) {
	c.uint(&l.At)
	c.bytes(&l.Part, MaxPart)
}

func (l *LoadPart) apply(m *Machine, _ moment) (func(*coder), error) {
	have := uint64(len(m.origin.parts))
	switch {
	case !m.origin.waits:
		return nil, refuse(ErrRefused, "the catalog has its state already")
	case l.At > have:
		return nil, refuse(group.ErrInvalidArgument, "the part begins at %d, and %d bytes are there", l.At, have)
	case l.At == have:
		m.origin.parts = append(m.origin.parts, l.Part...)
	}
	return nothing, nil
}

// RecoverCatalog ends the loading of a recovered catalog: the parts that have arrived are the state of the previous one, at the
// position From. Node has the only member of the new one. Errors: group.ErrInvalidArgument and
// ErrRefused.
type RecoverCatalog struct {
	ID   ident.GroupID // of the new catalog
	Size uint64        // of all parts
	From Position
	Node ident.NodeID
}

func (r *RecoverCatalog) check() error {
	if r.ID.Recoveries() == 0 {
		return refuse(group.ErrInvalidArgument, "group %s is no recovered catalog", r.ID)
	}
	return checkID("node", r.Node)
}

func (r *RecoverCatalog) fields(c *coder) {
	id(c, &r.ID)
	c.uint(&r.Size)
	id(c, &r.From.Catalog)
	c.uint(&r.From.Index)
	id(c, &r.Node)
}

func (r *RecoverCatalog) apply(m *Machine, at moment) (func(*coder), error) {
	if !m.origin.waits || uint64(len(m.origin.parts)) != r.Size {
		return nil, refuse(ErrRefused, "the catalog has its state already, or not all of it")
	}
	img, err := readImage(bytes.NewReader(m.origin.parts))
	if err != nil {
		return nil, refuse(group.ErrInvalidArgument, "the previous state cannot be read: %v", err)
	}
	if img.origin.waits || max(img.origin.id, ident.Catalog) != r.From.Catalog {
		return nil, refuse(group.ErrInvalidArgument, "the previous state is not that of catalog %s", r.From.Catalog)
	}
	index, seen := m.index, m.seen
	m.take(img)
	m.index, m.seen = index, seen
	m.continueAs(r, r.From.Index == 0 && img.version >= headVersion, at)
	m.ring.reset(at.index)
	return nothing, nil
}

// AdoptGroup adds a group that a node hosts and that the catalog does not know, because the command that added it was lost when the
// catalog was recovered. The members and the rest come from the node. If another group has the name, the earlier of
// the two becomes NAME.ID. But the group takes the place of one that nobody has used: it is that group, and has begun.
//
// The fleet can then have more than MaxGroups: the group exists, and may have acknowledged commands. No other is added until it has fewer.
//
// Nothing changes if the group is known, or if it was removed. Errors: group.ErrInvalidArgument.
type AdoptGroup struct {
	Group       ident.GroupID
	Name, Type  string
	Config      []byte // as it is now
	FirstConfig []byte
	First       []Member
	Loaded      bool
	Created     int64
	Members     []Member // of the newest configuration that the node knows
	Index       uint64   // of that configuration
	Ended       bool     // the group has ended itself
}

func (a *AdoptGroup) fields(c *coder) {
	id(c, &a.Group)
	c.string(&a.Name, MaxName)
	c.string(&a.Type, MaxName)
	c.bytes(&a.Config, MaxConfig)
	c.bytes(&a.FirstConfig, MaxConfig)
	list(c, &a.First, MaxMembers, member)
	c.bool(&a.Loaded)
	c.int64(&a.Created)
	list(c, &a.Members, MaxMembers, member)
	c.uint(&a.Index)
	c.bool(&a.Ended)
}

func (a *AdoptGroup) check() error {
	if a.Index > maxNumber {
		return refuse(group.ErrInvalidArgument, "the configuration is of index %d: no log is so long", a.Index)
	}
	return cmp.Or(checkID("group", a.Group), checkName("name", a.Name), checkName("type", a.Type), checkSize("config", a.Config, MaxConfig),
		checkSize("first config", a.FirstConfig, MaxConfig),
		checkMembers("first members", a.First), checkMembers("members", a.Members))
}

func (a *AdoptGroup) apply(m *Machine, at moment) (func(*coder), error) {
	if !m.wasLost(a.Group) {
		return nothing, nil
	}
	m.dropUnused(a.Name) // this is that group, which somebody has used since
	if other, taken := m.groupNamed(a.Name); taken && a.supersedes(other, m, at) {
		m.giveUpName(other, at)
	}
	if a.Ended {
		m.enterEnded(&Ended{ID: a.Group, Name: a.Name, Type: a.Type, Nodes: nodesOf(byNode(a.Members)), Since: at.time, Effects: true})
		m.ring.ended(m.endedByID[a.Group])
		return nothing, nil
	}
	name := m.freeName(a.Name, a.Group)
	inGroup := m.origin.id.Generation()
	members, progress := byNode(a.Members), &Progress{Epoch: inGroup, Settled: inGroup, NextMember: inGroup}
	g := &Group{
		ID: a.Group, Name: name, Created: a.Created, Since: at.time, ConfiguredIndex: a.Index,
		Spec:       &Spec{Type: a.Type, Replicas: min(len(members), MaxReplicas), Config: string(a.Config), FirstConfig: string(a.FirstConfig)},
		Membership: &Membership{first: &a.First, Target: members, Progress: progress},
		Rare:       &Rare{Loaded: a.Loaded, MayLackState: a.Loaded, PhaseEpoch: inGroup, PhaseSince: at.time, Unconfirmed: true},
	}
	m.putGroup(g)
	m.outdateIndexes(g.Type, at)
	m.voidVisits(at, func(c appversion.Consumer) bool { return c.Type == g.Type })
	if m.histories[g.Type] != nil {
		m.releaseAll(at)
	}
	return nothing, nil
}

// supersedes reports whether the group is a later life of a name that another group has.
func (a *AdoptGroup) supersedes(other *Group, m *Machine, at moment) bool {
	switch {
	case other.ID > a.Group:
		return false
	case !feature.NewestLives.In(feature.Version(at.rules)):
		return !a.Ended && (!a.Loaded && other.ID.SameCatalog(a.Group) || m.collecting())
	case a.Ended:
		return other.Unconfirmed // a group that serves does not give way to one that has ended
	}
	return !a.Loaded // which may never have had the name, see ClaimName
}

// FinishAdoption says that a node has told a recovered catalog of all groups that it hosts, see Machine.Told. It must follow the last
// AdoptGroup, and must not reach a later catalog. Errors: group.ErrInvalidArgument.
type FinishAdoption struct {
	Node ident.NodeID
}

func (f *FinishAdoption) fields(c *coder) { id(c, &f.Node) }
func (f *FinishAdoption) check() error    { return checkID("node", f.Node) }

func (f *FinishAdoption) apply(m *Machine, _ moment) (func(*coder), error) {
	m.noteTold(f.Node)
	return nothing, nil
}

// confirm takes the members that a group's leader reports for those that it should have.
func (m *Machine) confirm(g *Group, r *Report, at moment) *Group {
	next := g.copy()
	next.Unconfirmed = false
	if g.MayLackState {
		next.MayLackState = false
		next.changePhase(g.Phase, at) // nobody may remove it any more as a group without state
	}
	configured := byNode(r.Members)
	next.configured, next.ConfiguredIndex = &configured, r.Index
	for _, reported := range r.Members {
		next.NextMember = max(next.NextMember, uint64(reported.ID)+1)
	}
	if next.Target = configured; !slices.Equal(g.Target, next.Target) {
		next.Epoch++
		next.Since, next.CooldownUntil, next.Back = at.time, 0, false
		if _, stays := MemberOn(next.Target, g.Preferred); !stays {
			next.Preferred = 0
		}
	}
	next.Settled, next.SettledNext, next.Named = next.Epoch, next.NextMember, nil
	m.putGroup(next)
	return next
}
