package sim

import (
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
)

// notYet is the time of something that has not happened.
const notYet = math.MaxInt64

// boxHistory has what callers were told, and what the operator has agreed to lose.
type boxHistory struct {
	answers     map[string][]*boxAnswer // by name, in the order of their ends
	listings    []boxListing
	refused     map[uint64]error // writes that must never be applied
	blindWrites map[uint64]bool
	ends        map[boxLife]int64 // when a command first ran that ends the life, if it commits
	ignored     map[boxLife]bool  // stranded lives that a later answer has ignored

	firstLoss  int64
	victims    []*machine      // of the last incident
	targets    map[string]bool // names that the operator is removing or recovering now
	givenUp    map[ident.GroupID]*givenUpGroup
	recoveries []*catalogRecovery
}

func newBoxHistory() *boxHistory {
	return &boxHistory{
		answers: make(map[string][]*boxAnswer), refused: make(map[uint64]error), blindWrites: make(map[uint64]bool),
		ends: make(map[boxLife]int64), targets: make(map[string]bool), givenUp: make(map[ident.GroupID]*givenUpGroup),
		ignored: make(map[boxLife]bool), firstLoss: notYet,
	}
}

// A boxCall says where and when a call was made.
type boxCall struct {
	node         ident.NodeID
	blind        bool // when it began, see runbookRun.blind
	began, ended int64
}

func (c boxCall) String() string {
	return fmt.Sprintf("through node %d (blind: %v) from %.3f to %.3f s", c.node, c.blind,
		float64(c.began)/1e9, float64(c.ended)/1e9)
}

// A boxAnswer is a successful read or write. Its Group is 0 if the box was absent.
type boxAnswer struct {
	boxCall
	boxReply
	name  string
	write uint64 // 0 for a read
}

func (a *boxAnswer) String() string {
	writes := a.Box.Writes
	return fmt.Sprintf("{%s in group %d %v: write %d, %d writes up to %v, key %q, ended: %v}",
		a.name, a.Group, a.boxCall, a.write, len(writes), writes[max(0, len(writes)-3):], a.Box.Key, a.Ended)
}

// A boxListing is a successful listing.
type boxListing struct {
	boxCall
	knows int64 // it must have the boxes that were created before this time
	names []string
}

// A boxLife lasts from the first write of a box to its end. A recovery or a restore begins another life.
type boxLife struct {
	group ident.GroupID
	first uint64
}

func (r *boxReply) life() boxLife {
	if len(r.Box.Writes) == 0 {
		return boxLife{}
	}
	return boxLife{r.Group, r.Box.Writes[0]}
}

func (h *boxHistory) mayEnd(r boxReply) {
	if _, known := h.ends[r.life()]; !known {
		h.ends[r.life()] = r.Ran
	}
}

// A givenUpGroup is one that the operator has recovered or removed.
type givenUpGroup struct {
	name        string
	began, done int64 // when the catalog recorded the attempt, and when the operator was told of its success
	// knownSince has the nodes that were there then, and those that have met one of these. All of them may get lost.
	knownSince map[ident.NodeID]int64
}

func (g *givenUpGroup) isKnownTo(call boxCall) bool {
	since, knows := g.knownSince[call.node]
	return knows && since <= call.began
}

// A catalogRecovery may strand groups: neither the new catalog nor any surviving node knows them.
type catalogRecovery struct {
	id          ident.GroupID
	began, done int64
	// mayOmit is the time from which the fleet may take a stranded group for absent. Without a copy, it has to wait until
	// the operator forgets nodes.
	mayOmit   int64
	nextGroup ident.GroupID
	survived  map[ident.GroupID]bool
	listed    map[ident.GroupID]int64 // since when the new catalog has a group
}

func (c *catalogRecovery) strands(g ident.GroupID) bool {
	return g != 0 && g < c.nextGroup && !c.survived[g]
}

// decided is called after each decision of the present catalog, with the groups that have changed.
func (r *runbookRun) decided(changed []ident.GroupID) {
	h, c := r.history, r.catalog.machine
	if last := h.lastRecovery(); c.ID() != ident.Catalog && (last == nil || last.id != c.ID()) {
		h.recoveries = append(h.recoveries, r.newRecovery())
	}
	for _, id := range changed {
		g, exists := c.GroupByID(id)
		if !exists {
			continue
		}
		if last := h.lastRecovery(); last != nil && last.listed[id] == 0 {
			last.listed[id] = r.now
		}
		switch was := h.givenUp[id]; {
		case was == nil && h.targets[g.Name] && (g.Phase == catalog.Removing || g.Phase == catalog.Recovering):
			h.givenUp[id] = &givenUpGroup{name: g.Name, began: r.now, done: notYet}
		case was != nil && was.done == notYet && g.Phase == catalog.Serving && !g.Unconfirmed:
			delete(h.givenUp, id) // the attempt was canceled
		}
	}
}

