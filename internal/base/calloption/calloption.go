// Package calloption holds what the options of one call add up to. Programs make the options with package group; the
// router of a node reads them here.
package calloption

import (
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// ReadMode says which replica may answer a query.
type ReadMode uint8

const (
	// Linearizable lets the leader answer, after it has confirmed that it still leads.
	Linearizable ReadMode = iota
	// AnyMember lets any replica answer, after it has asked the leader for the commit index.
	AnyMember
	// Stale lets a replica answer that is at most MaxStale behind.
	Stale
	// Local lets the replica of this node answer, however old its state is.
	Local
)

// Options is the result of all options of one call. The zero value is a linearizable query, or a new command.
type Options struct {
	Read     ReadMode      // ignored by commands
	MaxStale time.Duration // of Stale
	AsOf     int64         // the time that a query reads, in ns since 1970, or 0 for the present
	// CommandID repeats an earlier command; see group.CommandID. It is ignored by queries.
	CommandID struct{ Session, Sequence uint64 }
	// Type is the name of the type whose operation is called, empty if any type will do.
	Type string
	// Group is the only group that a command may reach, 0 if the name alone decides.
	Group ident.GroupID
	// OnDemand is set if a command creates the group when there is none, and a query answers from a new state.
	OnDemand *OnDemand
	// Withheld replaces OnDemand for a command that must not create its object. A transaction function still needs it,
	// because another of its commands may do so.
	Withheld *OnDemand
	// Key is the caller's name for a command, see group.WithKey. It is ignored by queries.
	Key string
	// Tentative says that the Key is to stay free if the command is in vain, see typedef.MarkInVain. The result is then empty. A node or group
	// without feature.TentativeCommands ignores it, and keeps the result.
	Tentative bool
	// Transaction says that the command is the list of steps that group.Transact has encoded.
	Transaction bool
	// Holds says that these steps only take or release holds. A node sets it for the steps of a client.
	Holds bool
	// Request says that the command is an encoded protocol.Request. Only a node itself sets it.
	Request bool
	// Edit says that the command is one of package edit. Only a node itself sets it, for a caller who may edit.
	Edit bool
	// Timeout, unless it is 0, replaces the default of a client for a call whose context has no deadline.
	Timeout time.Duration
	// Token is the name of the token that the node has checked, see group.TokenName. It is never read from a client.
	Token string
	// Leader, unless it is nil, is set to the node that led the group when the call was answered. Only a node sets it.
	Leader *ident.NodeID
}

// NoteLeader sets what Leader points to, if anything.
func (o *Options) NoteLeader(node ident.NodeID) {
	if o.Leader != nil {
		*o.Leader = node
	}
}

// OnDemand says how to create a group of a type.
type OnDemand struct {
	Replicas     int
	MaxGroups    int // of the type, in the fleet
	MaxLingering int // likewise
	// Require and PreferLeader are those of group.Placement.
	Require, PreferLeader map[string]string
	// Query answers a query from the state of a new group.
	Query func(name string, now time.Time, query []byte) ([]byte, error)
	// Object says that a group is not kept if the command that created it fails.
	Object bool
}

// Option changes one call.
type Option func(Options) Options

// Resolve applies the options in order, so that later ones override earlier ones. Nil options are skipped.
func Resolve(opts []Option) Options {
	var o Options
	for _, opt := range opts {
		if opt != nil {
			o = opt(o)
		}
	}
	return o
}

// WithToken sets Options.Token.
func WithToken(name string) Option {
	return func(o Options) Options { o.Token = name; return o }
}
