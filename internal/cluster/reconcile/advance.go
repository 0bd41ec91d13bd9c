package reconcile

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/engine/snapshotlimit"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

const (
	// stepRetry is the pause before a group is checked again after a step that had to wait or failed. After a step that failed it
	// begins with firstRetry, and doubles. Usually the group's leader ends the pause, see lookWhen.
	stepRetry  = 100 * time.Millisecond
	firstRetry = 5 * time.Millisecond
	// longestAwait is how long a group is left alone while its leader watches for the next step.
	longestAwait = time.Second
	// effectsRetry is the pause before the next check whether the effects of an ended group have succeeded.
	effectsRetry = time.Second
	// preferredRetry is the pause before the next check whether the preferred leader has caught up.
	preferredRetry = time.Second
	// quorumRetry is the pause before the next check whether an unloaded leader has its quorum back.
	quorumRetry = 2 * time.Second
	// stepTimeout bounds one step.
	stepTimeout = 5 * time.Second
	// prepareTimeout is how long new members wait for a snapshot that would spare them the log.
	prepareTimeout = time.Second
	// parallelSteps is how many groups of this node take a step at the same time. They share requests to the catalog, and entries of its log.
	parallelSteps = 256
)

// advanceGroups takes the groups in the queue one step closer to their targets. It starts workers as it needs them, and ends those that are idle
// when nothing is due.
func (r *Reconciler) advanceGroups(ctx context.Context) {
	looks, idle, workers := make(chan look, parallelSteps), make(chan struct{}, parallelSteps), 0
	for {
		added := r.queue.added.Wait()
		now := r.Exec.Now()
		ready, next := r.queue.take(now)
		for _, l := range ready {
			if r.needsNoWorker(l.group) || r.movesInBatch(l.group) {
				r.queue.done(l.group)
				continue
			}
			if len(idle) == 0 && workers < parallelSteps {
				workers++
				r.Exec.Background(func(ctx context.Context) { r.takeSteps(ctx, looks, idle) })
			} else if _, err := scheduler.Await(ctx, r.Exec, idle); err != nil {
				return
			}
			looks <- l
		}
		for ; len(ready) == 0 && next.IsZero() && len(idle) > 0; workers-- {
			if _, err := scheduler.Await(ctx, r.Exec, idle); err != nil {
				return
			}
			looks <- look{}
		}
		var wait time.Duration
		if !next.IsZero() {
			wait = max(next.Sub(now), time.Millisecond)
		} else if workers > 0 {
			wait = stepRetry
		}
		if r.Exec.Await(ctx, wait, added) != nil {
			return
		}
	}
}

// takeSteps is a worker of advanceGroups. The zero look ends it.
func (r *Reconciler) takeSteps(ctx context.Context, looks <-chan look, idle chan<- struct{}) {
	for {
		l, err := scheduler.Await(ctx, r.Exec, looks)
		if err != nil || l.group == 0 {
			return
		}
		r.advance(ctx, l, false)
		r.queue.done(l.group)
		idle <- struct{}{}
	}
}

// needsNoWorker reports whether a group that this node leads is as it should be. Most groups in the queue are: they
// are new, or woke up. This is much cheaper than asking the member. After a node has returned, very many groups lack
// only their preferred leader. These are listed for a transfer, and examined when it is their turn.
func (r *Reconciler) needsNoWorker(id ident.GroupID) bool {
	c := r.Catalog.CurrentView()
	if c == nil {
		return false
	}
	g, exists := c.GroupByID(id)
	info, here := r.Directory.Info(id)
	if !exists || !here || g.Phase != catalog.Serving || awaitsLeader(g) {
		return false
	}
	switch {
	case g.ConfiguredIndex != info.ConfigIndex || info.Sealed != 0:
		return false
	case g.Preferred == 0 || g.Preferred == r.ID:
		return true
	case info.Role == consensus.Leader && r.mayLead(g.Preferred):
		r.transfers.add(id)
		return true
	}
	_, awaited := r.awaited.Load(g.Preferred)
	return awaited && !r.mayLead(g.Preferred) && !r.drainWaitsFor(g.Preferred)
}

