//lint:file-ignore SA1019 This file makes the deprecated names work.

package fleet

import (
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/gossip"
	"github.com/raftfleet/raftfleet/internal/cluster/bootstrap"
	"github.com/raftfleet/raftfleet/internal/routing/rpc"
)

var (
	// ErrClosed is returned after Close.
	//
	// Deprecated: [Node.Err] says whether the node has stopped.
	ErrClosed = rpc.ErrClosed
	// ErrNoLeader is the cause if a group had no leader until the time of a call was over.
	//
	// Deprecated: [OutcomeOf] says whether a call can be repeated.
	ErrNoLeader = rpc.ErrNoLeader
	// ErrNotActive is returned by operations that need an active node of a fleet.
	//
	// Deprecated: [Node.Status] says whether the node has joined.
	ErrNotActive = rpc.ErrNotActive
	// ErrNodeInUse is returned by [Node.Forget] for a node that is alive or has members.
	//
	// Deprecated: [Node.NodeDetail] says both.
	ErrNodeInUse = rpc.ErrNodeInUse
	// ErrNoStorage is returned for a Config with neither DataDir nor InMemory, or with both.
	//
	// Deprecated: the error of [Config.Validate] says what is wrong.
	ErrNoStorage = errors.New("say where to keep data: set DataDir, or InMemory to keep nothing")
)

func (c *Config) validateDeprecated() error {
	switch {
	case c.Founders < 0 || c.Founders > 64:
		return fmt.Errorf("fleet: Config.Founders is %d: give 0 to 64", c.Founders)
	case c.Founders > 0 && c.JoinOnly:
		return errors.New("fleet: Config.Founders has no effect with Config.JoinOnly: leave one of them out")
	case c.Settle < 0:
		return fmt.Errorf("fleet: Config.Settle is %s: give a positive duration, or 0 for the default", c.Settle)
	case c.RejoinInterval < 0:
		return fmt.Errorf("fleet: Config.RejoinInterval is %s: give a positive duration, or 0 for the default", c.RejoinInterval)
	}
	return nil
}

// withDeprecated passes the deprecated fields of Config on to gossip.
func (c *Config) withDeprecated(g gossip.Config) gossip.Config {
	g.RejoinInterval = c.RejoinInterval
	if c.Founders > 0 {
		g.Meta.List = bootstrap.FoundersID(c.Founders)
	}
	return g
}
