package fleet

import (
	"fmt"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/replica/engine/trouble"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// A bad deploy can lose very many timers, whose events would displace all others. So within a lossPeriod, each object
// is logged once for a cause, and only the first lossEvents of them raise an event. One more event counts the rest.
const (
	lossPeriod = time.Minute
	lossEvents = 20
)

// recentLosses is what a node has reported in the current lossPeriod.
type recentLosses struct {
	mu           sync.Mutex
	seen         map[loss]bool // nil between periods
	withoutEvent int           // timers
}

type loss struct {
	object string
	cause  trouble.LossCause
}

// timersLost reports failed timers that an object has lost.
func (n *Node) timersLost(name string, cause trouble.LossCause, lost timers.Sample) {
	r := &n.losses
	r.mu.Lock()
	if r.seen == nil {
		r.seen = make(map[loss]bool)
		n.exec.AfterFunc(lossPeriod, n.endLossPeriod)
	}
	isFirst := !r.seen[loss{name, cause}]
	r.seen[loss{name, cause}] = true
	raises := isFirst && len(r.seen) <= lossEvents
	if !raises {
		r.withoutEvent += lost.Timers
	}
	r.mu.Unlock()

	if isFirst {
		n.log.Error("failed timers are lost", "group", name, "timers", lost.Timers, "cause", cause,
			"operation", lost.Operation, "key", lost.Key, "error", lost.Failure.Error)
	}
	if raises {
		n.events.Add(view.Event{Kind: "timer_lost", Node: n.cfg.Name, Group: name, Detail: describeLoss(cause, lost)})
	}
}

func (n *Node) endLossPeriod() {
	r := &n.losses
	r.mu.Lock()
	more := r.withoutEvent
	r.seen, r.withoutEvent = nil, 0
	r.mu.Unlock()
	if more > 0 {
		detail := fmt.Sprintf("%d more timers were lost in the last minute; the node's log names their objects", more)
		n.events.Add(view.Event{Kind: "timer_lost", Node: n.cfg.Name, Detail: detail})
	}
}

func describeLoss(cause trouble.LossCause, lost timers.Sample) string {
	why := "the object has no room for more failed timers"
	switch cause {
	case trouble.LostToRemoveAfter:
		why = "RemoveAfter has ended the object"
	case trouble.LostToUpgrade:
		why = "failed timers are kept only once all nodes are upgraded from release 7"
	}
	which := fmt.Sprintf("timer %s with the key %q", lost.Operation, lost.Key)
	if lost.Timers > 1 {
		which += fmt.Sprintf(" and %d more", lost.Timers-1)
	}
	return fmt.Sprintf("%s: %s; its last error was: %s", which, why, lost.Failure.Error)
}
