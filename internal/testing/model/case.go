package model

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// A Case is an application and a history of what is done with it.
type Case struct {
	Types [2]Type
	Steps []*Step
	// Compared says that nothing in the history races, so it has one right set of answers. They must be those of its plain form, see plain.
	Compared bool
	Bursts   bool
	Release5 bool // some nodes run it, until the step Upgrade
}

// Type is how the application defines a type.
type Type struct {
	Machine     bool // a state machine, not an object
	Added       bool // not OnDemand
	RemoveAfter time.Duration
	MaxGroups   int // 0 for no limit, like MaxKeys
	MaxKeys     int
	OwnKeys     bool // the usual command has MaxKeys of its own
	Hooks       bool // that do nothing
	Renames     bool // the new build has renamed a field of the state
	Alone       bool // a group has one member
	Explicit    bool // only some commands create an object
	Schema
}

// Name is one of the names of groups. They are in the order of their texts.
type Name int

const (
	namesOfType = 3
	names       = 2 * namesOfType
)

func (n Name) kind() int      { return int(n) / namesOfType }
func (n Name) String() string { return fmt.Sprintf("%c%d", 'a'+n.kind(), int(n)%namesOfType) }

// A Script is what a command does. It writes its ID into the state, does its acts, and then fails or returns the state.
type Script struct {
	ID     int
	Writes []Write // before the acts
	Acts   []Act
	Fails  Failure // if the state was blocked before
	Always bool    // it fails in any state
	Needs  Need
	Result Result
	Stamps bool  // it stores a text that differs each time, and all later answers have it
	Edit   *Edit // in place of all the above

	Creator Creator // only in a type with explicit creation
}

// An Act is one thing that a command does.
type Act struct {
	Verb   Verb
	Key    int           // of a timer or effect
	After  time.Duration // from the call that began it all to a timer's time
	To     Name          // of a message
	Script *Script       // of a timer or message. An effect has only its ID and Needs
	Then   *Script       // handles the reply to ask, or the result of an effect
}

// Verb is the kind of an Act.
type Verb string

const (
	end          Verb = "end"
	schedule     Verb = "schedule"
	cancelTimer  Verb = "cancel timer"
	do           Verb = "do"
	cancelEffect Verb = "cancel effect"
	send         Verb = "send"
	ask          Verb = "ask"
	block        Verb = "block"
	unblock      Verb = "unblock"
	share        Verb = "share" // puts a map of the program into the state
	bump         Verb = "bump"  // changes that map, before all other acts

	// No act has these verbs. They tell walkScripts what else runs a script.
	called Verb = "call"
	reply  Verb = "reply"
	finish Verb = "finish"
)

// Failure is how a command fails.
type Failure string

const (
	ownError      Failure = "error"
	wrapsPending  Failure = "ErrTooManyPending"
	wrapsMessages Failure = "ErrTooManyMessages"
	wrapsKeys     Failure = "ErrTooManyKeys"
	wrapsGroups   Failure = "ErrTooManyGroups"
	wrapsOverload Failure = "ErrOverloaded"
	// The others are only for objects.
	floodsEffects  Failure = "too many effects" // it passes on the error of Do
	floodsMessages Failure = "too many messages"
	panics         Failure = "panic"
	grows          Failure = "large state"
	tangles        Failure = "cyclic state"
)

// Need is what only the new build has.
type Need string

const (
	newOperation Need = "new operation"
	newField     Need = "new field" // of the argument
)

// Result is what is special about a command's result.
type Result string

const (
	large  Result = "large" // for a reply
	huge   Result = "huge"  // for a key or a transaction
	notNum Result = "NaN"
)

// A Call is a command, a query, or a transaction of them.
type Call struct {
	Parts       []Part
	Transaction bool
	Key         string
	Function    *Function // the transaction is not listed
	// Fresh gives it a key of its own, and Wrapped makes it a transaction. Neither may change anything.
	Fresh, Wrapped bool
}

