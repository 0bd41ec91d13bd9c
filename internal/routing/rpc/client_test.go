package rpc

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// A caller that has time left must learn that it can try again, also if the request ended by a timeout of its own.
func TestATimeoutWithinARequestCanBeRetried(t *testing.T) {
	x := scheduler.NewScope(scheduler.System)
	defer x.End(nil)
	c := &Client{Self: 1, Exec: x, Serve: func(ctx context.Context, _ ident.NodeID, _ []byte) ([]byte, error) {
		ctx, cancel := context.WithTimeout(ctx, 0)
		defer cancel()
		return nil, ctx.Err()
	}}
	if _, err := c.AskFor(t.Context(), 1, nil, time.Hour); !errors.Is(err, ErrNoAnswer) || errors.Is(err, context.DeadlineExceeded) {
		t.Error(err)
	}
}

func TestOtherNodesAreToldTheKindOfAnOverload(t *testing.T) {
	full := errortable.Errorf(errortable.ErrDiskFull, "free some space")
	if _, err := ReadAnswer(1, "", AnswerFor(full)); !errors.Is(err, errortable.ErrDiskFull) ||
		err.Error() != "free some space" {
		t.Errorf("the other node gets %v", err)
	}
	if remoteErrors[28] != protocol.ErrDormant || remoteErrors[32] != group.ErrNoHistory {
		t.Error("the codes of release 5 have changed")
	}
}
