package router

import (
	"context"
	"errors"
	"testing"

	"github.com/raftfleet/raftfleet/group"
)

// An administrative change that ends with ErrOverloaded counts as not done, so that must not survive a later attempt.
func TestAnOverloadMatchesOnlyIfNothingWasSentSince(t *testing.T) {
	late := context.DeadlineExceeded
	if err := withRefusal("a", late, group.ErrOverloaded); !errors.Is(err, group.ErrOverloaded) || !errors.Is(err, late) {
		t.Errorf("a refused call ends with %v", err)
	}
	for _, err := range []error{
		withLast("a", late, group.ErrOverloaded),
		withRefusal("a", group.ErrNoGroup, group.ErrOverloaded),
		withRefusal("a", late, nil),
	} {
		if errors.Is(err, group.ErrOverloaded) {
			t.Errorf("%v matches ErrOverloaded", err)
		}
	}
}
