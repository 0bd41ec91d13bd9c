// Package erase removes what was deleted or overwritten from the files of all nodes.
//
// Anybody asks for an erase in the catalog. The catalog's leader begins it when no other one runs, so requests share an erase and none
// starves (fleet.go). It first cleans the global indexes (indexes.go). Each node that sees it, also much later, works by itself (node.go):
//
//  1. Each member applies all that its group had committed, takes a snapshot, and gives up its log (members.go).
//  2. The node replaces the files that may have old bytes.
//
// A node that has not done so yet may fill a new member of another node with old data. So a node repeats both steps for members that
// arrive, and the erase is complete only if all nodes were done at one moment. After that, no node has anything old to send.
//
// Each step can be repeated. A node that crashes begins again, unless it was done (mark.go).
package erase

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/cluster/events"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

const (
	// pause is the time between two attempts, and blockedPause the same for something that is blocked.
	pause        = 250 * time.Millisecond
	blockedPause = 5 * time.Second
	// blockedAfter is how long a node may make no progress. Groups that have ended are deleted after a minute, or after
	// two if the catalog's leader changes meanwhile.
	blockedAfter = 150 * time.Second
)

// Eraser is one node's part. Set all exported fields before the first call.
type Eraser struct {
	Boot              uint64
	Every             time.Duration               // from the beginning of an erase to the next, while this node leads the catalog; 0: only when asked
	Calls             string                      // the folder of package crashloop, empty if there is none
	RemoveDamagedRows func() error                // nil without a data folder
	DropHistory       func(context.Context) error // before an erase, about once in Every; it may be nil
	Exec              *scheduler.Scope
	Log               *slog.Logger
	Events            *events.Log
	Store             store.Store
	Wal               *wal.Log
	Maintenance       *engine.Maintenance
	Directory         *engine.Directory
	Clock             *engine.Clock
	Versions          *engine.Versions
	Client            *rpc.Client
	Router            *router.Router
	Catalog           *catalog.Local
	Indexes           Indexes

	forgetAt int64 // monotonic time at which lead asks blocked indexes again

	mu     sync.Mutex
	report report
}

// request is the body of rpc.OpErase. The empty one asks for a report.
type request struct {
	Want    bool            `msgpack:"w,omitempty"` // ask for an erase: its number
	LogEnds []ident.GroupID `msgpack:"l,omitempty"` // an engine.LogEnd for each
}

// report says how far a node is. If two are equal and Done, the node was done all the time in between.
type report struct {
	Erase          catalog.Erase
	Boot, Arrivals uint64
	Done           bool
	Left           int
	Blocked        string
}

// Start runs the eraser until its scope ends.
func (e *Eraser) Start() {
	e.Exec.Background(e.follow)
	e.Exec.Background(e.lead)
}

// Serve answers rpc.OpErase.
func (e *Eraser) Serve(ctx context.Context, body []byte) (any, error) {
	var r request
	switch err := rpc.DecodeBody(body, &r); {
	case err != nil:
		return nil, err
	case r.Want:
		return e.want(ctx)
	case len(r.LogEnds) > pageMembers:
		return nil, rpc.ErrMalformedRequest
	case len(r.LogEnds) > 0:
		ends := make([]engine.LogEnd, len(r.LogEnds))
		return ends, e.Exec.Each(len(ends), parallelMembers, func(i int) error {
			ends[i] = e.Directory.LogEnd(ctx, r.LogEnds[i])
			return nil
		})
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	now := e.report
	now.Done = now.Done && !e.Maintenance.ExpectsSeeds() && now.Arrivals == e.Maintenance.Arrivals()
	return now, nil
}

// Erases returns what this node's copy of the catalog has about erases.
func (e *Eraser) Erases() catalog.Erases {
	if c := e.Catalog.CurrentView(); c != nil {
		return c.Erases()
	}
	return catalog.Erases{}
}

// current returns a copy of the catalog that has all that was committed before the call.
func (e *Eraser) current(ctx context.Context) (catalog.View, error) {
	if err := e.Router.CatchUp(ctx); err != nil {
		return nil, err
	}
	if c := e.Catalog.CurrentView(); c != nil {
		return c, nil
	}
	return nil, rpc.ErrNobodyToAsk
}
