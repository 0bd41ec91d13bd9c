package sim

import (
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// build is a version of the program of a node. Each gives the commands of objects other results, and lets other ones fail.
type build uint8

const (
	machineBuild build = iota // it uses group.Define
	objectBuild               // it uses group.DefineObject
	wideBuild                 // its state has another field
)

// objects reports whether the groups of the run are objects, or will be.
func (p *Plan) objects() bool { return p.Faults&Deploy != 0 }

// firstBuild is what nodes run at first. They change between it and the next one.
func (p *Plan) firstBuild() build { return build(p.Seed / 5 % 2) }

// objectTypes returns the types of the build that the node runs.
func (n *node) objectTypes() []group.Type {
	types := &n.objects[n.running]
	for _, h := range n.w.histories[len(*types):] {
		if n.running == wideBuild {
			*types = append(*types, defineObject(n, h, n.running, func(s *wideState) (*objectCore, *uint64) { return &s.Core, &s.Extra }))
		} else {
			*types = append(*types, defineObject(n, h, n.running, func(s *narrowState) (*objectCore, *uint64) { return &s.Core, nil }))
		}
	}
	return slices.Clone(*types)
}

// deploy deploys the newer build or rolls it back, on one node after another. It may end halfway, or overlap with the next one.
func (w *world) deploy() {
	to, after := w.plan.firstBuild()+build(w.random.IntN(2)), time.Duration(0)
	for _, n := range w.someNodes(pick(w.random, w.few(), len(w.nodes))) {
		w.after(after, func() {
			if w.healing || n.installed == to {
				return
			}
			w.result.Counts[map[bool]string{true: "deploys", false: "rollbacks"}[to > n.installed]]++
			n.installed = to
			if w.fleet != nil && w.fleet.machineOf(n).serves() && w.chance(50) {
				w.fleet.machineOf(n).close()
			} else if n.up {
				n.crash()
			}
		})
		after += time.Duration(w.about(w.plan.pace / 4))
	}
}

// dependsOnBuild reports whether each build may write a snapshot with its own fields: no command of an object has succeeded yet.
func (w *world) dependsOnBuild(g *groupModel, snapshot []byte) bool {
	if w.fleet != nil && w.fleet.twoBuilds {
		return true // the run cannot read these states. The model checks them by queries
	}
	if !w.plan.objects() || w.plan.firstBuild() != objectBuild || w.historyOf(g.kind) == nil && g.history == nil {
		return false
	}
	_, _, hash, _ := w.decode(w.stateIn(snapshot))
	return w.candidates[hash] == nil || !w.candidates[hash].evaluated
}
