package applier

import (
	"bytes"
	"runtime/debug"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/watchdog"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
)

// Hooks are code of the program, and may never return, see stuck.go. No hook runs while the machine's lock is held.

// callHook runs a hook on the apply worker, between two commands. Until the hook returns, queries are answered and
// commands wait.
func (a *Applier) callHook(name string, run func()) {
	a.guard.slot.Set(watchdog.Hook, []byte(name), 0)
	a.machineMu.Unlock()
	defer a.catchPanic(name)
	defer func() {
		a.guard.slot.Wait()
		a.machineMu.Lock()
	}()
	run()
}

// catchPanic must be deferred around a hook. It logs a panic, so that the member goes on.
func (a *Applier) catchPanic(hook string) {
	if p := recover(); p != nil {
		a.node.Log.Error("a hook panicked", "hook", hook, "group", a.spec.Name, "panic", p, "stack", string(debug.Stack()))
	}
}

// RunningHooks names the hooks and effects that run on goroutines of their own.
func (ld *Leadership) RunningHooks() (names []string) {
	if ld.effects.Acting() != 0 {
		names = append(names, "an effect")
	}
	if atomics.Load(&ld.whileLeading).running() {
		names = append(names, "WhileLeading")
	}
	return names
}

// TellRestored calls OnRestored for a member that resumed from disk.
func (a *Applier) TellRestored() {
	if h := a.hooks; h != nil && h.OnRestored != nil {
		a.enqueue(task{do: func(*Worker) {
			index := a.state.Index
			a.callHook("OnRestored", func() { h.OnRestored(a.spec.Name, index) })
		}})
	}
}

// tellCommand calls OnCommand on the leader.
func (ld *Leadership) tellCommand(index uint64, run *protocol.Run) {
	if h := ld.a.hooks; h != nil && h.OnCommand != nil && ld.a.leading {
		meta, command, result, err := ld.a.state.Meta(index), bytes.Clone(run.Command), bytes.Clone(run.Result), run.Err
		ld.a.callHook("OnCommand", func() { h.OnCommand(ld.a.spec.Name, meta, command, result, err) })
	}
}

// tellMembership calls OnMemberAdded and OnMemberRemoved on the leader.
func (ld *Leadership) tellMembership(old, now *consensus.Configuration) {
	h := ld.a.hooks
	if h == nil || !ld.a.leading {
		return
	}
	tell := func(name string, hook func(string, ident.NodeID), members, without *consensus.Configuration) {
		for _, p := range members.All() {
			if hook != nil && !without.Contains(p.ID) {
				ld.a.callHook(name, func() { hook(ld.a.spec.Name, ident.NodeID(p.Node)) })
			}
		}
	}
	tell("OnMemberAdded", h.OnMemberAdded, now, old)
	tell("OnMemberRemoved", h.OnMemberRemoved, old, now)
}
