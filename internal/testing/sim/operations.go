package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// act returns what causes a fault; nil for faults that happen by themselves.
func (w *world) act(f Faults) func(*world) {
	own := groupActs
	if w.fleet != nil {
		own = fleetActs
	}
	if own[f] != nil {
		return own[f]
	}
	return acts[f]
}

// acts has the faults of groups and fleets.
var acts = map[Faults]func(*world){
	Drop: func(w *world) {
		w.net.loss = 1 + w.random.IntN(30)
		w.forAWhile(func() { w.net.loss = 0 })
	},
	Delay: func(w *world) {
		w.net.delay = time.Duration(w.random.IntN(300)) * time.Millisecond
		w.forAWhile(func() { w.net.delay = 0 })
	},
	Partition: (*world).partition,
	OneWay:    (*world).oneWay,
	Drift:     (*world).driftClock,
	Jump:      (*world).jumpClock,
	Pause: func(w *world) {
		if n := w.anyNode(); n.up {
			n.pausedUntil = max(n.pausedUntil, w.now+w.about(2*time.Second))
		}
	},
	Crash: func(w *world) {
		for _, n := range w.someNodes(w.few()) {
			if n.up {
				n.crash()
			}
		}
	},
	Power: (*world).cutPower,
	Failing: func(w *world) {
		if n := w.anyNode(); n.up {
			n.disk.failSoon()
		}
	},
	Full: (*world).fillDisk,
	Stall: func(w *world) {
		w.anyNode().disk.stallFor = w.about(2 * time.Second)
	},
	Wipe: func(w *world) {
		if n := w.losable(); n != nil {
			n.lose()
		}
	},
	Sleep: func(w *world) {
		if w.now < max(w.busyUntil, w.idleUntil+int64(time.Second)) {
			return // the clients have hardly begun again
		}
		w.idleUntil = w.now + int64(min(3*w.plan.config.SleepAfter, 6*time.Second)) + w.about(2*time.Second)
	},
	Lease:  (*world).attackLease,
	Deploy: (*world).deploy,
	Expire: func(w *world) {
		// Sessions expire by the log's time, which follows most wall clocks.
		const by = int64(70 * time.Second)
		for _, n := range w.nodes {
			n.clock.shift += by
		}
		w.set += by
	},
}

// groupActs has the faults that only groups have, or that differ for groups.
var groupActs = map[Faults]func(*world){
	Flip:     (*world).flipBit,
	Change:   (*world).changeMembers,
	Transfer: (*world).transfer,
	Recreate: (*world).recreate,
}

// rare faults set a run back a long way.
const rare = Wipe | Recreate | Expire | Flip

// disturb causes the faults of the plan, each kind at its own times.
func (w *world) disturb() {
	// Operators do some things to fleets, which do little harm.
	harmless := func(f Faults) bool { return w.fleet != nil && fleetActs[f] != nil && f&rare == 0 }
	kinds := time.Duration(0)
	w.plan.Faults.each(func(f Faults) {
		if w.act(f) != nil && !harmless(f) {
			kinds++
		}
	})
	w.plan.Faults.each(func(f Faults) {
		act := w.act(f)
		if act == nil {
			return
		}
		// With many kinds each happens less often. Otherwise nothing would make progress.
		pause := w.plan.pace * max(2, kinds) / 4
		switch {
		case harmless(f):
			pause = w.plan.pace
		case f&rare != 0:
			pause *= 4
		}
		if w.plan.hot&f != 0 {
			pause /= 5
		}
		var next func()
		next = func() {
			if w.healing {
				return
			}
			w.result.Faults[f]++
			w.logf("fault: %v", f)
			act(w)
			w.after(time.Duration(w.about(pause)), next)
		}
		w.after(time.Duration(w.about(pause)), next)
	})
}

// forAWhile calls undo later.
func (w *world) forAWhile(undo func()) {
	w.after(time.Duration(w.about(w.plan.pace)), undo)
}

// anyNode returns a random node, often a leader, because faults of others do less harm.
func (w *world) anyNode() *node {
	if w.chance(40) && w.fleet == nil {
		if n := w.anyGroup().leader(); n != nil {
			return n
		}
	}
	return w.nodes[w.random.IntN(len(w.nodes))]
}

