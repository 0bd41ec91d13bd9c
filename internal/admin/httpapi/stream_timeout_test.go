package httpapi

import (
	"context"
	"testing"
	"time"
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
