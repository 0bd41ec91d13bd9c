// Package scan reads the rows of many groups from their leaders, for SQL and exports. It creates and begins no group, and is no use of any. DESIGN.md
// says why it works this way.
//
//	scan.go    the node that was asked: it finds leaders, fetches their pages, and retries
//	list.go    a node with the catalog: which groups a scan reads
//	cursor.go  a leader: the pages of one request, and their pace
//	read.go    a leader: the cells of one group
//	history.go the changes of an object, and what a rewind would do to it; keys.go has what it would do to global indexes
//	compare.go what an edit would do to an object
package scan

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/projection"
)

// ErrUnreadable is returned for a group that a scan would leave out with relation.Scan.Partial.
var ErrUnreadable = errors.New("cannot be read")

const (
	// parallelNodes is how many leaders work for one scan at a time.
	parallelNodes = 8
	// maxParts is how many tables one scan reads. A listing has the positions of the parts for each group.
	maxParts = 500
)

// A Scanner is one node's part in scans. It is safe for concurrent use.
type Scanner struct {
	Exec   *scheduler.Scope
	Calls  *engine.Calls
	Router *router.Router
	Client *rpc.Client
	Types  map[string]group.Type
	Draw   func() uint64

	described sync.Once
	tables    []relation.Table

	pacer   scheduler.Pacer
	mu      sync.Mutex
	cursors map[uint64]*cursor
}

// Serve answers the requests of scans.
func (s *Scanner) Serve(ctx context.Context, op rpc.Operation, body []byte) ([]byte, error) {
	if op == rpc.OpScanList {
		return rpc.Handle(body, rpc.With(ctx, s.serveList))
	}
	var r request
	if err := rpc.DecodeBody(body, &r); err != nil {
		return nil, err
	}
	return s.serveCursor(ctx, &r)
}

// Schema returns the tables of this node's build. The caller must not change them.
func (s *Scanner) Schema(ctx context.Context) (relation.Schema, error) {
	found, err := s.list(ctx, listRequest{})
	s.described.Do(func() { s.tables = projection.Describe(s.Types) })
	return relation.Schema{Fleet: found.Fleet, Tables: s.tables}, err
}

// Scan is that of relation.Source. It calls emit with one batch at a time, from any goroutine, and returns its first error.
func (s *Scanner) Scan(ctx context.Context, q relation.Scan, emit func(relation.Batch) error) error {
	return s.scan(ctx, q, nil, emit)
}

func (s *Scanner) scan(ctx context.Context, q relation.Scan, asked *question, emit func(relation.Batch) error) error {
	if err := validate(q.Parts); err != nil {
		return fmt.Errorf("%w: %w", group.ErrInvalidArgument, err)
	}
	ctx, cancel := scheduler.WithCancel(ctx, s.Exec)
	defer cancel()
	r := &run{Scanner: s, query: q, question: asked, emit: emit, cancel: cancel, newStates: make([][]byte, len(q.Parts)), turn: scheduler.NewLock()}
	if !q.AsOf.IsZero() {
		r.asOf = typedef.Moment(q.AsOf)
	}
	next := listRequest{Ended: r.readsHistory()}
	for _, p := range q.Parts {
		p.Objects.Names = slices.Sorted(slices.Values(p.Objects.Names))
		next.Parts = append(next.Parts, selection{p.Table.Type, p.Objects})
	}
	if err := r.checkPast(ctx, next.Parts); err != nil {
		return err
	}
	for warned := false; ; {
		found, err := s.list(ctx, next)
		if err != nil {
			return err
		}
		if found.Restoring && !warned {
			warned = true
			r.send(ctx, relation.Batch{Note: "A restore is not complete, so groups may be missing."})
		}
		r.readAll(ctx, found.Groups)
		if err := cmp.Or(r.err, ctx.Err()); err != nil {
			return err
		} else if found.Next == "" {
			return r.checkPast(ctx, next.Parts) // an object may have gone meanwhile
		}
		next.From = found.Next
	}
}

func (r *run) readsHistory() bool { return r.asOf != 0 || r.question != nil }

