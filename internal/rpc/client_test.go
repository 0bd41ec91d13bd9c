package rpc

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/exec"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/refusal"
	"github.com/raftfleet/raftfleet/internal/rsm"
)

// A caller that has time left must learn that it can try again, also if the request ended by a timeout of its own.
func TestATimeoutWithinARequestCanBeRetried(t *testing.T) {
	x := exec.NewScope(exec.System)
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

func TestOnlyNewerNodesAreToldTheKindOfAnOverload(t *testing.T) {
	full := refusal.Errorf(refusal.ErrDiskFull, "free some space")
	if _, err := ReadAnswer(1, "", AnswerFor(full)); errors.Unwrap(err) != group.ErrOverloaded {
		t.Errorf("release 4 gets the code of %v", errors.Unwrap(err))
	}
	if _, err := ReadAnswer(1, "", ExactAnswerFor(full)); !errors.Is(err, refusal.ErrDiskFull) || err.Error() != "free some space" {
		t.Errorf("a newer node gets %v", err)
	}
	if remoteErrors[release4Errors-1] != rsm.ErrDormant {
		t.Error("the codes of release 4 have changed")
	}
}
