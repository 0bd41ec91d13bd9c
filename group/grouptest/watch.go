package grouptest

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/stray"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// A watcher is a watch that runs.
type watcher struct {
	name  string
	query []byte
	last  []watched // of the groups that have ended since it has looked
}

type watched struct {
	result []byte
	err    error
}

// Watch implements [group.Caller].
func (g *Group) Watch(ctx context.Context, name string, query []byte, opts ...group.CallOption) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		stray.Read(ctx, name)
		if err := refuseNested("watch", name); err != nil {
			yield(nil, err)
			return
		}
		w := &watcher{name: name, query: query}
		defer g.unwatch(w)
		for last := ""; ; {
			answers, changed, end := g.look(ctx, w, opts)
			for _, a := range answers {
				if _, rejected := errors.AsType[*group.CallError](a.err); rejected {
					end = a.err
					break
				}
				if now := fmt.Sprintf("%q %v", a.result, a.err); now != last {
					last = now
					if !yield(a.result, a.err) {
						return
					}
				}
			}
			if end != nil {
				yield(nil, end)
				return
			}
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	}
}

// look returns the answers to a watched query, and a channel that is closed when there may be others. A group that has ended has
// a last answer for those who watched it. If the type is created on demand, that of a new group follows.
func (g *Group) look(ctx context.Context, w *watcher, opts []group.CallOption) (answers []watched, changed chan struct{}, end error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.watchers[w] = true
	if answers, w.last = w.last, nil; len(answers) > 0 && !onDemand(opts) {
		return answers[:1], nil, &group.CallError{Op: "watch", Group: w.name, Outcome: group.Final, Err: group.ErrNoGroup}
	}
	if end = g.refuse(ctx, "watch", w.name, w.query, opts); end != nil {
		return answers, nil, end
	}
	ask := g.ask
	if g.ended() {
		ask = g.askNew
	}
	result, err := ask("watch", w.name, w.query)
	return append(answers, watched{result, err}), g.changed, nil
}

func (g *Group) unwatch(w *watcher) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.watchers, w)
	g.used = g.now
}

// showLast keeps the last answer of a group for its watchers, since the next group may begin before they look.
func (g *Group) showLast(last *rsm.State) {
	for w := range g.watchers {
		result, err := last.Query(w.query, feature.Newest)
		result, err = queryAnswer("watch", w.name, result, err)
		w.last = append(w.last, watched{result, err})
	}
}
