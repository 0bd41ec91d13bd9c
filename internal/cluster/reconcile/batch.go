package reconcile

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/held"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

const (
	// roundTimeout is how long a node may take to answer one request of a batch.
	roundTimeout = time.Second
	// mostRounds limits the requests to one node for one step.
	mostRounds = 12
)

// A batch moves small, unloaded groups without loading them, see held.Batch. The groups take the ordinary steps together, so each round needs one
// request and one sync for each node, however many groups there are. This node has their leaders, or elects them.
type batch struct {
	*Reconciler
	number  uint64
	taken   []ident.GroupID
	catalog ident.GroupID
	held    *held.Batch
	moving  []*ledGroup           // those that have taken all steps so far
	nodes   []ident.NodeID        // the others that were asked to hold members
	failed  map[ident.NodeID]bool // those of them that have not answered a request
}

// move takes the groups to their targets. Those that remain in b.moving have reached them.
func (b *batch) move(ctx context.Context) {
	ctx, cancel := b.Exec.WithTimeout(ctx, stepTimeout)
	defer cancel()
	b.hold(ctx)
	b.step(ctx, func(l *ledGroup) bool { return b.held.Lead(l.id) })
	b.step(ctx, func(l *ledGroup) bool { return addLearners(b.held.Core(l.id), l.target) })
	b.step(ctx, func(l *ledGroup) bool { return changeVoters(b.held.Core(l.id), l.target) })
	b.keep(func(l *ledGroup) bool {
		core := b.held.Core(l.id)
		config := core.Configuration()
		return !config.Joint() && core.Commit() >= core.ConfigIndex() && maps.Equal(ids(config.All()), ids(l.target.voters))
	})
}

// keep takes all groups out of the batch for which goesOn returns false.
func (b *batch) keep(goesOn func(*ledGroup) bool) {
	b.moving = slices.DeleteFunc(b.moving, func(l *ledGroup) bool { return !goesOn(l) })
}

// hold holds the members here and on the other nodes, see batchMembers. A group goes on only if all of them are held.
func (b *batch) hold(ctx context.Context) {
	// As in advance, the target must be newer than the configuration that it changes. The catalog may not answer for seconds, so nothing is held yet.
	configs := make(map[ident.GroupID]uint64, len(b.taken))
	for _, id := range b.taken {
		info, _ := b.Directory.Info(id)
		configs[id] = info.ConfigIndex
	}
	caughtUp := b.Router.CatchUp(ctx) == nil
	c := b.Catalog.CurrentView()
	records, own := make(map[ident.GroupID]*catalog.Group, len(b.taken)), make([]store.Key, 0, len(b.taken))
	for i := 0; i < len(b.taken) && caughtUp && c != nil; i++ {
		if g, exists := c.GroupByID(b.taken[i]); exists && b.fitsBatch(g) {
			m, _ := g.MemberOn(b.ID)
			b.catalog, records[g.ID], own = c.ID(), g, append(own, store.Key{Group: g.ID, Member: m.ID})
		}
	}
	b.held = b.Lifecycle.Hold(ctx, b.ID, own)
	wanted, missing := make(map[ident.NodeID][]store.Key), make(map[ident.GroupID]int, len(own))
	for _, id := range b.held.Groups() {
		g := records[id]
		members := b.batchMembers(g)
		if members == nil {
			continue
		}
		if info, _ := b.Directory.Info(id); info.ConfigIndex != configs[id] {
			continue
		}
		b.moving = append(b.moving, &ledGroup{id: id, of: b.catalog, name: g.Name, record: g, target: targetOf(g)})
		for _, m := range members {
			if m.Node != b.ID {
				wanted[m.Node] = append(wanted[m.Node], store.Key{Group: id, Member: m.ID})
				missing[id]++
			}
		}
	}
	b.nodes = slices.Sorted(maps.Keys(wanted))
	for _, answer := range b.ask(ctx, b.nodes, func(node ident.NodeID) BatchRequest { return BatchRequest{Hold: wanted[node]} }) {
		for _, id := range answer.Held {
			missing[id]--
		}
	}
	b.keep(func(l *ledGroup) bool { return missing[l.id] == 0 })
}

// ask sends each of the nodes its request, and returns their answers. A group leaves the batch if a node of its target
// does not answer.
func (b *batch) ask(ctx context.Context, nodes []ident.NodeID, requestFor func(ident.NodeID) BatchRequest) []BatchAnswer {
	answers, errs := make([]BatchAnswer, len(nodes)), make([]error, len(nodes))
	_ = b.Exec.Each(len(nodes), len(nodes), func(i int) error {
		answers[i], errs[i] = b.send(ctx, nodes[i], requestFor(nodes[i]))
		return nil
	})
	for i, node := range nodes {
		if errs[i] != nil {
			b.Log.Debug("a node has left a batch of moves", "peer", node, "error", errs[i])
			b.failed[node] = true
			b.keep(func(l *ledGroup) bool { return !slices.Contains(l.record.TargetNodes(), node) })
		}
	}
	return answers
}

