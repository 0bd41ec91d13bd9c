package planner

import (
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// View contains everything from which a Planner decides.
type View struct {
	Now     time.Time // clock of the node that leads the catalog, with its monotonic reading
	Real    time.Time // the clock that the log's time follows; it does not depend on one node's clock alone
	Catalog *catalog.Machine
	Limits  Limits // for limits that the catalog's settings do not set
	// Hearing has the nodes that gossip knows, including the one that decides.
	Hearing map[ident.NodeID]Hearing
	// Missed are the nodes of the last Decision.Confirm that enough other nodes miss too.
	Missed map[ident.NodeID]bool
	// Damaged are the members whose data cannot be read or whose state differs from that of the others, by group.
	Damaged map[ident.GroupID][]catalog.Member
	// Lag is how many entries the new members of a group still lack. It has the groups of the
	// last Decision.Inspect whose leaders answered.
	Lag map[ident.GroupID]uint64
	// Lagging has the nodes of the new members that lack entries.
	Lagging map[ident.GroupID][]ident.NodeID
	// Copying has those of the same groups whose new members are getting a snapshot, or wait behind one that makes progress.
	Copying map[ident.GroupID]bool
	// Sizes are the bytes of the groups of the last Decision.Measure, as far as their nodes answered. See also InBatch.
	Sizes map[ident.GroupID]int64
	// Calls has what the nodes have counted while groups moved. It is empty if they were not asked since the last view.
	Calls []Calls
	// Transferred is how many times nodes have transferred leaderships to preferred leaders since the last view.
	Transferred int
	// Took is how long the last Decide took. The planner uses it to limit the time that it spends
	// on plans.
	Took time.Duration
	// Clock reads the clock of Now again during a long plan. If it is nil, no time passes.
	Clock func() time.Time
}

// Hearing is what gossip says about a node.
type Hearing struct {
	Alive bool
	Since time.Time // last change of Alive
	// Silent says that the node's heartbeats have stopped, which shows a crash much sooner than gossip does.
	Silent bool
	// Presumed says that the node counts as alive only because gossip has had no time to hear it.
	Presumed bool
}

// Decision is what to do now. Each part may fail: the next view shows the result.
type Decision struct {
	States  []catalog.SetNodeState
	Targets []catalog.Target
	// Before the next view, ask other nodes whether they miss the nodes in Confirm, and ask the
	// leaders of the groups in Inspect how many entries new members still lack.
	Confirm []ident.NodeID
	Inspect []ident.GroupID
	// Measure are groups that wait for room. Ask for their sizes before the next view.
	Measure []ident.GroupID
	// Abandoned are groups whose removal should be finished, or whose recovery or loading should be
	// canceled, because the node that began it did not finish it.
	Abandoned []*catalog.Group
	// Forget are nodes that are gone for good.
	Forget []catalog.ForgetNode
	// DropEnded is the time for catalog.DropEnded, 0 if there is no group to drop.
	DropEnded int64
	// EndedWait saves for how long ended groups have waited. It is nil if the catalog is up to date.
	EndedWait *catalog.SetSettings
	// Time is the value for catalog.SetTargets.Now. States already contain it.
	Time int64
	// Next is when to decide again even if nothing changes; zero: only after a change.
	Next   time.Time
	Report *Report // never nil
}

// Planner has the state that the deciding node keeps between decisions. The zero value is ready
// for use.
type Planner struct {
	rebuilds map[ident.GroupID]rebuild
	tracker  tracker

	anchor, anchorLog time.Time // the last Now, and the log time then
	began             time.Time // log time of the first decision
	inherited         endedWait // what the catalog had then

	stability stability
	pace      pace
	progress  map[ident.GroupID]progress // of moves that are late
	done      doneLog

	unavailableSince map[ident.NodeID]time.Time // see findUnavailable

	planned   bool          // the last Decide made a plan
	plannedAt time.Time     // when the last plan was made; zero if nodes have changed since, and it is of no use any more
	planTook  time.Duration // how long that took
	looked    bool          // the last Decide went through the whole plan of an earlier one
	lookedAt  time.Time     // when that was done last
	lookTook  time.Duration // how long that took
	last      *Report

	growth growth
}

const (
	// After a plan, the planner waits for planPause or for planShare times as long as the decision
	// took, whichever is longer. Otherwise groups that are added or reach their targets one after
	// another would keep it planning all the time. If no group that changed needs other members, the next plan
	// could only balance the fleet better. Then it waits for balanceShare times as long.
	planPause    = 200 * time.Millisecond
	planShare    = 10
	balanceShare = 100
)

// nextPlan returns the earliest time for another plan.
func (p *Planner) nextPlan() time.Time {
	share := time.Duration(balanceShare)
	if p.tracker.urgent {
		share = planShare
	}
	return p.plannedAt.Add(p.planTook + max(planPause, share*p.planTook))
}

// nextLook returns the earliest time to go through the same plan again. It may have very many groups that must not move yet.
func (p *Planner) nextLook() time.Time { return p.lookedAt.Add(balanceShare * p.lookTook) }

// Decide returns what to do now.
func (p *Planner) Decide(v View) Decision {
	settings := v.Catalog.Settings()
	limits, broken := FromSettings(settings, v.Limits)
	nodes := v.Catalog.Nodes()
	d := decision{View: v, limits: limits, nodes: nodes, pause: PauseIn(settings), taken: make(map[ident.GroupID]bool), stalled: make(map[ident.GroupID]bool)}
	d.safetyHold = SafetyHold(v.Catalog, nodes, limits.SafetyHoldPercent, d.hears)
	d.report = &Report{At: v.Now, Pause: d.pause, SafetyHold: d.safetyHold, Limits: limits, BrokenLimits: broken,
		Queue: make(map[placement.Kind]int), Held: make(map[Hold]int), begun: make(map[placement.Kind]int)}
	d.log = p.logTime(&d)
	d.Time = d.log.UnixNano()
	if p.began.IsZero() {
		p.began, p.inherited = d.log, parseEndedWait(settings[endedWaitKey])
	}
	d.findDepartures()
	p.findUnavailable(&d)
	d.judgeNodes()
	if p.planned {
		p.planTook, p.planned = v.Took, false
	}
	if p.looked {
		p.lookTook, p.looked = v.Took, false
	}
	nodesChanged := p.stability.follow(nodes, d.log)
	d.stableFrom = p.stability.from(d.log, &limits)
	p.tracker.follow(&d)
	if nodesChanged && p.tracker.plan == nil {
		p.plannedAt = time.Time{}
	}
	d.awaitTrust()
	p.done.add(v.Now, p.tracker.done, p.last != nil && p.last.Moving > 0)
	d.findAbandoned(&p.tracker)
	d.findEnded(p.began, p.inherited, settings[endedWaitKey])
	d.findGone()
	d.room = p.pace.follow(&d, &p.tracker)
	p.replaceDamaged(&d)
	p.takeBackStuck(&d)
	p.startMoves(&d)
	d.room.finish(&d)
	p.tracker.begin(d.Targets)
	d.report.finish(&d, &p.done)
	d.Decision.Report, p.last = d.report, d.report
	return d.Decision
}

// decision is the state of one call of Decide.
type decision struct {
	View
	Decision
	limits     Limits
	nodes      []catalog.Node
	pause      *Pause
	safetyHold string
	log        time.Time // log time: that of the records in the catalog
	stableFrom time.Time // log time from which moves for balance are allowed
	report     *Report
	room       room
	taken      map[ident.GroupID]bool // groups that already have a new target
	stalled    map[ident.GroupID]bool // groups whose members are on the move, without a quorum

	departures  departures
	unavailable map[ident.NodeID]bool // see findUnavailable

	growsUntil  time.Time // see keepsLeader
	interrupted bool      // see untilLoss
}

// hears reports whether gossip hears a node.
func (d *decision) hears(id ident.NodeID) bool { return d.Hearing[id].Alive }

// logTime returns the current time of the catalog's log. The time in the catalog stands still between
// commands, and for longer after a clock was ahead. So logTime continues from the last value with the
// monotonic clock of the node that leads. Durations are then right, even if the clocks of earlier
// leaders were wrong.
func (p *Planner) logTime(d *decision) time.Time {
	now := p.anchorLog.Add(d.Now.Sub(p.anchor))
	if p.anchor.IsZero() {
		now = time.Unix(0, d.Real.UnixNano())
	}
	if last := time.Unix(0, d.Catalog.Time()); last.After(now) {
		now = last
	}
	p.anchor, p.anchorLog = d.Now, now
	return now
}

// local converts a log time to the clock of the node that leads.
func (d *decision) local(at time.Time) time.Time { return d.Now.Add(at.Sub(d.log)) }

// wakeAtLog asks for another decision at a log time.
func (d *decision) wakeAtLog(at time.Time) { d.wakeAt(d.local(at)) }

// wakeAt asks for another decision at a time.
func (d *decision) wakeAt(at time.Time) {
	if !at.After(d.Now) {
		at = d.Now.Add(time.Millisecond)
	}
	if d.Next.IsZero() || at.Before(d.Next) {
		d.Next = at
	}
}

func (d *decision) target(t catalog.Target) {
	d.taken[t.Group] = true
	d.Targets = append(d.Targets, t)
}