func (w *world) anyGroup() *groupModel { return w.groups[w.random.IntN(len(w.groups))] }

// few returns a number of nodes: mostly one, sometimes several, rarely all.
func (w *world) few() int {
	switch w.random.IntN(8) {
	case 0:
		return len(w.nodes)
	case 1, 2:
		return 1 + w.random.IntN(len(w.nodes))
	}
	return 1
}

func (w *world) cutLinks(links [][2]ident.NodeID) {
	w.cutFor(links, time.Duration(w.about(w.plan.pace)))
}

// cutFor cuts links for some time.
func (w *world) cutFor(links [][2]ident.NodeID, long time.Duration) {
	cut := w.net.cut // healing begins another map, so that this ends no later cut
	for _, l := range links {
		cut[l]++
	}
	w.after(long, func() {
		for _, l := range links {
			if cut[l]--; cut[l] <= 0 {
				delete(cut, l)
			}
		}
	})
}

func (w *world) partition() {
	if w.fleet == nil && w.chance(40) {
		// The leader still gets calls from clients, but cannot replicate them.
		timeout := w.plan.config.ElectionTimeout
		w.cutOffFor(w.anyGroup().leader(), timeout+time.Duration(w.about(timeout)))
		return
	}
	side := w.someNodes(1 + w.random.IntN(len(w.nodes)))
	if w.chance(50) {
		side = []*node{w.anyNode()}
	}
	var links [][2]ident.NodeID
	for _, a := range side {
		for _, b := range w.nodes {
			if !slices.Contains(side, b) {
				links = append(links, [2]ident.NodeID{a.id, b.id}, [2]ident.NodeID{b.id, a.id})
			}
		}
	}
	w.cutLinks(links)
}

// oneWay cuts links in one direction, or leaves a ring of nodes that only reach their
// neighbors.
func (w *world) oneWay() {
	var links [][2]ident.NodeID
	order := w.someNodes(len(w.nodes))
	ring := w.chance(30)
	if w.chance(30) {
		// One node can send but not receive, or the reverse.
		n, heard := w.anyNode(), w.chance(50)
		for _, other := range w.nodes {
			switch {
			case other == n:
			case heard:
				links = append(links, [2]ident.NodeID{other.id, n.id})
			default:
				links = append(links, [2]ident.NodeID{n.id, other.id})
			}
		}
		w.cutLinks(links)
		return
	}
	for i, a := range order {
		for j, b := range order {
			switch {
			case i == j:
			case ring && (j == (i+1)%len(order) || i == (j+1)%len(order)):
			case ring || w.chance(25):
				links = append(links, [2]ident.NodeID{a.id, b.id})
			}
		}
	}
	w.cutLinks(links)
}

// driftClock changes the speed of a clock, within what leases allow.
func (w *world) driftClock() {
	if w.plan.Broken == WildClocks {
		w.slowLeader()
		return
	}
	const most = int64(trueRate / 20)
	w.anyNode().clock.drift(w.now, trueRate-most+w.random.Int64N(2*most+1))
}

// slowLeader slows down a leader's clock, speeds up the others, and then isolates the
// leader. By its own clock, its lease is still valid when the others have elected a new
// leader.
func (w *world) slowLeader() {
	leader := w.anyGroup().leader()
	for _, n := range w.nodes {
		switch {
		case leader == nil:
		case n == leader:
			n.clock.drift(w.now, trueRate*4/10)
		default:
			n.clock.drift(w.now, trueRate*16/10)
		}
	}
	w.cutOff(leader)
}

// cutOff isolates a node.
func (w *world) cutOff(n *node) { w.cutOffFor(n, time.Duration(w.about(w.plan.pace))) }

func (w *world) cutOffFor(n *node, long time.Duration) {
	var links [][2]ident.NodeID
	for _, other := range w.nodes {
		if n != nil && other != n {
			links = append(links, [2]ident.NodeID{n.id, other.id}, [2]ident.NodeID{other.id, n.id})
		}
	}
	w.cutFor(links, long)
}

