// Package api lists what a node can be asked about its fleet. Questions change nothing.
//
// A question is written as its HTTP request, with the names of its parameters: "GET /v1/balance/plan?limit". T is the
// type of its answer. The same value names the question everywhere: package diagnostics answers it, the admin API serves it,
// httpapi.Ask sends it, and a node without a copy of the catalog passes it on to one that has a copy.
//
// To add a question:
//
//  1. Add it to the table below.
//  2. Add the function that answers it to the table Questions in internal/admin/diagnostics/inspector.go.
//  3. Describe it in internal/admin/httpapi/openapi.go.
//  4. Add an answer for tests to internal/admin/httpapi/admintest/questions.go.
//  5. If programs should ask it, add a method to fleet.Node.
//
// The test of this package fails if step 2, 3 or 4 is missing.
package api

import (
	"context"

	"github.com/raftfleet/raftfleet/fleet/view"
)

// Of is a question whose answer has the type T.
type Of[T any] string

// The questions. The methods of fleet.Node with the same names say what each one means.
const (
	Status        Of[view.Status]         = "GET /v1/status"
	Nodes         Of[[]view.Node]         = "GET /v1/nodes"
	NodeDetail    Of[view.NodeDetail]     = "GET /v1/nodes/{node}"
	Check         Of[view.NodeCheck]      = "GET /v1/nodes/{node}/check"
	DrainProgress Of[view.DrainProgress]  = "GET /v1/nodes/{node}/drain"
	ScrubProgress Of[view.Scrub]          = "GET /v1/nodes/{node}/scrub"
	EraseProgress Of[view.Erase]          = "GET /v1/erase"
	GossipMembers Of[[]view.GossipMember] = "GET /v1/gossip/members"
	ListGroups    Of[[]view.Group]        = "GET /v1/groups?prefix&type&node&used&after&limit&load&by&no_shards"
	GroupStatus   Of[view.GroupStatus]    = "GET /v1/groups/{name}"
	Explain       Of[view.Explanation]    = "GET /v1/groups/{name}/explain"
	Top           Of[view.Top]            = "GET /v1/top?by&limit&no_shards"
	Effects       Of[view.Effects]        = "GET /v1/effects?group&type&action&id&failing&limit"
	Messages      Of[view.Messages]       = "GET /v1/messages?group&limit"
	FailingTimers Of[view.FailingTimers]  = "GET /v1/timers/failing?group&type&after&limit"
	History       Of[[]view.Event]        = "GET /v1/history?group&limit"
	Archives      Of[[]view.Archive]      = "GET /v1/archives"
	Indexes       Of[[]view.GlobalIndex]  = "GET /v1/indexes"
	Balance       Of[view.Balance]        = "GET /v1/balance"
	Plan          Of[[]view.PlannedMove]  = "GET /v1/balance/plan?limit"
	Moves         Of[[]view.Move]         = "GET /v1/balance/moves?limit"
	Skew          Of[view.Skew]           = "GET /v1/balance/skew"
	Limits        Of[[]view.BalanceLimit] = "GET /v1/balance/limits"
	FollowRules   Of[[]view.FollowRule]   = "GET /v1/balance/follow"
	WhatIf        Of[view.Outcome]        = "POST /v1/balance/whatif"

	CatalogRecovery Of[view.CatalogRecovery] = "GET /v1/catalog/recovery"
)

// About has the parameters of a question. A question uses only the fields that its text names. The others are zero.
type About struct {
	Node          string // {node}, or node: its name or id
	Group         string // {name}, or group
	Prefix, After string
	Type          string      // of groups
	Action        string      `msgpack:",omitempty"` // of effects
	Effect        string      `msgpack:",omitempty"` // id
	Failing       bool        `msgpack:",omitempty"` // only effects that have failed or are unreadable
	Used          bool        // leave out groups that nobody has used yet
	Names         bool        `msgpack:",omitempty"` // list only names, from a catalog that is up to date
	AsIs          bool        `msgpack:",omitempty"` // list from a copy of the catalog even if it may lack groups
	Load          bool        `msgpack:",omitempty"` // list groups with their size and load
	NoShards      bool        `msgpack:",omitempty"` // leave out the shards of global indexes
	By            string      // what the busiest groups have most of: load (or empty), size, timers
	Limit         int         // 0: no limit, or that of the question
	WhatIf        view.WhatIf // the body of a POST
}

// Answers has a function for each question.
type Answers map[string]func(context.Context, About) (any, error)

// Answer sets the function that answers q.
func Answer[T any](a Answers, q Of[T], answer func(context.Context, About) (T, error)) {
	a[string(q)] = func(ctx context.Context, about About) (any, error) { return answer(ctx, about) }
}

// Ask calls the function that answers q.
func Ask[T any](ctx context.Context, a Answers, q Of[T], about About) (T, error) {
	v, err := a[string(q)](ctx, about)
	answer, _ := v.(T)
	return answer, err
}