// openedAtOnce is up to which length the groups of a complete restore fill the queue. Opening all of them can take
// minutes, and a group that a call wakes meanwhile must not wait for the others.
const openedAtOnce = 128

// followCatalog queues every group whose record changed and that this node leads.
func (r *Reconciler) followCatalog(ctx context.Context) {
	var seen uint64
	var of catalog.View
	var leaderless elections
	var restoring catalog.Restores
	var closed []ident.GroupID // restored groups that sleep, see openedAtOnce
	var recovery recoveryStage
	for {
		changed, wait := r.Catalog.Changed(), time.Duration(0)
		if now := r.recoveryStage(); now != recovery {
			recovery = now
			r.Router.Table.Clear()
		}
		if c := r.Catalog.View(); c != nil {
			if c != of {
				of, seen = c, 0
			}
			if whole := r.Catalog.Load(); whole != nil {
				r.CatalogChanged(whole)
			}
			limits, _ := planner.FromSettings(c.Settings(), r.Limits)
			if (limits.FixedSnapshotsOut || limits.FixedSnapshotsIn) && slices.ContainsFunc(c.Nodes(), isLeaving) {
				limits.FixedSnapshotsOut, limits.FixedSnapshotsIn = false, false // small groups must not queue up
			}
			r.Snapshots.LimitSnapshots(snapshotlimit.Limit{Count: limits.SnapshotsOut, All: limits.FixedSnapshotsOut}, snapshotlimit.Limit{Count: limits.SnapshotsIn, All: limits.FixedSnapshotsIn})
			r.snapshotsFixed.Store(limits.FixedSnapshotsOut || limits.FixedSnapshotsIn)
			groups, nodes, index, complete := c.Changes(seen)
			if !complete || len(nodes) > 0 && r.unsuited.Swap(false) { // a node may have published another build
				groups = append(groups, r.mayHaveToMove(c)...)
			}
			seen = index
			before := restoring
			restoring = c.Restores().Incomplete()
			if len(before) > 0 && !slices.EqualFunc(before, restoring, catalog.Restore.Same) { // the groups of one can open now
				closed = nil
				r.Lifecycle.NoteRestoreEnded()
				for _, info := range r.Directory.NotableIf(func(info *engine.Info) bool { return info.Sealed != 0 }) {
					if info.Asleep || info.Unloaded {
						closed = append(closed, info.Group)
					} else {
						groups = append(groups, info.Group) // a caller may be waiting
					}
				}
			}
			opening := min(len(closed), r.queue.room(openedAtOnce, r.Exec.Now()))
			groups, closed = append(groups, closed[:opening]...), closed[opening:]
			// A node that came back may be the preferred leader of groups that did not change. One that went may have led very many groups,
			// and they wait for nothing.
			back := slices.DeleteFunc(slices.Clone(nodes), func(id ident.NodeID) bool {
				node, ok := c.Node(id)
				return !ok || node.State != placement.Active
			})
			if len(back) > 0 {
				for g := range c.EachOn(r.ID) {
					if slices.Contains(back, g.Preferred) && (g.Preferred != r.ID || awaitsLeader(g)) {
						groups = append(groups, g.ID)
					}
				}
			}
			if len(nodes) > 0 {
				groups = append(groups, r.Catalog.Group())
			}
			for _, g := range groups {
				r.batches.forget(g)
				if r.mayStep(g) {
					r.queue.add(g, r.Exec.Now())
				} else if record, exists := c.GroupByID(g); exists && awaitsLeader(record) {
					leaderless.add(g)
				}
			}
			leaderless.elect = func(g ident.GroupID, all bool) ask { return r.ask(c, g, all) }
			leaderless.open = func(g ident.GroupID) bool {
				info, here := r.Directory.Info(g)
				return here && info.Leader == 0
			}
			wait = leaderless.step(r.Exec.Now())
			if len(closed) > 0 {
				wait = electPause
			}
		}
		if r.Exec.Await(ctx, wait, changed) != nil {
			return
		}
	}
}

func isLeaving(node catalog.Node) bool {
	return node.State == placement.Draining && node.Departure() == catalog.Leaving
}

