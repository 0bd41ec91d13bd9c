package router

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/cache"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/cancellation"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/watch"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// Watch yields the answers to a query, see fleet.Node.Watch.
func (r *Router) Watch(ctx context.Context, name string, query []byte, opts ...group.CallOption) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		w := watcher{Router: r, name: name, query: query, options: calloption.Resolve(opts), yield: yield}
		err := protocol.CheckWatch(query, &w.options)
		if err == nil {
			err = w.run(ctx)
		}
		if errors.Is(err, errLeft) {
			return
		}
		yield(nil, &group.CallError{Op: "watch", Group: name, Outcome: ReadOutcome(err), Err: r.withNames(err)})
	}
}

// errLeft is returned when a watcher wants no more answers.
var errLeft = errors.New("the watcher has left")

// errUnordered makes a watcher ask for its first answer again. The query depends on the time, and the node's other
// watchers have another answer from the same state. Either may be the older one, and their poll soon catches up.
var errUnordered = errors.New("two answers come from the same state")

// watcher is one call of Watch.
type watcher struct {
	*Router
	name    string
	query   []byte
	options calloption.Options
	yield   func([]byte, error) bool

	group ident.GroupID // that answered last. Earlier groups of the name are not asked any more
	told  [16]byte      // watch.SumOf the last answer, zero if there was none
}

// run yields answers of one group of the name after another. If the type is created on demand and there is no group, it yields the
// answer from the state of a new one.
func (w *watcher) run(ctx context.Context) error {
	for dormant := 0; ; {
		first, err := w.firstAnswer(ctx)
		switch {
		case err == nil:
			if dormant, err = 0, w.watchGroup(ctx, first); errors.Is(err, protocol.ErrDormant) {
				w.group-- // it may begin again
			}
			if err == errUnordered {
				w.group--
				err = nil
			}
			if errors.Is(err, group.ErrNoGroup) {
				err = w.afterGroup(ctx, err)
			}
		case errors.Is(err, group.ErrNoGroup) && w.options.OnDemand != nil:
			// The catalog's leader has confirmed it during this attempt, see groupNamed.
			lingers := errors.Is(err, protocol.ErrDormant)
			if err = w.tellNew(ctx, err); err == nil && lingers { // the catalog may not know that yet, and then awaitGroup does not wait
				err, dormant = w.pauseFollowing(ctx, dormant, protocol.ErrDormant), dormant+1
			}
			if err == nil {
				err = w.awaitGroup(ctx, w.name, w.group)
			}
		}
		if err != nil {
			return err
		}
	}
}

// tell yields an answer, unless the watcher has it.
func (w *watcher) tell(body []byte, sum [16]byte) error {
	if w.told == sum {
		return nil
	}
	answer, err := protocol.DecodeResult(body)
	var answered *group.MachineError
	if err != nil && !errors.As(err, &answered) {
		return err // the leader's program does not know the query
	}
	w.told = sum
	if !w.yield(answer, err) {
		return errLeft
	}
	return nil
}

// tellNew yields the answer from the state of a new group, after gone has said that the name has none.
func (w *watcher) tellNew(ctx context.Context, gone error) error {
	check := func(ctx context.Context) ([]byte, error) { return nil, w.mayReadNew(ctx, w.name, w.options.Type, gone) }
	if _, err := w.Retry(ctx, check); err != nil {
		return err
	}
	result, err := w.Calls.QueryNew(w.name, w.options.Type, w.options.OnDemand.Query, w.query)
	body, err := protocol.EncodeQueryResult(result, err)
	if err != nil {
		return err
	}
	return w.tell(body, watch.SumOf(body))
}

// watchGroup yields answers of the group that gave the first one, until it ends.
func (w *watcher) watchGroup(ctx context.Context, first watch.Answer) error {
	s := w.subscribe(w.name, subscriptionKey{w.group, string(w.query)}, first)
	defer w.unsubscribe(s)
	// A wait locks each channel that it waits for, so the watchers share only that of the subscription. It also ends when the node closes.
	ctx, cancel := scheduler.WithCancel(ctx, w.Exec)
	defer cancel()
	if shared, _ := s.newest(); shared.known.Index == first.Index && !bytes.Equal(shared.body, first.Body) {
		return cmp.Or(w.Backoff(ctx, 1, nil), errUnordered)
	}
	for seen := uint64(0); ; {
		if err := ctx.Err(); err != nil {
			return err
		}
		changed := s.changed.Wait()
		newest, err := s.newest()
		switch {
		case newest.number != seen:
			seen = newest.number
			if err := w.tell(newest.body, newest.known.Sum); err != nil {
				return err
			}
		case err != nil:
			return err
		default:
			if _, err := scheduler.Await(ctx, w.Exec, changed); err != nil {
				return err
			}
		}
	}
}

