package adminapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/admin/httpapi"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
	"github.com/raftfleet/raftfleet/internal/base/quote"
	"github.com/raftfleet/raftfleet/internal/cluster/control"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/routing/longpoll"
	"github.com/raftfleet/raftfleet/internal/routing/router"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

// The admin API runs commands and queries by name, with their arguments and results as JSON.

// typeOf returns the type of a group, which is needed to read JSON.
func (n *Node) typeOf(ctx context.Context, name string) (group.Type, error) {
	var reply router.LocateReply
	for tries := 0; ; tries++ {
		var err error
		if reply, err = n.Router().Locate(ctx, name); err == nil {
			break
		}
		if !router.Retriable(err) {
			return nil, err
		}
		if e := n.Router().Backoff(ctx, tries, err); e != nil {
			return nil, fmt.Errorf("%w; last: %w", e, err)
		}
	}
	t, ok := n.GroupTypes[reply.Type]
	if !ok {
		return nil, fmt.Errorf("group %q is of type %q, which this node does not know: %w", name, reply.Type, group.ErrUnknownType)
	}
	return t, nil
}

// Types returns the types of groups that this node knows.
func (n *Node) Types() []group.Type {
	return slices.SortedFunc(maps.Values(n.GroupTypes), func(a, b group.Type) int { return strings.Compare(a.TypeName(), b.TypeName()) })
}

// CallJSON implements httpapi.Node.
func (n *Node) CallJSON(ctx context.Context, o httpapi.Operation, commandID string) ([]byte, error) {
	var opts []group.CallOption
	if commandID != "" {
		id, err := group.ParseCommandID(commandID)
		if err != nil {
			return nil, APIError(err)
		}
		opts = append(opts, group.WithCommandID(id))
	}
	if o.Key != "" {
		opts = append(opts, group.WithKey(o.Key))
	}
	return n.operate(ctx, o, false, append(opts, calloption.WithToken(httpapi.TokenOf(ctx))))
}

// QueryJSON implements httpapi.Node.
func (n *Node) QueryJSON(ctx context.Context, o httpapi.Operation, local bool, stale time.Duration) ([]byte, error) {
	var opts []group.CallOption
	switch {
	case local:
		opts = append(opts, group.Local())
	case stale > 0:
		opts = append(opts, group.Stale(stale))
	}
	if !o.AsOf.IsZero() {
		opts = append(opts, group.AsOf(o.AsOf))
	}
	return n.operate(ctx, o, true, opts)
}

// WatchJSON implements httpapi.Node.
func (n *Node) WatchJSON(ctx context.Context, o httpapi.Operation) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		finding, cancel := n.Router().WithTimeout(ctx)
		t, err := n.typeWith(finding, o, true)
		cancel()
		if err != nil {
			yield(nil, err)
			return
		}
		for result, err := range group.WatchJSON(ctx, n.Caller, t, o.Group, o.Name, o.Argument) {
			if !yield(result, callError(err, o.Group)) {
				return
			}
		}
	}
}

// typeWith returns the type of an operation's group, which must have the operation.
func (n *Node) typeWith(ctx context.Context, o httpapi.Operation, query bool) (t group.Type, err error) {
	if t, err = n.allowedType(ctx, o); err != nil {
		return nil, err
	}
	return t, checkOperation(t, o.Group, o.Name, query)
}

// allowedType returns the type of an operation's group, if the caller may reach it.
func (n *Node) allowedType(ctx context.Context, o httpapi.Operation) (t group.Type, err error) {
	if err := n.AwaitFleet(ctx); err != nil {
		return nil, err
	}
	if o.Type != "" {
		if t = n.GroupTypes[o.Type]; t == nil {
			return nil, APIError(n.unknownType(o.Type))
		}
		if o.Rights.Types != nil { // a group of another type refuses the call anyway, but the token's limit comes first
			if actual, err := n.typeOf(ctx, o.Group); err == nil {
				if err := o.Rights.Allow(o.Group, actual.TypeName()); err != nil {
					return nil, err
				}
			} else if !errors.Is(err, group.ErrNoGroup) {
				return nil, callError(err, o.Group)
			}
		}
	} else if t, err = n.typeOf(ctx, o.Group); errors.Is(err, group.ErrNoGroup) {
		return nil, httpapi.NewError(httpapi.KindNotFound, "see fleetctl group ls, or give the type: then a call can create the group", err)
	} else if err != nil {
		return nil, callError(err, o.Group)
	}
	if err := o.Rights.Allow(o.Group, t.TypeName()); err != nil {
		return nil, err
	}
	return t, nil
}