// mayHaveToMove returns the groups that may need a step, or have ended and the catalog does not know. Most members of a node may be unloaded,
// and need nothing.
func (r *Reconciler) mayHaveToMove(c catalog.View) (groups []ident.GroupID) {
	for _, info := range r.Directory.NotableIf(func(info *engine.Info) bool {
		if !info.Unloaded {
			return true
		}
		g, exists := c.GroupByID(info.Group)
		return exists && (info.Sealed != 0 || leadsOrWill(info) && g.Preferred != r.ID)
	}) {
		groups = append(groups, info.Group)
	}
	for g := range c.EachOn(r.ID) {
		if awaitsLeader(g) {
			groups = append(groups, g.ID)
		}
	}
	return groups
}

// awaitsLeader reports whether a group needs a leader although nobody calls it: to change its members, or to confirm them.
func awaitsLeader(g *catalog.Group) bool { return g.Settled != g.Epoch || g.Unconfirmed }

// ask makes a group elect a leader if it has to change its members, or to confirm them, and sleeps without a leader. Nobody else would notice
// that. With all, it does so even if that is the task of another node. See elections.
func (r *Reconciler) ask(c catalog.View, id ident.GroupID, all bool) ask {
	g, exists := c.GroupByID(id)
	info, here := r.Directory.Info(id)
	switch {
	case !exists || !awaitsLeader(g) || !here && !g.HostedBy(r.ID):
		return askNeedless
	case !here: // it starts soon, and may become the only voter
		return askLater
	case info.Role == consensus.Leader: // a quorum has returned, so that this member leads on without an election
		r.queue.add(id, r.Exec.Now())
		return askNeedless
	case !info.Asleep || info.Leader != 0 || !all && r.ID != r.firstOf(g) || !r.Directory.MayElect(id):
		return askLater
	case r.ID == r.firstOf(g) && r.movesInBatch(id):
		return askLater
	}
	if r.Lifecycle.Campaign(id); !g.Unconfirmed {
		return askLater // the planner limits how many move
	}
	return askDone
}

// firstOf returns the preferred leader of a group, or else the first of its nodes that gossip hears.
func (r *Reconciler) firstOf(g *catalog.Group) ident.NodeID {
	for _, node := range append([]ident.NodeID{g.Preferred}, g.ConfiguredNodes()...) {
		if _, member := catalog.MemberOn(g.Configured(), node); member && (node == r.ID || r.Peers.Hears(node)) {
			return node
		}
	}
	return 0
}

// Advance takes the next step of a group that this node leads, if there is one. It does not start transfers to the
// preferred leader: the planner does, see transferToPreferred.
func (r *Reconciler) Advance(ctx context.Context, id ident.GroupID) {
	r.advance(ctx, look{group: id}, false)
}