// afterGroup returns nil if the watch goes on in the next group of the name. That is so for all groups that are created on demand,
// and for groups that were recovered. Otherwise it returns gone, the error that says that the group has ended.
func (w *watcher) afterGroup(ctx context.Context, gone error) error {
	if w.options.OnDemand != nil {
		return nil
	}
	var now LocateReply
	_, err := w.Retry(ctx, func(ctx context.Context) (_ []byte, err error) {
		now, err = w.LocateNow(ctx, w.name)
		return nil, err
	})
	switch {
	case errors.Is(err, group.ErrNoGroup), err == nil && !now.Recovered:
		return gone
	}
	return err
}

// firstAnswer returns a linearizable answer of the next group. Each watcher asks for itself at first: what others on this node
// have may lack what this one knows to be there. The first answer of a watch fails as a query does. Later the watcher waits for as
// long as it takes.
func (w *watcher) firstAnswer(ctx context.Context) (first watch.Answer, err error) {
	for {
		first, err = w.askNext(ctx)
		if w.told == [16]byte{} || !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil {
			return first, err
		}
	}
}

func (w *watcher) askNext(ctx context.Context) (first watch.Answer, err error) {
	ctx, cancel := w.WithTimeout(ctx)
	defer cancel()
	last := w.group
	find := w.routeAvoiding
	if w.options.OnDemand != nil {
		find = func(ctx context.Context, name string, avoid *backoff) (cache.Route, error) {
			route, err := w.usedRoute(ctx, name, avoid)
			if errors.Is(err, group.ErrNoGroup) && route.Type != "" { // the group has no members yet, but it has a type
				err = cmp.Or(w.checkType(ctx, name, route, w.options.Type, nil), err)
			}
			return route, err
		}
	}
	err = w.atLeader(ctx, w.name, find, func(ctx context.Context, route cache.Route) (err error) {
		if route.Group <= last {
			w.Table.Drop(w.name, route)
			return errStaleRoute(w.name)
		}
		if err = w.checkType(ctx, w.name, route, w.options.Type, nil); err != nil {
			return err
		}
		first, err = w.poll(ctx, route, w.query, watch.Known{}, w.deadline(ctx))
		if err == nil && first.Body == nil {
			err = fmt.Errorf("node %s: %w", route.Leader, rpc.ErrNoAnswer)
		}
		if err == nil {
			w.group = route.Group
		}
		return err
	})
	return first, err
}

// poll asks the leader for an answer other than the known one, see engine.Calls.Watch.
func (r *Router) poll(ctx context.Context, route cache.Route, query []byte, known watch.Known, deadline time.Time) (watch.Answer, error) {
	if route.Leader != r.ID {
		return r.pollRemote(ctx, route, query, known, deadline)
	}
	type outcome struct {
		answer watch.Answer
		err    error
	}
	ended := make(chan outcome, 1)
	r.Calls.Watch(route.Group, query, known, func() error { return canceled(ctx) }, func(a watch.Answer, err error) { ended <- outcome{a, err} })
	o, err := scheduler.Await(ctx, r.Exec, ended)
	if err != nil {
		return watch.Answer{}, err
	}
	return o.answer, o.err
}