// A Part is one operation on one group. Without a script it is a query.
type Part struct {
	Name    Name
	Script  *Script
	Scrawls bool // the query changes the state that it gets
	Scans   bool // it is a scan, and so no use of the group

	// Only the parts of a function have these.
	If      Branch
	Handles bool  // the function goes on after an error
	Peek    *Peek // in place of the usual query
}

func (c *Call) transaction() bool { return c.Transaction || c.Wrapped }

func (c *Call) key() string {
	if c.Fresh {
		return fmt.Sprint("fresh", c.Parts[0].Script.ID)
	}
	return c.Key
}

// A Step is what happens next.
type Step struct {
	Do     Deed
	Calls  []*Call       // all at once
	Name   Name          // of add, watch, follow, and some disturbances
	Stream int           // of follow
	For    time.Duration // of wait
	Nodes  int           // that run the new build after deploy
	Seed   uint64        // for the choices of the target
	Scans  bool          // Name is scanned beside the calls
	Extra  bool          // it may not change anything
}

// Deed is the kind of a Step.
type Deed string

const (
	call    Deed = "call"
	add     Deed = "add"
	look    Deed = "look" // at all groups
	watch   Deed = "watch"
	follow  Deed = "follow"
	wait    Deed = "wait"
	outage  Deed = "effects fail"
	repair  Deed = "effects succeed"
	deploy  Deed = "deploy"
	restore Deed = "restore" // a backup that was made during the calls, in a new fleet
	retry   Deed = "retry timers"

	// Fault and the following are the disturbances of a Target. Only a fault may make calls fail.
	Fault    Deed = "fault"
	Unload   Deed = "unload"
	Move     Deed = "move"
	Transfer Deed = "transfer"
	// FillDisks and Congest are faults too.
	FillDisks Deed = "fill disks"
	Congest   Deed = "congest"
)

// walk calls visit for the script and all that follow from it.
func (s *Script) walk(visit func(*Script)) {
	if s == nil {
		return
	}
	visit(s)
	for _, a := range s.Acts {
		a.Script.walk(visit)
		a.Then.walk(visit)
	}
}

// scripts returns the scripts of all steps by their IDs.
func (c *Case) scripts() map[int]*Script {
	all := make(map[int]*Script)
	for _, s := range c.Steps {
		for _, call := range s.Calls {
			for _, call := range call.withIntruders() {
				for _, p := range call.Parts {
					p.Script.walk(func(s *Script) { all[s.ID] = s })
				}
			}
		}
	}
	return all
}

// walkScripts visits each script once, with its group and what runs it. visit may add acts to the script.
func (c *Case) walkScripts(visit func(n Name, s *Script, by Verb)) {
	seen := make(map[*Script]bool)
	var walk func(Name, *Script, Verb)
	walk = func(n Name, s *Script, by Verb) {
		if s == nil || seen[s] {
			return
		}
		seen[s] = true
		visit(n, s, by)
		for _, a := range s.Acts {
			if a.Verb == send || a.Verb == ask {
				walk(a.To, a.Script, a.Verb)
				walk(n, a.Then, reply)
			} else {
				walk(n, a.Script, a.Verb)
				walk(n, a.Then, finish)
			}
		}
	}
	for _, s := range c.Steps {
		for _, outer := range s.Calls {
			for _, call := range outer.withIntruders() {
				for _, p := range call.Parts {
					walk(p.Name, p.Script, called)
				}
			}
		}
	}
}

// plain returns the case without all that may not change anything.
func (c *Case) plain() *Case {
	p := &Case{Types: c.Types, Compared: c.Compared}
	p.Types[0].Hooks, p.Types[1].Hooks = false, false
	for _, s := range c.Steps {
		if s.Extra {
			continue
		}
		step := *s
		step.Calls = nil
		for _, call := range s.Calls {
			step.Calls = append(step.Calls, &Call{Parts: call.Parts, Transaction: call.Transaction, Key: call.Key})
		}
		p.Steps = append(p.Steps, &step)
	}
	return p
}