func (r *runbookRun) newRecovery() *catalogRecovery {
	m := r.catalog.machine
	c := &catalogRecovery{
		id: m.ID(), began: r.now, done: notYet, mayOmit: r.now, nextGroup: m.NextGroup(),
		survived: make(map[ident.GroupID]bool), listed: make(map[ident.GroupID]int64),
	}
	if m.LostTable() {
		c.mayOmit = notYet
	}
	for _, g := range r.groups {
		_, listed := m.GroupByID(g.id)
		c.survived[g.id] = listed || slices.ContainsFunc(g.replicas, func(s *replica) bool {
			return !s.removed && !s.node.gone && !slices.Contains(r.history.victims, r.machineOf(s.node))
		})
	}
	return c
}

func (h *boxHistory) lastRecovery() *catalogRecovery {
	if len(h.recoveries) == 0 {
		return nil
	}
	return h.recoveries[len(h.recoveries)-1]
}

func (h *boxHistory) catalogRecovered(now int64) {
	if c := h.lastRecovery(); c != nil {
		c.done = min(c.done, now)
	}
}

func (h *boxHistory) forgets(now int64) {
	if c := h.lastRecovery(); c != nil {
		c.mayOmit = min(c.mayOmit, now)
	}
}

// groupReplaced records that the operator has recovered or removed the group that had a name.
func (r *runbookRun) groupReplaced(name string) {
	for _, g := range r.history.givenUp {
		if g.name != name || g.done != notYet {
			continue
		}
		g.done, g.knownSince = r.now, make(map[ident.NodeID]int64)
		for _, m := range r.machines {
			if !r.blind[m] {
				g.knownSince[m.node.id] = 0
			}
		}
	}
}

// tell records that one node has told another one of all groups that were given up.
func (h *boxHistory) tell(from, to ident.NodeID, now int64) {
	for _, g := range h.givenUp {
		_, knows := g.knownSince[from]
		if _, knew := g.knownSince[to]; knows && !knew {
			g.knownSince[to] = now
		}
	}
}

// isGivenUp reports whether the operator had begun to recover or remove a group at some time.
func (h *boxHistory) isGivenUp(id ident.GroupID, at int64) bool {
	g := h.givenUp[id]
	return g != nil && g.began <= at
}

// gaveUpBetween reports whether the operator has begun to recover or remove a group of a name in some period.
func (h *boxHistory) gaveUpBetween(name string, from, to int64) bool {
	for _, g := range h.givenUp {
		if g.name == name && g.began >= from && g.began <= to {
			return true
		}
	}
	return false
}

// mayOverlook reports whether the catalog could not know of a group during a call.
func (h *boxHistory) mayOverlook(id ident.GroupID, call boxCall) bool {
	return slices.ContainsFunc(h.recoveries, func(c *catalogRecovery) bool {
		return c.strands(id) && call.ended >= c.mayOmit && (c.listed[id] == 0 || call.began <= c.listed[id])
	})
}

// missedRecovery reports whether a call was made on a node that could not know of an earlier recovery.
func (h *boxHistory) missedRecovery(call boxCall) bool {
	if !call.blind {
		return false
	}
	for id := range h.givenUp {
		if h.isGivenUp(id, call.ended) {
			return true
		}
	}
	return len(h.recoveries) > 0 && h.recoveries[0].began <= call.ended
}

// missedReplacement reports whether the node of an answer had not heard that a group of the name was given up.
func (h *boxHistory) missedReplacement(a *boxAnswer) bool {
	for _, g := range h.givenUp {
		if g.name == a.name && g.done <= a.ended && !g.isKnownTo(a.boxCall) {
			return true
		}
	}
	return false
}

// livingThroughout yields the boxes that have certainly lived from one time to another, each with the last answer
// before that period and the first one after it.
func (h *boxHistory) livingThroughout(from, to int64) iter.Seq2[*boxAnswer, *boxAnswer] {
	return func(yield func(before, after *boxAnswer) bool) {
		for _, name := range slices.Sorted(maps.Keys(h.answers)) {
			var before, after *boxAnswer
			for _, a := range h.answers[name] {
				if !a.blind && a.ended < from {
					before = a
				} else if !a.blind && a.began > to {
					after = a
					break
				}
			}
			if before == nil || after == nil || before.Group == 0 || before.life() != after.life() {
				continue
			}
			if !h.isGivenUp(before.Group, to) && !yield(before, after) {
				return
			}
		}
	}
}
