package planner

import (
	"time"

	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// lostWhileLeaving is the stored reason of a node that was declared dead before it had finished leaving for good.
const lostWhileLeaving = "it was leaving for good, and is no longer heard"

// findGone decides which nodes leave the list. They have no members, so nothing is lost: a node that returns after all registers
// again. A node that keeps nothing on disk, or was leaving for good, can return only if it was cut off.
func (d *decision) findGone() {
	for i := range d.nodes {
		node := &d.nodes[i]
		heard := d.Hearing[node.ID]
		if node.State != placement.Dead && node.State != placement.Inactive || heard.Alive || d.Catalog.NumHosted(node.ID) > 0 {
			continue
		}
		if d.Catalog.LostTable() && !d.Catalog.Told(node.ID) {
			continue // it may have groups that nobody else knows, so only an operator may give it up
		}
		after := d.limits.ForgetAfter
		if node.InMemory || node.Departure() == catalog.Leaving || node.Reason == lostWhileLeaving {
			after = d.limits.PurgeAfter
		}
		if at := time.Unix(0, node.Since).Add(after); at.After(d.log) {
			d.wakeAtLog(at)
			continue
		}
		if at := heard.Since.Add(after); at.After(d.Now) { // it was drained long ago, and stopped lately
			d.wakeAt(at)
			continue
		}
		d.Forget = append(d.Forget, catalog.ForgetNode{ID: node.ID, IfSince: node.Since})
	}
}