// words joins the texts that are not empty.
func words(between string, texts ...string) string {
	return strings.Join(slices.DeleteFunc(texts, func(t string) bool { return t == "" }), between)
}

// when returns a text if the condition holds.
func when(condition bool, format string, args ...any) string {
	if !condition {
		return ""
	}
	return fmt.Sprintf(format, args...)
}

func (t Type) String() string {
	return words(", ", when(t.Machine, "state machine"), when(!t.Machine, "object"), when(t.Added, "added"), when(!t.Added, "on demand"),
		when(t.RemoveAfter > 0, "RemoveAfter %v", t.RemoveAfter), when(t.MaxGroups > 0, "MaxGroups %d", t.MaxGroups), when(t.MaxKeys > 0, "%d keys", t.MaxKeys),
		when(t.Hooks, "hooks"), when(t.Renames, "the new build renames a field"), when(t.Alone, "one member"),
		when(t.Explicit, "explicit creation"), when(t.OwnKeys, "a command has its own keys"), t.Schema.String())
}

func (s *Script) String() string {
	all := []string{string(s.Creator), when(s.Edit != nil, "%v", s.Edit), when(s.Stamps, "stamp")}
	for _, w := range s.Writes {
		all = append(all, w.String())
	}
	for _, a := range s.Acts {
		all = append(all, a.String())
	}
	inner := words("; ", append(all, when(s.Fails != "", "%s%s", s.Fails, when(!s.Always, " if blocked")), string(s.Needs), when(s.Result != "", "%s result", s.Result))...)
	return fmt.Sprintf("#%d%s", s.ID, when(inner != "", "{%s}", inner))
}

func (a Act) String() string {
	switch a.Verb {
	case schedule:
		return fmt.Sprintf("schedule k%d after %v %v", a.Key, a.After, a.Script)
	case do:
		return fmt.Sprintf("do k%d %v%s", a.Key, a.Script, when(a.Then != nil, " and finish with %v", a.Then))
	case cancelTimer, cancelEffect:
		return fmt.Sprintf("%s k%d", a.Verb, a.Key)
	case send, ask:
		return fmt.Sprintf("%s %v %v%s", a.Verb, a.To, a.Script, when(a.Verb == ask, " then %v", a.Then))
	}
	return string(a.Verb)
}

func (c *Call) String() string {
	var all []string
	for _, p := range c.Parts {
		all = append(all, words(" ", string(p.If), p.Name.String(), when(p.Script != nil, "%v", p.Script), when(p.Scrawls, "scrawling"),
			when(p.Script == nil, "query"), when(p.Peek != nil, "%+v", p.Peek), when(p.Handles, "or go on")))
	}
	if f := c.Function; f != nil {
		return words(" ", "function", strings.Join(all, ", "), when(c.Key != "", "with key %s in %v", c.Key, f.KeyIn), f.String())
	}
	return words(" ", when(c.transaction(), "transaction"), strings.Join(all, ", "), when(c.key() != "", "with key %s", c.key()))
}

func (s *Step) String() string {
	var all []string
	for _, c := range s.Calls {
		all = append(all, c.String())
	}
	if s.Scans {
		all = append(all, "scan "+s.Name.String())
	}
	named := s.Do == add || s.Do == watch || s.Do == Move || s.Do == Transfer
	return words(" ", string(s.Do), when(named, "%v", s.Name), when(s.Do == follow, "%v", source{s.Name, s.Stream}),
		when(s.Do == wait, "%v", s.For), when(s.Do == deploy, "the new build on %d of 3 nodes", s.Nodes), strings.Join(all, " | "))
}

func (c *Case) String() string {
	lines := []string{"type a: " + c.Types[0].String(), "type b: " + c.Types[1].String()}
	if c.Release5 {
		lines = append(lines, "some nodes run release 5")
	}
	for _, s := range c.Steps {
		lines = append(lines, s.String())
	}
	return strings.Join(lines, "\n")
}
