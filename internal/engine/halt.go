package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/deaths"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/running"
)

// A member halts at code of the program that panics, cannot run, or has killed the process. Its log is intact, so another build can go on
// with it, or an operator can have the state exported without one command, see package control.

var (
	// ErrSetAside is why a member does not run whose code has killed the process repeatedly.
	ErrSetAside = errors.New("the group is set aside")
	// ErrEntryPanicked is returned for the commands of an entry at which the leader's machine panicked. It matches ErrLeadershipLost.
	ErrEntryPanicked error = entryPanicked{}

	errSkipped = errors.New("an operator has skipped the command")
)

type entryPanicked struct{}

func (entryPanicked) Error() string {
	return "the command is committed, and the leader has stopped at its entry"
}
func (entryPanicked) Unwrap() error { return ErrLeadershipLost }

// HaltedError is the reason of a member that has halted.
type HaltedError struct {
	At    []running.Position // the commands of the log that are the cause, ascending
	Stack string
	err   error
}

func (e *HaltedError) Error() string { return e.err.Error() }
func (e *HaltedError) Unwrap() error { return e.err }

func haltedAt(c running.Call, stack string, err error) *HaltedError {
	e := &HaltedError{Stack: stack, err: err}
	if c.At != 0 {
		e.At = []running.Position{c.At}
	}
	return e
}

func givenUp(c running.Call) error {
	return haltedAt(c, "", fmt.Errorf("%s did not return, and was given up", c))
}

// guard is the rsm.Guard of one copy of a state. Only the goroutine that applies uses the fields that are not atomic.
type guard struct {
	slot      *running.Slot
	index     uint64 // of the last entry that ran a command
	nth       int
	at        running.Position // of the command of the log that runs now, or 0
	operation []byte           // of that command
	skip      []running.Position

	// Halt sets halting and then reads passed, and After does the opposite. So a command that Halt reports as not applied is never answered.
	passed  atomic.Uint64 // the running.Position up to which commands are applied
	halting atomic.Bool
}

func (g *guard) Before(index uint64, operation []byte) error {
	if index != 0 {
		if g.nth++; index != g.index {
			g.index, g.nth = index, 0
		}
		g.at, g.operation = running.PositionOf(index, g.nth), operation
	}
	if len(g.skip) > 0 && g.skip[0] == g.at {
		g.skip = g.skip[1:]
		return errSkipped
	}
	g.slot.Set(running.Command, operation, g.at)
	return nil
}

func (g *guard) After() error {
	if g.passed.Store(uint64(g.at)); g.halting.Load() {
		return errors.New("it returned while an operator was skipping a command")
	}
	g.at, g.operation = 0, nil
	return nil
}

func (g *guard) call() running.Call {
	if g.at == 0 {
		return running.Call{}
	}
	return running.Call{Kind: running.Command, Operation: string(g.operation), At: g.at}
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
	stack = stack[:min(len(stack), running.MaxStack)]
	what := "the machine"
	if g.at != 0 {
		what = g.call().String()
	}
	return haltedAt(g.call(), stack, fmt.Errorf("%s: %.1000s: %w", what, fmt.Sprint(value), group.ErrPanicked))
}

// checkAside returns an error if the member must not run.
func (m *member) checkAside() error {
	s, aside := m.host.deaths.Aside(m.spec.Group)
	if !aside {
		return nil
	}
	return &HaltedError{At: s.At, Stack: s.Stack, err: fmt.Errorf("%w: the process has died %d times while it ran, last by %s in %s", ErrSetAside, s.Deaths, s.Cause, s.Call)}
}

// Death describes a group of this node whose code has killed the process.
type Death struct {
	Name string
	deaths.Suspect
}

// Deaths returns those groups, by GroupID.
func (h *Host) Deaths() (out []Death) {
	blamed := h.deaths.Blamed()
	for _, g := range slices.Sorted(maps.Keys(blamed)) {
		if info, hosted := h.Info(g); hosted {
			out = append(out, Death{info.Name, blamed[g]})
		}
	}
	return out
}

// HaltRequest says what Host.Halt does before it answers.
type HaltRequest struct {
	Stop    bool   // a member that is stuck in a command of the log fails
	Fence   uint64 // the member is fenced with this number, see Fence, and answers no command that it has not applied yet
	Release bool   // a member that is set aside starts
}

