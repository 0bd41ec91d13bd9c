package builds

import (
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
)

// These methods are the questions of tables.Members that concern builds.

// AllHave goes by what each node has published last. So a node that restarts keeps no new table from having its unique indexes.
func (g Group) AllHave(table, mark string) bool {
	return g.allPublished(func(other *appversion.Type) bool { return other.Agrees(table, mark) })
}

func (g Group) AllHavePrefix(table, prefix string) bool {
	return g.allPublished(func(other *appversion.Type) bool { return other.AgreesOnPrefix(table, prefix) })
}

func (g Group) allPublished(agrees func(*appversion.Type) bool) bool {
	builds := g.Mixed()
	return builds == nil || !slices.ContainsFunc(g.others(), func(node ident.NodeID) bool {
		p, ok := builds.Of(node)
		return ok && p.Type(g.Spec.Type) != nil && !agrees(p.Type(g.Spec.Type))
	})
}

func (g Group) AllConfirm(table, mark string) bool {
	return g.allBuilds(func(other *appversion.Type) bool { return other.HasTableMark(table, mark) })
}

func (g Group) Retentions(stream string) (others []string, known bool) {
	known = g.allBuilds(func(other *appversion.Type) bool {
		text, published := other.Retention(stream)
		others = append(others, text)
		return published
	})
	return others, known
}

// allBuilds reports whether the builds of all other members are known, and each has the type as this one has it or passes a test.
func (g Group) allBuilds(passes func(*appversion.Type) bool) bool {
	if g.Own == nil {
		return true
	}
	own := g.Own.Type(g.Spec.Type)
	return own != nil && g.Config != nil && !slices.ContainsFunc(g.others(), func(node ident.NodeID) bool {
		other, _ := g.TypeOn(node, g.Spec.Type)
		switch {
		case other == nil:
			return true
		case other.Opaque: // it was too large to publish, so only the executable tells
			published, _ := g.Published().Of(node)
			return !published.Equal(g.Own)
		}
		return !other.Like(own) && !passes(other)
	})
}

func (g Group) MostHave(table, mark string) bool {
	return g.Config == nil || g.OwnType(g.Spec.Type) == nil || g.VotersOf(g.Config, g.Spec.Type).Agree(table, mark)
}