// checkPast fails unless the catalog lists all selected objects that existed at the time of the scan. A partial scan reports each of the others once.
func (r *run) checkPast(ctx context.Context, parts []selection) error {
	if r.asOf == 0 {
		return nil
	}
	lost := make(map[string][]string) // by type
	for i, p := range parts {
		if _, asked := lost[p.Type]; !asked {
			asking, cancel := r.Router.WithTimeout(ctx)
			names, err := r.Router.LostAt(asking, p.Type, r.asOf)
			if cancel(); err != nil {
				return err
			}
			lost[p.Type] = names
		}
		for _, name := range lost[p.Type] {
			switch {
			case !p.Objects.Has(name) || slices.Contains(r.lost, name):
			case !r.query.Partial:
				return router.ErrLost(name)
			default:
				r.lost = append(r.lost, name)
				r.send(ctx, relation.Batch{Part: i, Object: name, Skipped: router.ErrLost(name).Error()})
			}
		}
	}
	return r.err
}

// validate refuses what would read a table or a column twice, since that makes the work for one row unbounded.
func validate(parts []relation.Part) error {
	if len(parts) > maxParts {
		return fmt.Errorf("a scan reads at most %d tables: name fewer", maxParts)
	}
	seen := make(map[[2]string]bool)
	for _, p := range parts {
		t, columns := &p.Table, make(map[relation.Column]bool)
		if err := t.CheckSize(); err != nil {
			return err
		}
		kinds := []relation.Kind{relation.Rows, relation.Stream, relation.Changes}
		if t.Source == "" {
			kinds = []relation.Kind{relation.States, relation.Entries}
		}
		if !slices.Contains(kinds, t.Kind) || seen[[2]string{t.Type, t.Source}] {
			return fmt.Errorf("table %.100q is not as the schema has it, or is there twice", t.Name)
		}
		seen[[2]string{t.Type, t.Source}] = true
		for _, c := range t.Columns {
			if columns[c] {
				return fmt.Errorf("table %.100q has the column %.100q twice", t.Name, c.Name)
			}
			columns[c] = true
		}
	}
	return nil
}

// A run is one scan at the node that was asked.
type run struct {
	*Scanner
	query    relation.Scan
	asOf     int64     // of the query, or 0
	question *question // nil in a scan of rows
	lost     []string  // see checkPast
	emit     func(relation.Batch) error
	cancel   func()

	newStates [][]byte // the cells of unused groups, by part

	turn scheduler.Lock // guards emit and err
	err  error
}

// A pending is a group that has not been read yet.
type pending struct {
	target
	unused     bool
	search     router.Search
	route      cache.Route
	sent, done bool
	err        error // of the last attempt
}

// inTurn calls f unless the scan has ended, and ends it if f fails.
func (r *run) inTurn(ctx context.Context, f func() error) {
	if r.turn.Lock(ctx, r.Exec) != nil {
		return
	}
	defer r.turn.Unlock()
	if ctx.Err() != nil {
		return
	}
	if r.err = f(); r.err != nil {
		r.cancel()
	}
}

func (r *run) send(ctx context.Context, b relation.Batch) {
	r.inTurn(ctx, func() error { return r.emit(b) })
}

// readAll reads groups in rounds. Each round repeats those that have failed, so their waiting times overlap.
func (r *run) readAll(ctx context.Context, groups []listed) {
	var left []*pending
	for _, g := range groups {
		if g.Unused && r.readsHistory() || slices.Contains(r.lost, g.Target.Name) {
			continue
		}
		left = append(left, &pending{target: g.Target, unused: g.Unused, search: r.Router.Search(g.Target.Name, g.Target.Type)})
	}
	var waited time.Duration // in rounds that have read nothing, so that neither large groups nor a slow reader count
	for round := 0; len(left) > 0 && ctx.Err() == nil; round++ {
		began, before := r.Exec.Monotonic(), len(left)
		r.attempt(ctx, left)
		left = slices.DeleteFunc(left, func(g *pending) bool { return r.settle(ctx, g, waited > r.Router.Timeout) })
		if len(left) > 0 {
			_ = r.Router.Backoff(ctx, round, left[0].err) // the loop looks at ctx
		}
		if round > 0 && len(left) == before {
			waited += time.Duration(r.Exec.Monotonic() - began)
		}
	}
}

