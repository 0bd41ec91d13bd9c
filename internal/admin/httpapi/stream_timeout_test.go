package httpapi

import (
	"context"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/transport/callstream"
)

func TestALazyTimeoutEndsLikeAnyOther(t *testing.T) {
	later := time.Now().Add(time.Hour)
	if c := newLazyTimeout(t.Context(), later); c.Err() != nil || c.end() || c.Err() != context.Canceled {
		t.Errorf("a call that never waits: %v", c.Err())
	}
	if err := newLazyTimeout(t.Context(), time.Now()).Err(); err != context.DeadlineExceeded {
		t.Errorf("after the deadline: %v", err)
	}
	<-newLazyTimeout(t.Context(), time.Now().Add(time.Millisecond)).Done()

	parent, cancel := context.WithCancel(t.Context())
	asked, unasked := newLazyTimeout(parent, later), newLazyTimeout(parent, later)
	child, stop := context.WithCancel(asked)
	defer stop()
	cancel()
	if child.Err() != context.Canceled || unasked.Err() != context.Canceled || !asked.end() {
		t.Errorf("after the parent has ended: %v, %v", child.Err(), unasked.Err())
	}
}

func TestHazard485_AnAttemptEndsBeforeItsRejectionCanBeForgotten(t *testing.T) {
	const forClocks = 30 * time.Second
	if longest := callstream.MaxDelay + changeTimeout + callstream.DecisionTime; longest+forClocks > rsm.RejectionTime {
		t.Errorf("an attempt can last for %v, and a rejection is kept for %v", longest, rsm.RejectionTime)
	}
}
