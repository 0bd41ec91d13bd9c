package catalog

import (
	"cmp"
	"errors"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/placement"
)

// MaxBuild is the most bytes of all names in a build: of types, operations and fields.
const MaxBuild = 1 << 20

// SetBuild publishes the build of a node. It changes nothing if a later start of the node is registered.
//
// Programs of release 2 know neither this command nor the snapshots that follow it. Propose it only if the catalog's group has
// feature.Builds, or the catalog has builds already.
//
// Errors: group.ErrInvalidArgument and ErrNoNode.
type SetBuild struct {
	ID    ident.NodeID
	Start uint64 // the number of this start of the node
	Boot  uint64 // see appversion.Published
	Build *appversion.Build
}

func (s *SetBuild) fields(c *coder) {
	id(c, &s.ID)
	c.uint(&s.Start)
	c.uint(&s.Boot)
	buildFields(c, &s.Build)
}

func (s *SetBuild) check() error { return cmp.Or(checkID("node", s.ID), CheckBuild(s.Build)) }

// CheckBuild returns an error if a build cannot be published.
func CheckBuild(b *appversion.Build) error {
	if b == nil {
		return refuse(group.ErrInvalidArgument, "the build is missing")
	}
	size := 0
	for _, t := range b.Types {
		if t.Behavior < 0 {
			return refuse(group.ErrInvalidArgument, "type %q has behavior %d: it must not be negative", t.Name, t.Behavior)
		}
		if err := checkName("type", t.Name); err != nil {
			return err
		}
		for _, name := range slices.Concat([]string{t.Name}, t.Commands, t.Queries, t.Fields) {
			size += 1 + len(name)
		}
	}
	if size > MaxBuild {
		return refuse(group.ErrInvalidArgument, "the names of all types, operations and fields have %d bytes, at most %d are possible", size, MaxBuild)
	}
	return nil
}

func (s *SetBuild) apply(m *Machine, at moment) (func(*coder), error) {
	known, err := m.node(s.ID)
	if err != nil {
		return nil, err
	}
	if s.Start < known.Start.Number {
		return nothing, nil
	}
	next := *known
	next.Build, next.Boot, next.Types, next.BuildSince = s.Build, s.Boot, knownTypes(s.Build), at.time
	for _, other := range m.nodes {
		if other.Build != nil && other.Build.Equal(s.Build) {
			next.Build, next.Types, next.BuildSince = other.Build, other.Types, other.BuildSince // so it is in memory once
			break
		}
	}
	m.putNode(&next)
	m.buildsChanged()
	m.voidVisits(at, s.Build.Lacks)
	return nothing, nil
}

func knownTypes(b *appversion.Build) placement.KnownTypes {
	names := make([]string, len(b.Types))
	for i := range b.Types {
		names[i] = b.Types[i].Name
	}
	return placement.KnownTypesOf(names...)
}

// Builds returns the builds that the nodes have published. It takes no lock.
func (m *Machine) Builds() *appversion.Fleet { return atomics.Load(&m.builds) }

// Builds returns the builds in this node's copy, nil if it has none. It takes no lock.
func (l *Local) Builds() *appversion.Fleet {
	if m := atomics.Load(&l.machine); m != nil {
		return m.Builds()
	}
	return nil
}

func (m *Machine) buildsChanged() {
	nodes := make(map[ident.NodeID]appversion.Published)
	for id, n := range m.nodes {
		if n.Build != nil {
			nodes[id] = appversion.Published{Build: n.Build, Name: n.Name, Boot: n.Boot, Since: n.BuildSince}
		}
	}
	atomics.Store(&m.builds, appversion.NewFleet(nodes))
}

func buildFields(c *coder, b **appversion.Build) {
	var visited appversion.Build
	if c.enc != nil {
		visited = **b
	}
	c.uint(&visited.Program)
	list(c, &visited.Types, MaxBuild, func(c *coder, t *appversion.Type) {
		c.string(&t.Name, MaxName)
		c.int(&t.Behavior)
		c.bool(&t.Opaque)
		for _, names := range [...]*[]string{&t.Commands, &t.Queries, &t.Fields} {
			list(c, names, MaxBuild, func(c *coder, name *string) { c.string(name, MaxBuild) })
		}
	})
	if c.dec != nil {
		*b = appversion.New(visited.Program, visited.Types)
	}
}

// hasBuilds reports whether a node has published its build.
func hasBuilds(nodes []*Node) bool {
	return slices.ContainsFunc(nodes, func(n *Node) bool { return n.Build != nil })
}

// builds visits each build once, and then for each node the position of its build, counted from 1, with Boot and BuildSince.
func (img *image) builds(c *coder) {
	var all []*appversion.Build
	for _, n := range img.nodes {
		if n.Build != nil && !slices.ContainsFunc(all, n.Build.Equal) {
			all = append(all, n.Build)
		}
	}
	list(c, &all, MaxNodes, buildFields)
	types := make([]placement.KnownTypes, len(all))
	for i, b := range all {
		if c.dec != nil && c.err == nil {
			types[i], c.err = knownTypes(b), CheckBuild(b)
		}
	}
	for _, n := range img.nodes {
		at := uint64(0)
		if n.Build != nil {
			at = uint64(1 + slices.IndexFunc(all, n.Build.Equal))
		}
		if c.uint(&at); at == 0 || c.err != nil {
			continue
		}
		if at > uint64(len(all)) {
			c.err = errors.New("a node has a build that is not listed")
			return
		}
		c.uint(&n.Boot)
		if c.int64(&n.BuildSince); c.dec != nil {
			n.Build, n.Types = all[at-1], types[at-1]
		}
	}
}
