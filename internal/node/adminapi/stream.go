package adminapi

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/node/poster"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/state/catalog"
	"github.com/raftfleet/raftfleet/internal/transport/attempts"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

// The admin API runs the encoded commands and queries of package client.

// Answer implements httpapi.StreamNode.
func (n *Node) Answer(ctx context.Context, q *callstream.Request, rights httpapi.Rights) (a callstream.Answer) {
	switch q.Verb {
	case callstream.List:
		return n.list(ctx, q, rights)
	case callstream.ListNodes:
		return n.listNodes(q)
	case callstream.ListRoutes:
		return n.listRoutes(ctx, q, rights)
	case callstream.Receipts:
		return n.takeReceipts(ctx, q, rights)
	}
	if a.Failure = n.accept(ctx, q, rights); a.Failure != nil {
		return a
	}
	var err error
	var renew callstream.Renewal
	q.Options.Token = httpapi.TokenOf(ctx)
	leader := new(ident.NodeID)
	switch q.Verb {
	case callstream.Command:
		if q.Options.Transaction {
			a.Body, err = n.Transact(ctx, q)
		} else {
			q.Options.Leader = leader
			a.Body, err = n.Caller.Command(ctx, q.Name, q.Body, optionsOf(q))
		}
	case callstream.Query:
		q.Options.Leader = leader
		a.Body, err = n.Caller.Query(ctx, q.Name, q.Body, optionsOf(q))
	case callstream.Open:
		if a.Session, a.Count, err = n.OpenSession(ctx, q); err != nil {
			err = notSent(err)
		}
	case callstream.SessionCommand:
		q.Options.Leader = leader
		a.Body, renew, err = n.SessionCommand(ctx, q)
	default:
		err = fmt.Errorf("node %s does not know request %d of the client: upgrade the node: %w", n.Name, q.Verb, group.ErrInvalidArgument)
	}
	if err != nil {
		a.Failure = n.failure(q, err)
		a.Failure.Renew, a.Session.Created = renew.Needed, renew.Created
		// With an ID, the router has begun in doubt, so any outcome that it is sure of holds for all attempts.
		sharesID := q.Proposed && q.Safeguard() != attempts.Key
		definite := a.Failure.Outcome != group.Unknown && !n.cannotCreate(q, err)
		if sharesID && definite && !a.Failure.Machine {
			a.Failure.Settled, a.Failure.Retry = true, false
		}
	}
	if *leader != 0 {
		a.Leader = *leader
	} else if route, ok := n.Router().Table.Get(q.Name); ok {
		a.Leader = route.Leader
	} else if err == nil || a.Failure != nil && a.Failure.Machine {
		a.Leader = n.Router().LikelyLeader(q.Name)
	}
	return a
}

// Answers implements httpapi.StreamNode.
func (n *Node) Answers(ctx context.Context, q *callstream.Request, rights httpapi.Rights) iter.Seq[callstream.Answer] {
	return func(yield func(callstream.Answer) bool) {
		finding, cancel := n.Router().WithTimeout(ctx)
		refusal := n.accept(finding, q, rights)
		if cancel(); refusal != nil {
			yield(callstream.Answer{Failure: refusal})
			return
		}
		for body, err := range n.Caller.Watch(ctx, q.Name, q.Body, optionsOf(q)) {
			a := callstream.Answer{Body: body}
			if err != nil {
				a.Failure = n.failure(q, err)
			}
			if !yield(a) {
				return
			}
		}
	}
}

func (n *Node) list(ctx context.Context, q *callstream.Request, rights httpapi.Rights) callstream.Answer {
	filter, some := rights.Narrow(q.Filter)
	if !some || rights.HidesType(q.Options.Type) {
		return callstream.Answer{}
	}
	names, err := n.GroupNames(ctx, q.Options.Type, filter, int(q.Limit))
	if err != nil {
		return callstream.Answer{Failure: n.failure(q, notSent(err))}
	}
	return callstream.Answer{Names: names}
}

func optionsOf(q *callstream.Request) group.CallOption {
	return func(calloption.Options) calloption.Options { return q.Options }
}

// accept checks a request, and completes its options from this node's definition of the type.
func (n *Node) accept(ctx context.Context, q *callstream.Request, rights httpapi.Rights) *callstream.Failure {
	if q.Sent != 0 && q.IsLate(n.Router().Exec.Monotonic()) {
		refusal := callstream.Refusal(group.NotProposed, fmt.Errorf("the call took more than %v to reach node %s: %w",
			callstream.MaxDelay, n.Name, group.ErrOverloaded))
		refusal.Retry = true
		return refusal
	}
	o, query := &q.Options, typedef.ReadQuery(q.Body)
	if q.Verb == callstream.Query && globalindex.IsRead(q.Name, query) {
		return acceptRead(q, rights)
	}
	switch err := rights.AllowName(q.Name); {
	case err != nil:
		return forbidden(err)
	case o.Read > calloption.Local:
		return invalidCall("the node does not know this way to read")
	case o.Transaction:
		return n.acceptTransaction(q, rights)
	}
	if t := n.GroupTypes[o.Type]; t != nil && q.OnDemand {
		o.OnDemand = poster.OnDemandOf(t)
	} else if d := typedef.Of(t); d != nil && d.NeedsCreation() {
		o.Withheld = poster.OnDemandOf(t)
	}
	if rights.Types != nil && o.Type == "" { // the router makes sure that the group still has this type when it is called
		_, err := n.Router().Retry(ctx, func(ctx context.Context) ([]byte, error) {
			reply, err := n.Router().Locate(ctx, q.Name)
			o.Type = reply.Type
			return nil, err
		})
		if err != nil {
			return n.failure(q, notSent(err))
		}
	}
	if query.Trial != nil && q.Verb == callstream.Query {
		return n.acceptTrial(q, *query.Trial, rights)
	}
	if query.Kind == typedef.InquiryQuery { // the probe of a transaction function is a step
		return invalidCall("only nodes may ask an object about its global indexes")
	}
	body := q.Body
	if q.Verb != callstream.Command {
		body = query.Timeless() // the router refuses a watch of the past
	}
	return n.acceptStep(typedef.Step{Group: q.Name, Type: o.Type, Body: body}, rights)
}

