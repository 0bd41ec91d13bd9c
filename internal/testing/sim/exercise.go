package sim

import (
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
)

// exercise has healthy groups do what they must always be able to do: transfer leadership,
// sleep, and wake without an election.
func (w *world) exercise() {
	for _, g := range w.groups {
		if !g.removed && w.failure == nil {
			g.tryTransfer()
		}
	}
	if w.plan.Faults&Sleep == 0 || !w.prompt() || w.failure != nil {
		return
	}
	for _, g := range w.groups {
		if !g.removed && w.failure == nil && w.sleeps() {
			g.tryWake()
		}
	}
	for i, c := range w.clients[:min(len(w.clients), 2)] {
		if w.failure == nil {
			c.tryTimer((int(w.plan.Seed%timerDisturbances) + i) % timerDisturbances)
		}
	}
	for _, g := range w.groups {
		for i := range quietDisturbances {
			if !g.removed && w.failure == nil && w.plan.config.SleepAfter == longAwake && w.plan.memory == 0 {
				g.tryQuiet(i)
			}
		}
	}
}

// unhealed reports that a group has failed an exercise. A group that a command has ended is removed a moment later, which can be during any
// wait. It then has no members that could pass. It is excused only once, because no further exercise begins for a removed group.
func (g *groupModel) unhealed(format string, args ...any) {
	if g.removed && g.history.ended != 0 && !g.excused {
		g.excused = true
		g.w.result.Counts["removed during an exercise"]++
		return
	}
	g.w.unhealed(format, args...)
}

// sleeps waits until all groups sleep.
func (w *world) sleeps() bool {
	w.runUntil(w.now+int64(time.Second), never)
	patience := 3*w.plan.config.SleepAfter + 4*w.plan.longestTimeout()
	if !w.runUntil(w.now+int64(patience), w.allAsleep) {
		w.unhealed("not all groups fall asleep: %s", w.describeGroups())
		return false
	}
	return true
}

// prompt reports whether messages arrive and are processed well within an election timeout. If groups sleep, a message may have to load its
// member first.
func (w *world) prompt() bool {
	lag := w.plan.lag + w.plan.latency
	if w.plan.Faults&Sleep != 0 {
		lag += w.plan.applyLag
	}
	return w.plan.config.ElectionTimeout > 2*tick+20*lag
}

// another returns a node with a voter that is not the leader.
func (g *groupModel) another(leader *node) *node {
	c := &g.configs[len(g.configs)-1].config
	first := g.w.random.IntN(len(g.replicas))
	for i := range g.replicas {
		s := g.replicas[(first+i)%len(g.replicas)]
		if !s.removed && s.node != leader && c.IsVoter(consensus.MemberID(s.member)) {
			return s.node
		}
	}
	return nil
}

// tryTransfer transfers a leadership.
func (g *groupModel) tryTransfer() {
	w := g.w
	var last error
	for range 3 {
		w.runUntil(w.now+int64(10*w.plan.longestTimeout()), func() bool { return g.leader() != nil })
		from := g.leader()
		if from == nil {
			break
		}
		to := g.another(from)
		if to == nil {
			return // the leader is the only voter
		}
		over := false
		from.host.Lifecycle.Transfer(g.id, to.id, func(err error) { over, last = true, err })
		from.busy()
		if !w.runUntil(w.now+int64(15*time.Second), func() bool { return over }) {
			g.unhealed("group %d: nobody hears what became of a transfer: %s", g.id, w.describeGroups())
			return
		}
		if last == nil {
			return
		}
		w.runUntil(w.now+int64(4*w.plan.longestTimeout()), never) // another transfer may be in progress
		if g.leader() == to {
			return // on slow nodes this takes longer than the caller waits
		}
	}
	g.unhealed("group %d: a leadership cannot be handed over: %v: %s", g.id, last, w.describeGroups())
}

func (w *world) allAsleep() bool {
	for _, g := range w.groups {
		for _, s := range g.replicas {
			if g.removed || s.removed {
				continue
			}
			if info, ok := s.node.host.Directory.Info(g.id); !ok || !info.Asleep {
				return false
			}
		}
	}
	return true
}

// tryLoad queries a group whose leader is unloaded. It must lead on in its term.
func (g *groupModel) tryLoad(leader *node) {
	w := g.w
	before, _ := leader.host.Directory.Info(g.id)
	var after engine.Info
	answered := false
	leader.host.Calls.Grant(g.id, func(_ engine.ReadGrant, err error) {
		after, _ = leader.host.Directory.Info(g.id)
		answered = err == nil
	})
	leader.busy()
	if !w.runUntil(w.now+int64(15*time.Second), func() bool { return answered }) {
		g.unhealed("group %d is unloaded, and does not answer: %s", g.id, w.describeGroups())
		return
	}
	w.result.Counts["calls of unloaded groups"]++
	if w.failure == nil && (after.Role != consensus.Leader || after.Term != before.Term) {
		g.unhealed("group %d: node %d led term %d before it was unloaded, and answers a query in term %d", g.id, leader.id, before.Term, after.Term)
	}
}

