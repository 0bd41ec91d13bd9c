package group

import (
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// creation says whether a command may create its object.
type creation uint8

const (
	neverCreates creation = iota
	mayCreate
	mustCreate
)

// Creates declares that this command creates its object if there is none. It also runs on an object that exists.
//
//	var open = group.Command(accounts, "open", openAccount).Creates()
//
// Once a type has such a command, an object exists from the first of them that succeeds until the object ends. All
// other commands and queries fail with [ErrNotFound] at any other time, and their functions do not run. They create
// no group, and an idempotency key does not store that error. So requests with mistyped names cost nothing, and the
// state needs no field that says whether it exists. Give the type [Definition.OnDemand] too, unless you add each
// group yourself.
//
// The same holds in transactions, where later calls see an object that an earlier one has created. With OnDemand, a
// watch yields ErrNotFound and goes on. [Operation.Each] and SQL leave out groups that were only added. A message to a
// missing object fails with ErrNotFound too, but needs a group for about a minute, which counts toward
// [OnDemand].MaxLingering. An operator's import creates objects like this command.
//
// You can add Creates to a type of objects that is in use: every object in which any command has succeeded exists. A
// group that was added with a state, or is still a state machine, exists if its state differs from that of a new
// object. If it does not, the group may count either way.
//
// Call it where the command is defined. It returns o. It panics for a query, if the type was not made by
// [DefineObject], or if a node already uses the type.
func (o *Operation[S, A, R]) Creates() *Operation[S, A, R] {
	o.core.declareCreation(mayCreate)
	return o
}

// CreatesNew is [Operation.Creates] for a command that fails with [ErrExists] if its object exists. Of many such
// calls at the same time, at most one succeeds. A retry with the idempotency key of that call gets its result, and
// not ErrExists.
func (o *Operation[S, A, R]) CreatesNew() *Operation[S, A, R] {
	o.core.declareCreation(mustCreate)
	return o
}

// Creates is [Operation.Creates] without an argument.
func (o *Operation0[S, R]) Creates() *Operation0[S, R] {
	o.core.declareCreation(mayCreate)
	return o
}

// CreatesNew is [Operation.CreatesNew] without an argument.
func (o *Operation0[S, R]) CreatesNew() *Operation0[S, R] {
	o.core.declareCreation(mustCreate)
	return o
}

func (o *operation) declareCreation(how creation) {
	d := o.definition
	d.mustBeOpen()
	switch {
	case o.info.Query:
		panic(fmt.Sprintf("group: query %q of type %q changes nothing, so it cannot create an object", o.info.Name, d.name))
	case !d.object:
		panic(fmt.Sprintf("group: command %q of type %q: only objects are created by a command: use group.DefineObject",
			o.info.Name, d.name))
	}
	o.creation = how
	d.existing = []CallOption{func(c calloption.Options) calloption.Options {
		for _, option := range d.typed {
			c = option(c)
		}
		c.OnDemand, c.Withheld = nil, c.OnDemand
		return c
	}}
}

func (d *definition) NeedsCreation() bool { return d.existing != nil }

func (d *definition) MayCreate(operation string) bool {
	if !d.NeedsCreation() {
		return true
	}
	o := d.operations[operation]
	return o == nil || !o.needsObject()
}

// needsObject reports whether the operation fails unless another one has created its object.
func (o *operation) needsObject() bool {
	return o.definition.NeedsCreation() && o.creation == neverCreates
}

// options returns those of every call. A query keeps OnDemand, which lets a watch wait for its object.
func (o *operation) options() []CallOption {
	if o.needsObject() && !o.info.Query {
		return o.definition.existing
	}
	return o.definition.typed
}

// checkExistence returns the error of an operation that must not run. It never refuses a command from the log of a
// state machine, which all builds must apply alike.
func (o *operation) checkExistence(meta *Meta) error {
	switch blank := typedef.ViewOf(&meta.slot).Blank; {
	case blank && o.needsObject():
		return &typedef.Uncreated{Err: ErrNotFound}
	case !blank && o.creation == mustCreate && meta.command().Strict:
		return ErrExists
	}
	return nil
}

// asNotFound gives a call that has found no group the answer of a group in which nothing was created.
func (o *operation) asNotFound(err error) error {
	call, failed := err.(*CallError)
	if !failed || !o.needsObject() || call.Op == "watch" || call.Outcome != Final || !errors.Is(err, ErrNoGroup) {
		return err
	}
	return errorid.Attach(&MachineError{Text: ErrNotFound.Error()}, errorid.Of(ErrNotFound))
}
