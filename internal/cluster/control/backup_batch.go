package control

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/budget"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

const (
	// batchTimeout is how long a node may take to answer a SmallRequest. It is generous, because streams would put
	// much more load on a node that is already slow.
	batchTimeout = 5 * time.Second
	// failedRounds is how often all parallel requests to a node may fail in a row before a backup no longer asks it. The
	// node may be stuck, or of a release that lacks the request. It may always fail leastFailures requests.
	failedRounds  = 2
	leastFailures = 6
	// stateRetries is how often a state is asked for again after failed requests.
	stateRetries = 2
	// parallelNodes is how many nodes one batch asks at a time.
	parallelNodes = 8
)

// batches reads small states for one attempt of a backup. It is only a shortcut: the backup reads all groups that it
// leaves out as streams, and then gets the reason for a failure.
type batches struct {
	*states
	inventory *inventory

	mu       sync.Mutex
	failures map[ident.NodeID]int
}

// A wantedState is a group of a batch whose state has yet to arrive.
type wantedState struct {
	at     int // in the batch
	record *catalog.Group
	nodes  []ident.NodeID // that are left to ask, see states.complete
	done   bool
	failed int // requests
}

// retry lets a node whose request has failed be asked again, after the others.
func (w *wantedState) retry(node ident.NodeID) {
	if w.failed++; w.failed <= stateRetries {
		w.nodes = append(w.nodes, node)
	}
}

// read implements backup.BatchSource. It waits for this node's budget for background work.
func (b *batches) read(ctx context.Context, groups []ident.GroupID, use func([]backup.SmallState) error) error {
	work := budget.Backups
	if b.inventory.job.Urgent {
		work = budget.Points
	}
	return b.Health.Budget().Do(ctx, work, func() error { return b.readNow(ctx, groups, use) })
}

// readNow asks the next node of each group that is left, in rounds.
func (b *batches) readNow(ctx context.Context, groups []ident.GroupID, use func([]backup.SmallState) error) error {
	c := b.table.latest()
	if c == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	wanted := make([]wantedState, len(groups))
	for at, id := range groups {
		if record, ok := c.GroupByID(id); ok {
			wanted[at] = wantedState{at: at, record: record, nodes: b.complete(record)}
		}
	}
	for {
		byNode := nextNodes(wanted)
		if len(byNode) == 0 {
			return nil
		}
		nodes := slices.Sorted(maps.Keys(byNode))
		err := b.Exec.Each(len(nodes), parallelNodes, func(i int) error {
			return b.readFrom(ctx, nodes[i], byNode[nodes[i]], use)
		})
		if err != nil {
			return err
		}
	}
}

// nextNodes takes the first node of each state that is still wanted.
func nextNodes(wanted []wantedState) map[ident.NodeID][]*wantedState {
	byNode := make(map[ident.NodeID][]*wantedState)
	for i := range wanted {
		if w := &wanted[i]; !w.done && len(w.nodes) > 0 {
			byNode[w.nodes[0]], w.nodes = append(byNode[w.nodes[0]], w), w.nodes[1:]
		}
	}
	return byNode
}

// readFrom asks a node until it has answered for all groups, fails, or provides nothing. The error is that of ctx or of
// use.
func (b *batches) readFrom(
	ctx context.Context, node ident.NodeID, wanted []*wantedState, use func([]backup.SmallState) error,
) error {
	for len(wanted) > 0 && b.mayAsk(node) {
		answered, release, err := b.ask(ctx, node, wanted)
		b.count(node, err)
		if err != nil {
			for _, w := range wanted {
				w.retry(node)
			}
			return ctx.Err()
		}
		found, err := b.deliver(ctx, answered, wanted, use)
		release()
		if err != nil || found == 0 {
			return err
		}
		wanted = slices.DeleteFunc(wanted, func(w *wantedState) bool { return w == nil })
	}
	return ctx.Err()
}

// ask returns states that are valid until release is called.
func (b *batches) ask(
	ctx context.Context, node ident.NodeID, wanted []*wantedState,
) (_ []backup.SmallState, release func(), _ error) {
	r := &SmallRequest{Cut: b.cut, Groups: make(packedGroups, len(wanted)), Least: make([]uint64, len(wanted))}
	r.NoSessions = b.inventory.job.Link
	for i, w := range wanted {
		r.Groups[i], r.Least[i] = w.record.ID, lastIndex(w.record, b.ends)
	}
	if node == b.ID {
		answer, err := b.serveSmall(ctx, r)
		if err != nil {
			return nil, nil, err
		}
		_, states, err := parseSmall(answer.Bytes, len(wanted))
		return states, answer.Release, err
	}
	r.Share = b.inventory.job.AnswerShare()
	answer, err := b.Client.AskFor(ctx, node, rpc.EncodeRequest(rpc.OpForward, Request{Small: r}), batchTimeout)
	if err != nil {
		return nil, nil, err
	}
	boot, states, err := parseSmall(answer, len(wanted))
	if err == nil {
		b.cuts.Heard(node, boot)
	}
	return states, func() {}, err
}

// deliver passes on the states that an answer has, and counts them. It sets each group that the answer mentions to nil
// in wanted.
func (b *batches) deliver(
	ctx context.Context, answered []backup.SmallState, wanted []*wantedState, use func([]backup.SmallState) error,
) (int, error) {
	found, size := answered[:0], 0
	for _, s := range answered {
		w := wanted[s.At]
		wanted[s.At] = nil
		if len(s.Body) > 0 {
			s.At, s.Unsettled, w.done = w.at, b.inventory.isUnsettled(w.record, s.Index), true
			found, size = append(found, s), size+len(s.Body)
		}
	}
	if err := b.pace(ctx, size); err != nil {
		return 0, err
	}
	return len(found), use(found)
}

func (b *batches) mayAsk(node ident.NodeID) bool {
	heard := b.Peers.Hears(node)
	b.mu.Lock()
	defer b.mu.Unlock()
	return heard && b.failures[node] < max(failedRounds*b.inventory.job.ParallelBatches(), leastFailures)
}

// count records the outcome of a request.
func (b *batches) count(node ident.NodeID, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err == nil {
		delete(b.failures, node)
	} else {
		b.failures[node]++
	}
}
