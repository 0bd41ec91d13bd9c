package fleet

import (
	"github.com/raftfleet/raftfleet/internal/admin/scan"
	"github.com/raftfleet/raftfleet/internal/admin/undo"
)

// Undoer returns what the admin API rewinds with.
func (n *Node) Undoer() *undo.Undoer { return n.undoer }

// Scanner returns what the admin API scans with.
func (n *Node) Scanner() *scan.Scanner { return n.scanner }

// MembersInMemory counts the loaded members, with that of the catalog.
func (n *Node) MembersInMemory() int {
	c := n.host.Reports.MemberCounts()
	return c.Awake + c.Asleep
}
