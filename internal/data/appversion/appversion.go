// Package appversion describes what the program of a node can do: its types, and of each the operations, the fields of the state and the
// version of its behavior. Each start of a node publishes that in the catalog. Placement and the leaders of groups read it there, so
// that no member gets a group or a command that its program does not know.
//
// Operations that are not published count as known. So nodes of release 2, and types with a Machine of their own, restrict no command. But
// a node reads only those states of which it has published that, see Voters.
//
// The package is pure. Its values are immutable, and reading them takes no lock.
package appversion

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Type is what a program knows of one type. Its lists are sorted.
type Type struct {
	Name     string
	Behavior int // the newest version that it has, 0 if it declares none
	// Opaque says that the operations are not known.
	Opaque            bool
	Commands, Queries []string
	// Fields are the paths of the fields that a new state can have, see codec.Codec.Fields. There are none if they are not known. The marks of
	// the Schema are among them.
	Fields []string

	schema  Schema
	renamed []string          // today's paths of the state's fields that had others
	sum     [sha256.Size]byte // of the exported fields
}

// Build is one program.
type Build struct {
	Program uint64 // identifies the executable, 0 if that is not known
	Types   []Type // by name

	sum [sha256.Size]byte // of Types
}

// New returns a build. It sorts the types and their lists, and keeps them.
func New(program uint64, types []Type) *Build {
	slices.SortStableFunc(types, func(a, b Type) int { return strings.Compare(a.Name, b.Name) })
	var all []byte
	for i := range types {
		t, from := &types[i], len(all)
		all = fmt.Appendf(all, "%q %d %t", t.Name, t.Behavior, t.Opaque)
		for _, list := range [...][]string{t.Commands, t.Queries, t.Fields} {
			slices.Sort(list)
			all = fmt.Appendf(all, "%q", list)
		}
		t.schema, t.renamed, t.sum = readSchema(t.Fields), nil, sha256.Sum256(all[from:])
		for _, today := range t.schema.State.Former {
			if today != "" {
				t.renamed = append(t.renamed, today)
			}
		}
		slices.Sort(t.renamed)
	}
	return &Build{Program: program, Types: types, sum: sha256.Sum256(all)}
}

// Equal reports whether two builds are the same program with the same types.
func (b *Build) Equal(o *Build) bool { return b.Program == o.Program && b.sum == o.sum }

// Number identifies the build, also among those that a test runs in one process. It is 0 if the executable is not known.
func (b *Build) Number() uint64 {
	if b.Program == 0 {
		return 0
	}
	return b.Program ^ binary.BigEndian.Uint64(b.sum[:])
}

// ID returns eight hexadecimal digits by which people can tell builds apart.
func (b *Build) ID() string {
	return fmt.Sprintf("%08x", uint32(b.Program^binary.BigEndian.Uint64(b.sum[:])))
}

// Type returns the type of a name, nil if the build lacks it.
func (b *Build) Type(name string) *Type {
	if i, found := slices.BinarySearchFunc(b.Types, name, func(t Type, name string) int { return strings.Compare(t.Name, name) }); found {
		return &b.Types[i]
	}
	return nil
}

// Behavior returns the newest version of a type's behavior, 0 if the build lacks the type.
func (b *Build) Behavior(typeName string) int {
	if t := b.Type(typeName); t != nil {
		return t.Behavior
	}
	return 0
}

// Schema returns what the type has published of the bytes that it reads.
func (t *Type) Schema() *Schema { return &t.schema }

// Like reports whether two builds have published the same of a type.
func (t *Type) Like(o *Type) bool { return t.sum == o.sum }

// HasCommand reports whether the type has a command, or may have it.
func (t *Type) HasCommand(name string) bool {
	_, found := slices.BinarySearch(t.Commands, name)
	return found || t.Opaque
}

// Published is the build that a node has published last.
type Published struct {
	*Build
	Name string // of the node
	Boot uint64 // identifies the process that published it. A later one may run another build
	// Since is the time, in ns since 1970, since when some node has had the build. A deploy or a rollback replaces the older one.
	Since int64
}

// Fleet has the builds of all nodes. A nil Fleet has none.
type Fleet struct {
	nodes  map[ident.NodeID]Published
	common *Build // has the types of all nodes, nil if they differ
}

// NewFleet returns a fleet that keeps nodes.
func NewFleet(nodes map[ident.NodeID]Published) *Fleet {
	f := &Fleet{nodes: nodes}
	for _, p := range nodes {
		if f.common != nil && f.common.sum != p.sum {
			return &Fleet{nodes: nodes}
		}
		f.common = p.Build
	}
	return f
}

// Empty reports whether no node has published a build.
func (f *Fleet) Empty() bool { return f == nil || len(f.nodes) == 0 }

// AllLike reports whether all builds that are published have the same types as b.
func (f *Fleet) AllLike(b *Build) bool {
	return f.Empty() || f.common != nil && f.common.sum == b.sum
}

// Of returns what a node has published.
func (f *Fleet) Of(node ident.NodeID) (Published, bool) {
	if f == nil {
		return Published{}, false
	}
	p, ok := f.nodes[node]
	return p, ok
}

// AnyHas reports whether the build of some node lists a command.
func (f *Fleet) AnyHas(typeName, command string) bool {
	if f.Empty() {
		return false
	}
	for _, p := range f.nodes {
		if t := p.Type(typeName); t != nil && !t.Opaque && t.HasCommand(command) {
			return true
		}
	}
	return false
}
