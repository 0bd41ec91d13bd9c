package view

// TimerQuery selects a page of the timers of a group.
type TimerQuery struct {
	Group     string
	Operation string // empty for all
	After     string // Next of the page before, empty for the first
	Limit     int    // 0, or more than 1000, means 1000
}

// Timers is a page of timers, by operation and then by key.
type Timers struct {
	Timers []Timer `json:"timers"`
	Next   string  `json:"next,omitempty"` // selects the next page; empty on the last one
}