// operate runs a command or a query.
func (n *Node) operate(ctx context.Context, o httpapi.Operation, query bool, opts []group.CallOption) ([]byte, error) {
	ctx, cancel := n.Router().WithTimeout(ctx)
	defer cancel()
	t, err := n.typeWith(ctx, o, query)
	if err != nil {
		return nil, err
	}
	caller := n.Caller
	if o.Type == "" {
		caller = Existing{caller}
	}
	if command := longpoll.Of(t, o.Name); command != nil {
		var wait time.Duration
		if o.Argument, wait, err = longpoll.Split(o.Argument); err != nil {
			return nil, APIError(err)
		}
		caller = command.Caller(caller, wait, o.BeginWait)
	}
	result, err := group.CallJSON(ctx, caller, t, o.Group, o.Name, o.Argument, query, opts...)
	return result, callError(err, o.Group)
}

// Existing calls only groups that exist, also if their type is created on demand. A group that was there when its type was looked up
// may be gone when it is called. If the call created it again, it would be empty, and its archive could not be restored.
type Existing struct{ group.Caller }

// Command implements group.Caller.
func (e Existing) Command(ctx context.Context, name string, command []byte, opts ...group.CallOption) ([]byte, error) {
	return e.Caller.Command(ctx, name, command, append(opts, neverCreate)...)
}

// Commands implements group.Caller.
func (e Existing) Commands(ctx context.Context, name string, commands [][]byte, opts ...group.CallOption) []group.Result[[]byte] {
	return e.Caller.Commands(ctx, name, commands, append(opts, neverCreate)...)
}

// Query implements group.Caller.
func (e Existing) Query(ctx context.Context, name string, query []byte, opts ...group.CallOption) ([]byte, error) {
	return e.Caller.Query(ctx, name, query, append(opts, neverCreate)...)
}

func neverCreate(o calloption.Options) calloption.Options { o.OnDemand = nil; return o }

// callError is APIError for calls. If the group has no leader, the remedy is to look at its members.
func callError(err error, name string) error {
	err = APIError(err)
	if e, ok := err.(*httpapi.Error); ok && e.Kind == httpapi.KindUnavailable && (errors.Is(err, rpc.ErrNoLeader) || errors.Is(err, engine.ErrNotLeader) || errors.Is(err, rpc.ErrNoAnswer)) {
		e.Remedy = "see which of its members are missing: fleetctl group show " + quote.Operand(name)
		if errors.Is(err, rpc.ErrNoAnswer) {
			e.Remedy = "look for a slow operation with fleetctl top --slow, or " + e.Remedy
		}
	}
	return err
}

// checkOperation returns an error with the known operations if a type does not have the given one.
func checkOperation(t group.Type, name, op string, query bool) error {
	is := map[bool]string{false: "command", true: "query"}
	verb := map[bool]string{false: "call", true: "query"}
	known := make(map[bool][]string) // the commands under false, the queries under true
	all := group.Operations(t)
	if len(all) == 0 {
		return nil // CallJSON says why
	}
	for _, o := range all {
		switch {
		case o.Name == op && o.Query == query:
			return nil
		case o.Name == op:
			return httpapi.NewError(httpapi.KindNotFound, fmt.Sprintf("fleetctl %s %s %s", verb[o.Query], quote.Operand(name), quote.Shell(op)), fmt.Errorf("%q of group %q, type %s, is a %s and not a %s", op, name, t.TypeName(), is[o.Query], is[query]))
		}
		takes := o.Name
		if o.Argument != "none" {
			takes += " " + o.Argument
		}
		known[o.Query] = append(known[o.Query], takes)
	}
	return httpapi.NewError(httpapi.KindNotFound, fmt.Sprintf("its commands: %s; its queries: %s", orNone(known[false]), orNone(known[true])), fmt.Errorf("group %q, type %s, has no %s %q", name, t.TypeName(), is[query], op))
}

func orNone(names []string) string { return cmp.Or(strings.Join(names, ", "), "none") }

func (n *Node) unknownType(name string) error { return control.UnknownType(n.Name, n.GroupTypes, name) }
