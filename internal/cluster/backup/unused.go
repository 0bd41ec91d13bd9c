package backup

import "strings"

// packedNames has the names of a full record, which writers and readers keep until the end of a backup.
type packedNames struct {
	prefix string
	lines  string // the rest of each name
}

// AddUnused adds a name to a record for a Writer. It must come after the others, of which there must be fewer than
// MaxUnused. A full record keeps its names in less memory, and no longer in Unused.
func (g *Group) AddUnused(name string) {
	g.Unused = append(g.Unused, name)
	g.packIfFull()
}

func (g *Group) packIfFull() {
	if len(g.Unused) != MaxUnused {
		return
	}
	prefix := g.Unused[0]
	for _, name := range g.Unused {
		if strings.Contains(name, "\n") { // only in a malformed file
			return
		}
		for !strings.HasPrefix(name, prefix) {
			prefix = prefix[:len(prefix)-1]
		}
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
