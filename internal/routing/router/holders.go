package router

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// This file has the ways in which a node without a copy of the catalog reaches the table of groups.

// Feed keeps a subscriber's view up to date.
type Feed interface {
	// CatchUp gets all changes that were committed before the call, through one holder.
	CatchUp(ctx context.Context, holder ident.NodeID) error
}

// Role decides whether this node has a copy of the table.
type Role interface {
	// HoldTable makes an activated node a holder until release is called. It is for rare work on all groups.
	HoldTable(context.Context) (release func(), err error)
}

// ErrNoTable is the retryable error of a subscriber that gets a request for a holder.
var ErrNoTable = fmt.Errorf("this node has no copy of the table of groups: %w", rpc.ErrNobodyToAsk)

var errNoHolder = errors.New("no node with a copy of the catalog answers")

// Holders returns the other nodes that may have a copy of the catalog, the most promising first.
func (r *Router) Holders() []ident.NodeID {
	var nodes []ident.NodeID
	first := cmp.Or(r.Catalog.Standing().Leader, ident.NodeID(r.lastHolder.Load()))
	if v := r.Catalog.View(); v != nil && v.Partial() {
		nodes = slices.DeleteFunc(v.Holders(), func(id ident.NodeID) bool { return id == r.ID || !r.Peers.Hears(id) })
	} else {
		nodes = r.Peers.Active()
	}
	return lastIf(lastIf(nodes, func(id ident.NodeID) bool { return id != first }), r.isSilent)
}

// lastIf moves some nodes to the end, and otherwise keeps the order.
func lastIf(nodes []ident.NodeID, late func(ident.NodeID) bool) []ident.NodeID {
	var front, back []ident.NodeID
	for _, id := range nodes {
		if late(id) {
			back = append(back, id)
		} else {
			front = append(front, id)
		}
	}
	return append(front, back...)
}

// isSilent reports whether the heartbeats of a node have stopped, and no relay reaches it.
func (r *Router) isSilent(id ident.NodeID) bool {
	l, known := r.Peers.Links.View().To(id)
	return known && (l.Silent || l.Unheard) && l.Relay == 0
}

// silenceCheck is how often a request to a holder looks whether that node can still answer.
const silenceCheck = 250 * time.Millisecond

// AskHolder sends a request that may be repeated. If the node falls silent or its link breaks, it returns
// rpc.ErrNoAnswer without waiting for the timeout, so that the loss of a holder costs no more than an election.
func (r *Router) AskHolder(ctx context.Context, id ident.NodeID, b []byte, timeout time.Duration) ([]byte, error) {
	asking, giveUp := scheduler.WithCancel(ctx, r.Exec)
	defer giveUp()
	before, _ := r.Peers.Links.View().To(id)
	defer r.Exec.AfterFunc(silenceCheck, func() {
		r.Exec.Background(func(context.Context) {
			defer giveUp()
			for r.Exec.Sleep(asking, silenceCheck) {
				now, _ := r.Peers.Links.View().To(id)
				if r.isSilent(id) || before.Relay == 0 && now.Relay != 0 || r.Exec.Err() != nil {
					return
				}
			}
		})
	})()
	answer, err := r.askFollower(asking, id, b, timeout)
	switch {
	case err == nil || errors.Is(err, group.ErrNoGroup):
		r.lastHolder.Store(uint64(id))
	case ctx.Err() == nil && asking.Err() != nil:
		err = fmt.Errorf("node %s is silent: %w", id, rpc.ErrNoAnswer)
	}
	return answer, err
}

// askFollower sends a request to a node only if that follows the same catalog as this one, or a later one. After a
// recovery, this node may have no view that names the new holders, and a former one may not have heard of the recovery.
func (r *Router) askFollower(ctx context.Context, id ident.NodeID, b []byte, timeout time.Duration) ([]byte, error) {
	followed := r.Catalog.Group()
	if followed != ident.Catalog && r.Catalog.CurrentView() == nil {
		if known, _ := r.followers.Load(id); known != followed {
			// The answer is a flag, and the catalog that the other node follows.
			answer, err := r.Client.Ask(ctx, id, rpc.AppendGroup(nil, rpc.OpGivenUp, ident.GroupID(r.ID), nil))
			if err != nil || len(answer) < 9 || ident.GroupID(binary.LittleEndian.Uint64(answer[1:])) < followed {
				return nil, fmt.Errorf("node %s may not know that the catalog was recovered: %w", id, ErrNoTable)
			}
			r.followers.Store(id, followed)
		}
	}
	return r.Client.AskFor(ctx, id, b, timeout)
}

// Records returns at least the wanted records, with everything that was committed before the call.
// If one of the names is absent or unused, the records come from a complete copy.
func (r *Router) Records(ctx context.Context, w catalog.Wanted) (catalog.Records, error) {
	if r.Catalog.Load() != nil {
		c, err := r.catalogFor(ctx, w.Names...)
		if err == nil {
			return c, nil
		} else if !r.Catalog.Subscribes() {
			return nil, err
		}
	}
	ctx, cancel := r.WithTimeout(ctx)
	defer cancel()
	b, err := r.AtCatalog(ctx, rpc.EncodeRequest(rpc.OpRecords, w), true, rpc.AskTimeout)
	if err != nil {
		return nil, err
	}
	return catalog.ReadExcerpt(b)
}

// ServeRecords answers rpc.OpRecords.
func (r *Router) ServeRecords(ctx context.Context, body []byte) ([]byte, error) {
	var w catalog.Wanted
	if err := rpc.DecodeBody(body, &w); err != nil {
		return nil, err
	}
	c, err := r.catalogFor(ctx, w.Names...)
	if err != nil {
		return nil, err
	}
	return c.Excerpt(w)
}

// CatalogLeader returns the catalog's leader as far as this node knows it, or 0.
func (r *Router) CatalogLeader() ident.NodeID {
	if r.Catalog.Subscribes() {
		return r.Catalog.Standing().Leader
	}
	info, _ := r.Directory.Info(r.Catalog.Group())
	return info.Leader
}

// Known returns the ID and the type of a name's group if this node has a record or a route. It asks nobody.
func (r *Router) Known(name string) (cache.Route, bool) {
	v := r.Catalog.View()
	if v == nil {
		return cache.Route{}, false
	}
	if g, ok := v.Group(name); ok {
		return cache.Route{Group: g.ID, Type: g.Type}, true
	}
	route, ok := r.Table.Get(name)
	return route, ok && v.Partial()
}

// newestGroupAt returns the highest group ID that some nodes know of, or 0 if none of them answers.
func (r *Router) newestGroupAt(ctx context.Context, nodes []ident.NodeID) (newest ident.GroupID) {
	nodes, request := slices.DeleteFunc(nodes, r.isSilent), rpc.EncodeRequest(rpc.OpFind, []string{})
	rpc.AskAll(ctx, r.Client, nodes, request, searchTimeout, func(_ ident.NodeID, found Found, _ error) {
		newest = max(newest, found.Newest)
	})
	return newest
}

// ReachesHolder reports whether any holder answers. It takes up to a second, while gossip may need half a minute.
func (r *Router) ReachesHolder(ctx context.Context) bool {
	return !r.lacksCatalogLeader() || r.newestGroupAt(ctx, r.Holders()) != 0
}