func (r *Reconciler) advance(ctx context.Context, now look, toPreferred bool) {
	ctx, cancel := r.Exec.WithTimeout(ctx, stepTimeout)
	defer cancel()
	id := now.group
	retry := func(after time.Duration) { r.queue.add(id, r.Exec.Now().Add(after)) }
	l, ok := r.led(ctx, id)
	if !ok {
		return
	}
	if l.ended {
		if after := r.reportEnded(ctx, l); after > 0 {
			retry(after)
		}
		return
	}
	if l.record != nil {
		if err := r.Control.Reopen(ctx, l.record, l.sealed); err != nil {
			retry(stepRetry)
			return
		}
	}
	next := r.nextStep(l.status, l.target)
	if next.voters != nil && !r.callRoll(ctx, l, next, now) { // an empty entry does no harm, even if the target is old
		return
	}
	if next.kind == stepChange || next.kind == stepTransfer && (toPreferred || !next.optional) {
		// This node's copy of the catalog may be old, for instance after a restart. Then the step could remove members
		// that were added since, or return the leadership to a node that an operator moved it from. So the copy must be
		// up to date first. Nothing is urgent while the catalog has no leader.
		if err := r.Router.CatchUp(ctx); err != nil {
			r.Log.Debug("a step waits for the catalog", "group", l.name, "step", next.String(), "error", err)
			retry(stepRetry)
			return
		}
		if next.kind != stepChange || !r.isCurrent(l) { // a change depends on nothing but the target, the configuration and a roll call
			if l, ok = r.led(ctx, id); !ok {
				return
			}
			next = r.nextStep(l.status, l.target)
		}
	}
	switch {
	case next.kind == stepNone && l.record != nil && l.record.Unconfirmed:
		if err := r.confirm(ctx, l); err != nil && !errors.Is(err, group.ErrNoGroup) {
			r.Log.Debug("the recovered catalog does not know the members of a group yet", "group", l.name, "error", err)
			retry(stepRetry)
		}
		return
	case next.kind == stepNone:
		r.reportSettled(ctx, l)
		if l.target.provisional {
			retry(stepRetry)
		} else if p := l.target.preferred; p != 0 && p != r.ID && r.mayLead(p) && r.Health.ReachesAll(p, &l.status.Config) {
			retry(preferredRetry)
		} else if p != 0 && p != r.ID {
			r.awaitPreferred(p)
		}
		return
	case next.optional && !toPreferred:
		if l.record.Cause.Kind != placement.Lead {
			r.reportSettled(ctx, l) // its members have moved: the nodes that it left need not wait for the transfer
		}
		r.transfers.add(id)
		return
	}
	if next.voters != nil && !r.callRoll(ctx, l, next, now) {
		return
	}
	err := r.take(ctx, l, next)
	if err != nil {
		r.Log.Debug("a step failed", "group", l.name, "step", next.String(), "error", err)
	}
	switch {
	case err != nil && next.optional:
		retry(preferredRetry)
	case errors.Is(err, consensus.ErrNotReady): // a new leader cannot change members before it has committed an entry
		r.lookWhen(id, func(s *consensus.Status) bool { return s.Commit > l.status.Commit })
	case err == nil && (next.kind == stepChange || !l.target.replicated(l.status)):
		r.lookWhen(id, l.target.replicated)
	default:
		r.queue.again(now, r.Exec.Now())
	}
}

// lookWhen schedules the next look at a group for the moment when its leader sees something, and after longestAwait at the latest.
func (r *Reconciler) lookWhen(id ident.GroupID, reached func(*consensus.Status) bool) {
	r.queue.await(id, r.Exec.Now().Add(longestAwait))
	r.Lifecycle.WhenLeaderSees(id, longestAwait, reached, func() { r.queue.add(id, r.Exec.Now()) })
}

// ledGroup is a group that this node leads.
type ledGroup struct {
	id     ident.GroupID
	of     ident.GroupID // the catalog that had the record before the status was read
	name   string
	sealed uint64
	ended  bool // it has ended itself
	status *consensus.Status
	record *catalog.Group // nil for the catalog itself, and for ended groups that it knows
	target target
}

// led returns the state of a group that this node leads, with its target from this node's copy of the catalog. It
// returns false if this node does not lead the group, or the group was removed or has ended and has no effects.
func (r *Reconciler) led(ctx context.Context, id ident.GroupID) (*ledGroup, bool) {
	c := r.Catalog.CurrentView()
	info, _ := r.Directory.Info(id)
	if c == nil || r.awaitQuorum(&info) || info.Role != consensus.Leader {
		return nil, false
	}
	status, err := r.Directory.Status(ctx, id)
	if errors.Is(err, context.DeadlineExceeded) { // the node is busy, and nothing else may cause another look
		r.queue.add(id, r.Exec.Now().Add(stepRetry))
		return nil, false
	}
	if err != nil {
		r.Lifecycle.Campaign(id) // loads an unloaded leader: then it fails and others lead, or it can answer
		r.queue.add(id, r.Exec.Now().Add(stepRetry))
		return nil, false
	}
	s := &status.Core
	if r.awaitQuorum(&status.Info) || s.Role != consensus.Leader {
		return nil, false
	}
	l := &ledGroup{id: id, of: c.ID(), name: status.Info.Name, sealed: status.Info.Sealed, ended: status.Info.Ended(), status: s}
	if id.IsCatalog() {
		l.target = r.catalogTarget(c, s)
		return l, true
	}
	var exists bool
	if l.record, exists = c.GroupByID(id); exists {
		if l.target = targetOf(l.record); l.record.Unconfirmed {
			l.target = target{voters: s.Config.Voters} // the catalog may not know its members
		}
		l.target = r.suited(l.target, l.record, s)
		return l, true
	}
	e, ended := c.Ended(id)
	return l, ended && e.Effects
}

