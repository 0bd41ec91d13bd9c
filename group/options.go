package group

import (
	"context"
	"iter"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/calloption"
)

// A Caller sends commands and queries to groups. A fleet.Node is one. Its methods are safe for concurrent use.
type Caller interface {
	// Command replicates a command and returns the machine's result. It retries until ctx ends and applies the command at
	// most once. [OutcomeOf] says what an error means.
	Command(ctx context.Context, group string, command []byte, opts ...CallOption) ([]byte, error)
	// Commands replicates many commands together, and returns the result of each; see [Operation.CallAll].
	Commands(ctx context.Context, group string, commands [][]byte, opts ...CallOption) []Result[[]byte]
	// Query returns the machine's answer from a state that contains every command acknowledged before the query began.
	// Options relax this.
	Query(ctx context.Context, group string, query []byte, opts ...CallOption) ([]byte, error)
	// Watch returns the machine's answer, and each new one after commands have changed it; see [Operation.Watch]. The answers
	// are shared, so they must not be changed. Options for reading have no effect.
	Watch(ctx context.Context, group string, query []byte, opts ...CallOption) iter.Seq2[[]byte, error]
}

// A CallOption changes one call. A later option overrides an earlier one.
type CallOption = calloption.Option

func reading(mode calloption.ReadMode, maxStale time.Duration) CallOption {
	return func(o calloption.Options) calloption.Options { o.Read, o.MaxStale = mode, maxStale; return o }
}

// Local answers a query from the replica on this node, however old its state is. Without a replica here, the error is
// [ErrNoMember].
func Local() CallOption { return reading(calloption.Local, 0) }

// Stale answers a query from the replica on this node if its state is at most max old, and otherwise asks the leader. With a
// max of 0 or less it is [AnyMember].
func Stale(max time.Duration) CallOption {
	if max <= 0 {
		return AnyMember()
	}
	return reading(calloption.Stale, max)
}

// AnyMember answers a query from the replica on this node, if there is one, after it has applied everything that the leader
// has committed. The answer is as fresh as without an option, and takes as long, but the leader has less to do.
func AnyMember() CallOption { return reading(calloption.AnyMember, 0) }

// WithCommandID repeats the command with this id, which a [CallError] contains if its outcome is unknown. The operation and
// its argument must be the same. If the command was applied, the call returns its result; if not, it is applied now. If the
// group no longer knows, the error is [ErrSessionExpired] and nothing is applied.
//
// If the object has ended without applying the command, the error is [ErrNoGroup] with the outcome [NotProposed]. A
// retry with any outcome other than [Unknown] uses up the ID: to try the command again, send it without the ID.
func WithCommandID(id CommandID) CallOption {
	return func(o calloption.Options) calloption.Options { o.CommandID = id; return o }
}

func ofType(name string) CallOption {
	return func(o calloption.Options) calloption.Options { o.Type = name; return o }
}
