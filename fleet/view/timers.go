package view

import "time"

// TimerQuery selects a page of the timers of a group.
type TimerQuery struct {
	Group     string
	Operation string // empty for all
	After     string // Next of the page before, empty for the first
	Limit     int    // 0, or more than 1000, means 1000
	Failed    bool   // list the failed timers instead of the pending ones
}

// Timers is a page of timers, by operation and then by key.
type Timers struct {
	Timers []Timer `json:"timers"`
	Next   string  `json:"next,omitempty"` // selects the next page; empty on the last one
}

// TimerFailure describes the errors that the command of a timer has returned in a row.
type TimerFailure struct {
	Count int       `json:"count"`
	Since time.Time `json:"since"` // the first of them
	Error string    `json:"error"` // the last of them, shortened to 256 bytes
	Final bool      `json:"final"` // the timer has failed: it runs again only if an operator retries it
}

// FailingTimerFilter selects failing and failed timers. An empty field selects all.
type FailingTimerFilter struct {
	Group     string `json:"group,omitempty"`
	Type      string `json:"type,omitempty"`
	Operation string `json:"operation,omitempty"`
}

// FailingTimers lists the objects whose timers keep failing. A timer is failing from its sixth error in a row, and
// has failed once it has used up its retries.
type FailingTimers struct {
	Total      int             `json:"total"`      // how many objects match
	Failing    int             `json:"failing"`    // their failing timers
	Failed     int             `json:"failed"`     // their failed timers
	Objects    []FailingObject `json:"objects"`    // the first ones by name
	Unanswered []string        `json:"unanswered"` // nodes that did not answer, and whose objects may be missing
}

// FailingObject counts the failing and the failed timers of an object, and describes one of them.
type FailingObject struct {
	Group     string       `json:"group"`
	Type      string       `json:"type"`
	Failing   int          `json:"failing"`
	Failed    int          `json:"failed"`
	Operation string       `json:"operation"`
	Key       string       `json:"key"`
	Failure   TimerFailure `json:"failure"`
}
