package sim

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/integration"
)

// A runbookScript has three holders and three subscribers. All checks of the runbook level apply when it ends.
type runbookScript struct {
	*runbookRun
	h, s []*machine // the holders and the subscribers at the start
}

func followScript(t *testing.T, script func(*runbookScript)) {
	integration.Only(t)
	t.Parallel()
	p := RunbookPlan(firstSeed(t))
	p.Size.Nodes, p.holders, p.Faults = 6, 3, 0
	p.latency, p.sync, p.config.UnloadAfter = 5*time.Millisecond, 5*time.Millisecond, time.Second
	r := &runbookScript{runbookRun: newWorld(p).newRunbookRun()}
	r.eventually("three nodes hold the catalog", time.Minute, r.findHolders)
	if r.failure == nil {
		script(r)
	}
	r.finish()
	if r.failure != nil {
		t.Fatal(r.failure)
	}
}

func (r *runbookScript) findHolders() error {
	r.h = slices.DeleteFunc(slices.Clone(r.machines), func(m *machine) bool { return !r.holdsCatalog(m) })
	r.s = slices.DeleteFunc(slices.Clone(r.machines), r.holdsCatalog)
	if len(r.h) != 3 || len(r.votersOf(r.catalog.id)) != 3 {
		return errors.New("the roles are still changing")
	}
	return nil
}

// reserve labels the machines on which create will put each box.
func (r *runbookScript) reserve(machinesOf map[string][]*machine) {
	for _, m := range r.machines {
		m.fixedLabels = make(map[string]string)
		for name, machines := range machinesOf {
			if slices.Contains(machines, m) {
				m.fixedLabels[name] = "here"
			}
		}
	}
	r.cutPower()
	r.powerOn(r.machines...)
	r.awaitNodes()
}

func (r *runbookScript) create(name string, replicas int) {
	where := fleet.WithPlacement(group.Placement{Require: map[string]string{name: "here"}})
	r.insistOn("create "+name, func(ctx context.Context, api *fleet.Node) error {
		return api.EnsureConsensusGroup(ctx, name, replicas, r.app.boxes, where)
	})
	r.write(name, boxWrite{})
}

func (r *runbookScript) write(name string, w boxWrite) {
	r.insistOn("write "+name, func(ctx context.Context, api *fleet.Node) error {
		return r.writeBox(ctx, r.machineOf(r.byID[api.ID()]), name, w)
	})
}

func (r *runbookScript) remove(name string) {
	r.eventually("remove "+name, time.Minute, func() error { return r.removeGroup("groups removed", name) })
}

func (r *runbookScript) restoreThrough(m *machine, name string) {
	err := r.insist(m, time.Minute, func(ctx context.Context, api *fleet.Node) error {
		return r.restoreOne(ctx, api, name)
	})
	if err != nil {
		r.unhealed("restore %s: %v", name, err)
	}
}

// probe reads a box and lists all boxes through some nodes. The calls may fail, but must not get wrong answers.
func (r *runbookScript) probe(name string, machines ...*machine) {
	for _, m := range machines {
		r.startCall(m, func(ctx context.Context) { _, _ = r.readBox(ctx, m, name) })
		r.startCall(m, func(ctx context.Context) { _, _ = r.listBoxes(ctx, m, true) })
		r.startCall(m, func(ctx context.Context) { _, _ = r.listBoxes(ctx, m, false) })
	}
	r.Wait(4 * time.Second)
}

func (r *runbookScript) loseAll(how lossKind, machines ...*machine) {
	r.history.victims = machines
	for _, m := range machines {
		r.lose(m, how, afterTheRunbook)
	}
	r.Wait(10 * time.Second)
}

// swap loses some nodes, and brings back those that were lost before. These survive with their old data.
func (r *runbookScript) swap(how lossKind, machines ...*machine) {
	survivors := slices.Clone(r.lost)
	r.after(time.Second, func() {
		for _, l := range survivors {
			r.bringBack(l)
			delete(r.blind, l.machine)
		}
	})
	r.loseAll(how, machines...)
}

// touch lets a lost node return just until it has completed one handshake with the others.
func (r *runbookScript) touch(m *machine) {
	l := r.lost[slices.IndexFunc(r.lost, func(l *lostNode) bool { return l.machine == m })]
	r.bringBack(l)
	if !r.runUntil(r.now+int64(time.Minute), func() bool { return !r.blind[m] }) {
		r.unhealed("node %d meets nobody", m.node.id)
	}
	r.lost = append(r.lost, l)
	r.relink()
}

// recoverOnlyTheCatalog succeeds once the catalog has been recovered, and its groups have had time to elect leaders.
func (r *runbookScript) recoverOnlyTheCatalog() error {
	r.recoverTheCatalog()
	if r.history.lastRecovery() == nil {
		return errors.New("it is not recovered yet")
	}
	r.Wait(5 * time.Second)
	return nil
}

func (r *runbookScript) bringBackAll() {
	for len(r.lost) > 0 {
		r.bringBack(r.lost[0])
	}
	r.Wait(5 * time.Second)
}
