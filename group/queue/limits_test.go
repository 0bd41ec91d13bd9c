package queue

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/outbox"
)

type machine interface {
	ApplyWith(group.Meta, []byte, outbox.Outbox) ([]byte, error)
}

// unchecked calls a machine without the checks of package grouptest, which take long for a large state.
type unchecked struct {
	group.Caller
	machine machine
}

func (u unchecked) Command(_ context.Context, _ string, command []byte, _ ...group.CallOption) ([]byte, error) {
	result, err := u.machine.ApplyWith(group.Meta{}, command, noTimers{})
	if err != nil {
		err = &group.MachineError{Text: err.Error()}
	}
	return result, err
}

// noTimers drops all timers.
type noTimers struct{ outbox.Outbox }

func (noTimers) Schedule(string, string, time.Time, []byte) error { return nil }
func (noTimers) CancelTimer(string, string)                       {}

func TestAQueueIsLimited(t *testing.T) {
	for _, test := range []struct {
		body           string
		full, received int
	}{
		{"", MaxMessages, MaxAnswer},
		{strings.Repeat("b", MaxBodyBytes), MaxBytes/MaxBodyBytes - 1, MaxAnswerBytes / MaxBodyBytes},
	} {
		ctx, u := t.Context(), unchecked{machine: Type.NewMachine().(machine)}
		push := func() error {
			_, err := Push.Call(ctx, u, "q", PushArgument{Body: test.body})
			return err
		}
		for i := range test.full {
			if err := push(); err != nil {
				t.Fatalf("message %d of %d bytes: %v", i, len(test.body), err)
			}
		}
		if err := push(); !errors.Is(err, ErrFull) {
			t.Errorf("one message more than %d of %d bytes: %v", test.full, len(test.body), err)
		}
		r, err := Receive.Call(ctx, u, "q", ReceiveArgument{Max: math.MaxInt})
		if err != nil || len(r.Messages) != test.received {
			t.Fatalf("%d messages of %d bytes are received, %v", len(r.Messages), len(test.body), err)
		}
		if _, err := Ack.Call(ctx, u, "q", AckArgument{Receipt: r.Messages[0].Receipt}); err != nil {
			t.Fatal(err)
		}
		if err := push(); err != nil {
			t.Errorf("with space again: %v", err)
		}
	}
}
