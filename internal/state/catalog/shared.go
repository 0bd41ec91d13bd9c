package catalog

import (
	"slices"
)

// shared finds equal parts of records, so that groups that are alike have them in memory once. It remembers only some parts. If it does
// not know one, nothing is wrong: the part is there twice.
type shared struct{ specs map[Spec]*Spec }

// maxSpecs is how many specs are remembered, also if no group has them any more.
const maxSpecs = 1 << 10

// usual is the Rare of most groups.
var usual = new(Rare)

// share replaces the parts of a record that the machine does not have yet by equal ones of other records.
func (s *shared) share(g *Group) {
	g.Spec = s.spec(g.Spec)
	g.Membership.shareLists()
	if *g.Rare == *usual {
		g.Rare = usual
	}
}

// spec returns an equal Spec of another record, or else this one.
func (s *shared) spec(one *Spec) *Spec {
	if known := s.specs[*one]; known != nil {
		return known
	}
	remember(&s.specs, maxSpecs, *one, one)
	return one
}

func remember[K comparable, V any](known *map[K]V, limit int, key K, part V) {
	if *known == nil || len(*known) >= limit {
		*known = make(map[K]V)
	}
	(*known)[key] = part
}

// shareLists keeps equal lists in memory once.
func (m *Membership) shareLists() {
	if m.first != nil && slices.Equal(m.First(), m.Target) {
		m.first = nil
	}
	if m.configured != nil && slices.Equal(m.Configured(), m.Target) {
		m.configured = nil
	}
}

func (p *Progress) equal(o *Progress) bool {
	return p.Epoch == o.Epoch && p.Cause == o.Cause && p.Settled == o.Settled && p.SettledNext == o.SettledNext &&
		p.NextMember == o.NextMember && slices.Equal(p.Named, o.Named)
}