// jumpClock sets a wall clock wrong by seconds, or by a year for a while. Only one clock at
// a time is wrong by a year, as far as any node can tell: a heartbeat does not say how long it was on its way, so a late one and
// a second wrong clock are two wrong clocks, which may be a majority.
func (w *world) jumpClock() {
	n := w.anyNode()
	by := w.about(30 * time.Second)
	wild := w.chance(40) && !w.wildClock && w.now > w.wildHeard+int64(clockMemory)
	if wild {
		by = year
	}
	if w.chance(50) {
		by = -by
	}
	n.clock.shift += by
	if wild {
		w.wildClock = true
		w.result.Counts["clock off by a year"]++
		w.forAWhile(func() {
			if !w.healing { // healing has corrected all clocks
				n.clock.shift -= by
			}
			w.after(clockMemory, func() { w.wildClock = false })
		})
	}
}

const (
	year = int64(365 * 24 * time.Hour)
	// clockMemory is how long a node may go by the clock that a heartbeat has shown.
	clockMemory = 2 * time.Second
)

// noteClock records that a heartbeat, which a node sends now, arrives at the given time.
func (w *world) noteClock(from *node, at int64) {
	if wrong := from.clock.wall(w.now) - epoch - w.set - w.now; max(wrong, -wrong) > year/2 {
		w.wildHeard = max(w.wildHeard, at)
	}
}

// checkTime checks that one wrong clock does not change the time of a group that had more
// than one voter.
func (g *groupModel) checkTime(n *node, index uint64, at time.Time) {
	w := g.w
	wrong := time.Duration(at.UnixNano() - epoch - w.set - w.now)
	// An entry may have its time from before all clocks were set forward.
	if wrong < time.Hour && wrong > -time.Hour-time.Duration(w.set) || slices.ContainsFunc(g.configs, func(c configEntry) bool { return len(c.config.Voters) == 1 }) {
		return
	}
	w.violate(Timely, "group %d: node %d applies entry %d, whose time is wrong by %v", g.id, n.id, index, wrong)
}

// cutPower cuts the power of some nodes, now or at a future input or output. Any part of
// the unsynced writes is lost.
func (w *world) cutPower() {
	for _, n := range w.someNodes(w.few()) {
		if !n.up || n.disk.ops >= 0 {
			continue
		}
		n.disk.cutSoon()
		if w.chance(15) {
			n.crash()
		}
	}
}

// fillDisk leaves little space on a disk, most often on a leader's.
func (w *world) fillDisk() {
	n := w.anyNode()
	if w.fleet == nil && w.chance(60) {
		n = cmp.Or(w.anyGroup().leader(), n)
	}
	if !n.up {
		return
	}
	room, long := int64(4<<10), 3*w.plan.pace
	if w.chance(25) {
		room, long = 70<<10, w.plan.pace
	}
	n.disk.fill(w.random.Int64N(room))
	w.after(time.Duration(w.about(long)), func() {
		if n.log != nil && n.log.Full() {
			w.result.Counts["log full"]++
		}
		n.disk.hasRoom()
	})
}

// flipBit flips a bit in a log that a node then reads when it restarts.
func (w *world) flipBit() {
	n := w.losable()
	if n == nil || !n.up {
		return
	}
	n.crash()
	if !n.flipRecord() {
		return
	}
	n.disk.damaged = true
	// Start at once, so that nothing else happens to the group before it is known whether
	// the node is lost: a start reads all of the log.
	n.start()
	n.disk.damaged = false
}

// flipRecord flips a bit of a record in the log. It spares the last durable write and
// everything after it, because damage there looks like a write that a power failure cut
// off.
func (n *node) flipRecord() bool {
	type place struct {
		segment uint64
		offset  int64
		round   uint64
	}
	var places []place
	for r, err := range wal.Inspect("wal", wal.Options{FS: n.disk.fs.Durable(), Checkpoints: n.disk.store.Store}) {
		if err != nil {
			return false
		}
		places = append(places, place{r.Segment, r.Offset, r.Round})
	}
	if len(places) == 0 {
		return false
	}
	w := n.w
	last := places[len(places)-1].round
	places = slices.DeleteFunc(places, func(p place) bool { return p.round == last })
	if len(places) == 0 {
		return false
	}
	p := places[w.random.IntN(len(places))]
	w.result.Counts["flip"]++
	return n.disk.flip(flippedBit{segmentFile(p.segment), p.offset + w.random.Int64N(12), uint(w.random.IntN(8))}) == nil
}

