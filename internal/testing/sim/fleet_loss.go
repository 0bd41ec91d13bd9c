package sim

import (
	"errors"
	"syscall"
	"time"
)

// lossPause is how long the fleet has at least between two disks that are lost: what
// a leader has begun and not written yet may count by then. Where a group moves it
// has longer.
const (
	// lossPause is the least time between two lost disks, because a leader may have begun a
	// change that no disk shows yet. It is longer if a group moves.
	lossPause     = 3 * time.Second
	lossPauseMove = 20 * time.Second
)

// losable returns a node whose disk may be lost or damaged; nil if there is none.
func (f *fleetRun) losable() *node {
	if !f.mayLoseAny() {
		return nil
	}
	for _, n := range f.someNodes(len(f.nodes)) {
		if f.canLose(n) && !f.freshFounders() {
			f.lost = f.now
			return n
		}
	}
	return nil
}

// mayLoseAny reports whether a disk may be lost now. A group that is being added may have members that the run does not know yet.
func (f *fleetRun) mayLoseAny() bool {
	return f.fleetID != 0 && (f.lost == 0 || f.now-f.lost >= int64(lossPause)) && f.adding == 0 && f.now-f.added >= int64(lossPause)
}

// freshFounders reports whether a node of the join list is in no fleet yet. If another one
// lost its disk now, fresh nodes could be the majority of the list and create a second
// fleet.
func (f *fleetRun) freshFounders() bool {
	for _, m := range f.machines[:f.plan.founders] {
		if m.identity == 0 {
			return true
		}
	}
	return false
}

// canLose reports whether every group keeps its quorum, and everything that it has
// acknowledged, without a node's disk.
func (f *fleetRun) canLose(n *node) bool {
	return !n.gone && !n.disk.unsound() && f.canSpare(n)
}

// canSpare is canLose for a node whose disk may be damaged already.
func (f *fleetRun) canSpare(n *node) bool {
	for _, g := range f.groups {
		if g.removed || !f.sits(g, n) {
			continue
		}
		if !f.settled(g) && f.lost != 0 && f.now-f.lost < int64(lossPauseMove) || !g.canLose(n) {
			return false
		}
		if f.shrinksBelowThree(g) {
			return false
		}
	}
	return true
}

// shrinksBelowThree reports whether a group is on its way to a configuration that can spare no member. Its leader may
// propose that one before it can notice a loss.
func (f *fleetRun) shrinksBelowThree(g *groupModel) bool {
	known, ok := f.catalog.machine.GroupByID(g.id)
	return ok && known.Settled != known.Epoch && len(known.Target) < 3
}

// settled reports whether a group has the members that the catalog wants.
func (f *fleetRun) settled(g *groupModel) bool {
	if g.id.IsCatalog() {
		return true
	}
	known, ok := f.catalog.machine.GroupByID(g.id)
	return ok && known.Settled == known.Epoch
}

// sits reports whether a node has, had or should have a member of the group.
func (f *fleetRun) sits(g *groupModel, n *node) bool {
	for _, s := range g.replicas {
		if s.node == n {
			return true
		}
	}
	known, ok := f.catalog.machine.GroupByID(g.id)
	if !ok {
		return false
	}
	_, placed := known.MemberOn(n.id)
	return placed
}

// flipBit flips a bit on the disk of a node, while its process runs or after a crash. The
// node must detect it and refuse to start. Then its operator deletes the folder, and it
// joins as a new node.
func (f *fleetRun) flipBit() {
	n := f.losable()
	if n == nil || !n.up || n.inTurn || n.log == nil {
		return // the log may be half read, so that the start may miss the bit
	}
	running := f.chance(50)
	if !running {
		n.crash()
	}
	if !n.flipRecord() {
		return
	}
	n.disk.damaged = true
	if running {
		f.after(time.Duration(f.about(5*time.Second)), func() {
			if !f.healing { // the healing has restarted it, and a later crash would hit the checks
				f.restart(n)
			}
		})
	}
}

// restart restarts a node, as an operator does.
func (f *fleetRun) restart(n *node) {
	if n.up {
		n.crash()
	}
}

// opened is called when a log was opened, which reads all of it. If there was damage,
// either the start detected it, or it was in a part that is not used.
func (f *fleetRun) opened(n *node, err error) {
	switch {
	case !n.disk.damaged || errors.Is(err, syscall.EIO):
	case err == nil:
		n.disk.damaged = false
		f.result.Counts["harmless flip"]++
	case !n.disk.refused:
		n.disk.refused = true
		f.result.Counts["refused to start"]++
		f.after(time.Duration(f.about(2*time.Second)), func() { f.giveUp(n) })
	}
}

// giveUp does what the refusal to start recommends. If a group needs this disk by now, the
// operator restores it from a copy instead.
func (f *fleetRun) giveUp(n *node) {
	if n.gone {
		return
	}
	if f.canSpare(n) {
		n.lose()
		return
	}
	f.result.Counts["restored disk"]++
	n.disk.repair()
}
