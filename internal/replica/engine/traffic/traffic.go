// Package traffic counts the calls of a group, and ranks groups by their load. Any goroutine may use a Counter.
package traffic

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Load is how much work a group has, and how large it is.
type Load struct {
	Commands, Queries float64 // each second, about the last 10 s; linearizable queries only
	Bytes             int64   // the last snapshot, and the log since then
	Timers            int64
}

// Add adds the load of another group.
func (l *Load) Add(o Load) {
	l.Commands += o.Commands
	l.Queries += o.Queries
	l.Bytes += o.Bytes
	l.Timers += o.Timers
}

// LoadOrder says which groups come first.
type LoadOrder string

const (
	ByLoad   LoadOrder = "load" // commands and queries; also any other value
	BySize   LoadOrder = "size"
	ByTimers LoadOrder = "timers"
)

func (o LoadOrder) weight(l Load) float64 {
	switch o {
	case BySize:
		return float64(l.Bytes)
	case ByTimers:
		return float64(l.Timers)
	}
	return l.Commands + l.Queries
}

// GroupLoad is the load of one group.
type GroupLoad struct {
	Group ident.GroupID
	Load
}

// Busiest has the load of all groups of a node, or of a fleet, and those with the most.
type Busiest struct {
	Total  Load
	Groups []GroupLoad
}

// Keeps reports whether Add would keep a group.
func (b *Busiest) Keeps(g GroupLoad, order LoadOrder, limit int) bool {
	_, keeps := b.rank(g, order, limit)
	return keeps
}

func (b *Busiest) rank(g GroupLoad, order LoadOrder, limit int) (at int, keeps bool) {
	weight := order.weight(g.Load)
	at, _ = slices.BinarySearchFunc(b.Groups, g, func(a, g GroupLoad) int {
		return cmp.Or(cmp.Compare(weight, order.weight(a.Load)), cmp.Compare(a.Group, g.Group))
	})
	return at, weight > 0 && at < limit
}

// Add adds a group. It keeps at most limit groups, and none without any load of the kind that the order is about.
func (b *Busiest) Add(g GroupLoad, order LoadOrder, limit int) {
	if at, keeps := b.rank(g, order, limit); keeps {
		b.Groups = slices.Insert(b.Groups, at, g)
		b.Groups = b.Groups[:min(len(b.Groups), limit)]
	}
}

// trafficWindow is the time over which commands and queries are counted.
const trafficWindow = 10 * time.Second

// Counter counts the commands and queries of a group. The event loop adds once for all that came in one iteration.
type Counter struct {
	mu      sync.Mutex
	window  int64 // number of the present window
	present [2]uint32
	before  [2]uint32 // in the window before
}

// Add counts calls at a monotonic time.
func (t *Counter) Add(now int64, commands, queries int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.turn(now)
	t.present[0] += uint32(commands)
	t.present[1] += uint32(queries)
}

// turn begins another window if the time has come. The caller holds mu.
func (t *Counter) turn(now int64) {
	window := now / int64(trafficWindow)
	if window <= t.window { // callers read the clock before they lock
		return
	}
	t.before = [2]uint32{}
	if window == t.window+1 {
		t.before = t.present
	}
	t.window, t.present = window, [2]uint32{}
}

// Rates returns how many there were each second. Of the window before, it counts the part that is less than a window ago.
func (t *Counter) Rates(now int64) (commands, queries float64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.turn(now)
	left := 1 - float64(now%int64(trafficWindow))/float64(trafficWindow)
	rate := func(i int) float64 {
		return (float64(t.present[i]) + left*float64(t.before[i])) / trafficWindow.Seconds()
	}
	return rate(0), rate(1)
}
