package catalog

import (
	"math/bits"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Names has the name under which each node is shown. That is its own name, unless several nodes have it: processes on one machine that all
// have its name, or a node that lost its data and the new one in its place. Then @ follows, and as many digits of its ID as tell them apart.
// FindNode accepts these names.
type Names map[ident.NodeID]string

// minDigits is the minimum number of digits of an ID in a name. With fewer, the names of nodes would change more often when others join.
const minDigits = 4

// NamesOf returns the names for a list of all nodes.
func NamesOf(nodes []Node) Names {
	named := make(map[string][]ident.NodeID)
	for _, node := range nodes {
		named[node.Name] = append(named[node.Name], node.ID)
	}
	out := make(Names, len(nodes))
	for name, ids := range named {
		if len(ids) == 1 && name != "" {
			out[ids[0]] = name
			continue
		}
		slices.Sort(ids)
		for i, id := range ids {
			digits := minDigits
			for _, other := range ids[max(i-1, 0):min(i+2, len(ids))] { // no other has more digits in common
				if other != id {
					digits = max(digits, bits.LeadingZeros64(uint64(id^other))/4+1)
				}
			}
			out[id] = name + "@" + id.String()[:digits]
		}
	}
	return out
}

// Names returns the names of all nodes. The caller must not change them.
func (m *Machine) Names() Names {
	m.mu.RLock()
	defer m.mu.RUnlock()
	names := atomics.Load(m.names)
	if names == nil {
		names = new(NamesOf(m.sortedNodes()))
		atomics.Store(m.names, names)
	}
	return *names
}

func (ns Names) Of(id ident.NodeID) string {
	if id == 0 {
		return ""
	}
	if s, ok := ns[id]; ok {
		return s
	}
	return id.String()
}

func (ns Names) All(ms []Member) []string {
	out := make([]string, 0, len(ms))
	for _, m := range ms {
		out = append(out, ns.Of(m.Node))
	}
	return out
}

func (ns Names) AllOf(ids []ident.NodeID) []string {
	out := make([]string, 0, len(ids))
	for _, id := range ids {
		out = append(out, ns.Of(id))
	}
	slices.Sort(out)
	return out
}
