package view

import "time"

// The states of balancing, as Balance.State has them.
const (
	BalanceDone    = "balanced" // nothing has to move
	BalanceMoving  = "moving"   // groups move
	BalanceWaiting = "waiting"  // groups have to move, and will
	BalancePaused  = "paused"   // an operator paused all moves
	BalanceHeld    = "held"     // too much of the fleet is gone at once
	BalanceStuck   = "stuck"    // no move can help what is left
	BalanceUnknown = "unknown"  // the node that plans does not answer
)

// Balance is how far the fleet is from where it should be, and why nothing moves if
// nothing moves.
type Balance struct {
	State   string        `json:"state"`   // balanced, moving, waiting, paused, held, stuck, unknown
	Why     string        `json:"why"`     // one sentence: what to wait for or to do
	Planner string        `json:"planner"` // the node that decides: it leads the catalog
	At      time.Time     `json:"at,omitzero"`
	Pause   *BalancePause `json:"pause,omitempty"`
	// SafetyHold is why nothing moves by itself: too much of the fleet is gone at once.
	SafetyHold string `json:"safety_hold,omitempty"`
	// StableFrom is when the nodes count as stable, if none comes or goes. Members are moved
	// for balance only then.
	StableFrom time.Time `json:"stable_from,omitzero"`
	// CooldownUntil is when the first group that should move has been left alone for long
	// enough after its last move.
	CooldownUntil time.Time      `json:"cooldown_until,omitzero"`
	Returned      []string       `json:"returned,omitempty"`    // nodes that came back a short while ago and get no members yet
	TrustedFrom   time.Time      `json:"trusted_from,omitzero"` // when the first of them gets some
	Moving        int            `json:"moving"`                // groups that move their members
	MoveLimit     int            `json:"move_limit"`            // how many may at a time
	Leading       int            `json:"leading"`               // groups that only change their leader
	Left          int            `json:"left"`                  // groups that still have to move their members, with those that do
	Queue         []BalanceQueue `json:"queue"`                 // what has to change, the most urgent first
	Holds         []BalanceHold  `json:"holds"`                 // why groups do not move now
	Done          int            `json:"done"`                  // groups that moved their members lately:
	DoneIn        float64        `json:"done_in_seconds"`       // within this time
	PerMinute     float64        `json:"per_minute"`            // the same as a rate
	ETA           float64        `json:"eta_seconds,omitempty"` // until Left is 0 at this rate; 0 if that is unknown
	Problems      []Problem      `json:"problems"`              // what no move can help
	// Exposure is nil if the state is unknown.
	Exposure *Exposure `json:"exposure,omitempty"`
}

// BalancePause says who paused all moves, and why.
type BalancePause struct {
	By     string    `json:"by"`
	Reason string    `json:"reason"`
	Since  time.Time `json:"since"`
}

// BalanceQueue is how many groups have to change for one cause.
type BalanceQueue struct {
	Cause  string `json:"cause"` // create, repair, drain, resize, spread, balance, lead, room, size, load
	Groups int    `json:"groups"`
}

// BalanceHold is why some groups do not move now.
type BalanceHold struct {
	Hold   string `json:"hold"` // paused, safety_hold, no_quorum, stabilizing, move_limit, after_members, moving, cooldown
	Groups int    `json:"groups"`
	Means  string `json:"means"`
}

// BalanceLimit is one of the limits of balancing.
type BalanceLimit struct {
	Name    string `json:"name"`
	Value   string `json:"value"`
	Default string `json:"default"` // the value if nobody set one
	Set     bool   `json:"set"`
	Doc     string `json:"doc"`
}

// Move is a group that moves to its target.
type Move struct {
	Group  string    `json:"group"`
	Cause  string    `json:"cause"` // create, repair, damaged, drain, resize, spread, balance, lead, room, size, load
	Reason string    `json:"reason"`
	From   []string  `json:"from"`   // nodes that lose their member
	To     []string  `json:"to"`     // nodes that get one
	Leader string    `json:"leader"` // it takes the steps; empty if unknown
	Step   string    `json:"step"`   // the next one
	Lag    uint64    `json:"lag"`    // entries that the new members still lack
	Since  time.Time `json:"since"`
	Age    float64   `json:"age_seconds"`
	// Copy is the progress of the member that Step names, while it receives a large state.
	Copy *Copy `json:"copy,omitempty" msgpack:",omitempty"`
	// Blocked is why the move does not go on by itself.
	Blocked  string `json:"blocked,omitempty"`
	Failures int    `json:"failures"` // moves of this group that were taken back, one after another
}

// PlannedMove is a move that should begin.
type PlannedMove struct {
	Group  string   `json:"group"`
	Cause  string   `json:"cause"`
	Reason string   `json:"reason"`
	From   []string `json:"from"`
	To     []string `json:"to"`
	Leader string   `json:"leader"`         // the preferred one then
	Held   string   `json:"held,omitempty"` // why it does not begin
}
