package httpapi

import (
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/api"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// description is what the OpenAPI description says about a route.
type description struct {
	route        string
	query        []string // names of parameters
	summary      string
	body, answer reflect.Type // nil for none, or for any JSON
}

func asks[T any](q api.Of[T], summary string) description {
	route, names := parametersOf(string(q))
	d := description{route: route, query: names, summary: summary, answer: reflect.TypeFor[T]()}
	if strings.HasPrefix(route, http.MethodPost) {
		d.body = reflect.TypeFor[view.WhatIf]()
	}
	return d
}

const (
	routeCall    = "POST /v1/groups/{name}/call/{op}"
	routeQuery   = "POST /v1/groups/{name}/query/{op}"
	routeWatch   = "GET /v1/groups/{name}/watch/{op}"
	routeFollow  = "GET /v1/follow"
	routeOpenAPI = "GET /v1/openapi.json"

	// These are like the routes above with the parameter type. Each operation of each type has a path, and so a description, of its own.
	routeTypedCall  = "POST /v1/types/{type}/groups/{name}/call/{op}"
	routeTypedQuery = "POST /v1/types/{type}/groups/{name}/query/{op}"
	routeTypedWatch = "GET /v1/types/{type}/groups/{name}/watch/{op}"
)

// descriptions are all routes except the writes, which describe themselves, and those of profiles and of the console.
var descriptions = []description{
	asks(api.Status, "the state of the fleet"),
	asks(api.Nodes, "all nodes"),
	asks(api.NodeDetail, "a node with its problems, and those of its members that are not ready"),
	asks(api.Check, "which groups would lose their quorum without a node"),
	asks(api.DrainProgress, "the progress of a drain"),
	asks(api.ScrubProgress, "the progress of a scrub, or what the last one found"),
	asks(api.EraseProgress, "up to when the fleet has erased, and how far each node is"),
	asks(api.GossipMembers, "the nodes that the gossip of this node knows"),

	asks(api.ListGroups, "groups, sorted by name; with by, those with the most size, load or timers among the groups whose leader answers"),
	asks(api.GroupStatus, "a group with its members"),
	asks(api.Explain, "why a group is on its nodes"),
	asks(api.Top, "the groups with the most load, state or timers"),
	{routeCall, []string{"type", "command_id"}, "run a command of a group", nil, nil},
	{routeQuery, []string{"type", "local", "stale", "as_of"}, "run a query of a group", nil, nil},
	{routeWatch, []string{"type", "arg"}, "the result of a query, and each new one, as server-sent events", nil, nil},
	{routeTypedCall, []string{"command_id"}, "run a command of a group of a type", nil, nil},
	{routeTypedQuery, []string{"local", "stale", "as_of"}, "run a query of a group of a type", nil, nil},
	{routeTransact, nil, "run commands and queries of several objects, all or none", reflect.TypeFor[transactionBody](), reflect.TypeFor[transactionAnswer]()},
	{routeTypedWatch, []string{"arg"}, "the result of a query of a group of a type, and each new one, as server-sent events", nil, nil},
	{routeItems, []string{"type", "after"}, "the items of a stream after a position, and each new one, as server-sent events", nil, nil},
	{routeTypedItems, []string{"after"}, "the items of a stream of a group of a type after a position, and each new one, as server-sent events", nil, nil},

	asks(api.Effects, "the oldest pending effects, also of groups that have ended"),
	{route: routeState, summary: "the state of a group as JSON, up to 8 MiB encoded; needs the role state or all", answer: reflect.TypeFor[view.GroupState]()},
	{route: routeRows, query: []string{"table", "index", "key", "after", "reverse", "limit"}, summary: "the tables and streams of a group, or a page of one; needs the role state or all", answer: reflect.TypeFor[view.GroupRows]()},
	{route: routeSchema, summary: "the tables and columns that a scan can read; needs the role state or all", answer: reflect.TypeFor[relation.Schema]()},
	{route: routeScan, summary: "the rows of tables in all selected groups, as a binary stream for fleetctl; changes nothing, and needs the role state or all", body: reflect.TypeFor[relation.Scan](), answer: bytesType},
	{route: routeConfig, summary: "the configuration of a group", answer: reflect.TypeFor[[]view.GroupSetting]()},
	{route: routeNames, query: []string{"prefix", "type", "used", "after", "limit"}, summary: "up to 1000 names of groups, sorted; unlike /v1/groups, it knows all that were added before the request", answer: reflect.TypeFor[[]string]()},
	{route: routeTypes, summary: "the types that this node knows, with their operations", answer: reflect.TypeFor[[]view.GroupType]()},
	{routeEdit, nil, "change rows or states of objects without the checks of their commands; needs the role edit or all", reflect.TypeFor[relation.Edit](), reflect.TypeFor[[]relation.Outcome]()},
	asks(api.Messages, "the messages between groups that cannot be delivered"),
	{
		routeTimers, []string{"operation", "after", "limit", "failed"},
		"up to 1000 pending or failed timers of a group, by operation and key; after is next of the previous answer",
		nil, reflect.TypeFor[view.Timers](),
	},
	asks(api.FailingTimers, "the objects whose timers are failing or have failed, by name"),

	{routeChanges, []string{"table", "key", "operation", "since", "until", "before", "limit", "key_prefix", "json_names"}, "a page of the changes of an object, the newest first; needs the role state or all", nil, reflect.TypeFor[view.History]()},
	{routePolicies, nil, "how much history the objects of each type keep", nil, reflect.TypeFor[[]view.HistoryPolicy]()},
	{routePlanRewind, nil, "what a rewind would do; changes nothing, and needs the role state or all", reflect.TypeFor[view.RewindOptions](), reflect.TypeFor[view.RewindPlan]()},
	{routeLastRewind, nil, "the rewind that is running, or else the last one; needs the role state or all", nil, reflect.TypeFor[view.Rewind]()},
	{routeBeginRewind, nil, "start to put objects back to a time; needs the role edit or all", reflect.TypeFor[view.RewindOptions](), reflect.TypeFor[view.Rewind]()},
	{routeCancelRewind, nil, "stop a rewind, whose rewound objects stay so; needs the role edit or all", reflect.TypeFor[CancelRewindBody](), reflect.TypeFor[struct{}]()},

	asks(api.Indexes, "the global indexes, with their states, sizes and lag"),
	{routeIndexRows, []string{"index", "key", "limit"}, "the first rows with a key in a global index; needs the role state or all", nil, reflect.TypeFor[view.IndexRows]()},
	{routeIndexDuplicates, []string{"index", "limit"}, "the rows that share a key in a unique global index; needs the role state or all", nil, reflect.TypeFor[view.IndexRows]()},
	{routeVerifyIndex, nil, "compare a global index with its rows; needs the role state or all", reflect.TypeFor[IndexBody](), reflect.TypeFor[view.IndexCheck]()},
	{routeAwaitIndex, nil, "wait until a global index is ready and has caught up; needs the role state or all", reflect.TypeFor[IndexBody](), reflect.TypeFor[struct{}]()},

	asks(api.Balance, "the state of balancing"),
	asks(api.Plan, "moves that have not started"),
	asks(api.Moves, "groups that move, the oldest first"),
	asks(api.Skew, "how evenly nodes and zones are loaded"),
	asks(api.WhatIf, "what would move after a change; changes nothing"),
	asks(api.Limits, "the limits of balancing"),
	asks(api.FollowRules, "which groups are led near their callers; the first rule that matches counts"),

	asks(api.CatalogRecovery, "what a recovery of the catalog would do; changes nothing"),

	asks(api.Archives, "the kept states of removed groups"),
	asks(api.History, "what happened to a group or, without one, to the fleet and its nodes"),
	{routeCalls, nil, "the calls of the Go package fleet/client, as a binary stream in both directions", bytesType, bytesType},
	{routeFollow, []string{"ask"}, "the answers to questions, and new ones when they change, as server-sent events", nil, nil},
	{routeBackup, []string{"group", "prefix", "type"}, "a backup of groups. The body can be an earlier backup: what has not changed since is left out", bytesType, bytesType},
	{routeRestore, []string{
		"group", "prefix", "type", "as", "partial", "keep_existing", "drop_lingering", "pause_effects", "dry_run",
		"allow_duplicates",
	}, "add the groups of the backup in the body. It is followed by those that it is based on", bytesType,
		reflect.TypeFor[view.Restored]()},
	{"GET /v1/events", []string{"after", "wait"}, "what happened, as this node saw it", nil, reflect.TypeFor[[]view.Event]()},
	{routeOpenAPI, []string{"type"}, "this description, or only the operations of a type", nil, nil},
	{"GET /livez", nil, "whether the process is healthy; needs no token", nil, reflect.TypeFor[health]()},
	{
		"GET /caughtupz", nil, "whether the node is healthy and has caught up since its start; needs no token", nil,
		reflect.TypeFor[health](),
	},
	{"GET /readyz", nil, "whether the node should get work; needs no token", nil, reflect.TypeFor[health]()},
	{"GET /metrics", []string{"fleet"}, "metrics for Prometheus, as text", nil, nil},
}

// bytesType stands for bodies that are not JSON.
var bytesType = reflect.TypeFor[[]byte]()

// parameters are the names that stand in paths and queries.
var parameters = map[string]string{
	"name": "of the group", "node": "name or id of the node", "op": "name of the command or query",
	"ask":    "the path of a question with its parameters, such as /v1/status; repeat it to follow several",
	"action": "of the effects", "id": "of an effect", "operation": "of the timers or changes",
	"fleet":  "with the value voters, only the catalog's voters add the metrics of the whole fleet",
	"by":     "load, size or timers",
	"prefix": "of the names", "after": "the last one of the previous answer", "limit": "of the answer's length",
	"load":  "true adds the size and load of each group",
	"used":  "true leaves out groups that nobody has used yet",
	"group": "name of a group; repeat it for more", "as": "new name of the only group",
	"no_shards":     "true leaves the shards of global indexes out of the list of groups",
	"failed":        "true lists the failed timers instead of the pending ones",
	"failing":       "true lists only effects that have failed, or that their leader cannot read",
	"pause_effects": "true keeps the effects of the restored groups from running until they are resumed",
	"keep_existing": "true leaves a group out if the fleet has one of its name",

	"stream": "name of the stream", "table": "name of a table or stream", "reverse": "true goes from the highest key down",

	"as_of": "an RFC 3339 time: the query runs on the object as it was then", "since": "an RFC 3339 time: leaves out earlier changes",
	"index": "name of a global index, or of an index of the table", "key": "of a row or timer, as a change shows it; in a global index, JSON or plain text", "before": "next of the previous answer", "until": "an RFC 3339 time: leaves out later changes",

	"key_prefix": "true also reads key as a search of rows does: strings need no quotes, and later parts may be left out",
	"json_names": "true names the fields of values by their json tags, as in rows",

	"drop_lingering":   "true first removes the selected groups that have ended and linger",
	"dry_run":          "true only checks the restore, as if the selected groups had been removed first",
	"allow_duplicates": "true also restores rows that share a key in a unique global index",

	"partial": "true leaves out what is damaged or missing",
	"keep":    "true keeps the last state as an archive", "wait": "true waits for the next event",
	"force":      "true removes the group although its undelivered messages are lost, and transactions that it has decided stay half done",
	"command_id": "of a command whose outcome is unknown: it is applied at most once",
	"local":      "true answers from the member on this node, however old it is", "stale": "how old the answer may be, for example 2s",
	"arg":  "the argument of the query, as JSON",
	"type": "of the groups. With a type whose groups are created on first use, a call needs no group",
}

// openAPI serves a description of the API, with the operations of the types that the node knows.
func (s *Server) openAPI(w http.ResponseWriter, r *http.Request) error {
	q := readQuery(r, "type")
	if q.err != nil {
		return q.err
	}
	types := s.node.Types()
	if name := q.text("type"); name != "" {
		types = slices.DeleteFunc(slices.Clone(types), func(t group.Type) bool { return t.TypeName() != name })
		if len(types) == 0 {
			return newError(KindNotFound, "leave it out to see all types", "this node knows no type "+name)
		}
	}
	return writeJSON(w, describe(types))
}
