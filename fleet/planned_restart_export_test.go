package fleet

import "github.com/raftfleet/raftfleet/internal/replica/engine"

// LedHere returns the groups whose leader is in this node's memory.
func (n *Node) LedHere() (names []string) {
	for _, info := range n.host.Directory.LoadedIf(func(info *engine.Info) bool { return info.Leader == n.id }) {
		names = append(names, info.Name)
	}
	return names
}
