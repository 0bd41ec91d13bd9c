// Package inspect looks at the fleet and changes nothing. It answers the questions of package question: the state of the
// fleet, its nodes and groups, how evenly they are loaded, why groups are where they are, and what would happen if nodes
// came or went.
//
// The problems that `fleetctl doctor` and `fleetctl status` report, each with its remedy, are in the files problems_*.go.
package inspect

import (
	"context"
	"fmt"
	"sync"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/bootstrap"
	"github.com/raftfleet/raftfleet/internal/catalog"
	"github.com/raftfleet/raftfleet/internal/courier"
	"github.com/raftfleet/raftfleet/internal/deps"
	"github.com/raftfleet/raftfleet/internal/engine"
	"github.com/raftfleet/raftfleet/internal/events"
	"github.com/raftfleet/raftfleet/internal/exec"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/members"
	"github.com/raftfleet/raftfleet/internal/outcomes"
	"github.com/raftfleet/raftfleet/internal/peers"
	"github.com/raftfleet/raftfleet/internal/planner"
	"github.com/raftfleet/raftfleet/internal/question"
	"github.com/raftfleet/raftfleet/internal/reconcile"
	"github.com/raftfleet/raftfleet/internal/router"
	"github.com/raftfleet/raftfleet/internal/rpc"
	"github.com/raftfleet/raftfleet/internal/share"
	"github.com/raftfleet/raftfleet/internal/store"
	"github.com/raftfleet/raftfleet/internal/wal"
)

// Inspector answers questions about the fleet. Its fields are set before the node is open.
type Inspector struct {
	ID         ident.NodeID
	Name       string
	Folder     string // data folder
	Join       []string
	TLS        bool           // between nodes
	NodeLimits planner.Limits // defaults of the settings in the catalog
	Exec       *exec.Scope
	Store      store.Store
	Wal        *wal.Log
	Wire       deps.Wire
	Host       *engine.Host
	Client     *rpc.Client
	Peers      *peers.Peers
	Catalog    *catalog.Local
	Router     *router.Router
	Members    *members.Members
	Courier    *courier.Courier

	Reconciler *reconcile.Reconciler
	Bootstrap  *bootstrap.Bootstrap
	Events     *events.Log
	Elections  *events.Log // apart, since a lost node causes many of them
	// NodeProblems are further problems that only this node knows of.
	NodeProblems func() []view.Problem
	// TokensDigest is admin.Server.TokensDigest.
	TokensDigest func() []byte
	// Started is the monotonic time at which the node was opened.
	Started int64
	// EraseProgress answers that question on a node with the catalog.
	EraseProgress func(context.Context) (view.Erase, error)
	// Refusals counts the calls that this node has refused.
	Refusals *share.Refusals
	// Outcomes knows the groups whose calls fail at this node.
	Outcomes *outcomes.Tally
	// Planning is held by a question that computes where all groups should be.
	Planning exec.Lock

	minorities minorities
	leftMu     sync.Mutex
	left       map[ident.NodeID]leftOver
}

// name returns the name of this node, as other nodes show it.
func (in *Inspector) name() string {
	if c := in.Catalog.Load(); c != nil {
		if name, ok := catalog.NamesOf(c.Nodes())[in.ID]; ok {
			return name
		}
	}
	return in.Name
}

// Questions returns the functions that answer the questions.
func (in *Inspector) Questions() question.Answers {
	a := make(question.Answers)
	question.Answer(a, question.Status, in.status)
	question.Answer(a, question.Nodes, in.nodes)
	question.Answer(a, question.GossipMembers, in.gossipMembers)
	fromCatalog(in, a, question.NodeDetail, in.nodeDetail)
	fromCatalog(in, a, question.Check, in.check)
	fromCatalog(in, a, question.DrainProgress, in.drainProgress)
	fromCatalog(in, a, question.ScrubProgress, in.scrubProgress)
	fromCatalog(in, a, question.EraseProgress, func(ctx context.Context, _ *catalog.Machine, _ question.About) (view.Erase, error) {
		return in.EraseProgress(ctx)
	})
	fromCatalog(in, a, question.ListGroups, in.listGroups)
	fromCatalog(in, a, question.GroupStatus, in.groupStatus)
	fromCatalog(in, a, question.Explain, oneByOne(in, in.explain))
	fromCatalog(in, a, question.Top, in.top)
	fromCatalog(in, a, question.Effects, in.effects)
	fromCatalog(in, a, question.Messages, in.messages)
	fromCatalog(in, a, question.History, in.history)
	fromCatalog(in, a, question.Archives, in.archives)
	fromCatalog(in, a, question.Balance, in.balance)
	fromCatalog(in, a, question.Plan, oneByOne(in, in.plan))
	fromCatalog(in, a, question.Moves, in.moves)
	fromCatalog(in, a, question.Skew, in.skew)
	fromCatalog(in, a, question.Limits, in.limits)
	fromCatalog(in, a, question.WhatIf, oneByOne(in, in.whatIf))
	question.Answer(a, question.CatalogRecovery, in.catalogRecovery)
	return a
}

// answer answers a question from a copy of the catalog.
type answer[T any] func(context.Context, *catalog.Machine, question.About) (T, error)

// oneByOne lets questions wait for each other that compute where all groups should be. That takes up to a kilobyte for each group, so many
// at a time could use up the memory.
func oneByOne[T any](in *Inspector, here answer[T]) answer[T] {
	return func(ctx context.Context, c *catalog.Machine, about question.About) (v T, err error) {
		if err := in.Planning.Lock(ctx, in.Exec); err != nil {
			return v, fmt.Errorf("fleet: other questions about the balance of all groups come first: %w", err)
		}
		defer in.Planning.Unlock()
		return here(ctx, c, about)
	}
}

func fromCatalog[T any](in *Inspector, a question.Answers, q question.Of[T], here answer[T]) {
	question.Answer(a, q, func(ctx context.Context, about question.About) (T, error) { return ask(ctx, in, q, about, here) })
}

// Request is a question that a node without a copy of the catalog sends to one that has a copy.
type Request struct {
	Question string
	About    question.About
}

// ask answers a question here or, on a node without a copy of the catalog, through a node that has one.
func ask[T any](ctx context.Context, in *Inspector, q question.Of[T], about question.About, here answer[T]) (T, error) {
	var v T
	ctx, cancel := in.Router.WithTimeout(ctx)
	defer cancel()
	if c := in.Catalog.Load(); c != nil {
		return here(ctx, c, about)
	}
	body, err := in.Router.AtCatalog(ctx, rpc.EncodeRequest(rpc.OpQuestion, Request{string(q), about}), true, rpc.AskTimeout)
	if err != nil {
		return v, err
	}
	return v, rpc.DecodeBody(body, &v)
}
