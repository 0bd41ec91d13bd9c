package group_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	. "github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errorid"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
)

// notSent is an error with an Outcome method, like the errors of the engine.
type notSent struct{}

func (notSent) Error() string    { return "not sent" }
func (notSent) Outcome() Outcome { return NotProposed }

func TestOutcomeOf(t *testing.T) {
	for _, c := range []struct {
		err  error
		want Outcome
	}{
		{nil, Final},
		{context.Canceled, Unknown},
		{context.DeadlineExceeded, Unknown},
		{errors.New("anything"), Unknown},
		{ErrSessionExpired, Unknown},
		{notSent{}, NotProposed},
		{fmt.Errorf("x: %w", notSent{}), NotProposed},
		{fmt.Errorf("x: %w", ErrOverloaded), NotProposed},
		{fmt.Errorf("x: %w: %w", notSent{}, context.Canceled), Unknown},
		{ErrNoGroup, Final},
		{ErrCommandTooLarge, Final},
		{&MachineError{Text: "no"}, Final},
		{&CallError{Outcome: NotProposed, Err: context.Canceled}, NotProposed},
		{fmt.Errorf("x: %w", &CallError{Outcome: Unknown, Err: notSent{}}), Unknown},
	} {
		if got := OutcomeOf(c.err); got != c.want {
			t.Errorf("%v: %v, want %v", c.err, got, c.want)
		}
	}
}

func TestIsTemporary(t *testing.T) {
	returned := func(errs ...error) *MachineError {
		return errorid.Attach(&MachineError{}, errorid.Of(errors.Join(errs...)))
	}
	ofMachine := failing()(returned(ErrNoSpace))
	for i, c := range []struct {
		err  error
		want bool
	}{
		{nil, false},
		{errors.New("anything"), false},
		{&CallError{Outcome: NotProposed, Err: ErrOverloaded}, true},
		{&CallError{Outcome: NotProposed, Err: context.DeadlineExceeded}, true},
		{&CallError{Outcome: NotProposed, Err: context.Canceled}, false},
		{&CallError{Outcome: NotProposed, Err: ErrUnknownOperation}, false},
		{&CallError{Outcome: NotProposed, Err: errortable.ErrClientClosed}, false},
		{&CallError{Outcome: Unknown, Err: ErrOverloaded}, false},
		{&CallError{Outcome: Unknown, Err: returned(ErrTooManyPending, errorid.ErrUnapplied)}, false},
		{ErrAborted, true},
		{&StepError{Err: returned(ErrTooManyMessages, errorid.ErrUnapplied)}, true},
		{returned(ErrTooManyMessages), false},
		{returned(ErrStateTooLarge, errorid.ErrUnapplied), false},
		{returned(ErrIndexNotReady, ErrStateMismatch, errorid.ErrUnapplied), false},
		{returned(ErrTablesFull), true},
		{returned(ErrTableLimit), false},
		{ofMachine, false},
		{errortable.ErrTransferAborted, true},
		{errors.Join(context.DeadlineExceeded, errortable.ErrNoLeader), true},
		{errortable.ErrNobodyToAsk, true},
		{ErrTooManyPending, true},
		{errors.Join(context.Canceled, errortable.ErrNobodyToAsk), false},
		{&CallError{Outcome: Unknown, Err: errortable.ErrNoLeader}, false},
		{context.DeadlineExceeded, false},
		{errortable.ErrRefused, false},
	} {
		if got := IsTemporary(c.err); got != c.want {
			t.Errorf("case %d, %v: %t", i, c.err, got)
		}
	}
}

func TestCallErrorSaysWhatToDo(t *testing.T) {
	id := CommandID{1, 2}
	for _, c := range []struct {
		err  CallError
		want string
	}{
		{CallError{Op: "add", Group: "g", Outcome: NotProposed, Err: ErrOverloaded}, `add of group "g" failed: too many calls are waiting: try again later, with fewer calls at once (not proposed: safe to send again)`},
		{CallError{Op: "add", Group: "g", Attempts: 1, Outcome: Unknown, CommandID: id}, `add of group "g" failed after 1 attempt (outcome unknown: send it again with command id 0000000000000001-0000000000000002)`},
		{CallError{Op: "add", Group: "g", Attempts: 2, Outcome: Unknown}, `add of group "g" failed after 2 attempts (outcome unknown: it may have been applied; read the state before sending it again, unless it has a key)`},
		{CallError{Op: "add", Group: "g", Outcome: NotProposed, Err: &CallError{Op: "command", Group: "c", Outcome: Unknown}},
			`add of group "g" failed: command of group "c" failed (not proposed: safe to send again)`},
		{CallError{Op: "watch", Group: "g", Outcome: NotProposed, Err: context.Canceled}, `watch of group "g" failed: context canceled`},
		{CallError{Op: "add", Group: "g", Attempts: 2, Outcome: Final, Err: ErrNoGroup}, `add of group "g" failed after 2 attempts: ` + ErrNoGroup.Error()},
	} {
		if got := c.err.Error(); got != c.want {
			t.Errorf("%s\nwant\n%s", got, c.want)
		}
	}
}

func TestCommandIDText(t *testing.T) {
	id := CommandID{0xabc, 1 << 63}
	if id.String() != "0000000000000abc-8000000000000000" {
		t.Fatal(id)
	}
	for _, s := range []string{id.String(), strings.ToUpper(id.String())} {
		if back, err := ParseCommandID(s); err != nil || back != id {
			t.Fatalf("%q: %v, %v", s, back, err)
		}
	}
	for _, s := range []string{
		"", "1-2", "0000000000000abc_8000000000000000", "0000000000000000-0000000000000001", "0000000000000001-0000000000000000",
		"+000000000000001-0000000000000001", "0000000000000_01-0000000000000001", "000000000000000g-0000000000000001",
		"0000000000000001-0000000000000001x", " 0000000000000001-0000000000000001",
	} {
		if _, err := ParseCommandID(s); !errors.Is(err, ErrInvalidArgument) {
			t.Errorf("%q: %v", s, err)
		}
	}
}

func TestAnErrorHasOnlyTheAdviceOfItsOwnCall(t *testing.T) {
	creation := &CallError{Op: "command", Group: "catalog", CommandID: CommandID{1, 1}, Err: context.DeadlineExceeded}
	text := (&CallError{Op: "command", Group: "ann", Outcome: NotProposed, Err: errors.New(creation.Error())}).Error()
	if strings.Contains(text, "command id") || !strings.HasSuffix(text, "exceeded (not proposed: safe to send again)") {
		t.Error(text)
	}
}
