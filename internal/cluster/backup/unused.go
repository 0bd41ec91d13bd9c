package backup

import "strings"

// packedNames has the names of a full record, which a backup of millions of groups keeps until its end.
type packedNames struct {
	prefix string
	lines  string // the rest of each name; none has a control character
}

// AddUnused adds a name to a record for a Writer. It must come after the others, of which there must be fewer than
// MaxUnused. A full record keeps its names in less memory, and no longer in Unused.
func (g *Group) AddUnused(name string) {
	g.Unused = append(g.Unused, name)
	if len(g.Unused) < MaxUnused {
		return
	}
	prefix := name
	for !strings.HasPrefix(g.Unused[0], prefix) {
		prefix = prefix[:len(prefix)-1]
	}
	for i := range g.Unused {
		g.Unused[i] = g.Unused[i][len(prefix):]
	}
	g.packed, g.Unused = &packedNames{prefix, strings.Join(g.Unused, "\n")}, nil
}

// NumUnused returns how many unused groups the record stands for.
func (g *Group) NumUnused() int {
	if g.packed != nil {
		return MaxUnused
	}
	return len(g.Unused)
}

func (g *Group) unusedNames() []string {
	if g.packed == nil {
		return g.Unused
	}
	names := strings.Split(g.packed.lines, "\n")
	for i := range names {
		names[i] = g.packed.prefix + names[i]
	}
	return names
}
