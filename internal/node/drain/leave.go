package drain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

const (
	// leaveRetry is the shortest pause between two steps of a leave.
	leaveRetry        = 100 * time.Millisecond
	longestLeavePause = 3 * time.Second
	// leaveStepTimeout limits one step, so that the log and the final error have a recent reason.
	leaveStepTimeout = 5 * time.Second
	// retryWindow is how long the node stays for a group that has ended, and so cannot move. It is the default timeout of
	// a call.
	retryWindow = 10 * time.Second
	// leaveWarnEvery is how often the log says why the node has not left. The process may be killed before it can report
	// an error.
	leaveWarnEvery = 10 * time.Second
)

// ForGood drains the node and removes it from the fleet. It returns nil only if the fleet no longer needs the node's
// disk. It keeps trying until ctx ends or the node stops, and then returns what was still missing. progress may be nil.
// The caller must close the node afterward, which also ends an Activate that is still looking for the fleet.
func (d *Drainer) ForGood(ctx context.Context, progress func(view.DrainProgress)) error {
	if d.left.Load() {
		return nil
	}
	d.Bootstrap.Leaving()
	l := leave{Drainer: d, progress: progress}
	var missing error
	for warned := d.Exec.Now(); d.Exec.Err() == nil; {
		err := l.step(ctx)
		if err == nil {
			d.left.Store(true)
			d.Log.Info("drained: the node has left the fleet, which no longer needs its data directory")
			return nil
		}
		if missing == nil || ctx.Err() == nil {
			missing = err
		}
		if now := d.Exec.Now(); now.Sub(warned) >= leaveWarnEvery {
			warned = now
			d.Log.Warn("the node has not left yet; keep its data directory if it is stopped now", "reason", missing)
		}
		if !l.pause(ctx) && ctx.Err() != nil {
			return fmt.Errorf("%w: %v", context.Cause(ctx), missing)
		}
	}
	return d.Exec.Err()
}

// A leave is one call of ForGood.
type leave struct {
	*Drainer
	progress func(view.DrainProgress)
	reported *view.DrainProgress
	emptyAt  time.Time // when only ended groups were left
}

// pause waits before the next step, and returns false if it was interrupted. Finding the progress takes more work the
// more replicas are left, so it waits a millisecond for each of them.
func (l *leave) pause(ctx context.Context) bool {
	for waited := leaveRetry; l.Exec.Sleep(ctx, leaveRetry); waited += leaveRetry {
		c := l.Catalog.CurrentView()
		if c == nil || l.reported == nil {
			return true
		}
		if waited >= min(time.Duration(c.NumHosted(l.ID))*time.Millisecond, longestLeavePause) {
			return true
		}
	}
	return false
}

// step does what is possible now, and returns why the node has not left yet. It starts from the catalog every time,
// because the fleet may have made the node active again, for example after it was cut off.
func (l *leave) step(ctx context.Context) error {
	ctx, cancel := l.Exec.WithTimeout(ctx, leaveStepTimeout)
	defer cancel()
	c := l.Catalog.CurrentView()
	if c == nil {
		if len(l.Directory.Hosted()) == 0 && !l.Catalog.Subscribes() {
			return l.withdraw(ctx)
		}
		return errNoCopy
	}
	me, listed := c.Node(l.ID)
	if listed && me.State != placement.Dead {
		if err := l.drain(ctx, &me); err != nil {
			return err
		}
	}
	// A node deletes a replica only when its group is known to do without it. So this also covers the replicas that the
	// catalog does not count: those of a move that was called off, and those that a recovered catalog has not heard of.
	if held := l.replicas(c); held > 0 {
		return fmt.Errorf("replicas that their groups have not released: %d", held)
	}
	if l.answersRetries(c) {
		return errors.New("groups have just ended here, and their callers may still retry")
	}
	if err := l.checkVote(ctx, c); err != nil {
		return err
	}
	if err := l.Bootstrap.Left(ctx); err != nil { // otherwise the node would enter the fleet again
		return err
	}
	// This is refused if the copy of the catalog is out of date, or a group has just been placed here. Afterward, none can
	// be.
	_, err := l.Router.ProposeTo(ctx, c.ID(), &catalog.ForgetNode{ID: l.ID, IfSince: max(me.Since, 1)})
	if err != nil && !errors.Is(err, catalog.ErrNoNode) {
		return fmt.Errorf("the catalog has not removed the node: %w", err)
	}
	return nil
}

