// Package diagnostics looks at the fleet and changes nothing. It answers the questions of package api: the state of the
// fleet, its nodes and groups, how evenly they are loaded, why groups are where they are, and what would happen if nodes
// came or went.
//
// The problems that `fleetctl doctor` and `fleetctl status` report, each with its remedy, are in the files problems_*.go.
package diagnostics

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/quota"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/bootstrap"
	"github.com/raftfleet/raftfleet/internal/cluster/events"
	"github.com/raftfleet/raftfleet/internal/cluster/homes"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes"
	"github.com/raftfleet/raftfleet/internal/cluster/planner"
	"github.com/raftfleet/raftfleet/internal/cluster/reconcile"
	"github.com/raftfleet/raftfleet/internal/cluster/replicastatus"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/replica/effects"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/failurerate"
	"github.com/raftfleet/raftfleet/internal/routing/peers"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/storage/retired"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
	"github.com/raftfleet/raftfleet/internal/transport/credentials"
)

// Inspector answers questions about the fleet. Its fields are set before the node is open.
type Inspector struct {
	ID           ident.NodeID
	Name         string
	Folder       string // data folder
	Join         []string
	TLS          bool           // between nodes
	NodeLimits   planner.Limits // defaults of the settings in the catalog
	Exec         *scheduler.Scope
	Store        store.Store
	Wal          *wal.Log
	Wire         rpc.Wire
	Directory    *engine.Directory
	Reports      *engine.Reports
	Health       *engine.Health
	Clock        *engine.Clock
	Versions     *engine.Versions
	EffectRunner *effects.Runner
	Client       *rpc.Client
	Peers        *peers.Peers
	Catalog      *catalog.Local
	Router       *router.Router
	Retired      *retired.List
	Members      *replicastatus.Members
	Courier      *coordinator.Courier
	Indexes      *indexes.Service

	Reconciler *reconcile.Reconciler
	Following  *homes.Policy
	Bootstrap  *bootstrap.Bootstrap
	Events     *events.Log
	Elections  *events.Log // apart, since a lost node causes many of them
	// Types are those of this node's program, by name.
	Types map[string]group.Type
	// NodeProblems are further problems that only this node knows of.
	NodeProblems func() []view.Problem
	// ContinuousBackup is series.Writer.Status.
	ContinuousBackup func() (*view.ContinuousBackup, []view.Problem)
	// TokensDigest is httpapi.Server.TokensDigest.
	TokensDigest func() []byte
	// Credentials returns what this node presents to other nodes and what it trusts, or nil.
	Credentials func() *credentials.Public
	// Started is the monotonic time at which the node was opened.
	Started int64
	// EraseProgress answers that question on a node with the catalog.
	EraseProgress func(context.Context) (view.Erase, error)
	// Refusals counts the calls that this node has refused.
	Refusals *quota.Refusals
	// Conflicts counts those of the transaction functions that call this node.
	Conflicts *quota.Refusals
	// Outcomes knows the groups whose calls fail at this node.
	Outcomes *failurerate.Tally
	// Planning is held by a question that computes where all groups should be.
	Planning scheduler.Lock

	minorities minorities
	risks      riskCounter
	catchUp    atomic.Pointer[catchUp]
	leftMu     sync.Mutex
	left       map[ident.NodeID]leftOver
}

// names returns the names of all nodes, or nil if this node has no copy of the catalog.
func (in *Inspector) names() catalog.Names {
	if c := in.Catalog.View(); c != nil {
		return catalog.NamesOf(c.Nodes())
	}
	return nil
}

// name returns the name of this node, as other nodes show it.
func (in *Inspector) name() string {
	if name, ok := in.names()[in.ID]; ok {
		return name
	}
	return in.Name
}

