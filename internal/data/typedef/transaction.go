package typedef

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/data/codec"
)

// The limits of a transaction.
const (
	MaxGroups = 64
	MaxSteps  = 1024
	// ownSteps is the room for the steps that a commit adds to the calls of a function.
	ownSteps = 2
)

// A Step is one command or query of a transaction.
type Step struct {
	Group string `msgpack:"g"`
	Type  string `msgpack:"t"`
	Query bool   `msgpack:"q"`
	Body  []byte `msgpack:"b"`
	// Token is the name of the caller's token. The coordinator sets it, whatever the caller has sent.
	Token string `msgpack:"k,omitempty"`

	// The remaining fields belong to transaction functions. Only the first step of each group has a Ticket and a Hold.
	Role   Role   `msgpack:"o,omitempty"`
	Seen   []byte `msgpack:"s,omitempty"` // a hash of the answer that the function has got
	Ticket uint64 `msgpack:"r,omitempty"` // see TrialAnswer
	Hold   []byte `msgpack:"h,omitempty"` // the ID of the hold whose place the transaction takes
	Key    string `msgpack:"y,omitempty"` // see KeepsValue, also for Value
	Value  []byte `msgpack:"v,omitempty"`

	// Tracked says that the caller keeps track of the unique keys that the step uses, and that Seen covers them. It needs
	// feature.TrackedKeys, like the next two fields.
	Tracked bool       `msgpack:"u,omitempty"`
	Refused []IndexKey `msgpack:"d,omitempty"` // the keys for which the step gets ErrDuplicate
	Moves   []IndexKey `msgpack:"m,omitempty"` // in a group's first step: the keys that it gets from other groups

	// Groups names the transaction's groups. The coordinator sets it in the first listed step of a prepare, which has no
	// others.
	Groups []string `msgpack:"n,omitempty"`
}

// An IndexKey is an encoded key in a unique global index.
type IndexKey struct {
	Index string `msgpack:"i"`
	Key   string `msgpack:"k"`
}

// Steps are those of a transaction.
type Steps []Step

