package grouptest

import (
	"context"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
)

// survey serves the verbs globalindex.Owners and globalindex.Confirm. Only one transaction runs at a time, so no key is
// contended.
func survey(groups []*Group, r *globalindex.Read) *globalindex.Survey {
	s := new(globalindex.Survey)
	for _, x := range r.Facts.Indexes {
		for _, fact := range x.Keys {
			var owners []string
			for _, g := range groups {
				if g.typ.TypeName() == x.Type && len(g.probe(x.Shape, []byte(fact.Key)).Rows) > 0 {
					owners = append(owners, g.currentName())
				}
			}
			slices.Sort(owners)
			if s.Owners = append(s.Owners, owners); !r.Facts.Alike(owners, fact.Owners) {
				s.Changed = globalindex.Reserved
			}
		}
	}
	for _, g := range groups {
		if name := g.currentName(); slices.Contains(r.Facts.Absent, name) && g.exists() {
			s.Changed = name
		}
	}
	return s
}

// Query implements coordinator.TrialPoster.
func (p *poster) Query(ctx context.Context, to coordinator.Address, query []byte) ([]byte, error) {
	return tokenPoster{poster: p}.Query(ctx, to, query)
}

func (p tokenPoster) Query(ctx context.Context, to coordinator.Address, query []byte) ([]byte, error) {
	o := p.optionsFor(to)
	o.Token = p.token
	return (*Fleet)(p.poster).query(ctx, to.Name, query, func(calloption.Options) calloption.Options { return o })
}
