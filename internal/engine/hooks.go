package engine

import (
	"bytes"
	"fmt"
	"runtime/debug"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/ident"
	"github.com/raftfleet/raftfleet/internal/rsm"
	"github.com/raftfleet/raftfleet/internal/running"
)

// Hooks are code of the program, and may never return, see stuck.go. No hook runs while the machine's lock is held.

// callHook runs a hook on the apply worker, between two commands. Until the hook returns, queries are answered and
// commands wait.
func (m *member) callHook(name string, run func()) {
	a := &m.applyState
	a.guard.slot.Set(running.Hook, []byte(name), 0)
	a.machineMu.Unlock()
	defer m.catchPanic(name)
	defer func() {
		a.guard.slot.Wait()
		a.machineMu.Lock()
	}()
	run()
}

// catchPanic must be deferred around a hook. It logs a panic, so that the member goes on.
func (m *member) catchPanic(hook string) {
	if p := recover(); p != nil {
		m.host.log.Error("a hook panicked", "hook", hook, "group", m.spec.Name, "panic", p, "stack", string(debug.Stack()))
	}
}

// membersWhere returns the wanted members, among them removed ones whose hooks still run. Most members sleep, so it copies no list of
// all.
func (h *Host) membersWhere(wanted func(*member) bool) (out []*member) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for _, m := range h.removed {
		if wanted(m) {
			out = append(out, m)
		}
	}
	for _, m := range h.members {
		if wanted(m) {
			out = append(out, m)
		}
	}
	return out
}

// RunningHooks names the hooks and effects that run now, and other calls of the program that have run for long. Close waits for them.
func (h *Host) RunningHooks() []string {
	var out []string
	for _, r := range h.calls.Running() {
		if r.Kind == running.Hook {
			out = append(out, fmt.Sprintf("%s of group %q", r.Operation, r.Name))
		} else if r.For >= h.stuckAfter/2 {
			out = append(out, fmt.Sprintf("%s of group %q", r.Call, r.Name))
		}
	}
	for _, m := range h.membersWhere(func(m *member) bool { return len(m.runningHooks()) > 0 }) {
		for _, hook := range m.runningHooks() {
			out = append(out, fmt.Sprintf("%s of group %q", hook, m.spec.Name))
		}
	}
	return out
}

// runningHooks names those that run on goroutines of their own.
func (m *member) runningHooks() (names []string) {
	if m.applyState.effects.Acting() != 0 {
		names = append(names, "an effect")
	}
	if m.whileLeading.Load().running() {
		names = append(names, "WhileLeading")
	}
	return names
}

// tellRestored calls OnRestored for a member that resumed from disk.
func (m *member) tellRestored() {
	if h := m.hooks; h != nil && h.OnRestored != nil {
		m.enqueueTask(applyTask{do: func() {
			index := m.applyState.state.Index
			m.callHook("OnRestored", func() { h.OnRestored(m.spec.Name, index) })
		}})
	}
}

// tellCommand calls OnCommand on the leader.
func (m *member) tellCommand(index uint64, run *rsm.Run) {
	if h := m.hooks; h != nil && h.OnCommand != nil && m.applyState.leading {
		meta, command, result, err := m.applyState.state.Meta(index), bytes.Clone(run.Command), bytes.Clone(run.Result), run.Err
		m.callHook("OnCommand", func() { h.OnCommand(m.spec.Name, meta, command, result, err) })
	}
}

// tellMembership calls OnMemberAdded and OnMemberRemoved on the leader.
func (m *member) tellMembership(old, now *consensus.Configuration) {
	h := m.hooks
	if h == nil || !m.applyState.leading {
		return
	}
	tell := func(name string, hook func(string, ident.NodeID), members, without *consensus.Configuration) {
		for _, p := range members.All() {
			if hook != nil && !without.Contains(p.ID) {
				m.callHook(name, func() { hook(m.spec.Name, ident.NodeID(p.Node)) })
			}
		}
	}
	tell("OnMemberAdded", h.OnMemberAdded, now, old)
	tell("OnMemberRemoved", h.OnMemberRemoved, old, now)
}
