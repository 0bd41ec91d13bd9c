package view

import (
	"encoding/json"
	"time"
)

// HistoryPolicy says how much history the objects of a type keep.
type HistoryPolicy struct {
	Type       string    `json:"type"`
	Keep       float64   `json:"keep_seconds"`         // 0 if history was turned off, and idle objects may still have some
	MaxBytes   int64     `json:"max_bytes"`            // of each object
	Overridden bool      `json:"overridden,omitempty"` // an operator has set it, so the program's setting does not count
	Since      time.Time `json:"since"`                // the earliest time that a scan can read. An object may have less
}

// HistoryFilter selects changes of an object. Its zero value selects the newest 100.
type HistoryFilter struct {
	Table     string // the name of a table, StateTable or TimersTable
	Key       string // as Change.Key shows it. The quotes around a single string may be left out
	Operation string
	Since     time.Time // leaves out earlier changes
	Until     time.Time // leaves out later ones
	Before    string    // the Next of an earlier page
	Limit     int       // at most 1,000. A page can have some more, since it splits only very large commands
	// KeyPrefix lets Key also select rows as RowFilter.Key does: strings need no quotes, and later parts may be left out.
	KeyPrefix bool `msgpack:",omitempty"`
	// JSONNames names the fields in Change.Old and Change.New by their json tags, as Row.Value does.
	JSONNames bool `msgpack:",omitempty"`
}

// The Table of a Change that is not that of a row.
const (
	StateTable  = "(state)"
	TimersTable = "(timers)"
)

// History is a page of an object's changes, the newest first.
type History struct {
	Group string  `json:"group"`
	Type  string  `json:"type"`
	Keep  float64 `json:"keep_seconds"`
	Bytes int64   `json:"bytes"`
	// Since is the earliest time that can be read, and Cause says why. Both are zero if the history is as old as the object.
	Since   time.Time `json:"since,omitzero"`
	Cause   string    `json:"cause,omitempty"`
	Changes []Change  `json:"changes"`
	Next    string    `json:"next,omitempty"` // empty on the last page
	// KeyPrefix confirms that HistoryFilter.KeyPrefix has applied to this page.
	KeyPrefix bool `json:"key_prefix,omitempty"`
}

// A Change is that of one row, one timer or the state.
type Change struct {
	Time      time.Time `json:"time,omitzero"`
	Operation string    `json:"operation,omitempty"`
	Token     string    `json:"token,omitempty"` // its name
	Table     string    `json:"table"`
	Key       string    `json:"key,omitempty"`
	Kind      string    `json:"kind"` // insert, update or delete; for a timer also fire
	// Old and New are as today's program reads them, and absent if there is no value. One of more than 64 KiB is a string that gives its size.
	Old json.RawMessage `json:"old,omitempty"`
	New json.RawMessage `json:"new,omitempty"`
}

// RewindOptions say which objects go back to which time. At least one of Name, Prefix and Type is set, and an object must match all that are.
type RewindOptions struct {
	Name       string    `json:"name,omitempty"`
	Prefix     string    `json:"prefix,omitempty"`
	Type       string    `json:"type,omitempty"`
	To         time.Time `json:"to"`
	FireTimers bool      `json:"fire_timers,omitempty"` // timers that have fired since then fire again
}

// RewindPlan is what a rewind would do. Each list has at most 100 items, and its count says how many there are.
type RewindPlan struct {
	Selected int `json:"selected"` // objects
	Changed  int `json:"changed"`  // those of them that would change
	RewindCounts
	Objects []ObjectRewind `json:"objects"` // that would change, or that have timers which have fired
	// Problems say which objects cannot be rewound, and why. Any of them refuses the whole rewind.
	Problems     []string `json:"problems"`
	ProblemCount int      `json:"problem_count"`
	// Outside are groups that are not selected, and have exchanged messages or transactions with the objects since then.
	Outside      []string `json:"outside"`
	OutsideCount int      `json:"outside_count"`
	// These name the objects that UndoneResults and DroppedResults count, also if Objects has no room for them.
	WithUndoneResults  []string `json:"with_undone_results,omitempty"`
	WithDroppedResults []string `json:"with_dropped_results,omitempty"`
}

// RewindCounts counts what a rewind changes.
type RewindCounts struct {
	States   int `json:"states"`
	Inserted int `json:"inserted"` // rows
	Updated  int `json:"updated"`
	Deleted  int `json:"deleted"`
	Timers   int `json:"timers"`
	Fired    int `json:"fired"`   // timers that have fired since then
	Emptied  int `json:"emptied"` // objects that did not exist then
	Revived  int `json:"revived"` // objects that have ended since then
	// Lasting counts objects in which the rewind may overwrite more than their history can hold. It could then not be undone.
	Lasting int `json:"lasting"`
	// InFlight counts messages that were sent before the time and have arrived since. The rewind undoes their effect, and they are not sent again.
	InFlight int `json:"in_flight"`
	// UndoneResults counts objects that then awaited the result of an effect which has finished or was canceled since.
	// The effect does not run again, so they may wait forever.
	UndoneResults int `json:"undone_results,omitempty"`
	// DroppedResults counts objects that are emptied or replaced while they have pending effects. These effects still
	// run, but their results are dropped.
	DroppedResults int `json:"dropped_results,omitempty"`
}

// ObjectRewind is what a rewind would do to one object.
type ObjectRewind struct {
	Name string `json:"name"`
	Type string `json:"type,omitempty"`
	RewindCounts
	Changes     []Change `json:"changes"`                // the first 10. Old is the present value
	FiredTimers []string `json:"fired_timers,omitempty"` // the first 100
}

// The stages of a Rewind.
const (
	RewindFreezing  = "freezing"
	RewindApplying  = "applying"
	RewindReleasing = "releasing"
	RewindOver      = "over"
)

// Rewind is the progress of one.
type Rewind struct {
	RewindOptions
	Began   time.Time `json:"began"` // it identifies the rewind
	By      string    `json:"by,omitempty"`
	Stage   string    `json:"stage"`
	Objects int       `json:"objects"`
	// Undo is the last moment before its changes, so a rewind to it undoes this one. It is zero as long as nothing has changed.
	Undo    time.Time `json:"undo,omitzero"`
	Failure string    `json:"failure,omitempty"` // why it is not complete
	Waits   string    `json:"waits,omitempty"`   // why it does not go on
}
