package group

import (
	"fmt"

	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
)

// errNeedUpgrade is a refusal, so in an object it uses up no key, message or timer.
var errNeedUpgrade = fmt.Errorf("need a release after 3 on all nodes: finish the upgrade: %w", ErrStateMismatch)

// TokenName returns the name of the token with which the running command was called, over HTTP or through package fleet/client, also as a step of a
// transaction. The node that has checked the token adds the name, so a caller cannot choose it. All replicas of a state machine get the same name.
//
// The name is empty if the node has no tokens, for calls on a fleet.Node, which include those of effects, and for timers, messages, replies and
// [Operation.GiveUp]. To pass a name on, put it into the argument. A call that repeats a key or a [CommandID] runs nothing: it gets the first answer,
// also with another token.
//
// The error is [ErrInvalidArgument] outside of a command, as in a query.
func TokenName(meta Meta) (string, error) {
	switch {
	case meta.command().Outbox == nil:
		return "", fmt.Errorf("the name of the token: %w: it needs the Meta of a command that runs now", ErrInvalidArgument)
	case !meta.has(feature.TokenNames):
		return "", fmt.Errorf("the names of tokens %w", errNeedUpgrade)
	}
	if caller, ok := meta.command().Outbox.(outbox.Authenticated); ok {
		return caller.TokenName(), nil
	}
	return "", nil
}
