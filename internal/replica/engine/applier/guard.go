package applier

import (
	"errors"
	"fmt"
	"runtime/debug"
	"strings"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
)

// HaltedError is the reason of a member that has halted.
type HaltedError struct {
	At    []watchdog.Position // the commands of the log that are the cause, ascending
	Stack string
	Err   error
}

func (e *HaltedError) Error() string { return e.Err.Error() }

func (e *HaltedError) Unwrap() error { return e.Err }

func haltedAt(c watchdog.Call, stack string, err error) *HaltedError {
	e := &HaltedError{Stack: stack, Err: err}
	if c.At != 0 {
		e.At = []watchdog.Position{c.At}
	}
	return e
}

// GivenUp returns the reason of a member whose call is no longer waited for.
func GivenUp(c watchdog.Call) error {
	return haltedAt(c, "", fmt.Errorf("%s did not return, and was given up", c))
}

// guard is the program.Guard of one copy of a state. Only the goroutine that applies uses the fields that are not atomic.
type guard struct {
	slot      *watchdog.Slot
	index     uint64            // of the last entry that ran a command
	at        watchdog.Position // of the command of the log that runs now, or 0
	operation []byte            // of that command
	skip      []watchdog.Position

	// An operator's halt sets halting and then reads passed, and After does the opposite. So a command that it reports as not applied is never answered.
	passed  atomic.Uint64 // the watchdog.Position up to which commands are applied
	halting atomic.Bool

	nth int32 // counts the commands of the entry at index. Here it needs no padding
}

func (g *guard) Before(index uint64, operation []byte) error {
	if index != 0 {
		if g.nth++; index != g.index {
			g.index, g.nth = index, 0
		}
		g.at, g.operation = watchdog.PositionOf(index, int(g.nth)), operation
	}
	if len(g.skip) > 0 && g.skip[0] == g.at {
		g.skip = g.skip[1:]
		return errSkipped
	}
	g.slot.Set(watchdog.Command, operation, g.at)
	return nil
}

func (g *guard) After() error {
	if g.passed.Store(uint64(g.at)); g.halting.Load() {
		return errors.New("it returned while an operator was skipping a command")
	}
	g.at, g.operation = 0, nil
	return nil
}

func (g *guard) call() watchdog.Call {
	if g.at == 0 {
		return watchdog.Call{}
	}
	return watchdog.Call{Kind: watchdog.Command, Operation: string(g.operation), At: g.at}
}

// explain makes err a HaltedError if a command of the log has caused it.
func (g *guard) explain(err error) error {
	if err == nil || g.at == 0 {
		return err
	}
	return haltedAt(g.call(), "", fmt.Errorf("%s: %w", g.call(), err))
}

// panicked must be called by the deferred function that recovers.
func (g *guard) panicked(value any) *HaltedError {
	stack := string(debug.Stack())
	if _, below, found := strings.Cut(stack, "\npanic("); found {
		stack = strings.Join(strings.SplitN(below, "\n", 3)[2:], "")
	}
	stack = stack[:min(len(stack), watchdog.MaxStack)]
	what := "the machine"
	if g.at != 0 {
		what = g.call().String()
	}
	return haltedAt(g.call(), stack, fmt.Errorf("%s: %.1000s: %w", what, fmt.Sprint(value), group.ErrPanicked))
}

// SetHalting says whether commands that return from now on must not be answered.
func (a *Applier) SetHalting(halting bool) { a.guard.halting.Store(halting) }

// Passed returns the position up to which commands are applied.
func (a *Applier) Passed() watchdog.Position { return watchdog.Position(a.guard.passed.Load()) }