var errNoCopy = errors.New("the node has no copy of the catalog yet")

// withdraw takes back the registration of a node that was stopped before it became active. Its disk has nothing that
// the fleet needs, so the node leaves even if the catalog does not answer.
func (l *leave) withdraw(ctx context.Context) error {
	if !l.Bootstrap.MayBeListed() {
		return nil
	}
	err := l.Bootstrap.Left(ctx) // waits for an Activate that is still running
	if len(l.Directory.Hosted()) > 0 {
		return errNoCopy
	}
	if err == nil {
		_, err = l.Router.ProposeTo(ctx, l.Catalog.Group(), &catalog.ForgetNode{ID: l.ID})
	}
	if err != nil && !errors.Is(err, catalog.ErrNoNode) {
		l.Log.Warn("the node may stay listed until the fleet notices that it is gone", "error", err)
	}
	return nil
}

// drain announces the leave, and returns nil once the catalog lists the node as empty.
func (l *leave) drain(ctx context.Context, me *catalog.Node) error {
	if me.Departure() != catalog.Leaving {
		if err := l.announce(ctx, catalog.Leaving); err != nil {
			return fmt.Errorf("the catalog has not recorded the leave: %w", err)
		}
	}
	p, err := api.Ask(ctx, l.Questions, api.DrainProgress, api.About{Node: l.ID.String()})
	if err != nil {
		return err
	}
	if l.progress != nil && (l.reported == nil || !sameProgress(p, *l.reported)) {
		l.progress(p)
	}
	l.reported = &p
	switch reasons := slices.Concat(p.Blocked, p.Later); {
	case p.Done:
		return nil
	case p.Members == 0 && p.Votes:
		return errVotes
	case len(reasons) == 0 && p.Members == 0:
		return errors.New("its replicas have moved, but the catalog has not confirmed the end of the drain")
	case len(reasons) == 0:
		return fmt.Errorf("replicas left to move: %d", p.Members)
	default:
		return fmt.Errorf("replicas left to move: %d (%s)", p.Members, strings.Join(reasons[:min(len(reasons), 3)], "; "))
	}
}

// replicas counts the replicas on this node. Those of ended groups only answer retries, and count only while they have
// effects.
func (l *leave) replicas(c catalog.View) (count int) {
	for _, h := range l.Directory.Hosted() {
		if e, ended := c.Ended(h.Group); !h.Group.IsCatalog() && (!ended || e.Effects) {
			count++
		}
	}
	return count
}

// answersRetries reports whether a group has ended here within retryWindow, and has no majority without the nodes that
// drain.
func (l *leave) answersRetries(c catalog.View) bool {
	if l.emptyAt.IsZero() {
		l.emptyAt = l.Exec.Now()
	}
	if l.Exec.Now().Sub(l.emptyAt) >= retryWindow { // the catalog's time may be ahead of the clocks
		return false
	}
	recent := l.Router.Clock.Now().Add(-retryWindow).UnixNano()
	return slices.ContainsFunc(l.Directory.Hosted(), func(h engine.Hosted) bool {
		e, ended := c.Ended(h.Group)
		if !ended || e.Since < recent {
			return false
		}
		staying := 0
		for _, id := range e.Nodes {
			if node, listed := c.Node(id); listed && node.State == placement.Active {
				staying++
			}
		}
		return 2*staying <= len(e.Nodes)
	})
}

var errVotes = errors.New("no other node has taken over its vote in the catalog")

// checkVote returns nil if this node does not vote in the catalog. Its removal from the list is committed after that
// configuration.
func (l *leave) checkVote(ctx context.Context, c catalog.View) error {
	if me, _ := c.Node(l.ID); c.Partial() && !me.HoldsTable() && l.Bootstrap.Feed.Released(ctx) {
		return nil
	}
	status, err := l.Directory.Status(ctx, c.ID())
	if err != nil {
		return err
	}
	s := &status.Core
	isHere := func(m consensus.Member) bool { return m.Node == uint64(l.ID) }
	if slices.ContainsFunc(s.Config.Outgoing, isHere) || slices.ContainsFunc(s.Config.Voters, isHere) {
		return errVotes
	}
	return nil
}
