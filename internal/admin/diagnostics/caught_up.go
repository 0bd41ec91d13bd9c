package diagnostics

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

const (
	// catchUpInterval limits how often a node asks the fleet whether it has caught up, because the probe needs no token.
	catchUpInterval = time.Second
	// catchUpTimeout limits one such check.
	catchUpTimeout = 4 * time.Second
)

var errUnchecked = errors.New("the first check is still running")

// catchUp is the progress of this node since it started, or was last unhealthy.
type catchUp struct {
	checked chan struct{} // closed after the first check

	mu       sync.Mutex
	checking bool
	next     int64 // the monotonic time of the next check
	result   error // of the last check

	// late has the groups that were late in every check so far, or is nil if they are unknown. In a busy fleet, some
	// group is always electing a leader or is briefly behind, so each group has to be seen caught up only once.
	// It belongs to the caller that has set checking.
	late map[ident.GroupID]bool
}

// FellBehind makes CaughtUp start over.
func (in *Inspector) FellBehind() { in.catchUp.Store(nil) }

// CaughtUp returns why the groups cannot rely on this node's members yet. Once it has returned nil, it does so without
// any work until FellBehind is called. Its errors name no groups, because anybody may read them.
func (in *Inspector) CaughtUp(ctx context.Context) error {
	p := in.catchUp.Load()
	for ; p == nil; p = in.catchUp.Load() {
		in.catchUp.CompareAndSwap(nil, &catchUp{checked: make(chan struct{}), result: errUnchecked})
	}
	p.mu.Lock()
	if p.checking && p.result == errUnchecked { // there is no earlier result to return
		p.mu.Unlock()
		if in.Exec.Await(ctx, 0, p.checked) != nil {
			return errUnchecked
		}
		p.mu.Lock()
	}
	if p.result == nil || p.checking || in.Exec.Monotonic() < p.next {
		defer p.mu.Unlock()
		return p.result
	}
	p.checking = true
	p.mu.Unlock()

	err := in.checkCaughtUp(ctx, p)

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.result == errUnchecked {
		close(p.checked)
	}
	p.checking, p.next, p.result = false, in.Exec.Monotonic()+int64(catchUpInterval), err
	return err
}

func (in *Inspector) checkCaughtUp(ctx context.Context, p *catchUp) error {
	if !in.Bootstrap.Entered() {
		return errors.New("it has not entered the fleet since it started")
	}
	ctx, cancel := in.Exec.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	c, err := in.Router.CurrentView(ctx)
	if err != nil {
		return errors.New("its copy of the catalog may be out of date")
	}
	if slices.ContainsFunc(c.Nodes(), func(n catalog.Node) bool { return in.Peers.Starting(&n) }) {
		return errors.New("it has not heard from all nodes yet")
	}
	request := rpc.EncodeRequest(rpc.OpNeeded, in.ID)
	if why, err := rpc.Decoded[string](in.Router.AtCatalog(ctx, request, true, rpc.AskTimeout)); err != nil || why != "" {
		return cmp.Or(err, errors.New(why))
	}
	table := in.leaders(ctx)
	lags, silent := in.askLagging(ctx, in.ID, catchUpTimeout)
	if len(table.unresponsive) > 0 || silent > 0 || ctx.Err() != nil {
		return errors.New("a running node has not reported on the groups that it leads")
	}
	late := lateGroups(c, in.ID, table, lags, in.Peers.Hears)
	if len(late) >= maxSleepersReported {
		return fmt.Errorf("it is behind in at least %d groups", len(late))
	}
	if p.late != nil {
		maps.DeleteFunc(late, func(id ident.GroupID, _ bool) bool { return !p.late[id] })
	}
	p.late = late
	if len(late) > 0 {
		return fmt.Errorf("it is behind in %s", count(len(late), "group"))
	}
	return nil
}

