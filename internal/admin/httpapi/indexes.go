package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/fleet/view"
)

// The routes that show the keys or objects of a global index. They have the rights of states.
const (
	routeIndexRows       = "GET /v1/indexes/{type}/rows"
	routeIndexDuplicates = "GET /v1/indexes/{type}/duplicates"
	routeVerifyIndex     = "POST /v1/indexes/{type}/verify"
	routeAwaitIndex      = "POST /v1/indexes/{type}/wait"
)

// maxIndexVisits is how many requests that ask all objects of an index a node runs at a time.
const maxIndexVisits = 16

// IndexBody names a global index of the type in the path.
type IndexBody struct {
	Index string `json:"index"`
}

// RebuildIndexBody is the body of RebuildIndex.
type RebuildIndexBody struct {
	Index  string `json:"index"`
	Shards int    `json:"shards,omitempty"` // 0 keeps their number
}

func checkIndex(name string) error { return checkName("the name of the index", name) }

// The writes for global indexes.
var (
	RebuildIndex = declare(Write[RebuildIndexBody, struct{}]{
		route: "POST /v1/indexes/{type}/rebuild", event: "rebuild_index",
		summary: "start to build a global index again from its rows, while it serves",
		check:   func(_ string, b RebuildIndexBody) error { return checkIndex(b.Index) },
		audit: func(b RebuildIndexBody, _ struct{}) audit {
			return audit{detail: fmt.Sprintf("index %q", b.Index), attrs: withBody(b)}
		},
	})
	DropIndex = declare(Write[IndexBody, struct{}]{
		route: "POST /v1/indexes/{type}/drop", event: "drop_index",
		summary: "delete a global index that some builds lack; its keys are no longer unique then",
		check:   func(_ string, b IndexBody) error { return checkIndex(b.Index) },
		audit: func(b IndexBody, _ struct{}) audit {
			return audit{detail: fmt.Sprintf("index %q", b.Index), attrs: withBody(b)}
		},
	})
)

// Indexer has the methods of fleet.Node for global indexes that are not bound as a Write.
type Indexer interface {
	// IndexRowsWithin is IndexRows for the objects with a prefix.
	IndexRowsWithin(ctx context.Context, prefix, typeName, index, key string, limit int) (view.IndexRows, error)
	IndexDuplicates(ctx context.Context, typeName, index string, limit int) (view.IndexRows, error)
	VerifyIndex(ctx context.Context, typeName, index string) (view.IndexCheck, error)
	AwaitIndex(ctx context.Context, typeName, index string) error
}

// Indexes is what a Node also implements if its types can have global indexes.
type Indexes interface {
	// WithIndexer calls do once the node knows its fleet, and gives its error a kind.
	WithIndexer(ctx context.Context, do func(Indexer) (any, error)) (any, error)
}

// An indexRequest is a request to one of those routes.
type indexRequest struct {
	typeName, index, key, prefix string
	limit                        int
}

// readIndexRequest returns an error unless the caller may read the states of the type.
func readIndexRequest(r *http.Request, parameters []string) (x indexRequest, err error) {
	q, who := readQuery(r, parameters...), callerOf(r)
	body := IndexBody{q.text("index")}
	x = indexRequest{key: r.URL.Query().Get("key"), prefix: who.Prefix, limit: int(min(q.number("limit"), math.MaxInt32))}
	if x.typeName, err = thingOf(r); err == nil && r.Method == http.MethodPost {
		err = readJSON(r, &body)
	}
	x.index = body.Index
	switch err = cmp.Or(q.err, err, checkIndex(x.index)); {
	case err != nil:
	case who.Types != nil && !slices.Contains(who.Types, x.typeName):
		err = newError(KindForbidden, "use a token with the role state:"+x.typeName, "the token allows only groups of type "+strings.Join(who.Types, ", "))
	case who.Prefix != "" && !slices.Contains(parameters, "key"):
		err = newError(KindForbidden, "use a token without a prefix", "this concerns all objects of the type")
	}
	return x, err
}

func (s *Server) addIndexes(add func(route string, e endpoint) *path, states *room) {
	node, ok := s.node.(Indexes)
	if !ok {
		return
	}
	visits := newRoom(maxIndexVisits, "checks of indexes")
	serve := func(route string, do func(context.Context, Indexer, indexRequest) (any, error), parameters ...string) {
		e := func(w http.ResponseWriter, r *http.Request) error {
			x, err := readIndexRequest(r, parameters)
			if err != nil {
				return err
			}
			v, err := node.WithIndexer(r.Context(), func(i Indexer) (any, error) { return do(r.Context(), i, x) })
			if err != nil {
				return err
			}
			if route != routeAwaitIndex {
				s.log.Info("showed keys of an index through the admin API", "by", callerOf(r).name, "type", x.typeName, "index", x.index, "from", r.RemoteAddr)
			}
			return writeJSON(w, withoutNull(v))
		}
		slots, long := states, strings.HasPrefix(route, http.MethodPost)
		if long {
			e, slots = s.untimed(e), visits
		}
		p := add(route, e)
		p.secret, p.shows, p.reads, p.noTimeout, p.slots = true, true, true, long, slots
	}
	serve(routeIndexRows, func(ctx context.Context, i Indexer, x indexRequest) (any, error) {
		return i.IndexRowsWithin(ctx, x.prefix, x.typeName, x.index, x.key, x.limit)
	}, "index", "key", "limit")
	serve(routeIndexDuplicates, func(ctx context.Context, i Indexer, x indexRequest) (any, error) {
		return i.IndexDuplicates(ctx, x.typeName, x.index, x.limit)
	}, "index", "limit")
	serve(routeVerifyIndex, func(ctx context.Context, i Indexer, x indexRequest) (any, error) {
		return i.VerifyIndex(ctx, x.typeName, x.index)
	})
	serve(routeAwaitIndex, func(ctx context.Context, i Indexer, x indexRequest) (any, error) {
		return struct{}{}, i.AwaitIndex(ctx, x.typeName, x.index)
	})
}

// IndexRows returns the first rows with a key in a global index.
func (c *Client) IndexRows(ctx context.Context, typeName, index, key string, limit int) (view.IndexRows, error) {
	return fetch[view.IndexRows](ctx, c, request{route: routeIndexRows, thing: typeName, query: queryOf("index", index, "key", key, "limit", ifSet(limit))})
}

// IndexDuplicates returns the rows of the first keys that several rows have.
func (c *Client) IndexDuplicates(ctx context.Context, typeName, index string, limit int) (view.IndexRows, error) {
	return fetch[view.IndexRows](ctx, c, request{route: routeIndexDuplicates, thing: typeName, query: queryOf("index", index, "limit", ifSet(limit))})
}

// VerifyIndex compares a global index with its rows.
func (c *Client) VerifyIndex(ctx context.Context, typeName, index string) (view.IndexCheck, error) {
	return post[view.IndexCheck](ctx, c, request{route: routeVerifyIndex, thing: typeName}, IndexBody{index})
}

// AwaitIndex returns when a global index is ready and has caught up.
func (c *Client) AwaitIndex(ctx context.Context, typeName, index string) error {
	_, err := post[struct{}](ctx, c, request{route: routeAwaitIndex, thing: typeName}, IndexBody{index})
	return err
}
