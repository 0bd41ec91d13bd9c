// Package feed keeps the view of a node that has no copy of the catalog's table up to date, and serves such nodes on
// the holders. See internal/state/catalog/DESIGN.md.
package feed

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

const (
	// pollTime is how long the leader keeps a poll for which nothing has changed.
	pollTime = 5 * time.Second
	// retryPause is the time between two polls while the leader does not answer them.
	retryPause = 100 * time.Millisecond
)

// Feed is one node's end of the feeds. Set all exported fields before Run, and those in the first block before Open.
type Feed struct {
	ID      ident.NodeID
	Exec    *scheduler.Scope
	Log     *slog.Logger
	Store   store.Store
	Catalog *catalog.Local

	Directory *engine.Directory
	Versions  *engine.Versions
	Router    *router.Router

	// StandingChanged must be raised when this node's member of the catalog changes.
	StandingChanged scheduler.Signal

	loading scheduler.Lock
	disk    disk
}

// Run follows the feed whenever this node subscribes, until ctx ends.
func (f *Feed) Run(ctx context.Context) {
	var named ident.NodeID // as the leader, by the last answer
	for turn, failures := 0, 0; ctx.Err() == nil; {
		changed := f.Catalog.Changed()
		if err := f.Save(ctx); err != nil {
			f.Log.Debug("the head of the catalog is not saved yet", "error", err)
		}
		if !f.Catalog.Subscribes() {
			_ = f.Exec.Await(ctx, 0, changed)
			f.Exec.Sleep(ctx, retryPause) // a holder's copy may change all the time
			continue
		}
		holder := named
		if holder == 0 || holder == f.ID {
			holder = f.candidate(turn)
			turn++
		}
		last, err := f.poll(ctx, holder, false)
		followed := named != 0
		named = last.Standing.Leader
		if err == nil && named == holder {
			turn, failures = 0, 0
			if f.Catalog.AwaitsCopy() { // it could never overtake a busy feed
				f.Exec.Sleep(ctx, retryPause)
			}
			continue
		}
		if followed { // two nodes may name each other
			named = 0
		}
		failures++
		if err == nil {
			failures = 0
		} else if s := f.Catalog.Standing(); failures > len(s.Voters) {
			s.Leader = 0
			f.Catalog.SetStanding(s)
		}
		f.Exec.Sleep(ctx, retryPause)
	}
}

// candidate returns a node to ask, or 0. Once all holders had their turns, every second one is any node, because all
// holders may have been replaced.
func (f *Feed) candidate(turn int) ident.NodeID {
	holders, all := f.Router.Holders(), f.Router.Peers.Active()
	switch {
	case turn < len(holders):
		return holders[turn]
	case len(holders) > 0 && (turn%2 == 0 || len(all) == 0):
		return holders[turn/2%len(holders)]
	case len(all) > 0:
		return all[f.Router.Rand(len(all))]
	}
	return 0
}

// CatchUp implements router.Feed.
func (f *Feed) CatchUp(ctx context.Context, holder ident.NodeID) error {
	if holders := f.Router.Holders(); holder == f.ID && len(holders) > 0 {
		holder = holders[0]
	}
	last, err := f.poll(ctx, holder, true)
	if err == nil && last.Standing.Leader != holder {
		f.Router.ForgetRoute(catalog.GroupName, f.Catalog.Group())
	}
	if errors.Is(err, catalog.ErrOvertaken) || errors.Is(err, catalog.ErrTooOld) {
		return fmt.Errorf("%w: %w", err, rpc.ErrNobodyToAsk)
	}
	return err
}

// poll advances the view, and returns the last answer. Only Run loads the view again, since that can take long.
func (f *Feed) poll(ctx context.Context, holder ident.NodeID, now bool) (last Answer, err error) {
	err = f.Catalog.Advance(f.fetcher(ctx, holder, Request{Now: now, Waits: !now}, &last))
	if errors.Is(err, catalog.ErrTooOld) && !now {
		err = f.load(ctx, holder, false, &last)
	}
	return last, err
}

// Subscribe replaces this node's copy, if it has one, by a view with all that was committed before the call.
func (f *Feed) Subscribe(ctx context.Context) error {
	err := rpc.ErrNobodyToAsk
	for _, holder := range slices.Insert(f.Router.Holders(), 0, f.Router.CatalogLeader()) {
		err = f.load(ctx, holder, true, new(Answer))
		if err == nil || ctx.Err() != nil {
			return err
		}
	}
	return fmt.Errorf("subscribe to the catalog: %v: %w", err, rpc.ErrNobodyToAsk)
}

func (f *Feed) load(ctx context.Context, holder ident.NodeID, first bool, last *Answer) error {
	if err := f.loading.Lock(ctx, f.Exec); err != nil {
		return err
	}
	defer f.loading.Unlock()
	if !first && !f.Catalog.Subscribes() {
		return catalog.ErrOvertaken
	}
	return f.Catalog.Subscribe(f.ID, f.replicas, f.fetcher(ctx, holder, Request{Now: first}, last))
}

func (f *Feed) replicas() (all []catalog.Replica) {
	for _, h := range f.Directory.Hosted() {
		if !h.Group.IsCatalog() {
			all = append(all, catalog.Replica{Group: h.Group, Member: h.Member})
		}
	}
	return all
}

// fetcher returns a function that sends a request with a cursor, and stores the answer in last.
func (f *Feed) fetcher(
	ctx context.Context, holder ident.NodeID, r Request, last *Answer,
) func(catalog.Cursor) ([]byte, error) {
	return func(from catalog.Cursor) (_ []byte, err error) {
		r.From, r.Standing = from, f.Catalog.Standing()
		*last, err = f.ask(ctx, holder, r)
		switch {
		case err != nil:
			return nil, err
		case last.Unable:
			return nil, fmt.Errorf("node %s has no recent copy of the catalog: %w", holder, group.ErrNoMember)
		case last.TooOld:
			return nil, catalog.ErrTooOld
		}
		if s := last.Standing; s.Leader == holder || s.Term >= f.Catalog.Standing().Term || from.Loads {
			f.Catalog.SetStanding(s)
		}
		return last.Update, nil
	}
}

func (f *Feed) ask(ctx context.Context, holder ident.NodeID, r Request) (Answer, error) {
	if holder == 0 || holder == f.ID {
		return Answer{}, rpc.ErrNobodyToAsk
	}
	timeout := rpc.AskTimeout
	if r.Waits && r.Standing.Leader == holder {
		timeout += pollTime
	}
	return rpc.Decoded[Answer](f.Router.AskHolder(ctx, holder, rpc.EncodeRequest(rpc.OpFeed, r), timeout))
}

// Released reports whether the catalog's group has committed the removal of this subscriber's former member.
func (f *Feed) Released(ctx context.Context) bool {
	r := Request{From: catalog.Cursor{Node: f.ID, Catalog: f.Catalog.Group()}, Leaves: true, Now: true}
	a, err := f.ask(ctx, f.Catalog.Standing().Leader, r)
	return err == nil && a.Released
}