// Halt says where a member is in its log.
type Halt struct {
	Member               ident.MemberID
	Config               []byte // its newest configuration, encoded
	Durable, DurableTerm uint64
	Passed               running.Position   // it has applied all commands up to here
	At                   []running.Position // it has halted or is stuck at these
	Released             bool
}

// Halt describes this node's member of a group, also if it has halted. It fails for a member that has failed for another reason.
func (h *Host) Halt(_ context.Context, g ident.GroupID, r HaltRequest) (out Halt, failed error) {
	if r.Release {
		h.deaths.Release(g)
	}
	if r.Fence != 0 {
		if err := h.Fence(g, r.Fence); err != nil {
			return out, err
		}
	}
	_, err := h.onMember(g, func(m *member) {
		if !m.onLoop() {
			failed = noMember(g)
			return
		}
		if r.Release && errors.Is(m.failed, ErrSetAside) {
			h.log.Warn("an operator has released a group that was set aside", "group", m.spec.Name)
			m.failed, out.Released = nil, true
			m.begin(false, nil)
		}
		failed = m.halt(r, &out)
	})
	return out, cmp.Or(err, failed)
}

func (m *member) halt(r HaltRequest, out *Halt) error {
	a := &m.applyState
	if stuck := a.stuck.Load(); stuck != nil && stuck.At != 0 {
		if out.At = []running.Position{stuck.At}; r.Stop {
			m.fail(givenUp(*stuck))
		}
	}
	if halted, is := errors.AsType[*HaltedError](m.failed); is {
		out.At = halted.At
	} else if m.failed != nil {
		return m.failed
	}
	if m.core.Installing() || m.fenced < r.Fence {
		return fmt.Errorf("group %q: the member is installing a snapshot, or its fence has ended: %w", m.spec.Name, ErrExportRefused)
	}
	if r.Fence != 0 {
		a.guard.halting.Store(true)
	}
	s := m.core.Status()
	out.Member, out.Config, out.Durable, out.DurableTerm = m.spec.Member, s.Config.AppendBinary(nil), s.Durable, s.DurableTerm
	out.Passed = max(running.Position(a.guard.passed.Load()), running.EndOf(s.Snapshot))
	return nil
}

// ExportSkipping is like ExportUnsafe for a member that Halt has fenced with the number. The commands at the given positions, which
// ascend, do not run. If another command panics or is stuck, the error is a HaltedError that names it.
func (h *Host) ExportSkipping(ctx context.Context, g ident.GroupID, number uint64, skip []running.Position) (UnsafeExport, io.ReadCloser, error) {
	var end UnsafeExport
	m, err := h.onMember(g, func(m *member) {
		if m.fenced == number && m.core != nil {
			end.Index = m.core.Status().Durable
		}
	})
	if err != nil {
		return end, nil, err
	}
	if end.Index == 0 {
		return end, nil, fmt.Errorf("group %q: its fence has ended: %w", m.spec.Name, ErrExportRefused)
	}
	type exported struct {
		UnsafeExport
		state io.ReadCloser
	}
	var settled atomic.Bool
	e, err := await(ctx, h.exec, func(done func(exported, error)) {
		h.exec.Go(func() {
			s, state, err := m.replayLog(end, skip, onStuck(func(c running.Call) {
				if c.At != 0 && !settled.Swap(true) {
					done(exported{}, givenUp(c))
				}
			}))
			if !settled.Swap(true) {
				done(exported{s, state}, err)
			} else if err == nil {
				state.Close()
			}
		})
	})
	settled.Store(true)
	if halted, is := errors.AsType[*HaltedError](err); is && len(halted.At) > 0 {
		all := strings.Trim(fmt.Sprint(slices.Sorted(slices.Values(slices.Concat(skip, halted.At)))), "[]")
		err = &HaltedError{At: halted.At, err: fmt.Errorf("another command fails too (%v); to discard it as well, skip %s", halted, strings.ReplaceAll(all, " ", ","))}
	}
	return e.UnsafeExport, e.state, err
}

// onStuck is the owner of a slot on a goroutine of its own.
type onStuck func(running.Call)

func (onStuck) Slow() func() { return nil }

func (f onStuck) Stuck(c running.Call) func() {
	if f != nil {
		f(c)
	}
	return nil
}
