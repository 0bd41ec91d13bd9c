package sim

import (
	"math/rand/v2"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/bufpool"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Result says what a run did and whether everything held.
type Result struct {
	Steps        int64 // events that happened
	Checked      int64 // claims that were checked against the disks and the model
	Simulated    time.Duration
	Faults       map[Faults]int64 // how often each kind happened
	Counts       map[string]int64 // what else happened
	Boots        int64
	Commands     int64
	Acknowledged int64
	Unknown      int64
	Refused      int64
	Reads        int64
	Trace        uint64
	Violation    *Violation // nil: everything held
}

// Run carries out a plan.
func Run(p Plan) Result {
	bufpool.OverwriteReleased()
	w := newWorld(p)
	switch {
	case p.Space:
		w.runSpace()
	case p.Platform:
		w.runPlatform()
	case p.Runbooks:
		w.runRunbooks()
	case p.Level == Fleets:
		w.newFleet()
		w.run()
	default:
		w.run()
	}
	if w.fleet != nil && !p.Space && w.failure == nil {
		if next := w.fleet.successor(p); next != nil {
			w = next
			w.logf("the fleet is lost, and new nodes restore its backup")
			w.run()
		}
	}
	if w.failure != nil {
		w.logf("%v", w.failure)
	}
	w.trace.add(w.random.Uint64()) // so that two runs that drew differently differ
	w.result.Trace = uint64(w.trace)
	w.result.Violation = w.failure
	return w.result
}

// run starts the nodes, causes the faults, and checks that everything heals.
func (w *world) run() {
	p := &w.plan
	if w.fleet != nil {
		w.fleet.start()
	} else {
		w.startGroups()
	}
	w.disturb()
	w.switchLeases()
	w.runUntil(int64(p.Duration), func() bool { return p.Steps > 0 && w.result.Steps >= p.Steps })
	if w.failure == nil {
		if w.fleet != nil {
			w.fleet.heal()
		} else {
			w.heal()
		}
	}
	for _, n := range w.nodes {
		if n.host != nil {
			w.result.Counts["loads"] += n.host.Reports.MemberCounts().Loads
		}
		if n.process != nil {
			n.process.end()
		}
	}
	w.result.Simulated += time.Duration(w.now)
}

func newWorld(p Plan) *world {
	w := &world{
		plan: p, random: rand.New(rand.NewPCG(p.Seed, 0xbf58476d1ce4e5b9)), nodes: make([]*node, p.Size.Nodes),
		byID: make(map[ident.NodeID]*node), byGroup: make(map[ident.GroupID]*groupModel), commands: make(map[uint64]*command),
		candidates: make(map[uint64]*candidate),
	}
	for i := range mostHistories[p.Level] {
		w.histories = append(w.histories, &history{ordinal: i})
	}
	w.net.cut, w.net.last = make(map[[2]ident.NodeID]int), make(map[[2]ident.NodeID]int64)
	w.net.slow = make(map[[2]ident.NodeID]time.Duration)
	w.result.Faults, w.result.Counts = make(map[Faults]int64), make(map[string]int64)
	return w
}

// startGroups starts nodes with bare engines, and groups and clients on them.
func (w *world) startGroups() {
	for i := range w.nodes {
		w.newNode(i)
	}
	for _, n := range w.nodes {
		n.start()
	}
	for i := range w.plan.Size.Groups {
		w.addGroup(groupName(i))
	}
	for i := range w.plan.Size.Clients {
		w.newClient(groupName(i%w.plan.Size.Groups), 1+w.random.IntN(4))
	}
	w.restartFailed()
}
