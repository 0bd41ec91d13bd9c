package group

import (
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

// ErrNoHistory means that a query with [AsOf] cannot be answered for its time. The type keeps no history or has [Definition.RefuseAsOf],
// the time is in the future or before the history begins, an index was not ready then, or the object has since been removed, restored or
// recovered. The text says which.
var ErrNoHistory = errortable.ErrNoHistory

// KeepHistory makes each object of the type keep what its commands overwrite, for a window of 1 second to 10 years. Queries can then read the past
// with [AsOf], and operators can list the changes and rewind the object. An object that ends keeps its history until the window has passed.
//
// History takes disk space and holds deleted data. It never makes a command fail: if it reaches [Definition.MaxHistoryBytes] or a disk runs short,
// the window shrinks, and fleetctl doctor reports that.
//
// A query of the past sees the permissions that the object stored then, so a caller whose permission you have revoked can still read older data.
// [Definition.RefuseAsOf] prevents that.
//
// A longer window takes effect as soon as one node asks for it, and a shorter one only once all nodes do. So neither a canary nor a rollback to a
// build without this call loses history. To turn it off and delete it, deploy a window of 0. An operator's setting overrides the call.
//
// Call it in package variables. It panics for another window, or if d is not from [DefineObject]. It returns d.
func (d *Definition[S]) KeepHistory(window time.Duration) *Definition[S] {
	d.core.kept.Keep, d.core.declaresHistory = window, true
	d.core.checkHistory("KeepHistory")
	return d
}

// MaxHistoryBytes limits the history of one object: up to 64 GiB, and 1 GiB by default or for 0. Beyond it, the oldest changes are dropped,
// a quarter of the limit at a time. So a lower limit can drop all of a history that was collected under a higher one.
// Like a shorter window, it takes effect once all nodes ask for it.
// History does not count toward [Definition.MaxTableBytes].
//
// Call it in package variables, beside [Definition.KeepHistory]. It panics like that. It returns d.
func (d *Definition[S]) MaxHistoryBytes(n int64) *Definition[S] {
	d.core.kept.Limit = n
	d.core.checkHistory("MaxHistoryBytes")
	return d
}

// RefuseAsOf makes every query of the type with [AsOf] fail with [ErrNoHistory], whether it comes from a node, a client or the HTTP API. The objects
// still keep their history, and operators whose token may see states can still list it, read it with SQL and rewind it. During the deploy that adds
// this call, nodes with the old program still answer such queries.
//
// Call it in package variables. It panics if d is not from [DefineObject]. It returns d.
func (d *Definition[S]) RefuseAsOf() *Definition[S] {
	d.core.refusesAsOf = true
	d.core.checkHistory("RefuseAsOf")
	return d
}

func (d *definition) RefusesAsOf() bool { return d.refusesAsOf }

func (d *definition) checkHistory(method string) {
	if d.mustBeOpen(); !d.object {
		panic(fmt.Sprintf("group: type %q: %s: only objects have a history: use group.DefineObject", d.name, method))
	}
	if err := d.kept.Check(); err != nil {
		panic(fmt.Sprintf("group: type %q: %s: %v", d.name, method, err))
	}
}

func (d *definition) History() (history.Policy, bool) { return d.kept, d.declaresHistory }

// AsOf runs a query on an object as it was at a time, with the state, tables, indexes and streams that it had then. The type needs
// [Definition.KeepHistory]. Old values go through today's renames and migrations. The query's [Meta] has that time, and no Index.
//
// The same time gives the same answer, unless clocks have jumped: see "Clocks" in docs/reference/guarantees.md. Across objects with history, no
// time shows half of a transaction, or a message that has arrived and was not yet sent. To guarantee that, a query may wait for a transaction, and
// the first one of an idle object writes to its log.
//
// Before its first successful command and after its end, an object does not exist: the error is [ErrNoGroup], or a type with [OnDemand] answers from a
// new state, or with [ErrNotFound] (see [Operation.Creates]). If the past is not known, the error is [ErrNoHistory].
// That includes times more than 2 s in the future.
//
// Commands ignore the option, and a watch or [Operation.Each] fails with [ErrInvalidArgument].
func AsOf(t time.Time) CallOption {
	at := typedef.Moment(t)
	return func(o calloption.Options) calloption.Options { o.AsOf = at; return o }
}
