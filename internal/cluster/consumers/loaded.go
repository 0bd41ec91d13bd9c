package consumers

import (
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// extendEvery limits how often a visit takes up further objects, since it must read all groups to list them.
const extendEvery = 10 * time.Second

// loadedGroups follows the groups that begin with a state. The zero value has seen none.
type loadedGroups struct {
	of       *catalog.Machine
	seen     uint64                        // the index up to which it has read the changes
	newest   map[string]ident.GroupID      // by type
	extendAt map[appversion.Consumer]int64 // monotonic time
}

func (l *loadedGroups) follow(c *catalog.Machine) {
	if l.of != c {
		*l = loadedGroups{of: c, newest: map[string]ident.GroupID{}, extendAt: map[appversion.Consumer]int64{}}
	}
	note := func(g *catalog.Group) {
		if g.Loaded {
			l.newest[g.Type] = max(l.newest[g.Type], g.ID)
		}
	}
	changed, _, index, complete := c.Changes(l.seen)
	l.seen = index
	if !complete {
		for g := range c.EachGroup() {
			note(g)
		}
	}
	for _, id := range changed {
		if g, exists := c.GroupByID(id); exists {
			note(g)
		}
	}
}

// extends reports whether a visit should take up further objects now. It lets a running restore finish first.
func (l *loadedGroups) extends(c *catalog.Machine, visit *catalog.Visit, now int64) bool {
	newest := l.newest[visit.Consumer.Type]
	if at, postponed := l.extendAt[visit.Consumer]; newest < visit.Below || (postponed && now < at) {
		return false
	}
	g, exists := c.GroupByID(newest)
	return !exists || (g.Phase != catalog.Loading && !c.Restores().Close(g))
}

func (l *loadedGroups) postpone(consumer appversion.Consumer, now int64) {
	l.extendAt[consumer] = now + int64(extendEvery)
}
