package planner

import (
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// judgeNodes decides which nodes get another state, by what gossip hears.
func (d *decision) judgeNodes() {
	for i := range d.nodes {
		node := &d.nodes[i]
		if to, reason := d.judge(node); to != node.State {
			d.States = append(d.States, catalog.SetNodeState{ID: node.ID, To: to, Reason: reason, IfState: []placement.State{node.State}, Now: d.Time})
		}
	}
}

func (d *decision) judge(node *catalog.Node) (to placement.State, reason string) {
	heard := d.Hearing[node.ID]
	switch {
	case node.State == placement.Active && !heard.Alive:
		return placement.Suspect, "gossip does not hear it"
	case node.State == placement.Suspect && heard.Alive:
		if heard.Presumed { // it has become suspect since the hearing was taken
			break
		}
		if trusted := heard.Since.Add(d.limits.TrustAfter); trusted.After(d.Now) {
			d.wakeAt(trusted)
			break
		}
		return placement.Active, "it is heard again"
	case node.State == placement.Draining && d.Catalog.NumHosted(node.ID) == 0 &&
		len(d.Catalog.EffectsOn(node.ID)) == 0 && !d.mayStillVote(node.ID):
		if node.Departure() == catalog.Leaving {
			return placement.Inactive, node.Reason
		}
		return placement.Inactive, "drained"
	case node.State == placement.Suspect, (node.State == placement.Draining || node.State == placement.Joining) && !heard.Alive:
		// A node that is lost while it drains or joins may have members too.
		if d.givenUp(node) {
			reason = fmt.Sprintf("not heard for %s, and other nodes agree", d.limits.PurgeAfter)
			if node.Departure() == catalog.Leaving {
				reason = lostWhileLeaving
			}
			return placement.Dead, reason
		}
	}
	return node.State, ""
}

// mayStillVote reports whether a running node was the receiver of a move that got another target. It may have been
// promoted by then.
func (d *decision) mayStillVote(id ident.NodeID) bool {
	return d.hears(id) && slices.ContainsFunc(d.Catalog.Unsettled(), func(g *catalog.Group) bool {
		_, named := catalog.MemberOn(g.Named, id)
		return named && !d.hearsNoQuorum(g)
	})
}

// awaitTrust asks for another decision when the nodes that returned a short while ago may get members.
func (d *decision) awaitTrust() {
	for i := range d.nodes {
		node := &d.nodes[i]
		if at := trustedFrom(node, d.limits.TrustAfter); node.State == placement.Active && at.After(d.log) {
			d.report.await(node.ID, d.local(at))
			d.wakeAtLog(at)
		}
	}
}

// confirmPause is how soon the other nodes are asked again whether they miss a node.
const confirmPause = time.Second

// givenUp reports whether a node that is not heard counts as dead. It must be missing for long enough,
// there must be no safety hold, and other nodes must miss it too, because a single observer may itself
// be cut off.
func (d *decision) givenUp(node *catalog.Node) bool {
	if at := d.purgeTime(node); at.After(d.Now) {
		d.wakeAt(at)
		return false
	}
	if d.safetyHold != "" {
		return false
	}
	if !d.Missed[node.ID] {
		d.Confirm = append(d.Confirm, node.ID)
		d.wakeAt(d.Now.Add(confirmPause))
		return false
	}
	return true
}

// purgeTime returns when a node will have been missing for long enough, both for gossip and for the catalog.
func (d *decision) purgeTime(node *catalog.Node) time.Time {
	since := d.local(time.Unix(0, node.Since))
	if heard := d.Hearing[node.ID].Since; heard.After(since) {
		since = heard
	}
	return since.Add(d.limits.PurgeAfter)
}
