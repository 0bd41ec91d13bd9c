package serve

import (
	"context"
	"errors"
	"runtime"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/cancellation"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/base/timing"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// routedQueries answers the queries of other nodes with a few workers. The leader grants a query on an event loop,
// which must not run code of the program. And a goroutine for each query would cost more than the query.
type routedQueries struct {
	server *Server
	jobs   chan *queryJob
	gaveUp cancellation.Log
}

type queryJob struct {
	group  ident.GroupID
	query  typedef.Query
	caller cancellation.Caller
	grant  engine.ReadGrant
	reply  func([]byte)
}

// QueriesWaiting is the maximum number of granted queries that wait for a worker.
const QueriesWaiting = 4096

// Start starts the workers that answer queries.
func (s *Server) Start() {
	q := &s.queries
	q.server, q.jobs = s, make(chan *queryJob, QueriesWaiting)
	for range runtime.GOMAXPROCS(0) {
		s.Exec.Background(q.work)
	}
}

// work answers queries. If one is slow, another worker takes its place for good.
func (q *routedQueries) work(ctx context.Context) {
	s := q.server
	replaced := false // the host sets it only during a query
	substitute := func() func() {
		replaced = true
		s.Exec.Background(q.work)
		s.Exec.Background(q.help)
		return nil
	}
	for !replaced {
		j, err := scheduler.Await(ctx, s.Exec, q.jobs)
		switch {
		case err != nil:
			return
		case ctx.Err() != nil:
			// Await returns waiting queries first, even when ctx has ended. More may always arrive, so refuse
			// them.
			j.reply(rpc.AnswerFor(engine.ErrStopped))
		default:
			q.answer(j, substitute)
		}
	}
}

// help answers the queries that have waited behind a slow one. They may be slow too, so each that is starts two more helpers.
func (q *routedQueries) help(ctx context.Context) {
	substitute := func() func() {
		q.server.Exec.Background(q.help)
		q.server.Exec.Background(q.help)
		return nil
	}
	for ctx.Err() == nil {
		select {
		case j := <-q.jobs:
			q.answer(j, substitute)
		default:
			return
		}
	}
}

// caller returns the caller of a query or watch that has just come from another node.
func (q *routedQueries) caller(ctx context.Context, from ident.NodeID, ticket cancellation.Ticket) cancellation.Caller {
	c := q.gaveUp.Caller(ctx, ticket)
	c.Via = uint64(from)
	return c
}

// answerUnlessLeft is answer for a query that may have been stopped. If only a connection to its node was lost, the caller still waits, and must ask again.
func answerUnlessLeft(body []byte, err error) []byte {
	if errors.Is(err, context.Canceled) {
		err = engine.ErrStopped
	}
	return answer(body, err)
}

// ask accepts a query from another node.
func (q *routedQueries) ask(g ident.GroupID, caller cancellation.Caller, query typedef.Query, reply func([]byte)) {
	if q.server.Exec.Context().Err() != nil {
		reply(rpc.AnswerFor(engine.ErrStopped))
		return
	}
	j := &queryJob{group: g, query: query, caller: caller, reply: reply}
	if query.Kind == typedef.TrialQuery {
		done := func(result []byte, err error) { reply(answerUnlessLeft(protocol.EncodeQueryResult(result, err))) }
		q.server.Calls.Try(g, query, j.caller.Left, timing.TraceOf(caller.Context), done)
		return
	}
	q.server.Calls.GrantFor(g, query, q.whenGranted(j))
}

// whenGranted returns the function that passes a query to a worker once it has its grant.
func (q *routedQueries) whenGranted(j *queryJob) func(engine.ReadGrant, error) {
	return func(grant engine.ReadGrant, err error) {
		if err != nil {
			j.reply(answer(nil, err))
			return
		}
		j.grant = grant
		select {
		case q.jobs <- j:
		default:
			j.reply(rpc.AnswerFor(group.ErrOverloaded))
		}
	}
}

func (q *routedQueries) answer(j *queryJob, substitute watchdog.Substitute) {
	s := q.server
	if err := j.caller.Left(); err != nil {
		j.reply(answerUnlessLeft(nil, err))
		return
	}
	result, err := s.Calls.QueryOnWorker(s.Calls.AfterGrant(&j.caller, &j.grant), j.group, &j.grant, j.query, substitute)
	if err == engine.ErrNeedsMember {
		s.Calls.Grant(j.group, q.whenGranted(j))
		return
	}
	body, err := protocol.EncodeQueryResult(result, err)
	if !errors.Is(err, context.Canceled) && s.Calls.Expired(j.grant) {
		s.serve(j.reply, rpc.ServeTimeout, func(ctx context.Context) ([]byte, error) { // a worker must not wait for a quorum
			if s.Calls.Holds(ctx, j.grant) {
				return body, err
			}
			return nil, engine.ErrLeaseOver
		})
		return
	}
	j.reply(answerUnlessLeft(body, err))
}
