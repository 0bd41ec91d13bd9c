package engine

import (
	"errors"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/engine/queue"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// Calls to an event loop that is closed or full are refused, and their bytes do not count as waiting.
func TestRefusedCallsDoNotFillTheLane(t *testing.T) {
	for _, c := range []struct {
		closed bool
		waits  int64
		want   error
	}{{true, 0, ErrStopped}, {false, maxQueuedBytes, group.ErrOverloaded}} {
		l := &eventLoop{host: (&Host{shared: shared{exec: scheduler.System}}).connect(), wake: make(chan struct{}, 1), closed: c.closed}
		l.queued = int(c.waits)
		m := &member{loop: l}
		if err := l.propose(m, &queue.Proposal{Item: protocol.Item{Body: make([]byte, 100)}}); !errors.Is(err, c.want) {
			t.Errorf("a command: %v, want %v", err, c.want)
		}
		if err := l.read(readRequest{member: m}); !errors.Is(err, c.want) {
			t.Errorf("a query: %v, want %v", err, c.want)
		}
		l.deliver([]inMessage{{body: make([]byte, 7)}})
		if waits := int64(l.queued); waits != c.waits || len(l.inbox.messages) > 0 {
			t.Errorf("after %v: %d bytes wait, want %d", c.want, waits, c.waits)
		}
	}
}