func (b *batch) send(ctx context.Context, node ident.NodeID, request BatchRequest) (BatchAnswer, error) {
	request.Number = b.number
	return rpc.Decoded[BatchAnswer](b.Client.AskFor(ctx, node, rpc.EncodeRequest(rpc.OpBatch, request), roundTimeout))
}

// step begins a step of all groups, and carries their messages until there are none left. begin returns false if a group cannot take the step.
func (b *batch) step(ctx context.Context, begin func(*ledGroup) bool) {
	b.keep(func(l *ledGroup) bool { return b.isCurrent(l) && begin(l) })
	for range mostRounds {
		messages, err := b.held.Flush()
		if err != nil {
			break
		}
		nodes := slices.DeleteFunc(slices.Clone(b.nodes), func(node ident.NodeID) bool { return len(messages[node]) == 0 || b.failed[node] })
		if len(nodes) == 0 {
			return
		}
		for i, answer := range b.ask(ctx, nodes, func(node ident.NodeID) BatchRequest { return BatchRequest{Messages: messages[node]} }) {
			b.held.Step(nodes[i], answer.Messages)
		}
	}
	b.moving = nil
}

// addLearners appends the entry that serves as the roll call. It is empty if the group only loses members.
func addLearners(core *consensus.Core, t target) bool {
	config := core.Configuration()
	if len(config.Learners) > 0 {
		return false
	}
	var err error
	if change := t.nextChange(config, 0); len(change.AddLearners) > 0 {
		_, err = core.ProposeChange(change, core.ConfigIndex())
	} else {
		_, err = core.ProposeEmpty()
	}
	return err == nil
}

// changeVoters begins the joint change, if every member of the target has stored the whole log. A leader that leaves removes itself with the
// others: no caller is waiting for a successor.
func changeVoters(core *consensus.Core, t target) bool {
	s := core.Status()
	change := t.nextChange(&s.Config, 0)
	if voters := votersAfter(&s.Config, change); !(step{voters: voters, required: voters}).answered(&s, s.Last) {
		return false
	}
	_, err := core.ProposeChange(change, s.ConfigIndex)
	return err == nil
}

// end releases the members on all nodes, and meanwhile reports the groups that have moved. The others go on as ordinary moves.
func (b *batch) end(ctx context.Context) {
	var moved held.Moved
	var reports catalog.Reports
	for _, l := range b.moving {
		core := b.held.Core(l.id)
		reports.All = append(reports.All, catalog.Report{Group: l.id, Index: core.ConfigIndex(), Epoch: l.record.Epoch, Members: membersOf(core.Configuration().Voters)})
		if core.Role() == consensus.Leader && (l.target.preferred == 0 || l.target.preferred == b.ID) {
			moved.Led = append(moved.Led, l.id)
		} else {
			moved.Leaderless = append(moved.Leaderless, l.id) // a transfer would load the group
		}
	}
	tasks := []func(){func() { b.held.Release(moved) }, func() { b.report(ctx, &reports) }}
	for _, node := range b.nodes {
		tasks = append(tasks, func() { _, _ = b.send(ctx, node, BatchRequest{End: &moved}) }) // otherwise its hold expires
	}
	_ = b.Exec.Each(len(tasks), len(tasks), func(i int) error { tasks[i](); return nil })
	for _, id := range b.taken {
		b.goOn(id)
	}
}

// report tells the catalog of the groups that have moved, and waits until this node's copy has that.
func (b *batch) report(ctx context.Context, reports *catalog.Reports) {
	if len(reports.All) == 0 {
		return
	}
	ctx, cancel := b.Exec.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if _, err := b.Router.ProposeTo(ctx, b.catalog, reports); err != nil {
		b.Log.Debug("a batch of moves was not reported", "groups", len(reports.All), "error", err)
		return
	}
	for _, l := range b.moving {
		b.noteSettled(l.record)
	}
	b.Router.CatchUpBriefly(ctx)
}

// goOn hands a group back. Nobody has looked at it during the batch, although its record may have changed.
func (b *batch) goOn(id ident.GroupID) {
	b.batches.done(id)
	unsettled := true
	if c := b.Catalog.CurrentView(); c != nil {
		g, exists := c.GroupByID(id)
		unsettled = exists && awaitsLeader(g)
	}
	if !unsettled {
		b.batches.forget(id)
	}
	if info, here := b.Directory.Info(id); info.Role == consensus.Leader {
		b.queue.add(id, b.Exec.Now())
	} else if here && unsettled && info.Leader == 0 && b.Directory.MayElect(id) {
		b.Lifecycle.Campaign(id)
	}
}
