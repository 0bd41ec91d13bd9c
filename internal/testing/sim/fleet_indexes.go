package sim

import (
	"context"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/testing/model/indexes"
	pastmodel "github.com/raftfleet/raftfleet/internal/testing/model/past"
)

// Indexes returns the target that runs the cases of package indexes on simulated fleets. It is like Past.
func Indexes(log io.Writer) indexes.Target {
	return func(seed uint64, nodes int, types func(node int) []group.Type, use func(indexes.Fleet)) error {
		p := modelPlan(seed)
		p.Size.Nodes, p.zones = nodes, nodes
		p.Log, p.Faults, p.trueClocks, p.caseErases = log, p.Faults|Full, seed%4 != 0, true
		if seed%5%2 == 1 { // a pass takes several steps, and a queue holds up to about five changes
			r := rand.New(rand.NewPCG(seed, 0x6c696d697473))
			p.indexStep, p.indexQueue = pick(r, 1, 2), pick(r, 1, 60, 200)
		}
		return runDeployed(p, types, nil, func(s deployed) { use(indexed{&remembering{deployed: s}}) })
	}
}

// indexed is a fleet as an indexes.Fleet.
type indexed struct{ *remembering }

func (s indexed) Start(jobs ...indexes.Job) (wait func()) {
	var all []pastmodel.Job
	for _, job := range jobs {
		all = append(all, func(ctx context.Context, n pastmodel.Node) { job(ctx, indexes.Node{Node: n.Node, Undoer: n.Undoer}) })
	}
	return s.remembering.Start(all...)
}

func (s indexed) DelayBackups(d time.Duration) { s.readDelay = d }

func (s indexed) StarveCatalog(node int, d time.Duration) {
	s.net.starved = starvation{s.machines[node].node, s.catalog.id, s.now + int64(d)}
}

func (s indexed) Confine(name string) (node int, release func()) {
	s.setReplicas(name, 1)
	release = func() { s.setReplicas(name, 3) }
	g, exists := s.catalog.machine.Group(name)
	if !exists || len(g.Target) != 1 || g.Settled != g.Epoch {
		return -1, release
	}
	return slices.Index(s.nodes, s.byID[g.Target[0].Node]), release
}

// A starvation keeps the entries of one group from one node, which still gets heartbeats.
type starvation struct {
	node  *node
	group ident.GroupID
	until int64
}

// drops reports whether the message that was just checked is lost.
func (s starvation) drops(w *world, to *node) bool {
	return to == s.node && w.now < s.until && ident.GroupID(binary.LittleEndian.Uint64(w.encoding)) == s.group && w.net.msg.Kind == consensus.MsgAppend
}
