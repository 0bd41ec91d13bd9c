package engine

import (
	"context"
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/builds"
)

// OnlyHere lists the objects whose stored state or rows only the build of this node can serve, among the voters that are up.
type OnlyHere struct {
	Groups []string
	// Unchecked counts the objects for which that is possible, and whose state was not read.
	Unchecked int
}

// mostLoadedToCheck is how many objects ServedOnlyHere loads.
const mostLoadedToCheck = 1000

// ServedOnlyHere reads the state of an object only if no other voter reads all that this build reads. It ends early with ctx.
func (h *Reports) ServedOnlyHere(ctx context.Context) (only OnlyHere) {
	if h.versions.Mixed() == nil {
		return only
	}
	type place struct {
		node ident.NodeID
		typ  string
	}
	covers := make(map[place]bool)
	covered := func(node ident.NodeID, own *appversion.Type) bool {
		reads, seen := covers[place{node, own.Name}]
		if !seen {
			if t, up := h.versions.TypeOn(node, own.Name); up && t != nil && node != h.node {
				unversioned := t.Schema().Version == 0 && t != builds.LacksType && !own.Converts()
				reads = t.ReadsAllOf(own) || t.Like(own) || unversioned
				if d := typedef.Of(h.types[own.Name]); reads && d != nil && !t.Like(own) {
					reads = t.HasMarks(d.Tables().Converted())
				}
			}
			covers[place{node, own.Name}] = reads
		}
		return reads
	}
	loads := 0
	for _, hosted := range h.directory.Hosted() {
		m, u := h.find(hosted.Group)
		var typeName string
		var voters []consensus.Member
		if m != nil && m.info.Load().config != nil {
			typeName, voters = m.spec.Type, m.info.Load().config.Voters
		} else if u != nil {
			typeName, voters = u.Common.Type, u.AppendVoters(nil)
		}
		own := h.versions.OwnType(typeName)
		if own == nil || len(own.Schema().Arguments) > 0 && m == nil {
			continue // a state machine has arguments in its schema, and each of its members has a state of its own
		}
		votesWithOthers := len(voters) > 1 && h.health.peers.Tally(voters).Here > 0
		if !votesWithOthers || slices.ContainsFunc(voters, func(v consensus.Member) bool { return covered(ident.NodeID(v.Node), own) }) {
			continue
		}
		if m == nil {
			loads++
		}
		if ctx.Err() != nil || m == nil && loads > mostLoadedToCheck {
			only.Unchecked++
		} else if name, alone, err := h.servesAlone(ctx, hosted.Group, own, voters); err != nil {
			only.Unchecked++
		} else if alone {
			only.Groups = append(only.Groups, name)
		}
	}
	return only
}

func (h *Reports) servesAlone(ctx context.Context, g ident.GroupID, own *appversion.Type, voters []consensus.Member) (name string, alone bool, err error) {
	m, err := h.loader.loaded(ctx, g)
	if err != nil {
		return "", false, err
	}
	type needs struct {
		state appversion.Stored
		rows  []string // marks
	}
	stored, err := applier.Between(ctx, &m.applier, func(w *applier.Worker) (needs, error) {
		if s := w.State(); s.Sealed == 0 {
			return needs{s.Stored(), s.Build.Schema().ConvertedIn(s.Object.Rows())}, nil
		}
		return needs{}, nil
	})
	if reads, _ := own.Reads(stored.state); err != nil || !reads || stored.state.Version == 0 && len(stored.rows) == 0 {
		return "", false, err
	}
	return m.spec.Name, !slices.ContainsFunc(voters, func(v consensus.Member) bool {
		t, up := h.versions.TypeOn(ident.NodeID(v.Node), own.Name)
		if ident.NodeID(v.Node) == h.node || !up || t == nil {
			return false
		}
		reads, _ := t.Reads(stored.state)
		return reads && t.HasMarks(stored.rows)
	}), nil
}
