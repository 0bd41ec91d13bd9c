package sim

import (
	"math"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// A lossKind is a way to lose a node. Its text is a name in Result.Counts.
type lossKind string

const (
	byCrash  lossKind = "nodes lost by a crash"
	byCut    lossKind = "nodes lost by a cut" // they still reach each other
	byFreeze lossKind = "nodes lost by a freeze"
)

// A lostNode returns before a step of the operator, or at one of the two times below.
type lostNode struct {
	*machine
	how       lossKind
	returnsAt int
	replaced  bool // the operator has forgotten it, and has started another one
}

const (
	afterTheRunbook = math.MaxInt - 1
	notAtAll        = math.MaxInt
)

// loseNodes takes away the nodes of one incident. It may first let the surviving copies of the catalog get old.
func (r *runbookRun) loseNodes() {
	r.result.Counts[incidents]++
	victims := r.chooseVictims()
	var behind []*lostNode
	if r.chance(60) {
		for _, m := range r.chooseLaggards(victims) {
			behind = append(behind, r.lose(m, pick(r.random, byCrash, byCrash, byCut), afterTheRunbook))
		}
		r.Wait(8 * time.Second)
	}
	for range r.random.IntN(3) {
		r.restoreOrRemoveOne()
	}
	r.Wait(time.Duration(r.about(2 * time.Second)))

	how := pick(r.random, byCrash, byCut, byFreeze)
	draw := func() int { return pick(r.random, r.random.IntN(8), afterTheRunbook, afterTheRunbook, notAtAll) }
	returnsAt, together := draw(), r.chance(60)
	for _, m := range victims {
		if !together {
			how, returnsAt = pick(r.random, how, how, byCrash), draw()
		}
		r.lose(m, how, returnsAt)
	}
	r.history.victims, r.steps = victims, 0
	for _, l := range behind {
		r.result.Counts["old copies of the catalog"]++
		r.bringBack(l)
	}
	if r.chance(20) { // the platform starts a node that has to wait for the recovery
		r.addMachine(victims[0].zone)
	}
	r.Wait(15 * time.Second)
	for _, l := range behind {
		delete(r.blind, l.machine) // there may be no other survivor to meet
	}
}

// chooseVictims returns most or all nodes of the catalog, of a box, or of both. At least two nodes survive.
func (r *runbookRun) chooseVictims() (victims []*machine) {
	add := func(some []*machine) {
		r.random.Shuffle(len(some), func(i, j int) { some[i], some[j] = some[j], some[i] })
		for _, m := range some[:pick(r.random, len(some)/2+1, len(some)/2+1, len(some))] {
			if !slices.Contains(victims, m) && len(victims) < len(r.machines)-2 {
				victims = append(victims, m)
			}
		}
	}
	if r.chance(60) {
		add(r.votersOf(r.catalog.id))
	}
	if g, exists := r.catalog.machine.Group(boxName(r.random.IntN(boxNames))); exists && r.chance(70) {
		add(r.votersOf(g.ID))
	}
	if victims == nil {
		victims = append(victims, pick(r.random, r.machines...))
	}
	return victims
}

// chooseLaggards returns as many of the surviving holders as the catalog can do without.
func (r *runbookRun) chooseLaggards(victims []*machine) (laggards []*machine) {
	voters := r.votersOf(r.catalog.id)
	spare := (len(voters) - 1) / 2
	for _, m := range r.machines {
		votes := slices.Contains(voters, m)
		if !r.holdsCatalog(m) || slices.Contains(victims, m) || (votes && spare == 0) {
			continue
		}
		if votes {
			spare--
		}
		laggards = append(laggards, m)
	}
	return laggards
}

func (r *runbookRun) votersOf(id ident.GroupID) (voters []*machine) {
	configs := r.groupOf(id).configs
	for _, v := range configs[len(configs)-1].config.Voters {
		if n := r.byID[ident.NodeID(v.Node)]; !n.gone {
			voters = append(voters, r.machineOf(n))
		}
	}
	return voters
}

func (r *runbookRun) holdsCatalog(m *machine) bool {
	return slices.Contains(r.catalog.machine.Holders(), m.node.id)
}

func (r *runbookRun) lose(m *machine, how lossKind, returnsAt int) *lostNode {
	r.logf("runbook: node %d is one of the %s", m.node.id, how)
	r.result.Counts[string(how)]++
	l := &lostNode{machine: m, how: how, returnsAt: returnsAt}
	r.lost, r.blind[m] = append(r.lost, l), true
	r.history.firstLoss = min(r.history.firstLoss, r.now)
	switch how {
	case byCrash:
		m.node.away = true
		r.restart(m.node)
	case byFreeze:
		r.keepFrozen(l)
	}
	r.relink()
	return l
}

// keepFrozen renews a short pause, because a pause cannot be ended early.
func (r *runbookRun) keepFrozen(l *lostNode) {
	if slices.Contains(r.lost, l) && l.how == byFreeze {
		l.node.pausedUntil = r.now + int64(time.Second)
		r.after(time.Second-1, func() { r.keepFrozen(l) })
	}
}

// relink cuts exactly the links that the present losses cut.
func (r *runbookRun) relink() {
	how := make(map[*node]lossKind)
	for _, l := range r.lost {
		how[l.node] = l.how
	}
	clear(r.net.cut)
	for _, a := range r.nodes {
		for _, b := range r.nodes {
			if a != b && (how[a] != how[b] || how[a] == byFreeze) {
				r.net.cut[[2]ident.NodeID{a.id, b.id}] = 1
			}
		}
	}
}

// bringBack ends the loss of a node. Its silent connections have been closed meanwhile.
func (r *runbookRun) bringBack(l *lostNode) {
	i := slices.Index(r.lost, l)
	if i < 0 {
		return
	}
	r.logf("runbook: node %d returns", l.node.id)
	for _, other := range r.machines {
		if r.net.cut[[2]ident.NodeID{l.node.id, other.node.id}] > 0 && l.wire != nil && other.wire != nil {
			delete(l.wire.shakes, other)
			delete(other.wire.shakes, l.machine)
		}
	}
	r.lost = slices.Delete(r.lost, i, i+1)
	r.relink()
	l.node.away = false
	l.node.start()
}

// met is called when two nodes have completed a handshake.
func (r *runbookRun) met(a, b *machine) {
	if !r.linked(a.node, b.node) {
		return // one of them was lost during the handshake
	}
	r.history.tell(a.node.id, b.node.id, r.now)
	r.history.tell(b.node.id, a.node.id, r.now)
	if r.blind[a] != r.blind[b] {
		r.logf("runbook: nodes %d and %d have met", a.node.id, b.node.id)
		delete(r.blind, a)
		delete(r.blind, b)
	}
}

// nextStep is called before each step of the operator. Nodes return during that step, or soon after it.
func (r *runbookRun) nextStep() {
	for _, l := range r.lost {
		if l.returnsAt == r.steps {
			r.result.Counts["nodes that return during a runbook"]++
			r.after(time.Duration(r.about(time.Second)), func() { r.bringBack(l) })
		}
	}
	r.steps++
}

// bringBackTheRest ends an incident. A power failure may come before the last nodes return, or just after.
func (r *runbookRun) bringBackTheRest() {
	for _, l := range slices.Clone(r.lost) {
		if l.returnsAt == notAtAll {
			r.lost = slices.DeleteFunc(r.lost, func(other *lostNode) bool { return other == l })
			r.discard(l.machine)
		}
	}
	failsPower := r.chance(50)
	if !failsPower || r.chance(50) {
		for len(r.lost) > 0 {
			r.bringBack(pick(r.random, r.lost...))
			r.Wait(time.Duration(r.about(pick(r.random, 0, time.Second))))
		}
	}
	if failsPower {
		r.failPower()
	}
	r.Wait(15 * time.Second)
}

// failPower stops all nodes at once, and starts them one by one. Either the holders or the survivors come last.
func (r *runbookRun) failPower() {
	isLate := pick(r.random, r.holdsCatalog, func(m *machine) bool { return !slices.Contains(r.history.victims, m) })
	var early, late []*machine
	for _, i := range r.random.Perm(len(r.machines)) {
		if m := r.machines[i]; isLate(m) {
			late = append(late, m)
		} else {
			early = append(early, m)
		}
	}
	r.cutPower()
	r.powerOn(early...)
	r.Wait(pick(r.random, 0, 8*time.Second))
	r.powerOn(late...)
}

func (r *runbookRun) cutPower() {
	r.logf("runbook: the power fails")
	r.result.Counts["power failures"]++
	r.lost = nil
	r.relink()
	for _, m := range r.machines {
		m.node.away, m.node.disk.powerLost = true, m.node.up
		r.restart(m.node)
	}
}

func (r *runbookRun) powerOn(machines ...*machine) {
	for _, m := range machines {
		m.node.away = false
		m.node.start()
		r.Wait(time.Duration(r.about(500 * time.Millisecond)))
	}
}