// tryElect calls the members of a group that sleeps without a leader. They must elect one.
func (g *groupModel) tryElect() {
	w := g.w
	for _, s := range g.replicas {
		if !s.removed {
			s.node.host.Calls.Grant(g.id, func(engine.ReadGrant, error) {})
			s.node.busy()
		}
	}
	if !w.runUntil(w.now+int64(10*w.plan.longestTimeout()), func() bool { return g.leader() != nil }) {
		g.unhealed("group %d sleeps without a leader, and elects none when it is called: %s", g.id, w.describeGroups())
	}
}

// runUntilSilent runs until a condition holds, or the muted node has been silent for a time. Any message shows that a node lives, so the time
// begins again if another group has woken up meanwhile. That may happen twice.
func (w *world) runUntilSilent(silence time.Duration, done func() bool) bool {
	for since, restarts := w.now, 0; !w.runUntil(since+int64(silence), done); restarts++ {
		if w.net.heardAt <= since || restarts == 2 {
			return false
		}
		since = w.net.heardAt
		w.result.Counts["silences that another group has interrupted"]++
	}
	return true
}

// tryWake makes a sleeping member believe that its leader's node is gone, and calls it. The
// member must notice, and must not take the leadership from a leader that lives and that the others know. They may
// have forgotten it while another group was tried, or forget it now after late heartbeats of a former process.
func (g *groupModel) tryWake() {
	w := g.w
	leader := g.leader()
	if leader == nil { // it lost its quorum while another group was tried
		g.tryElect()
		return
	}
	if w.plan.config.UnloadAfter > 0 {
		if w.runUntil(w.now+int64(w.plan.config.UnloadAfter)+int64(3*time.Second), func() bool {
			info, _ := leader.host.Directory.Info(g.id)
			return info.Unloaded
		}) {
			g.tryLoad(leader)
		}
		return
	}
	n := g.another(leader)
	if n == nil {
		return
	}
	w.net.mute = [2]*node{leader, n}
	noticed := w.runUntilSilent(1500*time.Millisecond, func() bool {
		info, _ := n.host.Directory.Info(g.id)
		return info.Leader == 0 || !info.Asleep
	})
	w.net.mute = [2]*node{}
	before, _ := leader.host.Directory.Info(g.id)
	// without returns what another member knows, if that is no leader.
	without := func(s *replica) *engine.Info {
		if s.removed || s.node == n {
			return nil
		}
		if info, _ := s.node.host.Directory.Info(g.id); info.Leader == 0 {
			return &info
		}
		return nil
	}
	forgets := func(s *replica) bool { // unlike one that an election has taken into the next term
		info := without(s)
		return info != nil && s.node != leader && info.Role == consensus.Follower && info.Term == before.Term
	}
	// A message from before the healing may have woken a third member. It hears nothing of its sleeping leader, and asks for votes by itself.
	woken := func(s *replica) bool {
		if s.removed || s.node == n {
			return false
		}
		info, _ := s.node.host.Directory.Info(g.id)
		return before.Asleep && !info.Asleep
	}
	known := !slices.ContainsFunc(g.replicas, func(s *replica) bool { return without(s) != nil || woken(s) })
	if !noticed && w.failure == nil {
		g.unhealed("group %d: node %d did not hear node %d for a while, and did not notice: %s", g.id, n.id, leader.id, w.describeGroups())
		return
	}
	if before.Role != consensus.Leader || w.failure != nil {
		return // it had no quorum without the other
	}
	// The node refuses calls until it hears a quorum again, and the router then repeats them. So it gets one call as
	// soon as it may elect, which is at once unless it needs the muted node for that.
	called := false
	callOnce := func() {
		if !called && n.host.Directory.MayElect(g.id) {
			called = true
			n.host.Calls.Grant(g.id, func(engine.ReadGrant, error) {})
			n.busy()
		}
	}
	callOnce()
	knows := w.runUntil(w.now+int64(time.Second+4*w.plan.longestTimeout()), func() bool {
		callOnce()
		known = known && !slices.ContainsFunc(g.replicas, forgets)
		info, _ := n.host.Directory.Info(g.id)
		return info.Leader != 0
	})
	if after, _ := leader.host.Directory.Info(g.id); (!knows || known && after.Term != before.Term) && w.failure == nil {
		g.unhealed("group %d: node %d did not hear node %d for a while, was called, and does not follow it in term %d: %s", g.id, n.id, leader.id, before.Term, w.describeGroups())
	}
}

// allAnswered reports whether the engines have answered all calls.
func (w *world) allAnswered() bool {
	for _, n := range w.nodes {
		if n.owed != 0 {
			return false
		}
	}
	return true
}