// acceptTrial checks the calls of a transaction function as if the client had made each by itself.
func (n *Node) acceptTrial(q *callstream.Request, t typedef.Trial, rights httpapi.Rights) *callstream.Failure {
	if t.Conflict != "" && t.Conflict != globalindex.Reserved { // the latter stands for a key that a lookup has missed
		if err := rights.AllowName(t.Conflict); err != nil { // it would show in fleetctl top
			return forbidden(err)
		}
	}
	refusal := n.acceptStep(typedef.Step{Group: q.Name, Type: q.Options.Type}, rights)
	for i := 0; refusal == nil && i < len(t.Steps); i++ {
		refusal = n.acceptStep(typedef.Step{Group: q.Name, Type: q.Options.Type, Body: t.Steps[i].Body}, rights)
	}
	return refusal
}

func (n *Node) acceptTransaction(q *callstream.Request, rights httpapi.Rights) *callstream.Failure {
	steps, err := typedef.StepsFormat.Decode(q.Body)
	if err != nil || q.Verb != callstream.Command {
		return invalidCall("this is not a transaction of group.Transact")
	}
	if len(steps) > 0 && steps[0].Role != typedef.Listed && !n.Router().Versions.FleetHas(feature.TransactionFunctions) {
		refusal := callstream.Refusal(group.NotProposed, errors.New(typedef.Upgrading))
		refusal.Retry = true // the client has tried its calls at a node that knows of the upgrade
		return refusal
	}
	q.Options.Holds = len(steps) > 0 && steps[0].Role.ManagesHolds()
	for i, step := range steps {
		if step.Role == typedef.Concludes {
			return invalidCall("only nodes may store the outcome of listed steps")
		}
		if step.Role == typedef.Absent && step.Group == globalindex.Reserved {
			if refusal := acceptMisses(&steps[i], rights); refusal != nil {
				return refusal
			}
			q.Body = typedef.StepsFormat.Append(nil, steps)
		} else if refusal := n.acceptStep(step, rights); refusal != nil {
			refusal.Group = quote.Short(step.Group, catalog.MaxName)
			return refusal
		}
	}
	return nil
}

// acceptStep checks whether a client may send a command or query to a group of a type.
func (n *Node) acceptStep(s typedef.Step, rights httpapi.Rights) *callstream.Failure {
	switch err := rights.Allow(s.Group, s.Type); {
	case s.Group == catalog.GroupName:
		return invalidCall("the catalog belongs to the fleet, and takes no calls from clients")
	case err != nil:
		return forbidden(err)
	case globalindex.IsShardName(s.Group):
		return invalidCall("the shards of global indexes belong to the fleet, and take no calls from clients")
	case len(s.Body) > 0 && s.Body[0] == 0 && n.GroupTypes[s.Type] != nil && typedef.Of(n.GroupTypes[s.Type]) != nil:
		return invalidCall("the bytes do not begin with an operation's name") // such commands are the fleet's own, see typedef.Discard
	}
	return nil
}

func forbidden(err error) *callstream.Failure {
	return callstream.Refusal(group.Final, fmt.Errorf("%w: %v: %s", callstream.ErrForbidden, err, httpapi.RemedyOf(err)))
}

func invalidCall(why string) *callstream.Failure {
	return callstream.Refusal(group.Final, fmt.Errorf("%s: %w", why, group.ErrInvalidArgument))
}

// notSent gives an outcome to the error of a step that comes before a call.
func notSent(err error) error {
	return &group.CallError{Outcome: router.ReadOutcome(err), Err: err}
}

// cannotCreate reports whether a request has failed only because this node lacks the type of a group that it needs.
func (n *Node) cannotCreate(q *callstream.Request, err error) bool {
	lacksType := q.OnDemand && n.GroupTypes[q.Options.Type] == nil
	return lacksType && errors.Is(err, group.ErrNoGroup) && group.OutcomeOf(err) == group.Final
}

// failure describes the error of a request, and says whether the client should try again.
func (n *Node) failure(q *callstream.Request, err error) *callstream.Failure {
	f := callstream.FailureOf(err)
	fromOperation, retry := f.Identity != "", errortable.RetryOf(err)
	switch {
	case f.Machine:
	case n.cannotCreate(q, err):
		f = callstream.Refusal(group.NotProposed, n.unknownType(q.Options.Type))
		f.Retry = true // during a deploy, another node can create the group
	case f.Outcome == group.Final, errors.Is(err, group.ErrAborted), fromOperation:
	case n.Live() != nil:
		f.Retry = true
	case retry == errortable.OnlyByNode: // only a command in doubt goes on, to learn its outcome
		f.Retry = q.Proposed || f.Outcome == group.Unknown
	default:
		f.Retry = retry == errortable.ByClient || retry == errortable.OnlyByClient || router.Retriable(err)
	}
	return f
}
