package indexes

import (
	"cmp"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// The fleet adds, changes or drops an index only when the builds of all nodes agree, so neither a canary nor a rollback in progress changes anything.

// A poll has what the nodes that may hold replicas of a type have published about one of its indexes.
type poll struct {
	typeName, name string
	specs          []globalindex.Spec // one for each node that has the index
	nodes          []ident.NodeID     // that have published the specs
	recorded       globalindex.Written
	lacking        int  // nodes that have the type without it
	unknown        int  // nodes that have published nothing, or too little
	opaque         bool // one of them has done the latter
}

// pollOf gives a spec the recorded shape if it computes the same keys. records may be nil.
func pollOf(c catalog.View, records *globalindex.Records, typeName, name string) poll {
	p := poll{typeName: typeName, name: name}
	for _, n := range c.Nodes() {
		switch {
		case n.State == placement.Dead || n.State == placement.Inactive:
		case n.Build == nil || n.Build.Type(typeName) != nil && n.Build.Type(typeName).Opaque:
			p.unknown, p.opaque = p.unknown+1, p.opaque || n.Build != nil
		case n.Build.Type(typeName) != nil:
			specs := globalindex.Published(n.Build.Type(typeName))
			if i := slices.IndexFunc(specs, func(s globalindex.Spec) bool { return s.Name == name }); i >= 0 {
				p.specs, p.nodes = append(p.specs, specs[i]), append(p.nodes, n.ID)
			} else {
				p.lacking++
			}
		}
	}
	if records == nil {
		return p
	}
	p.recorded = records.Written(typeName, name)
	x := records.Find(typeName, name)
	for i := range p.specs {
		if x != nil && p.specs[i].Computes(x.Shape) {
			p.specs[i].Shape = x.Shape
		}
	}
	return p
}

// allows reports whether no node is known to stand in the way of an index with a shape.
func (p *poll) allows(shape globalindex.Shape) bool {
	return p.lacking == 0 && !slices.ContainsFunc(p.specs, func(s globalindex.Spec) bool { return s.Shape != shape || s.Dropped })
}

// agreed returns the index that all nodes have, or nil.
func (p *poll) agreed() *globalindex.Spec {
	if p.unknown == 0 && len(p.specs) > 0 && p.allows(p.specs[0].Shape) {
		return &p.specs[0]
	}
	return nil
}

// drops reports whether all nodes have given up an index. A rollback must not end the guarantee of a unique one, so that takes a declaration.
func (p *poll) drops(x *globalindex.Index) bool {
	if p.unknown > 0 || p.lacking+len(p.specs) == 0 || slices.ContainsFunc(p.specs, func(s globalindex.Spec) bool { return !s.Dropped }) {
		return false
	}
	return len(p.specs) > 0 || !x.Unique || !x.Enforced
}

// specOf returns what some node has published for a recorded index, or nil.
func (p *poll) specOf(x *globalindex.Index) *globalindex.Spec {
	if i := slices.IndexFunc(p.specs, func(s globalindex.Spec) bool { return s.Shape == x.Shape }); i >= 0 {
		return &p.specs[i]
	}
	return nil
}

// expected reports whether the fleet is going to record an index, as far as the nodes have published their builds.
// A node of release 5 holds back the cluster version even while it is drained, and a build that is too large never publishes its indexes.
func (s *Service) expected(c catalog.View, typeName string, shape globalindex.Shape) bool {
	p, v := pollOf(c, nil, typeName, shape.Name), s.Router.Versions
	return p.allows(shape) && !p.opaque && (v.FleetHas(feature.GlobalIndexes) || !v.FleetHas(feature.History))
}

// A name identifies an index.
type name struct{ typeName, index string }

// namesIn returns the indexes that the fleet has or that any node declares.
func namesIn(c catalog.View, records *globalindex.Records) (names []name) {
	for _, x := range records.All {
		if !x.Dropped {
			names = append(names, name{x.Type, x.Name})
		}
	}
	for _, n := range c.Nodes() {
		for i := 0; n.Build != nil && i < len(n.Build.Types); i++ {
			for _, spec := range globalindex.Published(&n.Build.Types[i]) {
				names = append(names, name{n.Build.Types[i].Name, spec.Name})
			}
		}
	}
	slices.SortFunc(names, func(a, b name) int { return cmp.Or(cmp.Compare(a.typeName, b.typeName), cmp.Compare(a.index, b.index)) })
	return slices.Compact(names)
}

// shards returns how many shards a new index gets. Release 6 does not publish Exact, so one node that does is enough.
func (p *poll) shards(spec globalindex.Spec) int {
	spec.Exact = slices.ContainsFunc(p.specs, func(s globalindex.Spec) bool { return s.Exact })
	return spec.ShardsFor(len(p.nodes))
}

// follow returns the record that the builds ask for. It is x itself, which may be nil, if that stays as it is.
func (p *poll) follow(x *globalindex.Index) *globalindex.Index {
	spec := p.agreed()
	switch {
	case spec != nil && (x == nil || x.Dropped || x.Dropping && len(x.Layouts) == 0):
		next := &globalindex.Index{Type: p.typeName, Shape: spec.Shape, KeyShape: spec.KeyShape, Shards: p.shards(*spec)}
		if x != nil {
			next.Epoch, next.Enforced = x.Epoch, x.Enforced && spec.Unique && !x.Dropped
		}
		if x != nil && !x.Dropped {
			next.Shards = max(next.Shards, x.Shards)
		}
		return next
	case x == nil || x.Dropped:
	case x.Dropping && len(x.Layouts) == 0 && (!x.Enforced || p.drops(x)):
		return &globalindex.Index{Type: x.Type, Shape: globalindex.Shape{Name: x.Name}, Epoch: x.Epoch, Dropped: true}
	case x.Dropping:
	case p.drops(x):
		return dropping(x, false)
	case spec != nil && x.Enforced && !spec.Unique: // like a rollback to a build without the index
	case spec != nil && spec.Shape != x.Shape: // no reader may use a layout of the old form once objects follow the new one
		return dropping(x, x.Enforced)
	}
	return x
}

// dropping retires all layouts. If enforced is true, no row can take a key until another form of the index is built.
func dropping(x *globalindex.Index, enforced bool) *globalindex.Index {
	next := x.Clone()
	next.Dropping, next.Enforced = true, enforced
	for i := range next.Layouts {
		next.Layouts[i].Stage = globalindex.Retired
	}
	return next
}
