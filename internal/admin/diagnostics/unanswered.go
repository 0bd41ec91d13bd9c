package diagnostics

import (
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// answered says which nodes have sent their part of a list of the groups' work. It lacks the nodes that are down.
type answered map[ident.NodeID]bool

// missing returns the sorted names of the nodes without which the list may be incomplete. A node that is down counts
// only if one of its groups has no majority among those that have answered, since otherwise another replica has all of
// that group's work. name and typeName select the groups, unless they are empty.
func (a answered) missing(c *catalog.Machine, name, typeName string) []string {
	var failed, down []ident.NodeID
	for node, ok := range a {
		if !ok {
			failed = append(failed, node)
		}
	}
	for node, members := range c.Members() {
		if _, asked := a[node]; !asked && members > 0 {
			down = append(down, node)
		}
	}
	if len(down) > 0 {
		for g := range c.EachOnAny(down) {
			selected := (name == "" || name == g.Name) && (typeName == "" || typeName == g.Type)
			if selected && g.Phase == catalog.Serving && !g.ID.IsCatalog() {
				failed = a.addIfNoMajority(failed, g.Configured())
			}
		}
	}
	names, all := catalog.NamesOf(c.Nodes()), []string{}
	for _, node := range failed {
		all = append(all, names.Of(node))
	}
	slices.Sort(all)
	return all
}

// addIfNoMajority adds the nodes of a group that have not answered, unless the others are a majority.
func (a answered) addIfNoMajority(nodes []ident.NodeID, members []catalog.Member) []ident.NodeID {
	silent := 0
	for _, m := range members {
		if !a[m.Node] {
			silent++
		}
	}
	if 2*silent < len(members) {
		return nodes
	}
	for _, m := range members {
		if !a[m.Node] && !slices.Contains(nodes, m.Node) {
			nodes = append(nodes, m.Node)
		}
	}
	return nodes
}