// Questions returns the functions that answer the questions.
func (in *Inspector) Questions() api.Answers {
	a := make(api.Answers)
	api.Answer(a, api.Status, in.status)
	api.Answer(a, api.Nodes, in.nodes)
	api.Answer(a, api.GossipMembers, in.gossipMembers)
	fromCatalog(in, a, api.NodeDetail, in.nodeDetail)
	fromCatalog(in, a, api.Check, in.check)
	fromCatalog(in, a, api.DrainProgress, in.drainProgress)
	fromCatalog(in, a, api.ScrubProgress, in.scrubProgress)
	fromCatalog(in, a, api.EraseProgress, func(ctx context.Context, _ *catalog.Machine, _ api.About) (view.Erase, error) {
		return in.EraseProgress(ctx)
	})
	fromCatalog(in, a, api.ListGroups, in.listGroups)
	fromCatalog(in, a, api.GroupStatus, in.groupStatus)
	fromCatalog(in, a, api.Explain, oneByOne(in, in.explain))
	fromCatalog(in, a, api.Top, in.top)
	fromCatalog(in, a, api.Effects, in.effects)
	fromCatalog(in, a, api.Messages, in.messages)
	fromCatalog(in, a, api.FailingTimers, in.failingTimers)
	fromCatalog(in, a, api.History, in.history)
	fromCatalog(in, a, api.Archives, in.archives)
	fromCatalog(in, a, api.Indexes, in.indexes)
	fromCatalog(in, a, api.Balance, in.balance)
	fromCatalog(in, a, api.Plan, oneByOne(in, in.plan))
	fromCatalog(in, a, api.Moves, in.moves)
	fromCatalog(in, a, api.Skew, in.skew)
	fromCatalog(in, a, api.Limits, in.limits)
	fromCatalog(in, a, api.FollowRules, in.followRules)
	fromCatalog(in, a, api.WhatIf, oneByOne(in, in.whatIf))
	api.Answer(a, api.CatalogRecovery, in.catalogRecovery)
	return a
}

// answer answers a question from a copy of the catalog.
type answer[T any] func(context.Context, *catalog.Machine, api.About) (T, error)

// oneByOne lets questions wait for each other that compute where all groups should be. That takes up to a kilobyte for each group, so many
// at a time could use up the memory.
func oneByOne[T any](in *Inspector, here answer[T]) answer[T] {
	return func(ctx context.Context, c *catalog.Machine, about api.About) (v T, err error) {
		if err := in.Planning.Lock(ctx, in.Exec); err != nil {
			return v, fmt.Errorf("fleet: other questions about the balance of all groups come first: %w", err)
		}
		defer in.Planning.Unlock()
		return here(ctx, c, about)
	}
}

func fromCatalog[T any](in *Inspector, a api.Answers, q api.Of[T], here answer[T]) {
	api.Answer(a, q, func(ctx context.Context, about api.About) (T, error) { return ask(ctx, in, q, about, here) })
}

// Request is a question that a node without a copy of the catalog sends to one that has a copy.
type Request struct {
	Question string
	About    api.About
	Within   time.Duration `msgpack:",omitempty"` // how long the sender waits; 0 for rpc.ServeTimeout
	Entering ident.NodeID  `msgpack:",omitempty"` // the sender, if it has not entered the fleet since it started
}

// ask answers a question here or, on a node without a copy of the catalog, through a node that has one.
func ask[T any](ctx context.Context, in *Inspector, q api.Of[T], about api.About, here answer[T]) (T, error) {
	ctx, cancel := in.Router.WithTimeout(ctx)
	defer cancel()
	if c := in.Catalog.Load(); c != nil {
		return here(ctx, c, about)
	}
	v, err := rpc.Decoded[T](in.askHolder(ctx, string(q), about))
	setUTC(reflect.ValueOf(&v))
	return v, err
}

// askHolder sends a question to a node that has a copy of the catalog, and returns the encoded answer.
func (in *Inspector) askHolder(ctx context.Context, question string, about api.About) ([]byte, error) {
	r, timeout := Request{Question: question, About: about}, rpc.AskTimeout
	if deadline, _ := ctx.Deadline(); in.Catalog.Subscribes() { // heartbeats tell it when the holder has stopped
		timeout = deadline.Sub(in.Exec.Now())
		r.Within = timeout + time.Second
		if !in.Bootstrap.Entered() {
			r.Entering = in.ID
		}
	}
	return in.Router.AtCatalog(ctx, rpc.EncodeRequest(rpc.OpQuestion, r), true, timeout)
}

type enteringKey struct{}

// Context returns the context in which a holder answers the request.
func (r *Request) Context(ctx context.Context, x scheduler.Exec) (context.Context, context.CancelFunc) {
	ctx, cancel := scheduler.WithTimeout(ctx, x, cmp.Or(r.Within, rpc.ServeTimeout))
	return context.WithValue(ctx, enteringKey{}, r.Entering), cancel
}
