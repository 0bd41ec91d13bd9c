package wire

import (
	"errors"
	"fmt"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/ident"
)

var (
	// ErrNotSent is returned when a message or call never left this process. It is
	// safe to try again.
	ErrNotSent = errortable.ErrNotSent

	// ErrLost is returned when a call or stream was sent and no answer came. The other
	// side may have received it.
	ErrLost = errortable.ErrLost

	// ErrOverloaded is returned when a queue is full, here or at the receiver. Nothing
	// was sent or executed.
	ErrOverloaded = errors.New("queue is full: slow down and try again")

	// ErrUnknownNode is returned when Config.Resolve knows no address of a node.
	ErrUnknownNode = errors.New("no address of this node is known")

	// ErrTooLarge is returned when one message, call or header has more than 64 MiB.
	ErrTooLarge = errors.New("larger than 64 MiB: send less at once")

	// ErrClosed is returned once Close was called.
	ErrClosed = errors.New("transport is closed")

	// ErrRefused matches every refused handshake. errors.As finds a *RefusedError with
	// the reason.
	ErrRefused = errors.New("connection refused by handshake")

	// ErrWrongFleet is returned when the two nodes are of different fleets, or
	// one of them is in none yet.
	ErrWrongFleet = errors.New("different fleet")

	// ErrWrongNode is returned when another node than the wanted one answers at
	// an address.
	ErrWrongNode = errors.New("another node answers at this address")

	// ErrCertificate is returned when a certificate is not for nodes, or does not name
	// the node that shows it.
	ErrCertificate = errors.New("certificate of another node, or of none")

	// ErrIdentity is returned when another process has the same identity, or when the
	// data folder of a node was set back to an older state.
	ErrIdentity = errortable.ErrIdentity

	// ErrProtocol is returned when two nodes have no protocol version in common.
	ErrProtocol = errors.New("no protocol version in common: upgrade one version at a time")

	// ErrBadFrame is returned for received bytes that are not a valid frame.
	ErrBadFrame = errors.New("bad frame")

	// ErrSilent is returned when nothing was received for four keep-alive intervals.
	ErrSilent = errors.New("peer is silent")

	// ErrStalled is returned when a snapshot stream has made no progress for 30 s,
	// although both nodes are alive.
	ErrStalled = errors.New("snapshot stream makes no progress")
)

// CallError is the error of Call, CallAsync, CallAddr, Send and SendSnapshot. It matches
// its Outcome and its Cause.
type CallError struct {
	Node    ident.NodeID // zero if unknown
	Addr    string       // set by CallAddr only
	Outcome error        // ErrNotSent or ErrLost
	Cause   error
}

// Error returns the node, the outcome and the cause.
func (e *CallError) Error() string {
	to := e.Addr
	if to == "" {
		to = "node " + e.Node.String()
	} else if cause := e.Cause.Error(); strings.Contains(cause, to) {
		return fmt.Sprintf("wire: %v: %s", e.Outcome, cause)
	}
	return fmt.Sprintf("wire: to %s: %v: %v", to, e.Outcome, e.Cause)
}

// Is matches the outcome.
func (e *CallError) Is(target error) bool { return target == e.Outcome }

// Unwrap returns the cause. It does not allocate, because errors are most frequent under
// load.
func (e *CallError) Unwrap() error { return e.Cause }

// RefusedError is a refused handshake. It matches ErrRefused and, depending on the
// reason, ErrWrongFleet, ErrWrongNode, ErrIdentity, ErrProtocol, ErrOverloaded or ErrClosed.
type RefusedError struct {
	Node ident.NodeID // the node on the other side, zero if unknown
	Addr string       // address of the other side
	Text string       // the reason, human-readable
	kind error
}

// Error gives the address and the reason.
func (e *RefusedError) Error() string {
	return fmt.Sprintf("handshake with %s refused: %s", e.Addr, e.Text)
}

// Unwrap makes errors.Is see ErrRefused and the kind of refusal.
func (e *RefusedError) Unwrap() []error {
	if e.kind == nil {
		return []error{ErrRefused}
	}
	return []error{ErrRefused, e.kind}
}

// RemoteError has the text of an error that the other side's Handler returned for a
// snapshot.
type RemoteError struct {
	Node ident.NodeID
	Text string
}

// Error gives the node and its handler's text.
func (e *RemoteError) Error() string {
	return fmt.Sprintf("wire: node %s answered: %s", e.Node, e.Text)
}

func notSent(to ident.NodeID, cause error) error {
	return &CallError{Node: to, Outcome: ErrNotSent, Cause: cause}
}

func lost(to ident.NodeID, cause error) error {
	return &CallError{Node: to, Outcome: ErrLost, Cause: cause}
}
