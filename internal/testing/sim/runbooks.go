package sim

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/fleet"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// In a run of the runbooks, a fleet loses nodes, and an operator follows the pages in docs/operations. Callers use
// every node all the time.
//
//   - runbooks_app.go has the application and its callers.
//   - runbooks_loss.go takes nodes away, and brings them back.
//   - runbooks_recover.go follows lost-nodes.md, and runbooks_restore.go follows restore.md and replace.md.
//   - runbooks_history.go records what callers saw and what the operator gave up. runbooks_check.go compares the two.
//   - runbooks_health.go checks the fleet when a runbook has ended.

// runbookRun is such a run.
type runbookRun struct {
	*modeled
	app     *boxApp
	history *boxHistory

	lost  []*lostNode       // that have neither returned nor been discarded
	blind map[*machine]bool // new or lost, and without a handshake since with a node that is not blind
	steps int               // that the operator has taken since the last loss

	calling bool // callers run
	version int  // the highest cluster version that a node has reported
	saved   savedBackup
	silent  map[ident.GroupID]int64 // since when a record has had no replicas, and the status has not said so
}

// RunbookPlan returns the plan of a run of the runbooks. Its seed decides all of it.
func RunbookPlan(seed uint64) Plan {
	r := rand.New(rand.NewPCG(seed, 0x72756e626f6f6b))
	p := modelPlan(seed)
	p.Runbooks, p.Size.Nodes, p.holders = true, 5+r.IntN(3), pick(r, 0, 3)
	p.think, p.callTimeout = pick(r, 300*time.Millisecond, time.Second), 8*time.Second
	p.config.UnloadAfter = pick(r, time.Second, time.Minute)
	return p
}

// runRunbooks carries out such a plan.
func (w *world) runRunbooks() {
	r := w.newRunbookRun()
	r.startCallers()
	r.Wait(5 * time.Second)
	for round := pick(r.random, 1, 1, 2); round > 0 && r.failure == nil; round-- {
		r.backUp()
		r.loseNodes()
		r.recoverFleet()
		r.bringBackTheRest()
		r.recoverFleet()
		if r.chance(20) {
			r.replaceMachines()
		}
	}
	restores := r.chance(15)
	if restores {
		r.backUp()
	}
	r.finish()
	if restores && r.failure == nil {
		r.restoreFleet()
	}
}

// newRunbookRun founds a fleet, and waits until its index is ready.
func (w *world) newRunbookRun() *runbookRun {
	r := &runbookRun{
		modeled: &modeled{w.newFleet()}, history: newBoxHistory(),
		blind: make(map[*machine]bool), silent: make(map[ident.GroupID]int64),
	}
	r.runbooks, r.app = r, r.defineBoxes()
	r.program = func(*node) []group.Type { return []group.Type{r.app.boxes} }
	r.restoring = &restoring{begun: true, complete: true, runs: true} // the run checks its own restores
	r.watchPace(r.result.Steps)
	r.startNodes()
	r.insistOn("await the index", func(ctx context.Context, api *fleet.Node) error {
		return api.AwaitIndex(ctx, boxType, keyIndex)
	})
	return r
}

// adapt gives a node the settings of replace.md. Its join list follows the machines, as a DNS name would.
func (r *runbookRun) adapt(m *machine, c *fleet.Config) {
	c.LeaveOnShutdown = true
	if m == r.all[0] && m.identity == 0 {
		return // it founds the fleet
	}
	c.JoinOnly = true
	for _, other := range r.machines {
		if other != m {
			c.Join = append(c.Join, other.gossipAddr())
		}
	}
}

// addMachine starts a node with a new address and an empty disk.
func (r *runbookRun) addMachine(zone string) *machine {
	r.nodes, r.machines = append(r.nodes, nil), append(r.machines, nil)
	m := r.newMachine(r.newNode(len(r.nodes) - 1))
	m.node.place, m.node.drawn = len(r.all)-1, make(map[uint64]uint64)
	m.name, m.zone = "new"+m.node.id.String(), zone
	r.blind[m] = true
	r.relink()
	m.node.start()
	r.keepCalling(m)
	return m
}

// discard destroys a machine and its disk.
func (r *runbookRun) discard(m *machine) {
	r.logf("runbook: discard node %d", m.node.id)
	m.node.gone, m.node.lostAt = true, r.now
	r.restart(m.node)
	m.node.disk.forget()
	i := slices.Index(r.machines, m)
	r.nodes, r.machines = slices.Delete(r.nodes, i, i+1), slices.Delete(r.machines, i, i+1)
}

// command runs a command of the operator through a node that is in touch with the fleet.
func (r *runbookRun) command(what string, do func(context.Context, *fleet.Node) error) error {
	m := r.operatorsNode()
	if m == nil {
		return errLost
	}
	err := r.through([]*machine{m}, func(ctx context.Context, _ *machine, api *fleet.Node) error {
		return do(ctx, api)
	})
	r.logf("runbook: %s through node %d: %v", what, m.node.id, err)
	return err
}

func (r *runbookRun) operatorsNode() *machine {
	usable := slices.DeleteFunc(r.serving(), func(m *machine) bool { return r.blind[m] || m.inactive })
	if len(usable) == 0 {
		return nil
	}
	return pick(r.random, usable...)
}

// insistOn repeats a command until it succeeds, which it must within a minute.
func (r *runbookRun) insistOn(what string, do func(context.Context, *fleet.Node) error) {
	r.eventually(what, time.Minute, func() error { return r.command(what, do) })
}

// eventually fails the run unless try succeeds within the limit.
func (r *runbookRun) eventually(what string, limit time.Duration, try func() error) {
	for end := r.now + int64(limit); r.failure == nil; r.Wait(2 * time.Second) {
		err := try()
		if err == nil {
			return
		}
		if r.now > end {
			r.unhealed("%s: %v", what, err)
		}
	}
}
