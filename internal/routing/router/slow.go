package router

import (
	"errors"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/base/timing"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A leader records the slow calls that it answers. It cannot see the time that a call has spent on other attempts, for example during an
// election, so the caller's node records the slow calls that were repeated or got no answer.

// An ending is how a call has ended. kind is timing.Command or timing.Query.
type ending struct {
	kind     string
	trial    *typedef.Trial // nil unless the query was one
	attempts int
	repeated bool
	err      error
}

// delayed reports whether a command has lost noticeable time before its last attempt. The first call of a new group often needs two.
func (c *commandCall) delayed(began time.Time) bool {
	return !c.resumed.IsZero() && c.router.Calls.Timing().Slow(4*c.resumed.Sub(began))
}

// noteRetries records a call if it was slow and its leader cannot tell why.
func (r *Router) noteRetries(began time.Time, name string, body []byte, o *calloption.Options, e ending) {
	if !e.repeated && e.err == nil {
		return
	}
	took := scheduler.Since(r.Exec, began)
	if !r.Calls.Timing().Slow(took) || name == catalog.GroupName {
		return
	}
	_, answered := errors.AsType[*group.MachineError](e.err)
	answered = answered || errorid.In(e.err) != "" // such as an operation's ErrInvalidArgument
	if answered && !e.repeated {
		return
	}
	c := timing.Call{Group: quote.Short(name, catalog.MaxName), Type: quote.Short(o.Type, catalog.MaxName), Attempts: max(e.attempts, 1), Unanswered: e.err != nil && !answered}
	if c.Kind, c.Operation = r.describe(name, body, o); e.kind == timing.Query {
		c.Kind = timing.Query
		if t := e.trial; t != nil {
			c.Kind, c.Operation = timing.Trial, t.Operation()
		}
	}
	c.Add(timing.Retries, took)
	r.Calls.Timing().Record(&c)
}

// requestNames stand for the operation in the spans of the requests that end a transaction.
var requestNames = map[protocol.RequestKind]string{protocol.RequestCollect: "(await outcome)", protocol.RequestDecide: "(decide)"}

// describe returns the timing.Call.Kind of a command, and the name of its operation if that is known.
func (r *Router) describe(name string, body []byte, o *calloption.Options) (kind, operation string) {
	kind = timing.Command
	if o.Request {
		request, err := protocol.DecodeRequest(body)
		switch {
		case err == nil && request.TakesHold():
			return timing.Transaction, timing.Hold
		case err == nil && request.Head().Resolves().IsHold():
			return "", "(release)"
		case err == nil && request.Locks():
			return timing.Transaction, operationsOf(name, request.Body)
		case err != nil || !request.RunsCommand():
			return "", requestNames[request.Kind]
		}
		kind, body = timing.Message, request.Body
	}
	if !r.Calls.HasOperations(o.Type) { // the first bytes of a raw command are no name
		return kind, ""
	}
	return kind, typedef.Operation(body)
}

// operationsOf returns those that the encoded steps of a transaction run in one group.
func operationsOf(name string, encoded []byte) string {
	all, _ := typedef.StepsFormat.Decode(encoded)
	var operations []string
	for _, step := range all {
		if step.Group == name && step.Role.HasOperation() {
			operations = append(operations, typedef.Operation(step.Body))
		}
	}
	return timing.Name(operations)
}