// losable returns a node whose disk may be lost; nil if there is none.
func (w *world) losable() *node {
	if w.fleet != nil {
		return w.fleet.losable()
	}
	for _, n := range append([]*node{w.anyNode()}, w.someNodes(len(w.nodes))...) {
		if w.canLose(n) {
			return n
		}
	}
	return nil
}

// canLose reports whether every group keeps its quorum, and everything that it has
// acknowledged, without a node's disk.
func (w *world) canLose(n *node) bool {
	if n.gone || n.disk.damaged {
		return false
	}
	for _, g := range w.groups {
		if g.removed {
			continue
		}
		if slices.ContainsFunc(g.replicas, func(s *replica) bool { return s.node == n }) && (!g.settled() || g.moving || w.now-g.changed < int64(3*time.Second)) {
			return false // only the leader may know the newest configuration
		}
		if !g.canLose(n) {
			return false
		}
	}
	return true
}

// canLose tells whether all configurations that may count have a majority without a
// node's disk. A learner may be promoted before its leader misses it.
func (g *groupModel) canLose(n *node) bool {
	configs := g.mayCount()
	for _, c := range configs {
		if !g.canSpare(c.Voters, n) || len(c.Outgoing) > 0 && !g.canSpare(c.Outgoing, n) {
			return false
		}
	}
	newest := []*consensus.Configuration{configs[0]}
	for _, l := range g.logs {
		if last := len(l.configs) - 1; last >= 0 && !l.lost {
			newest = append(newest, &l.configs[last].config)
		}
	}
	for _, c := range newest {
		for _, m := range c.Learners {
			if g.w.byID[ident.NodeID(m.Node)] == n && !g.canSpare(append(slices.Clone(c.Voters), m), n) {
				return false
			}
		}
	}
	return true
}

func (g *groupModel) canSpare(half []consensus.Member, without *node) bool {
	left, concerned := 0, false
	for i := range half {
		n := g.w.byID[ident.NodeID(half[i].Node)]
		switch {
		case n == without:
			concerned = true
		case !n.gone && !n.disk.unsound():
			left++
		}
	}
	return !concerned || left > len(half)/2
}

// changeMembers gives a group other members, and asks everyone who believes to be its
// leader to take the first step.
func (w *world) changeMembers() {
	g := w.anyGroup()
	if g.removed {
		return
	}
	for _, s := range g.replicas {
		s.wanted = s.wanted && !s.node.gone && w.chance(80)
	}
	for _, n := range w.someNodes(w.random.IntN(4)) {
		g.replicaFor(n, w.chance(85))
	}
	g.needVoter()
	for _, n := range w.leaders(g) {
		g.ask(n)
	}
}

// leaders returns all nodes that believe to lead a group.
func (w *world) leaders(g *groupModel) []*node {
	var all []*node
	for _, n := range w.nodes {
		if n.up && !n.disk.dying && n.host != nil {
			if info, ok := n.host.Directory.Info(g.id); ok && info.Role == consensus.Leader {
				all = append(all, n)
			}
		}
	}
	return all
}

// needVoter ensures that the group has a voter, and notifies the nodes.
func (g *groupModel) needVoter() {
	w, voters := g.w, 0
	for _, s := range g.replicas {
		if s.wanted && s.voter {
			voters++
		}
	}
	if voters == 0 {
		g.replicaFor(w.anyNode(), true)
	}
	for _, s := range g.replicas {
		w.notify(s.node)
	}
}

// transfer transfers a leadership, or has a member campaign.
func (w *world) transfer() {
	g := w.anyGroup()
	if g.removed {
		return
	}
	to := w.nodes[w.random.IntN(len(w.nodes))]
	if w.chance(30) {
		if to.up && to.pausedUntil <= w.now {
			to.host.Lifecycle.Campaign(g.id)
			to.busy()
		}
		return
	}
	for _, n := range w.leaders(g) {
		n.host.Lifecycle.Transfer(g.id, to.id, func(error) {})
		n.busy()
	}
}

// recreate removes a group and gives its name to another.
func (w *world) recreate() {
	if g := w.anyGroup(); !g.removed && len(w.groups)+w.ending < len(w.histories) {
		w.removeGroup(g)
		w.addGroup(g.name)
	}
}
