package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/feed"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// Each node changes its own role, so that nobody takes the table from work that needs it. It has a view in between:
//
//	to subscribe: load a view, save it, SetRole, wait until the catalog's group has removed the member, delete that
//	to hold:      SetRole, start the new member, wait until its copy has overtaken the view
//
// Every step follows from the view and the hosted members, so a node continues after a crash at any point.

const (
	rolePause = 50 * time.Millisecond
	// roleCheck is how often a holder looks at its role at most, since its copy may change all the time.
	roleCheck = 250 * time.Millisecond
	// A surplus holder stays for this time, and longer for each group, since a large table takes longer to copy.
	surplusTime, surplusTimePerGroup = 500 * time.Millisecond, 20 * time.Microsecond
	// substituteEvery is how long a missing holder waits for each candidate.
	substituteEvery = 10 * time.Second
	// copyTimeout is how long HoldTable waits for the table once the member has started.
	copyTimeout = 10 * time.Minute
)

type role struct {
	changed scheduler.Signal

	mu      sync.Mutex
	users   int  // see HoldTable
	leaving bool // a SetRole that makes this node a subscriber may be in flight

	surplusSince, shortSince int64 // monotonic; they belong to KeepRole
}

func (r *role) state() (used, leaving bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.users > 0, r.leaving
}

func (r *role) use(by int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.users += by
	r.changed.Raise()
}

// setLeaving returns false if the node stays, for example because somebody uses the table.
func (r *role) setLeaving(leaving bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.leaving = leaving && (r.leaving || r.users == 0)
	return r.leaving
}

// HoldTable implements router.Role.
func (b *Bootstrap) HoldTable(ctx context.Context) (release func(), err error) {
	b.role.use(1)
	release = func() { b.role.use(-1) }
	for began := b.Exec.Monotonic(); err == nil; {
		if _, leaving := b.role.state(); !leaving && !b.Catalog.Subscribes() {
			return release, nil
		}
		limit := b.Router.Timeout
		if info, _ := b.Directory.Info(b.Catalog.Group()); info.Leader != 0 && b.hearsCatalog() && !b.Wal.Full() {
			limit = copyTimeout
		}
		err = b.Exec.Await(ctx, rolePause)
		if time.Duration(b.Exec.Monotonic()-began) > limit {
			err = rpc.ErrNobodyToAsk
		}
	}
	release()
	return nil, fmt.Errorf("node %s needs a copy of the catalog for this, and has not got one: "+
		"try again, or ask one of the voters that fleetctl status lists: %w", b.Name, err)
}

// KeepRole runs until ctx ends. It makes this node a holder or a subscriber, as the fleet needs it.
func (b *Bootstrap) KeepRole(ctx context.Context) {
	for {
		changed, used, voters := b.Catalog.Changed(), b.role.changed.Wait(), b.Feed.StandingChanged.Wait()
		settled, err := b.stepRole(ctx)
		if err != nil {
			b.Log.Debug("this node has not changed its role in the catalog yet", "error", err)
		}
		pause := rolePause
		if settled || err != nil {
			pause = roleCheck
		}
		if b.Exec.Await(ctx, pause, used) != nil || settled && b.Exec.Await(ctx, 0, changed, used, voters) != nil {
			return
		}
	}
}

// stepRole takes one step, and reports whether there was nothing to do.
func (b *Bootstrap) stepRole(ctx context.Context) (settled bool, err error) {
	v := b.Catalog.View()
	if v == nil || v.ID() != b.Catalog.Group() {
		b.role.setLeaving(false)
		return true, nil
	}
	me, _ := v.Node(b.ID)
	info, hosted := b.Directory.Info(v.ID())
	if !me.HoldsTable() || !v.Partial() {
		b.role.setLeaving(false)
	}
	used, leaving := b.role.state()
	if v.Partial() && !me.Subscribes && hosted && !leaving && info.Failed == nil && b.Catalog.TakeCopy() {
		return false, nil // also before Activate, which may need this copy
	}
	chosen, surplus := b.wantedRole(v, &me)
	if used || !surplus || v.Partial() {
		b.role.surplusSince = 0
	}
	var step func(context.Context, ident.GroupID, *catalog.Node) error
	switch {
	case !v.Partial() && me.Subscribes:
		step = b.followRole
	case me.Subscribes && hosted:
		step = b.deleteCopy
	case me.Member == 0:
		return true, nil
	case me.Subscribes && (chosen || used):
		step = b.becomeHolder
	case me.Subscribes:
		return b.role.shortSince == 0, nil
	case leaving:
		step = b.becomeSubscriber
	case v.Partial() && !hosted:
		step = b.startHolding
	case v.Partial():
		return false, nil
	case used || !surplus:
		return true, nil
	case !b.wasSurplusForLong():
		return false, nil
	default:
		step = b.becomeSubscriber
	}
	if !b.Entered() || !b.Entering.TryLock() {
		return false, rpc.ErrNotActive
	}
	defer b.Entering.Unlock()
	if now := b.listed(); now.Member != me.Member || now.Subscribes != me.Subscribes {
		return false, nil
	}
	ctx, cancel := b.Exec.WithTimeout(ctx, returnTimeout)
	defer cancel()
	return false, step(ctx, v.ID(), &me)
}