// attempt sends one request to each node that leads some of the groups.
func (r *run) attempt(ctx context.Context, groups []*pending) {
	var nodes []ident.NodeID
	byNode := make(map[ident.NodeID][]*pending)
	routing, cancel := r.Exec.WithTimeout(ctx, rpc.ServeTimeout)
	defer cancel()
	_ = r.Exec.Each(len(groups), parallelGroups, func(i int) error {
		if g := groups[i]; !g.unused {
			g.route, g.err = g.search.Route(routing)
		}
		return nil
	})
	for _, g := range groups {
		switch g.ID = g.route.Group; {
		case g.err != nil:
		case g.ID == 0 && r.readsHistory():
			g.done = true
		case g.ID == 0:
			g.err = r.readUnused(ctx, g)
			g.done = g.err == nil
		default:
			if byNode[g.route.Leader] == nil {
				nodes = append(nodes, g.route.Leader)
			}
			byNode[g.route.Leader] = append(byNode[g.route.Leader], g)
		}
	}
	_ = r.Exec.Each(len(nodes), parallelNodes, func(i int) error {
		err := r.fetch(ctx, nodes[i], byNode[nodes[i]])
		for _, g := range byNode[nodes[i]] {
			if !g.done {
				g.err = g.search.Failed(ctx, g.route, cmp.Or(g.err, err, rpc.ErrMalformedRequest))
			}
		}
		return nil
	})
}

// settle reports whether a group needs no further attempt. Another moment must never continue the rows of one that was lost.
func (r *run) settle(ctx context.Context, g *pending, late bool) bool {
	err := g.err
	switch {
	case g.done:
		return true
	case g.sent:
		err = fmt.Errorf("it failed after some of its rows were sent: %w", err)
	case errors.Is(err, group.ErrNoGroup), errors.Is(err, group.ErrWrongType): // it has ended or was removed
		return true
	case !late && (router.Retriable(err) || errors.Is(err, context.DeadlineExceeded)):
		return false
	}
	r.inTurn(ctx, func() error {
		if r.query.Partial {
			return r.emit(relation.Batch{Part: g.Parts[0], Object: g.Name, Skipped: err.Error()})
		}
		if errors.Is(err, group.ErrNoHistory) {
			return fmt.Errorf("object %q: %w", g.Name, err)
		}
		return fmt.Errorf("group %q %w: %v", g.Name, ErrUnreadable, err)
	})
	return true
}

// fetch reads groups through one cursor. It sets done or err for each group that the leader has finished.
func (r *run) fetch(ctx context.Context, node ident.NodeID, groups []*pending) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	next := request{Cursor: r.Draw(), Parts: slices.Clone(r.query.Parts), AsOf: r.asOf, Question: r.question}
	for i := range next.Parts {
		next.Parts[i].Objects = relation.Objects{} // the targets say it all
	}
	for _, g := range groups {
		next.Groups = append(next.Groups, g.target)
	}
	next.addEdit()
	defer r.keepOpen(node, next.Cursor)()
	for number := 1; ; next = (request{Cursor: next.Cursor}) {
		p, cells, err := decodePage(r.Client.AskFor(ctx, node, rpc.EncodeRequest(rpc.OpScan, &next), rpc.ServeTimeout))
		switch {
		case err != nil || ctx.Err() != nil:
			return cmp.Or(ctx.Err(), err)
		case p.Number == 0:
			continue
		case p.Number != number:
			return errCursorLost
		}
		for _, piece := range p.Pieces {
			if uint(piece.Group) >= uint(len(groups)) || uint(piece.Bytes) > uint(len(cells)) {
				return rpc.ErrMalformedRequest
			}
			g := groups[piece.Group]
			if piece.End != nil {
				_, g.err = rpc.ReadAnswer(node, g.Name, piece.End)
				g.done = g.err == nil
				continue
			}
			g.sent = true
			r.send(ctx, relation.Batch{Part: piece.Part, Object: g.Name, Rows: piece.Rows, Cells: cells[:piece.Bytes]})
			cells = cells[piece.Bytes:]
		}
		if number++; p.Last {
			return nil
		}
	}
}

// keepOpen keeps a cursor from expiring while the reader is slow, and closes it after end was called.
func (r *run) keepOpen(node ident.NodeID, id uint64) (end func()) {
	ended := make(chan struct{})
	r.Exec.Background(func(ctx context.Context) {
		for closes := false; !closes; {
			waiting, cancel := r.Exec.WithTimeout(ctx, cursorIdle/4)
			_, err := scheduler.Await(waiting, r.Exec, ended)
			if cancel(); ctx.Err() != nil {
				return
			}
			closes = err == nil
			_, _ = r.Client.Ask(ctx, node, rpc.EncodeRequest(rpc.OpScan, &request{Cursor: id, Keep: !closes, Close: closes})) // or it expires
		}
	})
	return func() { close(ended) }
}
