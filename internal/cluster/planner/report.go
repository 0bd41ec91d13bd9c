package planner

import (
	"maps"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/placement"
)

// Hold is the reason why a group that should move does not.
type Hold string

// The holds, the most important one for an operator first.
const (
	HeldPaused       Hold = "paused"
	HeldForSafety    Hold = "safety_hold"
	HeldNoQuorum     Hold = "no_quorum"
	HeldStabilizing  Hold = "stabilizing"
	HeldMoveLimit    Hold = "move_limit"
	HeldAfterMembers Hold = "after_members"
	HeldMoving       Hold = "moving"
	HeldCooldown     Hold = "cooldown"
)

// Holds has all holds in order, with their meaning.
var Holds = []struct {
	Hold  Hold
	Means string
}{
	{HeldPaused, "an operator paused all moves"},
	{HeldForSafety, "too much of the fleet is gone at once"},
	{HeldNoQuorum, "half or more of the voters of the group are lost: it can move when they are back"},
	{HeldStabilizing, "nodes came or went a short while ago"},
	{HeldMoveLimit, "as many groups move already as the limits allow"},
	{HeldAfterMembers, "leaders change after the members have moved"},
	{HeldMoving, "it moves already"},
	{HeldCooldown, "it moved, or failed to move, a short while ago"},
}

// Holder says what keeps groups from moving. It needs no Planner: it uses only the catalog and what
// gossip hears. It is not safe for concurrent use.
type Holder struct {
	d          decision
	Pause      *Pause // nil if moves are not paused
	SafetyHold string // why the planner starts no moves by itself; empty if it does
}

// HolderOf returns a Holder for a catalog. hears reports whether gossip hears a node.
func HolderOf(c *catalog.Machine, given Limits, now time.Time, hears func(ident.NodeID) bool) *Holder {
	settings, nodes := c.Settings(), c.Nodes()
	limits, _ := FromSettings(settings, given)
	h := &Holder{Pause: PauseIn(settings), SafetyHold: SafetyHold(c, nodes, limits.SafetyHoldPercent, hears)}
	hearing := make(map[ident.NodeID]Hearing, len(nodes))
	for i := range nodes {
		hearing[nodes[i].ID] = Hearing{Alive: hears(nodes[i].ID)}
	}
	h.d = decision{View: View{Now: now, Catalog: c, Hearing: hearing}, limits: limits, nodes: nodes, pause: h.Pause, safetyHold: h.SafetyHold, report: new(Report),
		log: time.Unix(0, max(now.UnixNano(), c.Time()))}
	h.d.findDepartures()
	return h
}

// Hold returns what would keep a group from changing for a cause. If that is the cooldown, it also
// returns its end. Hold does not know what only the planner knows: whether nodes came or went a short
// while ago, and whether as many groups move as the limits allow.
func (h *Holder) Hold(g *catalog.Group, kind placement.Kind) (hold Hold, until time.Time) {
	*h.d.report = Report{}
	hold = h.d.hold(g, kind)
	return hold, h.d.report.CooldownUntil
}

// Report describes the state after a decision.
type Report struct {
	At         time.Time
	Pause      *Pause
	SafetyHold string    // why the planner starts no moves by itself; empty if it does
	StableFrom time.Time // when moves for balance are allowed; zero if they are allowed now
	// Returned are the nodes that came back a short while ago. They get members only after
	// they have stayed for Limits.TrustAfter. TrustedFrom is when the first of them does.
	Returned     []ident.NodeID
	TrustedFrom  time.Time
	Limits       Limits
	BrokenLimits error // settings that this program cannot read

	Moving, MoveLimit int  // groups that move members now, without those that have no quorum; how many may
	InBulk            bool // small groups move members, and others wait for room
	TransfersAtNode   int  // transfers to preferred leaders that one node may do at a time. Limits.Transfers nodes may do so
	Leading           int  // groups that only change their leader
	Left              int  // groups that move members now or still have to
	waiting           int  // those of Left that do not move yet
	Hurried           int  // those of Moving that leave a node with a deadline
	Slowed            bool // fewer groups move because calls have become slow
	// Silent are the nodes that would get members if they answered.
	Silent []ident.NodeID
	// Uncommitted is why the last targets could not be committed; nil if they were.
	Uncommitted error
	// Queue counts the groups that should change, by cause. Held counts those that may not
	// begin now, and moving groups without a quorum, by what holds them.
	Queue map[placement.Kind]int
	Held  map[Hold]int
	begun map[placement.Kind]int // those of Queue that begin with this decision
	// CooldownUntil is the end of the first cooldown that delays a change; zero if there is none.
	CooldownUntil time.Time

	Done       int                 // groups that moved their members in the last DoneWithin
	DoneWithin time.Duration       // at most ten minutes
	Problems   []placement.Problem // problems that no move can solve
}

// continueFrom copies the results of the last plan from the last report, for a decision without a new plan.
func (r *Report) continueFrom(last *Report) {
	r.Problems, r.Queue, r.Held, r.CooldownUntil, r.waiting = last.Problems, maps.Clone(last.Queue), maps.Clone(last.Held), last.CooldownUntil, last.waiting
	for kind, groups := range last.begun {
		lower(r.Queue, kind, groups)
	}
}

// lower lowers a count, and deletes it at zero.
func lower[K comparable](counts map[K]int, key K, by int) {
	if counts[key] -= by; counts[key] <= 0 {
		delete(counts, key)
	}
}

func (r *Report) await(node ident.NodeID, trusted time.Time) {
	r.Returned = append(r.Returned, node)
	if r.TrustedFrom.IsZero() || trusted.Before(r.TrustedFrom) {
		r.TrustedFrom = trusted
	}
}

func (r *Report) cooldown(until time.Time) {
	if r.CooldownUntil.IsZero() || until.Before(r.CooldownUntil) {
		r.CooldownUntil = until
	}
}

func (r *Report) finish(d *decision, done *doneLog) {
	if d.stableFrom.After(d.log) {
		r.StableFrom = d.local(d.stableFrom)
	}
	r.Done, r.DoneWithin = done.count(d.Now)
}

const (
	// doneFor is how long a doneLog remembers a move.
	doneFor = 10 * time.Minute
	// doneApart is how long nothing moves before the next move counts as the first of others. Otherwise the rate of a repair that has
	// just begun would be far too low.
	doneApart = time.Minute
)

// doneLog counts the moves that ended in the last doneFor.
type doneLog struct {
	began time.Time // the first of them
	last  time.Time // when any group moved
	moves []doneMoves
}

type doneMoves struct {
	at    time.Time
	count int
}

// add counts moves that have ended. moving says whether others go on.
func (l *doneLog) add(now time.Time, count int, moving bool) {
	if l.began.IsZero() {
		l.began = now
	}
	if moving || count > 0 {
		if now.Sub(l.last) > doneApart {
			l.began, l.moves = now, nil
		}
		l.last = now
	}
	for len(l.moves) > 0 && now.Sub(l.moves[0].at) >= doneFor {
		l.moves = l.moves[1:]
	}
	if count > 0 {
		l.moves = append(l.moves, doneMoves{now, count})
	}
}

func (l *doneLog) count(now time.Time) (count int, within time.Duration) {
	for _, m := range l.moves {
		count += m.count
	}
	return count, min(doneFor, now.Sub(l.began))
}