// wantedRole reports whether the fleet needs this node as a holder, and whether it has enough holders without it.
func (b *Bootstrap) wantedRole(v catalog.View, me *catalog.Node) (chosen, surplus bool) {
	nodes := v.Nodes()
	if len(nodes) <= b.Holders && !me.Subscribes || !b.Versions.FleetHas(feature.Subscribers) {
		return true, false
	}
	s := b.Feed.Standing()
	holders := feed.ChooseHolders(nodes, s, b.Holders+b.substitutes(nodes))
	if slices.Contains(holders, b.ID) {
		return true, false
	}
	awaited := slices.ContainsFunc(nodes, func(n catalog.Node) bool {
		return slices.Contains(holders, n.ID) && (n.Subscribes || n.State != placement.Active)
	})
	handsOver := slices.Contains(s.Voters, b.ID) && me.State != placement.Active // the leader moves its vote first
	return false, len(holders) == b.Holders && !awaited && !handsOver && s.Leader != 0 && s.Leader != b.ID
}

// substitutes returns how many more subscribers should become holders, because the chosen ones do not. Their disks may
// be full.
func (b *Bootstrap) substitutes(nodes []catalog.Node) int {
	holders, now := 0, b.Exec.Monotonic()
	for i := range nodes {
		if nodes[i].HoldsTable() && nodes[i].InService() {
			holders++
		}
	}
	if holders >= b.Holders {
		b.role.shortSince = 0
		return 0
	}
	b.role.shortSince = cmp.Or(b.role.shortSince, now)
	return int(time.Duration(now-b.role.shortSince) / substituteEvery)
}

func (b *Bootstrap) wasSurplusForLong() bool {
	c, now := b.Catalog.Load(), b.Exec.Monotonic()
	b.role.surplusSince = cmp.Or(b.role.surplusSince, now)
	waited := time.Duration(now - b.role.surplusSince)
	return c != nil && waited >= surplusTime+time.Duration(c.NumCounted(""))*surplusTimePerGroup
}

// followRole is for a copy that lists this node as a subscriber, after a SetRole that was committed late.
func (b *Bootstrap) followRole(ctx context.Context, _ ident.GroupID, _ *catalog.Node) error {
	return b.Feed.Subscribe(ctx)
}

func (b *Bootstrap) becomeSubscriber(ctx context.Context, of ident.GroupID, me *catalog.Node) error {
	if !b.role.setLeaving(true) {
		return nil
	}
	if !b.Catalog.Subscribes() {
		err := b.Feed.Subscribe(ctx)
		if err == nil {
			err = b.Feed.Save(ctx)
		}
		if err != nil {
			b.role.setLeaving(false)
			return err
		}
	}
	err := b.setRole(ctx, of, me, catalog.SetRole{Subscribes: true, IfOthers: b.Holders})
	if errors.Is(err, catalog.ErrStateMoved) {
		b.role.setLeaving(false)
	}
	return err
}

func (b *Bootstrap) becomeHolder(ctx context.Context, of ident.GroupID, me *catalog.Node) error {
	if b.Wal.Full() {
		return errors.New("its disk is full")
	}
	return b.setRole(ctx, of, me, catalog.SetRole{})
}

func (b *Bootstrap) setRole(ctx context.Context, of ident.GroupID, me *catalog.Node, set catalog.SetRole) error {
	ctx, cancel := b.Exec.WithTimeout(ctx, rpc.AskTimeout)
	defer cancel()
	set.ID, set.IfMember, set.IfStart = b.ID, me.Member, me.Start
	if _, err := b.Router.ProposeTo(ctx, of, &set); err != nil {
		return err
	}
	return b.Router.CatchUp(ctx)
}

func (b *Bootstrap) startHolding(ctx context.Context, of ident.GroupID, me *catalog.Node) error {
	if err := b.Router.CatchUp(ctx); err != nil { // an older view may list a member that was deleted here
		return err
	}
	if now := b.listed(); !now.HoldsTable() || now.Member != me.Member {
		return nil
	}
	b.Log.Info("this node gets a copy of the catalog")
	return b.hostCatalog(ctx, of, me.Member)
}

func (b *Bootstrap) deleteCopy(ctx context.Context, of ident.GroupID, _ *catalog.Node) error {
	if !b.Feed.Released(ctx) {
		return errors.New("its member of the catalog may still vote")
	}
	if err := b.Lifecycle.Destroy(of); err != nil {
		return err
	}
	b.Catalog.Drop(of)
	b.Log.Info("enough other nodes have a copy of the catalog, so this node follows only its own groups")
	return nil
}

// subscribe gives a node that is entering the fleet its view.
func (b *Bootstrap) subscribe(ctx context.Context, of ident.GroupID) error {
	restored := b.Feed.Unchecked() || b.Restored != "" && !b.Entered()
	if b.Catalog.Subscribes() && !restored {
		return nil
	}
	_, err := b.Router.Retry(ctx, func(ctx context.Context) ([]byte, error) {
		if b.Catalog.Group() != of {
			return nil, errReplaced
		}
		if restored {
			b.Catalog.HideCopy() // it may be ahead of the fleet
			if err := b.checkRestored(ctx); err != nil {
				return nil, err
			}
			b.Feed.Checked()
		}
		return nil, b.Feed.Subscribe(ctx)
	})
	return err
}
