// Package functions is a model of transaction functions under contention. It checks that all calls are strictly
// serializable, and that no call in a healthy fleet waits for a timeout.
//
//	case.go      the calls of a case; themes.go and mixed.go generate them
//	app.go       the application
//	spec.go      what each operation must answer
//	run.go       the rounds of a case; call.go makes one call
//	check.go     the search for a serial order
//	progress.go  how long a call may take
package functions

import (
	"fmt"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/model/rig"
)

// A Case is a fleet, and some rounds of calls.
type Case struct {
	Layout
	shards int
	rounds []*round
}

// A Layout describes a fleet and its network.
type Layout struct {
	Nodes int
	rig.Network
}

// A round has objects and keys of its own, so its history can be checked and read without the other rounds.
type round struct {
	number  int
	theme   string
	fault   uint64   // the seed of a fault, or 0
	setup   []call   // these run before the callers start
	callers [][]call // each caller makes its calls one after another
}

// Objects and keys are numbered from 1. The objects from firstManual on are not created on demand.
type (
	object uint8
	key    uint8
)

const (
	maxObjects         = 60
	maxKeys            = 56
	firstManual object = 56
)

func (o object) manual() bool { return o >= firstManual }

func (o object) String() string {
	if o.manual() {
		return fmt.Sprintf("m%d", o-firstManual)
	}
	return fmt.Sprintf("o%02d", uint8(o))
}

func (k key) String() string { return fmt.Sprintf("k%d", uint8(k)) }

type callKind string

const (
	plain       callKind = "call"
	transaction callKind = "Transact"
	function    callKind = "Atomically"
)

// A call is a single operation, a transaction with listed steps, or a transaction function.
type call struct {
	kind  callKind
	ops   []op
	cued  bool // it waits until the run of a function ends, so that it races with the commit
	delay time.Duration
	// A background call is left out once a function has returned.
	background bool
}

type verb string

const (
	read   verb = "read"   // the counter of an object
	survey verb = "survey" // everything in an object
	lookUp verb = "look up"
	write  verb = "write"
	create verb = "create" // an object that is not created on demand
)

// An op is an operation, and what a function does after it.
type op struct {
	verb   verb
	object object // if 0, the object in which the function has found the key
	key    key
	change

	ifYes, ifNo branch        // see answer.yes
	pause       time.Duration // afterward, in the first run
}

type branch string

const (
	goOn     branch = ""
	skipNext branch = "skip the next"
	commit   branch = "return nil"
	giveUp   branch = "return an error"
)

// A change is the argument of the only command. Its parts apply in the order of the fields.
type change struct {
	Delete  []key
	Strict  bool // a missing row fails with errRefused
	Insert  []key
	Swallow bool // the command goes on after ErrDuplicate
	Add     int  // a negative total fails with errRefused
	Post    int  // the ID of a row that stores Meta.Time and Meta.Index
	Echo    bool // the command returns them too
	End     bool
}

func (o op) String() string {
	text := fmt.Sprint(o.verb, " ", o.object)
	if o.verb == lookUp {
		text = fmt.Sprint(o.verb, " ", o.key)
	} else if o.object == 0 {
		text = fmt.Sprint(o.verb, " the owner of ", o.key)
	}
	return text + when(o.Delete != nil, " delete ", o.Delete) + when(o.Strict, " or fail") +
		when(o.Insert != nil, " insert ", o.Insert) + when(o.Swallow, " if free") + when(o.Add != 0, " add ", o.Add) +
		when(o.Post != 0, " post #", o.Post) + when(o.Echo, " and echo") + when(o.End, " end")
}

func when(condition bool, parts ...any) string {
	if !condition {
		return ""
	}
	return fmt.Sprint(parts...)
}

func (c call) String() string {
	var ops []string
	for _, o := range c.ops {
		ops = append(ops, o.String()+when(o.pause > 0, ", pause ", o.pause)+
			when(o.ifYes != goOn, ", if yes ", o.ifYes)+when(o.ifNo != goOn, ", if no ", o.ifNo))
	}
	return fmt.Sprintf("%s{%s}", c.kind, strings.Join(ops, "; "))
}

func (c *Case) String() string {
	lines := []string{fmt.Sprintf("%+v, %d shards", c.Layout, c.shards)}
	for _, r := range c.rounds {
		lines = append(lines, fmt.Sprintf("round %d: %s%s", r.number, r.theme, when(r.fault != 0, ", with a fault")))
		for i, calls := range r.callers {
			if len(calls) > 0 {
				lines = append(lines, fmt.Sprintf("  caller %d: %.600s", i+1, fmt.Sprint(calls)))
			}
		}
	}
	return strings.Join(lines, "\n")
}