// ServeNeeded answers rpc.OpNeeded with the error of checkMembership, or with "".
func (in *Inspector) ServeNeeded(ctx context.Context, id ident.NodeID) (string, error) {
	c, err := in.Router.CurrentCatalog(ctx)
	if err != nil {
		return "", err
	}
	node, _ := c.Node(id)
	if err := in.checkMembership(ctx, c, &node); err != nil {
		return err.Error(), nil
	}
	return "", nil
}

// checkMembership returns an error while the fleet lacks redundancy that a node is about to provide.
func (in *Inspector) checkMembership(ctx context.Context, c *catalog.Machine, me *catalog.Node) error {
	active := 0
	for _, node := range c.Nodes() {
		if in.Peers.Hears(node.ID) && node.State == placement.Active {
			active++
		}
	}
	if err := in.checkPredecessor(c, me); err != nil {
		return err
	}
	if me.Drained() || me.State != placement.Active && me.State != placement.Suspect {
		return nil // it gets no members
	}
	if _, voters := in.catalogVoters(ctx); active >= redundantReplicas && len(voters) < redundantReplicas {
		return errors.New("the catalog is still adding voters")
	}
	if missing := awaitingMember(c, me); missing > 0 {
		return fmt.Errorf("replicas are still missing in %s; see fleetctl balance status", count(missing, "group"))
	}
	return nil
}

// checkPredecessor returns an error if a node has got a new disk, and the replicas of the old one are not replaced yet.
func (in *Inspector) checkPredecessor(c *catalog.Machine, me *catalog.Node) error {
	if me.Drained() || !in.Peers.Hears(me.ID) {
		return nil
	}
	members := c.Members()
	for _, node := range c.Nodes() {
		if node.Name != me.Name || members[node.ID] == 0 || in.Peers.Hears(node.ID) {
			continue
		}
		remedy := "forget that node if its disk is lost"
		if node.State == placement.Dead {
			remedy = "see fleetctl balance status"
		}
		replicas := count(members[node.ID], "replica")
		return fmt.Errorf("an earlier node with the same name still has %s; %s", replicas, remedy)
	}
	return nil
}

// awaitingMember counts the groups that have too few members to survive a failure, and could have one on a node. Such
// groups were created while the node was down, for example.
func awaitingMember(c *catalog.Machine, node *catalog.Node) (groups int) {
	for _, g := range c.Unsettled() {
		if !wantsRedundancy(g) {
			continue
		}
		_, present := catalog.MemberOn(g.Configured(), node.ID)
		fits := node.Has(g.Labels.Require) && (node.Build == nil || node.Build.Type(g.Type) != nil)
		repairing := g.Cause.Kind == placement.Repair && g.Cause.To == node.ID && g.Settled != g.Epoch
		if repairing || !present && fits && len(g.Configured()) < redundantReplicas {
			groups++
		}
	}
	return groups
}

// lateGroups returns the groups whose member on a node lags, has failed or has no leader to catch up with. It leaves
// out those that have no majority even with that member, because they would block every deploy, including their own
// fix.
func lateGroups(
	c catalog.View, node ident.NodeID, table leaderTable, lags map[ident.GroupID]lagging,
	hears func(ident.NodeID) bool,
) map[ident.GroupID]bool {
	late := make(map[ident.GroupID]bool)
	for id, voters := range lags {
		if voters.has(node) {
			late[id] = true
		}
	}
	suspects := slices.Clone(table.leaderless)
	for id, failed := range table.failedOn {
		if slices.Contains(failed, node) {
			suspects = append(suspects, id)
		}
	}
	for _, id := range suspects {
		failed := table.failedOn[id]
		if len(failed) > 0 && !slices.Contains(failed, node) {
			continue // the failed member on another node has reported that it knows no leader
		}
		works := func(other ident.NodeID) bool { return other == node || hears(other) && !slices.Contains(failed, other) }
		if g, ok := c.GroupByID(id); ok && g.HostedBy(node) && wantsRedundancy(g) && hasMajority(g, works) {
			late[id] = true
		}
	}
	return late
}
