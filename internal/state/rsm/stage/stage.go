// Package stage is the contract between the loops of package rsm and the features of a group. A feature that acts while an entry is
// evaluated is a Stage, and one that has requests of its own is a Server.
package stage

import (
	"time"

	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A Stage is the part that one feature plays while a leader evaluates an entry of an object. The leader calls all stages in a fixed order at
// each point. A stage changes replicated state only through the trial that it was given, which takes everything back at the end.
type Stage interface {
	// StopsTime reports whether an entry with these items must keep the time of the last one. It is asked first.
	StopsTime(items []protocol.Item) bool
	// Open is called before any command runs, also for the trial of a transaction function, which makes no entry.
	Open()
	// KeepsAlive reports whether the object must not end for lack of use yet. It is asked before Begin.
	KeepsAlive() bool
	// Begin does the stage's own work, before the first of the items. It may add results that nobody waits for.
	Begin(items []protocol.Item)
	// Admits reports whether an item can be the next one, given what the object's phase does with it. If not, the entry ends before the item.
	Admits(it *protocol.Item, action lifecycle.Action) bool
	// Finish is called after the last item. An error discards the entry.
	Finish() error

	// BeginTrial and FinishTrial take the place of Begin and Finish around the trial of a transaction function.
	// tracked is typedef.Trial.Tracked.
	BeginTrial(tracked bool)
	FinishTrial()
}

// Idle is a Stage that does nothing. A stage embeds it, and replaces the methods that it needs.
type Idle struct{}

func (Idle) StopsTime([]protocol.Item) bool               { return false }
func (Idle) Open()                                        {}
func (Idle) KeepsAlive() bool                             { return false }
func (Idle) Begin([]protocol.Item)                        {}
func (Idle) Admits(*protocol.Item, lifecycle.Action) bool { return true }
func (Idle) Finish() error                                { return nil }
func (Idle) BeginTrial(bool)                              {}
func (Idle) FinishTrial()                                 {}

// A Server serves the kinds of requests that belong to one feature. In an object it runs on the leader, and the entry has what it changed.
// In a state machine it runs on every member. An error is the request's answer.
type Server interface {
	Serve(c *Context, r *protocol.Request) (protocol.Answer, error)
}

// A Context is the group as one request finds it.
type Context struct {
	ledger.Writer
	Terms      protocol.Terms
	Action     lifecycle.Action   // what the group's phase does with the request
	Definition typedef.Definition // nil for raw machines
	IsObject   bool
	Runner     Runner
	Timeline   Timeline
}

// A Command is one that a request runs.
type Command struct {
	Body  []byte
	Token string // the name of the caller's token, if it has one
	Room  int    // how many bytes of an object's result can be kept or sent on, 0 for all
	Edit  bool   // it is an operator's edit, and no operation of the type
	// Existing marks an edit that must not create its object.
	Existing bool
	// InVain is nil unless the command is tentative. A state machine sets it through typedef.MarkInVain.
	InVain *bool
}

// A Runner runs the application's code for a request.
type Runner interface {
	// RunCommand runs a command. key says whether its outcome is an answer that a key stores.
	RunCommand(Command) (result []byte, key errortable.Key, err error)
	// EndIfBlank ends an object that has no state.
	EndIfBlank()
	// IsBlank reports whether the group is an object that has no state.
	IsBlank() bool
}

// Run runs a command. That wakes a dormant group, unless the command leaves nothing behind.
func (c *Context) Run(command Command) (result []byte, key errortable.Key, err error) {
	c.Timeline.NoteToken(command.Token)
	result, key, err = c.Runner.RunCommand(command)
	if err == nil || !c.IsObject {
		lifecycle.Wake(&c.Writer)
	}
	return result, key, err
}

// RememberOutcome keeps the answer to a command or transaction, which may have failed.
func (c *Context) RememberOutcome(key string, keep time.Duration, fingerprint protocol.ID, answer []byte, failed bool) {
	if failed && c.Runner.IsBlank() && feature.ForgottenRejections.In(c.Rules) {
		c.RememberRejection(key, keep, fingerprint, answer)
	} else {
		c.Remember(key, keep, fingerprint, answer)
	}
}

// Refusal returns an error if the group is dormant, and the request may not wake it. A server asks after it has looked for a stored answer.
func (c *Context) Refusal() error {
	if c.Action == lifecycle.NoGroup {
		return protocol.ErrStaysDormant
	}
	return nil
}
