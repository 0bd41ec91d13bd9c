// Package poster carries the requests between groups, such as messages and the steps of transactions, through the router of a node.
package poster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/base/tracing"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/cluster/indexes"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/coordinator"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// answerTime is how long before its sender gives up a prepare stops waiting for the lock. A lock whose answer comes too late is held until it has
// asked for the decision. In a queue that is as long as the timeout, that would be each lock, and the queue would never get shorter.
const answerTime = time.Second

// Poster is a node as a coordinator.Poster.
type Poster struct {
	Exec  *scheduler.Scope
	Ready <-chan struct{} // closed once the node is open
	Types map[string]group.Type
	Parts // set before any member runs

	inFlight coordinator.InFlight
}

// Parts are the parts of a node that are built after its courier.
type Parts struct {
	Calls   *engine.Calls
	Clock   *engine.Clock
	Router  *router.Router
	Control *control.Control
	Indexes *indexes.Service
}

// WithTimeout implements coordinator.Poster.
func (p *Poster) WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return p.Exec.WithTimeout(ctx, d)
}

// InFlight implements coordinator.DirectPoster.
func (p *Poster) InFlight() *coordinator.InFlight {
	if p.isReady() && p.Router.Versions.FleetHas(feature.DirectTransactions) {
		return &p.inFlight
	}
	return nil
}

func (p *Poster) isReady() bool {
	select {
	case <-p.Ready:
		return true
	default:
		return false
	}
}

// Post implements coordinator.Poster.
func (p *Poster) Post(ctx context.Context, to coordinator.Address, requests ...protocol.Request) []group.Result[protocol.Answer] {
	if !p.isReady() { // the first members lead before the node is open
		if err := p.Exec.Await(ctx, 0, p.Ready); err != nil {
			return slices.Repeat([]group.Result[protocol.Answer]{{Err: err}}, len(requests))
		}
	}
	answers := make([]group.Result[protocol.Answer], len(requests))
	bodies := make([][]byte, len(requests))
	for i, r := range requests {
		if deadline, limited := ctx.Deadline(); limited && r.Locks() && !r.PreparesDirect() {
			left := deadline.Sub(p.Exec.Now())
			if r.Kind == protocol.RequestPrepare {
				left -= min(answerTime, left/3)
			}
			r.SetTimeout(p.Clock.Now(), left)
		}
		if r.Begins() {
			r.SetToken(httpapi.TokenOf(ctx))
		}
		p.Clock.RaiseCut(r.Cut)
		p.Control.Cuts.Stamp(&r)
		bodies[i] = r.Encode()
	}
	o := calloption.Options{Request: true, Type: to.Type}
	if t := p.Types[to.Type]; t != nil && to.Creates(typedef.Of(t)) {
		o.OnDemand = OnDemandOf(t)
	}
	unfit := o.OnDemand != nil && !o.OnDemand.Object && requests[0].Locks()
	if unfit {
		o.OnDemand = nil // it would refuse the transaction, and stay
	}
	option := func(calloption.Options) calloption.Options { return o }
	take := func(i int, result []byte, err error) {
		if unfit && errors.Is(err, group.ErrNoGroup) && group.OutcomeOf(err) == group.Final {
			err = transaction.NoObject(to.Name)
		}
		if answers[i].Err = err; err == nil {
			answers[i].Value, answers[i].Err = protocol.DecodeAnswer(result)
			p.Clock.RaiseCut(answers[i].Value.Cut)
		}
	}
	if len(bodies) == 1 {
		result, err := p.Router.Command(ctx, p.Exec.Now(), to.Name, bodies[0], option)
		take(0, result, err)
		return answers
	}
	for i, r := range p.Router.Commands(ctx, p.Exec.Now(), to.Name, bodies, option) {
		take(i, r.Value, r.Err)
	}
	return answers
}

// ReadIndex implements coordinator.IndexPoster.
func (p *Poster) ReadIndex(ctx context.Context, r *globalindex.Read) (globalindex.Result, error) {
	if !p.isReady() {
		if err := p.Exec.Await(ctx, 0, p.Ready); err != nil {
			return globalindex.Result{}, err
		}
	}
	answer, err := p.Indexes.Answer(ctx, r.Query()) // this node may have no copy of the catalog
	if err != nil {
		return globalindex.Result{}, err
	}
	return globalindex.ResultFormat.Decode(answer)
}

// Query implements coordinator.TrialPoster.
func (p *Poster) Query(ctx context.Context, to coordinator.Address, query []byte) ([]byte, error) {
	o := calloption.Options{Type: to.Type, Token: httpapi.TokenOf(ctx)}
	if t := p.Types[to.Type]; t != nil && to.Create {
		o.OnDemand = OnDemandOf(t)
	}
	return p.Router.Query(ctx, p.Exec.Now(), to.Name, query, func(calloption.Options) calloption.Options { return o })
}

