package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/crashloop"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/replica/engine/workers"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
)

// A member halts at code of the program that panics, cannot run, or has killed the process. Its log is intact, so another build can go on
// with it, or an operator can have the state exported without one command, see package control.

// ErrSetAside is why a member does not run whose code has killed the process repeatedly.
var ErrSetAside = errors.New("the group is set aside")

// checkAside returns an error if the member of a group must not run.
func (h *loader) checkAside(g ident.GroupID) error {
	s, aside := h.config.Deaths.Aside(g)
	if !aside {
		return nil
	}
	return &applier.HaltedError{At: s.At, Stack: s.Stack, Err: fmt.Errorf("%w: the process has died %d times while it ran, last by %s in %s", ErrSetAside, s.Deaths, s.Cause, s.Call)}
}

// Death describes a group of this node whose code has killed the process.
type Death struct {
	Name string
	crashloop.Suspect
}

// Deaths returns those groups, by GroupID.
func (h *Directory) Deaths() (out []Death) {
	blamed := h.config.Deaths.Blamed()
	for _, g := range slices.Sorted(maps.Keys(blamed)) {
		if info, hosted := h.Info(g); hosted {
			out = append(out, Death{info.Name, blamed[g]})
		}
	}
	return out
}

// HaltRequest says what Snapshots.Halt does before it answers.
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
	Passed               watchdog.Position   // it has applied all commands up to here
	At                   []watchdog.Position // it has halted or is stuck at these
	Released             bool
}

// Halt describes this node's member of a group, also if it has halted. It fails for a member that has failed for another reason.
func (h *Snapshots) Halt(_ context.Context, g ident.GroupID, r HaltRequest) (out Halt, failed error) {
	if r.Release {
		h.config.Deaths.Release(g)
	}
	if r.Fence != 0 {
		if err := h.Fence(g, r.Fence); err != nil {
			return out, err
		}
	}
	_, err := h.loader.onMember(g, func(m *member) {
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
	a := &m.applier
	if stuck := a.Stuck(); stuck != nil && stuck.At != 0 {
		if out.At = []watchdog.Position{stuck.At}; r.Stop {
			m.fail(applier.GivenUp(*stuck))
		}
	}
	if halted, is := errors.AsType[*applier.HaltedError](m.failed); is {
		out.At = halted.At
	} else if m.failed != nil {
		return m.failed
	}
	if m.core.Installing() || m.fenced < r.Fence {
		return fmt.Errorf("group %q: the member is installing a snapshot, or its fence has ended: %w", m.spec.Name, applier.ErrExportRefused)
	}
	if r.Fence != 0 {
		a.SetHalting(true)
	}
	s := m.core.Status()
	out.Member, out.Config, out.Durable, out.DurableTerm = m.spec.Member, s.Config.AppendBinary(nil), s.Durable, s.DurableTerm
	out.Passed = max(a.Passed(), watchdog.EndOf(s.Snapshot))
	return nil
}

// ExportSkipping is like ExportUnsafe for a member that Halt has fenced with the number. The commands at the given positions, which
// ascend, do not run. If another command panics or is stuck, the error is a HaltedError that names it.
func (h *Snapshots) ExportSkipping(ctx context.Context, g ident.GroupID, number uint64, skip []watchdog.Position) (UnsafeExport, io.ReadCloser, error) {
	var end UnsafeExport
	m, err := h.loader.onMember(g, func(m *member) {
		if m.fenced == number && m.core != nil {
			end.Index = m.core.Status().Durable
		}
	})
	if err != nil {
		return end, nil, err
	}
	if end.Index == 0 {
		return end, nil, fmt.Errorf("group %q: its fence has ended: %w", m.spec.Name, applier.ErrExportRefused)
	}
	type exported struct {
		UnsafeExport
		state io.ReadCloser
	}
	var settled atomic.Bool
	e, err := workers.Await(ctx, h.exec, func(done func(exported, error)) {
		h.exec.Go(func() {
			s, state, err := m.export(end, skip, applier.OnStuck(func(c watchdog.Call) {
				if c.At != 0 && !settled.Swap(true) {
					done(exported{}, applier.GivenUp(c))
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
	if halted, is := errors.AsType[*applier.HaltedError](err); is && len(halted.At) > 0 {
		all := strings.Trim(fmt.Sprint(slices.Sorted(slices.Values(slices.Concat(skip, halted.At)))), "[]")
		err = &applier.HaltedError{At: halted.At, Err: fmt.Errorf("another command fails too (%v); to discard it as well, skip %s", halted, strings.ReplaceAll(all, " ", ","))}
	}
	return e.UnsafeExport, e.state, err
}
