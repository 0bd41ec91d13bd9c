package rpc

import (
	"fmt"

	"github.com/raftfleet/raftfleet/internal/base/errortable"
)

// Errors that a request can end with. Those in remoteErrors can also come from another node.
var (
	// ErrNotActive is returned by operations that need an active node of a fleet.
	ErrNotActive = errortable.ErrNotActive
	// ErrNoLeader is the cause when a group had no leader until the call's time was over.
	ErrNoLeader = errortable.ErrNoLeader
	// ErrNodeInUse is returned by Forget for a node that is alive or still hosts members.
	ErrNodeInUse = errortable.ErrNodeInUse
	// ErrClosed is returned after Close.
	ErrClosed = errortable.ErrNodeClosed
	// ErrNobodyToAsk is returned while no node can be reached that has the catalog, or what else a request needs.
	ErrNobodyToAsk = errortable.ErrNobodyToAsk
	// ErrNoAnswer is returned if one attempt was not answered in time. The call may have time for another one.
	ErrNoAnswer = errortable.ErrNoAnswer
	// ErrRelayFailed is the ErrNoAnswer of a request that a third node has tried to pass on. It may have been carried out.
	ErrRelayFailed = fmt.Errorf("%w, also through a relay", ErrNoAnswer)
	// ErrInterrupted is the ErrNoAnswer of a request whose node stopped while it served it. It may have been carried out.
	ErrInterrupted error = interruptedError{}
)

// interruptedError travels as ErrRelayFailed, which is the only ErrNoAnswer that has a code on the wire.
type interruptedError struct{}

func (interruptedError) Error() string { return "the node stopped before it could answer" }
func (interruptedError) Unwrap() error { return ErrRelayFailed }