// Groups returns the sorted names of the groups, except those that must be Absent. The first one keeps the caller's key, and holds the decision unless the transaction is direct.
func (all Steps) Groups() []string {
	names := make([]string, 0, len(all))
	for i := range all {
		if all[i].Role != Absent {
			names = append(names, all[i].Group)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Of returns the steps of a group, and their positions.
func (all Steps) Of(group string) (own Steps, positions []int) {
	if n := all.count(group); n > 1 {
		own, positions = make(Steps, 0, n), make([]int, 0, n)
	}
	for i, s := range all {
		if s.Group == group {
			own, positions = append(own, s), append(positions, i)
		}
	}
	return own, positions
}

// For is Of for a prepare that has no other steps. names are those of all groups, see Step.Groups.
func (all Steps) For(group string, names []string) (own Steps, positions []int) {
	if own, positions = all.Of(group); own[0].Role == Listed {
		own[0].Groups = names
	}
	return own, positions
}

// Check returns an error if there are no steps, or too many.
func (all Steps) Check() error {
	limit := MaxSteps
	if len(all) > 0 && all[0].Role != Listed {
		limit += ownSteps
	}
	if len(all) == 0 || len(all) > limit {
		return fmt.Errorf("a transaction has 1 to %d steps, this one has %d", MaxSteps, len(all))
	}
	if len(all) > MaxGroups && len(all.Groups()) > MaxGroups {
		return fmt.Errorf("a transaction has at most %d groups, this one has %d", MaxGroups, len(all.Groups()))
	}
	if !all.rolesFit() {
		return errors.New("the steps are not those of one transaction")
	}
	return nil
}

func (all Steps) rolesFit() bool {
	first := all[0].Role
	for i := range all {
		role := all[i].Role
		switch {
		case role >= roles, role != Listed && all[i].isInternal():
			return false
		case len(all[i].Moves) > 0 && all[len(all)-1].Role != Absent: // the coordinator would not confirm the move
			return false
		case first == Listed || first.NamesHolds(), role == Listed || role.ManagesHolds():
			if role != first {
				return false
			}
		case role == Absent && all.count(all[i].Group) > 1:
			return false
		}
	}
	return first != Absent && (first.NamesHolds() || !first.ManagesHolds() || len(all) == 1)
}

// count returns how many steps a group has.
func (all Steps) count(group string) (n int) {
	for i := range all {
		if all[i].Group == group {
			n++
		}
	}
	return n
}

// NeedsOrder reports whether only the ordered protocol can commit the steps.
func (all Steps) NeedsOrder() bool {
	return all[0].Role != Listed && slices.ContainsFunc(all, func(s Step) bool { return s.Role == Absent || len(s.Hold) > 0 })
}

// SetToken gives all steps the name of a token, and reports whether that has changed any. The caller has encoded the steps, so a name in them does not count.
func (all Steps) SetToken(name string) (changed bool) {
	for i := range all {
		if all[i].Token != name {
			all[i].Token, changed = name, true
		}
	}
	return changed
}

// Outcome is what steps have led to: the results of all, or the failure of one.
type Outcome struct {
	Results [][]byte `msgpack:"r"`
	Step    int      `msgpack:"s"` // that has failed
	// Failure is empty if all have succeeded. Between nodes it is an encoded answer. A caller gets the text of the operation's error.
	Failure []byte `msgpack:"f"`
	Failed  bool   `msgpack:"x"`
	// Answered says that the failure is the operation's own error, and no refusal. Only groups get it, from version 4 of the rules on.
	Answered bool `msgpack:"a,omitempty"`
	// Time is 0 unless a participant keeps history, and only groups get it. In a vote it is the earliest time at which the participant can commit,
	// and in a decision the time at which all do, in ns since 1970.
	Time int64 `msgpack:"t,omitempty"`
	// After is set only in a vote that counts only if an earlier transaction commits. It has the ID of that one, and the token of its lock.
	After []byte `msgpack:"p,omitempty"`
}

// ForCaller returns a failed outcome as a caller gets it. The identity of the error takes the place of the results, which the callers of all
// releases ignore after a failure.
func (o Outcome) ForCaller(text string, id errorid.ID) Outcome {
	failed := Outcome{Failed: true, Step: o.Step, Failure: []byte(text)}
	if id != "" {
		failed.Results = [][]byte{[]byte(id)}
	}
	return failed
}

// IsConflict reports whether an outcome, as a caller gets it, says that a transaction function must run again.
func (o Outcome) IsConflict() bool { return o.Failed && string(o.Failure) == Conflict }

// IsKeyConflict is IsConflict for a conflict over a unique key.
func (o Outcome) IsKeyConflict() bool { return o.Failed && string(o.Failure) == KeyConflict }

// Identity returns the one that ForCaller got.
func (o Outcome) Identity() errorid.ID {
	if !o.Failed || len(o.Results) != 1 {
		return ""
	}
	return errorid.ID(o.Results[0])
}

// A Format encodes values of one of this module's own types.
type Format[T any] struct{ codec *codec.Codec }

// The formats of what a caller sends and gets.
var (
	StepsFormat   = NewFormat[Steps]()
	OutcomeFormat = NewFormat[Outcome]()
)

// NewFormat panics if package codec refuses T.
func NewFormat[T any]() Format[T] {
	c, err := codec.New(reflect.TypeFor[T](), true)
	if err != nil {
		panic(err)
	}
	return Format[T]{c}
}

// Append appends a value.
func (f Format[T]) Append(dst []byte, v T) []byte {
	b, err := f.codec.Append(dst, &v)
	if err != nil {
		panic(err) // the types are flat, and have no methods that could fail
	}
	return b
}

// Decode reads what Append wrote.
func (f Format[T]) Decode(b []byte) (v T, err error) {
	err = f.codec.Decode(b, &v)
	return v, err
}

// Borrow is Decode for a value that is used only while b stays as it is.
func (f Format[T]) Borrow(b []byte) (v T, err error) {
	err = f.codec.Borrow(b, &v)
	return v, err
}