// Scope implements coordinator.ScheduledPoster.
func (p *Poster) Scope() *scheduler.Scope { return p.Exec }

// Rand implements coordinator.ScheduledPoster.
func (p *Poster) Rand(n int) int { return p.Router.Rand(n) }

// Within returns a poster that limits the time for the beginning of a transaction.
func (p *Poster) Within(timeout time.Duration) coordinator.Poster {
	return &beginsWithin{Poster: p, until: p.Exec.Monotonic() + int64(timeout)}
}

type beginsWithin struct {
	*Poster
	until int64       // monotonic
	begun atomic.Bool // the transaction may have to be sent again, and the limit does not apply to that
}

func (p *beginsWithin) Post(
	ctx context.Context, to coordinator.Address, requests ...protocol.Request,
) []group.Result[protocol.Answer] {
	if p.begun.Load() || !requests[0].Begins() {
		return p.Poster.Post(ctx, to, requests...)
	}
	results := p.begin(ctx, to, requests...)
	status := results[0].Value.Status
	p.begun.Store(results[0].Err == nil && (status == protocol.StatusDone || status == protocol.StatusPending))
	return results
}

func (p *beginsWithin) begin(
	ctx context.Context, to coordinator.Address, requests ...protocol.Request,
) []group.Result[protocol.Answer] {
	left := time.Duration(p.until - p.Exec.Monotonic())
	if requests[0].Kind == protocol.RequestDirect && left > 4*probeTime { // a caller with less time makes no other attempt
		return p.postDirect(ctx, to, requests[0], left)
	}
	ctx, cancel := p.WithTimeout(ctx, left)
	defer cancel()
	return p.Poster.Post(ctx, to, requests...)
}

// probeTime is how long before its limit a direct transaction checks that its coordinator has a leader.
const probeTime = 500 * time.Millisecond

// postDirect ignores the limit if the coordinator has a leader by then. A direct transaction does not report that it has begun, so that must do as a sign.
func (p *beginsWithin) postDirect(
	ctx context.Context, to coordinator.Address, r protocol.Request, limit time.Duration,
) []group.Result[protocol.Answer] {
	limited, cancel := scheduler.WithCancel(ctx, p.Exec.Exec)
	defer cancel()
	stop := p.Exec.AfterFunc(limit-probeTime, func() {
		p.Exec.Background(func(context.Context) {
			if !p.Router.ReachesLeader(limited, to.Name, probeTime) {
				p.Exec.Sleep(limited, max(time.Duration(p.until-p.Exec.Monotonic()), 1))
				cancel()
			}
		})
	})
	defer stop()
	results := p.Poster.Post(limited, to, r)
	if call, ok := errors.AsType[*group.CallError](results[0].Err); ok && errors.Is(call, context.Canceled) && ctx.Err() == nil {
		call.Err = fmt.Errorf("its leader does not answer: %w", context.DeadlineExceeded)
	}
	return results
}

// OnDemandOf returns how the groups of a type are created, nil if they must be added.
func OnDemandOf(t group.Type) *calloption.OnDemand {
	if d := typedef.Of(t); d != nil {
		return calloption.Resolve(d.Options()).OnDemand
	}
	return nil
}

// NewCourier returns a courier that posts through p. If traced is true, it keeps the traces of transactions.
func (p *Poster) NewCourier(traced bool) *coordinator.Courier {
	var traces *tracing.Transactions
	if traced {
		traces = new(tracing.Transactions)
	}
	return &coordinator.Courier{
		Traces: traces, Exec: p.Exec, Poster: p, NotLeading: engine.ErrNotLeader,
		Stamp:     func(r *protocol.Request) { p.Control.Cuts.Stamp(r) },
		Now:       func() time.Time { return p.Clock.Now() },
		IsRetired: func(g ident.GroupID) bool { return p.Router.Retired.Has(g) },
		NameOf:    func(g ident.GroupID, own string) string { return p.Router.Catalog.NameOf(g, own) },
		Read:      func(g ident.GroupID, read func(*rsm.State)) error { return p.Calls.ReadLedger(g, read) },
		ReportLife: func(ctx context.Context, g ident.GroupID, life uint64, onlyRejections bool) error {
			if err := p.Exec.Await(ctx, 0, p.Ready); err != nil {
				return err
			}
			return p.Control.ReportLife(ctx, g, life, onlyRejections)
		},
	}
}
