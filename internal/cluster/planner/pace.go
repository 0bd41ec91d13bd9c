package planner

import (
	"maps"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// A few groups of any size may always move, see Limits.MovesFor. Unless an operator has set that number, small groups move beside them. Each takes
// some places, by its bytes. The number of places grows while moves end and callers do not notice them, and shrinks when calls become slow.
// The same holds for the rate of the groups that move in batches, see lumps.

const (
	// placeBytes is how much of a group's state needs another place.
	placeBytes = 64 << 10
	// There are firstPlaces when moves begin, and at most maxPlaces.
	firstPlaces = 16
	maxPlaces   = 1024
	// noPlace stands for the places of a group that moves in a batch. With these groups too, at most maxPlaces small ones move.
	noPlace = -1
	// Groups that begin together take each step together, and calls wait meanwhile. So one decision gives places to at most one group for
	// every startShare of them, or to firstPlaces groups.
	startShare = 8

	// slowShare is the part of all calls that may be slow, see Calls. It is below 1 %, so that the p99 stays at about twice the usual one, or below.
	slowShare = 0.008
	// The calls of one node count by themselves if at least slowAtNode are slow. It may have slowerAtNode times the share.
	slowAtNode   = 4
	slowerAtNode = 5
	// Slow calls come in bursts. So the share is a budget, which can be saved up or overdrawn for budgetViews times View.Calls.
	budgetViews = 20
	// In the time of a move, the places at most double, and grow by at most quickGrowth or by slowGrowth of them, whichever is more. So callers feel them before
	// there are far too many.
	quickGrowth = 128
	slowGrowth  = 0.125
	// The places are multiplied by shrinkage, at most once in shrinkPause: the moves that run must end before calls become faster.
	shrinkage   = 0.75
	shrinkPause = 300 * time.Millisecond

	// The sizes of measureAtOnce groups are asked for when one of the next measureAhead is not known. They count for sizesLife.
	measureAtOnce = 2048
	measureAhead  = 256
	sizesLife     = time.Minute
)

// Calls counts the calls of one node's program, and those that took more than twice as long as the p99 before the moves.
type Calls struct{ All, Slow int }

// pace decides how many small groups move.
type pace struct {
	places   float64
	least    float64 // see leastPlaces. It stays while nothing moves, as between two lumps
	lumps    lumps
	ended    int     // places of the moves that have ended since the last View.Calls
	budget   float64 // for slow calls, see budgetViews
	shrunkAt time.Time
	movedAt  time.Time             // when something was moving last
	taken    map[ident.GroupID]int // places of the groups that move
	needs    map[ident.GroupID]int // places of groups that move soon; 0 if their size is not known
	needsAt  time.Time
	asked    []ident.GroupID // the last Decision.Measure
}

// follow adapts the places to what the view says, and returns the room for other moves.
func (p *pace) follow(d *decision, t *tracker) room {
	if len(t.moving)+t.done+d.Transferred > 0 {
		p.movedAt = d.Now
	} else if d.Now.Sub(p.movedAt) > doneApart {
		p.places, p.budget, p.ended, p.lumps = firstPlaces, 0, 0, lumps{rate: lumpGroups}
	}
	if p.taken == nil {
		p.taken = make(map[ident.GroupID]int)
	}
	for id, places := range p.taken {
		if t.moving[id] != nil {
			continue
		}
		if places == noPlace {
			p.lumps.ended++
		}
		p.ended += max(places, 0) - 1
		delete(p.taken, id)
	}
	if p.ended += t.done + d.Transferred; len(d.Calls) > 0 {
		p.adapt(slowPart(d.Calls)/slowShare, d.Now)
	}
	limit := d.limits.MovesFor(len(d.nodes))
	if len(t.moving) > 0 {
		p.least = leastPlaces(t)
	}
	p.places = min(max(p.places, p.least, 1), maxPlaces)
	p.noteSizes(d)

	r := room{pace: p, limit: limit}
	r.paced = pool{
		any: limit, places: int(p.places), atOnce: max(firstPlaces, int(p.places)/startShare), fixed: d.limits.Moves > 0,
	}
	r.hurried = pool{
		any: max(limit, new(Limits).MovesFor(len(d.nodes))), places: max(int(p.places), d.departures.places()),
		atOnce: hurriedPlaces,
	}
	r.members, r.leads = d.onTheMove(t, func(g *catalog.Group) {
		r.poolFor(d.hurries(g, g.Cause.Kind)).count(p.taken[g.ID])
	})
	r.paced.lump = p.lumps.due(d.Now, r.paced.batched, p.least == firstPlaces)
	if r.hurried.batched <= hurriedBatched-lumpGroups {
		r.hurried.lump = lumpGroups
	}
	return r
}

// leastPlaces returns how many places there are however slow calls are. Groups that lack a member are in danger, and calls may be slow for another reason.
func leastPlaces(t *tracker) float64 {
	for _, g := range t.moving {
		if g.Cause.Kind == placement.Repair || g.Cause.Kind == placement.Damaged {
			return firstPlaces
		}
	}
	return 1
}

// adapt changes the places, and the rate of the lumps. slow is the part of the calls that were slow, in units of slowShare.
func (p *pace) adapt(slow float64, now time.Time) {
	p.budget = min(max(p.budget+1-slow, -budgetViews), budgetViews)
	p.lumps.slow += (slow*slowShare - p.lumps.slow) / slowViews
	switch {
	case slow > 1 && p.budget < 0 && now.Sub(p.shrunkAt) >= shrinkPause:
		by := shrinkage
		if slow*slowShare > 0.5 { // most calls
			by /= 2
		}
		p.places, p.lumps.rate, p.shrunkAt = p.places*by, p.lumps.rate*by, now
	case slow <= 1 && p.budget >= 0:
		p.places += min(float64(max(p.ended, 0)), p.places) * min(1, max(slowGrowth, quickGrowth/p.places))
		p.lumps.rate += float64(p.lumps.ended) * rateGrowth
	}
	p.ended, p.lumps.ended = 0, 0
}

// slowPart returns the part of the calls that were slow.
func slowPart(nodes []Calls) (part float64) {
	var sum Calls
	for _, c := range nodes {
		sum.All, sum.Slow = sum.All+c.All, sum.Slow+c.Slow
		if c.Slow >= slowAtNode {
			part = max(part, float64(c.Slow)/float64(max(c.All, 1))/slowerAtNode)
		}
	}
	return max(part, float64(sum.Slow)/float64(max(sum.All, 1)))
}

func (p *pace) noteSizes(d *decision) {
	if len(p.asked) == 0 {
		if d.Now.Sub(p.needsAt) > sizesLife {
			p.needs = nil
		} else if len(d.departures) > 0 && d.Now.Sub(p.needsAt) > hurriedRemeasure {
			maps.DeleteFunc(p.needs, func(_ ident.GroupID, places int) bool { return places == 0 })
		}
		return
	}
	p.needs, p.needsAt = make(map[ident.GroupID]int, len(p.asked)), d.Now
	for _, id := range p.asked {
		p.needs[id] = 0
		if size, known := d.Sizes[id]; known && size == InBatch {
			p.needs[id] = noPlace
		} else if size > 0 {
			p.needs[id] = 1 + int(min(size/placeBytes, maxPlaces))
		}
	}
	p.asked = nil
}

// room is how many more moves may begin in one decision.
type room struct {
	*pace
	members, leads int // groups that were moving before the decision, see onTheMove
	limit          int // of the groups of any size
	paced, hurried pool
	next           []ident.GroupID // groups that wait for room, in their order
}

// A pool has the slots for one class of moves.
type pool struct {
	moving     int  // groups that were moving before the decision
	small      int  // groups that have places, or move in batches
	batched    int  // groups that were moving in batches before the decision
	any        int  // how many more groups of any size may begin
	places     int  // that are free
	atOnce     int  // how many more small groups may begin, see startShare
	lump       int  // how many more may begin that move in batches
	awaitsLump bool // the first group that waits is one of those
	fixed      bool // an operator has set the limit, so small groups count like any others
	full       bool
}

func (r *room) poolFor(hurried bool) *pool {
	if hurried {
		return &r.hurried
	}
	return &r.paced
}

// count adds a group that is moving.
func (p *pool) count(places int) {
	p.moving++
	switch {
	case places == 0 || p.fixed:
		p.any--
	case places == noPlace:
		p.batched++
		p.small++
	default:
		p.places -= places
		p.small++
	}
}

// take reports whether a group may begin to move. After the first one that may not, no other one of its pool may: they
// are less urgent.
func (r *room) take(p *pool, id ident.GroupID) bool {
	switch places := r.needs[id]; {
	case p.full:
	case places == noPlace && !p.fixed && (p.lump == 0 || p.small >= maxPlaces):
		p.awaitsLump = true // among the groups of any size, it would have a batch to itself
	case places == noPlace && !p.fixed:
		r.taken[id] = places
		if p == &r.paced {
			r.lumps.begin()
		}
		p.small++
		p.lump--
		return true
	case places > 0 && !p.fixed && places <= p.places && p.atOnce > 0 && p.small < maxPlaces:
		r.taken[id] = places
		p.places -= places
		p.small++
		p.atOnce--
		return true
	case p.any > 0:
		delete(r.taken, id)
		p.any--
		return true
	}
	p.full = true
	r.await(id)
	return false
}

// await notes a group that waits for room. It returns false if enough are noted.
func (r *room) await(id ident.GroupID) bool {
	if len(r.next) < measureAtOnce {
		r.next = append(r.next, id)
	}
	return len(r.next) < measureAtOnce
}

// finish asks for the sizes of the groups that wait, and reports the limits.
func (r *room) finish(d *decision) {
	d.report.Moving, d.report.Leading, d.report.MoveLimit, d.report.TransfersAtNode = r.members, r.leads, r.limit, 1
	d.report.InBulk = r.paced.small+r.hurried.small > 0 && len(r.next) > 0 || r.paced.awaitsLump || r.hurried.awaitsLump
	d.report.Hurried, d.report.Slowed = r.hurried.moving, r.paced.full && !r.paced.fixed && r.budget < 0
	if r.paced.awaitsLump && r.lumps.nextAt.After(d.Now) {
		d.wakeAt(r.lumps.nextAt)
	}
	if !d.limits.FixedTransfers {
		d.report.TransfersAtNode = max(1, int(r.pace.places)/firstPlaces)
	}
	if r.paced.small > 0 {
		d.report.MoveLimit += r.paced.small + max(0, r.paced.places)
	}
	if r.hurried.moving > 0 {
		d.report.MoveLimit += r.hurried.moving + max(0, r.hurried.places)
	}
	if r.paced.fixed && !r.hurried.full {
		return
	}
	for _, id := range r.next[:min(len(r.next), measureAhead)] {
		if _, known := r.needs[id]; !known {
			d.Measure, r.asked = r.next, r.next
			d.wakeAt(d.Now)
			return
		}
	}
}