// awaitQuorum schedules another look at an unloaded leader that lacks its quorum, and reports whether it did.
// Nothing else would bring the group back into the queue.
func (r *Reconciler) awaitQuorum(info *engine.Info) bool {
	if info.LacksQuorum {
		r.queue.add(info.Group, r.Exec.Now().Add(quorumRetry))
	}
	return info.LacksQuorum
}

// suited drops the preferred leader of a target while its build serves less than that of this node. See followCatalog for when that ends.
// A node that drains does not wait for a preferred leader that is slow, if another voter can lead.
func (r *Reconciler) suited(t target, g *catalog.Group, s *consensus.Status) target {
	if c := r.Catalog.View(); c != nil {
		self, _ := c.Node(r.ID)
		unsuited := func(m catalog.Member) bool { return !r.Versions.Suits(m.Node, g.Type, &s.Config) }
		t.hurried = isLeaving(self) && !slices.ContainsFunc(g.Target, unsuited)
	}
	if r.drainWaitsFor(t.preferred) {
		if other, ok := successor(s, 0, r.ID, r.mayLead); ok {
			t.preferred = other
		}
	}
	if t.preferred != 0 && t.preferred != r.ID && !r.Versions.Suits(t.preferred, g.Type, &s.Config) {
		t.preferred = 0
		r.unsuited.Store(true)
	}
	return t
}

// isCurrent reports whether this node's copy of the catalog still has the record of a group.
func (r *Reconciler) isCurrent(l *ledGroup) bool {
	c := r.Catalog.CurrentView()
	if c == nil || c.ID() != l.of {
		return false
	}
	g, exists := c.GroupByID(l.id)
	return exists && l.record != nil && (*g == *l.record || reflect.DeepEqual(g, l.record)) // each read may decode it
}

func (r *Reconciler) nextStep(s *consensus.Status, t target) step {
	mayLead := r.mayLead
	if r.Health.ReachesAll(r.ID, &s.Config) && ids(t.voters)[s.ID] { // a leader that stays does not hand over to one at a broken link
		mayLead = func(id ident.NodeID) bool { return r.mayLead(id) && r.Health.ReachesAll(id, &s.Config) }
	}
	next := nextStep(s, t, r.ID, mayLead, r.Peers.Hears, r.nodeName)
	if next.kind == stepTransfer && !next.optional && !r.Health.ReachesAll(next.to, &s.Config) {
		// That node could hand the leadership back to this one, which must leave.
		isBetter := func(id ident.NodeID) bool {
			stays := slices.ContainsFunc(t.voters, func(m consensus.Member) bool { return ident.NodeID(m.Node) == id })
			return stays && r.mayLead(id) && r.Health.ReachesAll(id, &s.Config)
		}
		if to, ok := successor(s, 0, r.ID, isBetter); ok {
			next.to, next.reason = to, "node "+r.nodeName(to)+": this node leaves the group"
		}
	}
	return next
}

// take carries out a step.
func (r *Reconciler) take(ctx context.Context, l *ledGroup, next step) (err error) {
	switch next.kind {
	case stepChange:
		err = r.change(ctx, l, next.change)
	case stepTransfer:
		err = r.Exec.Outcome(ctx, func(done func(error)) { r.Lifecycle.Transfer(l.id, next.to, done) })
	default:
		return nil
	}
	if err == nil {
		r.Log.Debug("took a step", "group", l.name, "step", next.String())
		r.Events.Add(view.Event{Kind: "move_step", Node: r.Name, Group: l.name, Detail: next.String()})
	}
	return err
}

var errTargetChanged = errors.New("the record of the group has changed meanwhile")

