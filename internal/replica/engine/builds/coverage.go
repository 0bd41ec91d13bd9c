package builds

import (
	"context"
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
)

// Coverage remembers which other nodes read all that this node's build reads of a type. It serves one goroutine for one
// pass over the groups, and does not notice later changes.
type Coverage struct {
	nodes  *Nodes
	types  map[string]group.Type
	covers map[place]bool
}

type place struct {
	node ident.NodeID
	typ  string
}

// NewCoverage returns a Coverage for the types of this node.
func (n *Nodes) NewCoverage(types map[string]group.Type) *Coverage {
	return &Coverage{nodes: n, types: types, covers: make(map[place]bool)}
}

// Covers reports whether another voter is up that can serve an object of a type, whatever its state is.
func (c *Coverage) Covers(voters []consensus.Member, own *appversion.Type) bool {
	return slices.ContainsFunc(voters, func(v consensus.Member) bool { return c.coveredBy(ident.NodeID(v.Node), own) })
}

func (c *Coverage) coveredBy(node ident.NodeID, own *appversion.Type) bool {
	reads, seen := c.covers[place{node, own.Name}]
	if !seen {
		if t, up := c.nodes.TypeOn(node, own.Name); up && t != nil && node != c.nodes.Here {
			unversioned := t.Schema().Version == 0 && t != LacksType && !own.Converts()
			reads = t.ReadsAllOf(own) || t.Like(own) || unversioned
			if d := typedef.Of(c.types[own.Name]); reads && d != nil && !t.Like(own) {
				reads = t.HasMarks(d.Tables().Converted())
			}
		}
		c.covers[place{node, own.Name}] = reads
	}
	return reads
}

// ServesAlone reports whether, among the voters that are up, only this node reads the stored state and rows of an
// object. It waits for the apply worker.
func (n *Nodes) ServesAlone(
	ctx context.Context, a *applier.Applier, own *appversion.Type, voters []consensus.Member,
) (bool, error) {
	type needs struct {
		state appversion.Stored
		rows  []string // marks
	}
	stored, err := applier.Between(ctx, a, func(w *applier.Worker) (needs, error) {
		if s := w.State(); s.Sealed == 0 {
			return needs{s.Stored(), s.Build.Schema().ConvertedIn(s.Object.Rows())}, nil
		}
		return needs{}, nil
	})
	if reads, _ := own.Reads(stored.state); err != nil || !reads || stored.state.Version == 0 && len(stored.rows) == 0 {
		return false, err
	}
	return !slices.ContainsFunc(voters, func(v consensus.Member) bool {
		t, up := n.TypeOn(ident.NodeID(v.Node), own.Name)
		if ident.NodeID(v.Node) == n.Here || !up || t == nil {
			return false
		}
		reads, _ := t.Reads(stored.state)
		return reads && t.HasMarks(stored.rows)
	}), nil
}
