package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/stray"
	"github.com/raftfleet/raftfleet/internal/transport/attempts"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

// Watch yields the answer of a group's machine to a query, and each new answer after commands have changed it; see
// [group.Operation.Watch]. The answers must not be changed. If its node fails or is no longer ready, the watch goes on at another one.
// Without a first answer within [Config].CallTimeout, it ends with an error. After that, it waits for as long as it takes.
func (c *Client) Watch(ctx context.Context, name string, query []byte, opts ...group.CallOption) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		stray.Read(ctx, name)
		w := watcher{call: c.newCall("watch", callstream.Watch, name, query, opts), yield: yield}
		if err := w.run(ctx); err != errLeft {
			yield(nil, w.failed(err))
		}
	}
}

var (
	errLeft     = errors.New("the watcher has left")
	errNotReady = errors.New("the node is not ready")
)

// watcher is one call of Watch.
type watcher struct {
	*call
	yield func([]byte, error) bool
	first *time.Timer        // limits the time until the first answer
	told  *callstream.Answer // the last one
}

// run asks one node after another. Each begins with a linearizable answer, so the answers never go back.
func (w *watcher) run(parent context.Context) error {
	if err := w.checkSize(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(parent)
	defer cancel()
	w.first = time.AfterFunc(w.client.timeout, cancel)
	defer w.first.Stop()
	for {
		s, err := w.client.awaitStream(ctx, w.client.zone, 0, w.node)
		if err == nil {
			w.node = s.node
			var again bool
			if again, err = w.follow(ctx, s); again {
				if ctx.Err() == nil {
					w.last = err
				}
				err = w.pause(ctx)
			}
		} else {
			w.attempts.On(withoutStream(ctx, err))
			if ctx.Err() != nil {
				w.last = w.client.unreachable()
			}
		}
		switch {
		case err == nil:
		case err == errLeft || ctx.Err() == nil || parent.Err() != nil:
			return err
		case w.last == nil:
			return context.DeadlineExceeded
		default:
			return fmt.Errorf("%w; last: %w", context.DeadlineExceeded, w.last)
		}
	}
}

// follow yields the answers of one node. again says whether another attempt can help.
func (w *watcher) follow(ctx context.Context, s *stream) (again bool, err error) {
	answers, err := s.send(ctx, &w.request)
	if err != nil {
		return true, err
	}
	w.tries++
	defer func() {
		if s.forget(w.request.Number) {
			s.cancel(w.request.Number)
		}
	}()
	for {
		changed := w.client.changed.next()
		if !s.beat.Load().Ready { // it may be cut off, and would then not notice new commands
			if other, _ := w.client.choose(w.client.zone, 0, s.node); other != nil && other.beat.Load().Ready {
				return true, errNotReady
			}
		}
		a, err := s.await(ctx, answers, changed)
		switch {
		case err != nil || ctx.Err() != nil:
			return true, err
		case a == nil:
		case a.EndsWatch():
			return a.Judge(&w.request, &w.attempts) == attempts.Retry, a.Failure.Err()
		case !w.tell(a):
			return false, errLeft
		}
	}
}

// tell yields an answer, unless the watcher has it from another node. It reports whether the watcher wants more.
func (w *watcher) tell(a *callstream.Answer) bool {
	w.first.Stop()
	told := w.told
	w.told, w.rounds, w.last = a, 0, nil
	if a.Failure != nil {
		return told != nil && told.Failure != nil && *told.Failure == *a.Failure || w.yield(nil, a.Failure.Err())
	}
	return told != nil && told.Failure == nil && bytes.Equal(told.Body, a.Body) || w.yield(a.Body, nil)
}