// canceled returns the error of a watcher that has left. One whose deadline has passed may ask again, so its query goes on.
func canceled(ctx context.Context) error {
	if err := ctx.Err(); errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// pollRemote is poll at another node. The ticket lets it stop the query when the watcher leaves.
func (r *Router) pollRemote(ctx context.Context, route cache.Route, query []byte, known watch.Known, deadline time.Time) (watch.Answer, error) {
	ticket := cancellation.Ticket{Sender: uint64(r.ID), Number: r.tickets.Add(1)}
	a := r.ask(ctx, route, rpc.AppendWatch(nil, route.Group, ticket, known, query), deadline)
	if a.err == nil {
		return rpc.DecodeWatched(a.result)
	}
	if canceled(ctx) != nil {
		r.Wire.CallAsync(route.Leader, rpc.AppendCancelQuery(nil, ticket), r.Exec.Now().Add(attemptTimeout), func([]byte, error) {})
	}
	return watch.Answer{}, a.err
}

// subscriptions are the watched queries of this node.
type subscriptions struct {
	mu    sync.Mutex
	byKey map[subscriptionKey]*subscription
}

type subscriptionKey struct {
	group ident.GroupID
	query string
}

// A subscription follows the answer to one query of one group for all its watchers on this node.
type subscription struct {
	name     string
	key      subscriptionKey
	watchers int // guarded by subscriptions.mu
	cancel   context.CancelFunc

	changed scheduler.Signal
	mu      sync.Mutex
	last    followed
	err     error // why there are no more
}

// followed is the newest answer of a subscription.
type followed struct {
	known  watch.Known
	body   []byte
	number uint64 // of answers so far
}

// subscribe returns the subscription to a query, which has the given answer or a newer one. It starts it for the first
// watcher.
func (r *Router) subscribe(name string, key subscriptionKey, first watch.Answer) *subscription {
	all := &r.subscriptions
	all.mu.Lock()
	defer all.mu.Unlock()
	s := all.byKey[key]
	if s != nil {
		s.offerNewer(first)
	} else {
		s = &subscription{name: name, key: key}
		s.offer(first)
		if all.byKey == nil {
			all.byKey = make(map[subscriptionKey]*subscription)
		}
		all.byKey[key] = s
		ctx, cancel := scheduler.WithCancel(r.Exec.Context(), r.Exec)
		s.cancel = cancel
		if !r.Exec.Background(func(context.Context) { r.follow(ctx, s) }) {
			s.end(rpc.ErrClosed)
		}
	}
	s.watchers++
	return s
}

// unsubscribe ends the subscription after its last watcher.
func (r *Router) unsubscribe(s *subscription) {
	all := &r.subscriptions
	all.mu.Lock()
	defer all.mu.Unlock()
	if s.watchers--; s.watchers == 0 {
		s.cancel()
		r.dropSubscription(s)
	}
}

// dropSubscription makes later watchers start another one. The caller holds the lock.
func (r *Router) dropSubscription(s *subscription) {
	if r.subscriptions.byKey[s.key] == s {
		delete(r.subscriptions.byKey, s.key)
	}
}

// offer takes an answer, unless the subscription has one from a newer state. Answers overtake each other: a poll of a former
// leader may end late, and watchers that come later ask for themselves.
func (s *subscription) offer(a watch.Answer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a.Index >= s.last.known.Index {
		s.take(a)
	}
}

// offerNewer is offer for the first answer of a watcher, which counts only if it comes from a newer state.
func (s *subscription) offerNewer(a watch.Answer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a.Index > s.last.known.Index {
		s.take(a)
	}
}

func (s *subscription) take(a watch.Answer) {
	if a.Body == nil {
		return
	}
	s.last.known.Index = a.Index
	if !bytes.Equal(a.Body, s.last.body) {
		s.last.known.Sum, s.last.body = watch.SumOf(a.Body), a.Body
		s.last.number++
		s.changed.Raise()
	}
}

func (s *subscription) newest() (followed, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last, s.err
}

func (s *subscription) end(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = err
	s.changed.Raise()
}

// follow polls the group's leader, whoever that is, until the last watcher has gone or the group has.
func (r *Router) follow(ctx context.Context, s *subscription) {
	avoid := backoff{exec: r.Exec}
	for tries := 0; ; tries++ {
		err := r.pollOnce(ctx, s, &avoid)
		if err == nil {
			tries, avoid = -1, backoff{exec: r.Exec}
			continue
		}
		if ctx.Err() == nil && (Retriable(err) || errors.Is(err, context.DeadlineExceeded)) {
			if err = r.pauseFollowing(ctx, tries, err); err == nil {
				continue
			}
		}
		if closed := r.Exec.Err(); closed != nil {
			err = closed
		}
		r.subscriptions.mu.Lock()
		r.dropSubscription(s)
		r.subscriptions.mu.Unlock()
		s.end(err)
		return
	}
}

// pauseFollowing waits before the next attempt. While a group has no leader for long, its watchers must cost little.
func (r *Router) pauseFollowing(ctx context.Context, tries int, err error) error {
	if tries > 20 {
		if err := scheduler.Sleep(ctx, r.Exec, time.Duration(r.Rand(int(2*time.Second)))); err != nil {
			return err
		}
	}
	return r.Backoff(ctx, tries, err)
}

// usedRoute is like routeAvoiding, but begins no group. If nobody has used the group yet, the error is ErrNoGroup.
func (r *Router) usedRoute(ctx context.Context, name string, avoid *backoff) (cache.Route, error) {
	route, err := r.findRoute(ctx, name, avoid)
	if err == nil && route.Group == 0 {
		err = fmt.Errorf("nobody has used group %q yet: %w", name, group.ErrNoGroup)
	}
	return route, err
}

// pollOnce waits for the next answer at the leader.
func (r *Router) pollOnce(ctx context.Context, s *subscription, avoid *backoff) error {
	route, err := r.usedRoute(ctx, s.name, avoid)
	switch {
	case err != nil:
		return err
	case route.Group < s.key.group:
		r.Table.Drop(s.name, route)
		return errStaleRoute(s.name)
	case route.Group > s.key.group:
		return fmt.Errorf("group %q was removed, and another one has its name: %w", s.name, group.ErrNoGroup)
	}
	s.mu.Lock()
	known := s.last.known
	s.mu.Unlock()
	// The connection to a node that stops or cannot be reached ends within seconds, and the poll with it.
	a, err := r.poll(ctx, route, []byte(s.key.query), known, r.Exec.Now().Add(watch.PollTime+rpc.ServeTimeout))
	if err != nil {
		avoid.note(route, err)
		r.learn(s.name, route, err)
		return err
	}
	s.offer(a)
	return nil
}
