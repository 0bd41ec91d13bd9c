// Package progress waits for the members of a group to catch up, as their leader sees it. The status of a core is
// costly, so a Wait asks for it only after a log may have grown. A Wait belongs to the leader's event loop.
package progress

import (
	"github.com/raftfleet/raftfleet/consensus"
)

// Wait waits until the status of a leader shows something.
type Wait struct {
	reached func(*consensus.Status) bool
	then    func()
	until   int64 // monotonic
	news    bool  // the log of a member may have grown since reached was asked
}

// NewWait returns a Wait that calls then once reached is true. It gives up after the monotonic time until.
func NewWait(reached func(*consensus.Status) bool, then func(), until int64) *Wait {
	return &Wait{reached: reached, then: then, until: until, news: true}
}

// Note is called when a member has stored entries. p may be nil.
func (p *Wait) Note() {
	if p != nil {
		p.news = true
	}
}

// Check calls the waiter if the status shows what it waits for, and reports whether the wait is over.
func (p *Wait) Check(core *consensus.Core, leads bool, now func() int64) (over bool) {
	if !p.news && leads {
		return false
	}
	s := core.Status()
	switch p.news = false; {
	case s.Role != consensus.Leader || now() > p.until:
		return true
	case p.reached(&s):
		p.then()
		return true
	}
	return false
}