// change proposes a change of members.
func (r *Reconciler) change(ctx context.Context, l *ledGroup, c consensus.Change) error {
	adds := len(c.AddLearners) > 0
	if adds {
		preparing, cancel := r.Exec.WithTimeout(ctx, prepareTimeout)
		r.Snapshots.PrepareForLearners(preparing, l.id)
		if cancel(); l.record != nil && !r.isCurrent(l) {
			return errTargetChanged
		}
	}
	at := r.Exec.Now()
	err := r.Exec.Outcome(ctx, func(done func(error)) { r.Lifecycle.Change(l.id, c, l.status.ConfigIndex, done) })
	if err == nil && adds && l.record != nil { // all groups depend on the catalog, and it seldom changes
		r.rollCalls.add(l.id, rollCall{basis: l.basis(), at: at, addsLearners: true})
	}
	return err
}

// reportSettled tells the catalog that a group has reached its target. Nodes then delete the members that left, and the
// planner knows that the move is done.
func (r *Reconciler) reportSettled(ctx context.Context, l *ledGroup) {
	g, s := l.record, l.status
	if g == nil || g.Settled == g.Epoch && g.ConfiguredIndex >= s.ConfigIndex {
		return
	}
	report := catalog.Report{Group: g.ID, Index: s.ConfigIndex, Epoch: g.Epoch, Members: membersOf(s.Config.Voters)}
	if _, err := r.Router.Propose(ctx, &report); err != nil && !errors.Is(err, group.ErrNoGroup) {
		r.queue.add(g.ID, r.Exec.Now().Add(stepRetry))
		return
	}
	r.noteSettled(g)
}

func (r *Reconciler) noteSettled(g *catalog.Group) {
	r.Events.Add(view.Event{Kind: "move_done", Node: r.Name, Group: g.Name, Detail: fmt.Sprintf("members are as targeted (epoch %d)", g.Epoch)})
}

// reportEnded tells the catalog that a group has ended itself, so that its name is free, and later that no effects are pending,
// so that its members can be deleted. It returns after which time it must be called again, 0 for never.
func (r *Reconciler) reportEnded(ctx context.Context, l *ledGroup) time.Duration {
	effects := r.Calls.HasEffects(l.id)
	if effects && l.record == nil {
		return effectsRetry
	}
	_, err := r.Router.Propose(ctx, &catalog.EndGroup{Group: l.id, Effects: effects})
	switch {
	case errors.Is(err, group.ErrNoGroup), errors.Is(err, catalog.ErrPhaseMoved):
		return 0 // it was removed, or is being removed. If that is canceled, its record changes, and this is called again
	case err != nil:
		return stepRetry
	}
	if l.record != nil {
		r.Events.Add(view.Event{Kind: "group_ended", Node: r.Name, Group: l.name, Detail: "group id " + l.id.String()})
	}
	if effects {
		return effectsRetry
	}
	return 0
}

// mayLead reports whether a node can be given leadership.
func (r *Reconciler) mayLead(id ident.NodeID) bool {
	if !r.stays(id) || r.Health.DiskFull(id) || r.Health.Slow(id) {
		return false
	}
	c := r.Catalog.View()
	if c == nil {
		return false
	}
	node, ok := c.Node(id)
	return ok && (node.State == placement.Active || node.State == placement.Suspect)
}

// nodeName returns the name that operators see for a node.
func (r *Reconciler) nodeName(id ident.NodeID) string {
	if c := r.Catalog.View(); c != nil {
		return c.Names().Of(id)
	}
	return id.String()
}

// DescribeStep returns the next step of a group that this node leads, and whether it has to wait.
func (r *Reconciler) DescribeStep(id ident.GroupID, s *consensus.Status) (text string, waits bool) {
	c := r.Catalog.View()
	if c == nil {
		return "", false
	}
	g, ok := c.GroupByID(id)
	if !ok {
		return "", false
	}
	next := r.nextStep(s, r.suited(targetOf(g), g, s))
	if next.optional {
		return "wait until the planner starts this: " + next.String(), true
	}
	return next.String(), next.kind == stepWait
}
