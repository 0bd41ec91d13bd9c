package records

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/liveness"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// A small snapshot costs the store several pages, unless its neighbors are written in the same transaction. So the
// sweep folds the tails in the order of their groups, one batch at a time.

const (
	// sweepTime is how long one round of the sweep takes while the tails are within their budget.
	sweepTime = 10 * time.Minute
	// foldsAtOnce is the size of a batch.
	foldsAtOnce = 256
)

// Node is what the records of a node share. Set its exported fields before the first use.
type Node struct {
	ID       ident.NodeID
	Members  *residency.Table
	Memory   *residency.Memory
	Peers    *liveness.Peers
	Behind   *liveness.Behind
	Disk     *durable.Disk
	RoughNow func() int64 // the time of the groups

	// Identity returns whose state a record has.
	Identity func(ident.GroupID, *residency.Unloaded) (program.Identity, error)
	// LeaderChanged reports that a record has another leader or none.
	LeaderChanged func(ident.GroupID)
	// Load loads a member. After an error, the next message does.
	Load func(ident.GroupID)
	// LoadFor loads a member, and then passes it a message.
	LoadFor func(ident.GroupID, residency.Message)
	// LoadToFold loads a member only so that it applies its tail and takes a snapshot.
	LoadToFold func(ident.GroupID)
	// Go runs a function that may wait for the disk, and OnLoop calls Loop.Folded on the event loop of a group.
	Go     func(func())
	OnLoop func(Folded)

	Polls Polls

	rewrites rewrites

	budget atomic.Int64 // bytes of memory for the tails

	mu       sync.Mutex
	sweeping bool            // a batch is in flight. It owns round
	round    []ident.GroupID // what is left of it
	began    int64           // how many tails the round had at first, 0 between rounds
	due      float64         // how many tails the sweep is behind its usual pace
}

// HasRoom reports whether tails may grow. They may exceed their budget a little while the sweep catches up.
func (n *Node) HasRoom() bool {
	_, bytes := n.Members.Tails()
	return bytes < n.budget.Load()*5/4
}

func (n *Node) exceedsBudget() bool {
	_, bytes := n.Members.Tails()
	return bytes > n.budget.Load()
}

func (n *Node) lacksSpace() bool { return n.Disk.Log.Full() || n.Disk.Full() }

// Sweep begins the next batch if it is due. It runs with each heartbeat.
func (n *Node) Sweep() {
	budget := n.Memory.TailBudget(n.Disk.Log.Volume())
	if n.Disk.Log.Tight() {
		budget = 0
	}
	n.budget.Store(budget)
	count, _ := n.Members.Tails()
	n.mu.Lock()
	defer n.mu.Unlock()
	all := max(count, n.began) // the pace must not fall as the round goes on
	batch := float64(min(all, foldsAtOnce))
	n.due = min(n.due+float64(all)*float64(liveness.HeartbeatInterval)/float64(sweepTime), batch)
	if count == 0 || n.sweeping || n.lacksSpace() || n.due < batch && !n.exceedsBudget() {
		return
	}
	n.sweeping, n.due = true, 0
	n.Go(n.sweepOn)
}

// sweepOn folds one batch, and further ones of the same round while the tails exceed their budget.
func (n *Node) sweepOn() {
	if len(n.round) == 0 {
		n.round = n.Members.WithTails()
		n.mu.Lock()
		n.began = int64(len(n.round))
		n.mu.Unlock()
	}
	batch := n.round[:min(len(n.round), foldsAtOnce)]
	n.round = n.round[len(batch):]
	if n.foldAll(batch) && len(n.round) > 0 && n.exceedsBudget() && !n.lacksSpace() {
		n.Go(n.sweepOn)
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.round) == 0 {
		n.round, n.began = nil, 0
	}
	n.sweeping = false
}

// sparesBehind reports whether leaders may keep the tails that another node has missed. Without them, that node needs a
// snapshot of each group. They are folded only if folding the others cannot free enough.
func (n *Node) sparesBehind() bool {
	count, _ := n.Members.Tails()
	return !n.exceedsBudget() || n.budget.Load() > 0 && n.HasRoom() && 2*int64(n.Behind.Noted()) <= count
}

// foldAll folds the tails of some records in one transaction. It returns false if the next batch must wait, because
// members are being loaded for this one or a write has failed.
func (n *Node) foldAll(groups []ident.GroupID) (goOn bool) {
	var batch []prepared
	goOn = true
	spares := n.sparesBehind()
	for _, g := range groups {
		if spares && n.Behind.Note(g) != nil {
			continue
		}
		u := n.Members.BeginFold(g)
		if u == nil {
			continue
		}
		key := store.Key{Group: g, Member: u.Common.Member}
		if s, err := n.fold(g, u); err == nil {
			batch = append(batch, prepared{Folded{Key: key}, s})
			continue
		}
		if goOn = false; !n.Memory.RefusesLoads(1) {
			n.LoadToFold(g)
		}
		n.OnLoop(Folded{Key: key})
	}
	return n.commit(batch) && goOn
}
