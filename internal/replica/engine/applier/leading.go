package applier

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/replica/effects"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
)

// Leadership runs what only a leader does: effects, the hooks of leaders, and the checks of keys.
type Leadership struct {
	a            *Applier
	leads        atomic.Uint64 // see Leading
	whileLeading atomics.Pointer[leadingRun]
	effects      effects.Table

	// See key_checks.go.
	keysReported atomic.Bool
	checksKeys   atomic.Bool // a step is scheduled
}

// leadingRun is one call of the hook WhileLeading.
type leadingRun struct {
	stop func()          // ends the hook's context; may be called more than once
	call context.Context // ends when the hook has returned
}

func (r *leadingRun) running() bool { return r != nil && r.call.Err() == nil }

// Lead says which term the member leads and has applied an entry of, or 0. Hooks and effects follow it. Only the event loop calls it.
func (ld *Leadership) Lead(term uint64) {
	was := ld.leads.Swap(term)
	if was == term {
		return
	}
	if was != 0 {
		ld.effects.Stop()
		ld.StopLeading()
	}
	name, h := ld.a.spec.Name, ld.a.hooks
	ld.a.enqueue(task{do: func(*Worker) {
		ld.begin(term)
		if h != nil && was != 0 && h.OnDeposed != nil {
			ld.a.callHook("OnDeposed", func() { h.OnDeposed(name, was) })
		}
		if h != nil && term != 0 && h.OnElected != nil {
			ld.a.callHook("OnElected", func() { h.OnElected(name, term) })
		}
	}})
	if term != 0 && ld.worksWhileLeading() {
		ld.startLeading(term)
	}
}

// LeadOn is Lead for a member that has just been loaded and leads on, before its event loop has it. That saves a trip
// to the apply worker, and nobody sees a pause in the leadership.
func (ld *Leadership) LeadOn(term uint64) {
	if a := ld.a; a.hooks != nil || a.Sealed() != 0 || a.AwaitsRestore() {
		return
	}
	ld.a.machineMu.Lock()
	ld.leads.Store(term)
	ld.begin(term)
	ld.a.machineMu.Unlock()
	ld.tellErrands()
}

// begin runs while machineMu is held.
func (ld *Leadership) begin(term uint64) {
	ld.a.leading = term != 0
	ld.resumeKeyChecks()
	ld.effects.Lead((*actor)(ld), term)
}

// startLeading calls WhileLeading once the last call for this group has returned.
func (ld *Leadership) startLeading(term uint64) {
	n, name := ld.a.node, ld.a.spec.Name
	ctx, cancel := context.WithCancel(n.Ctx)
	call, returned := context.WithCancel(context.Background())
	run := &leadingRun{call: call}
	run.stop = sync.OnceFunc(func() {
		cancel()
		n.Exec.AfterFunc(n.HookPatience, func() {
			if run.running() {
				n.Log.Warn("a hook goes on although its context has ended; the next leadership here waits for it", "hook", "WhileLeading", "group", name)
			}
		})
	})
	last := atomics.Swap(&ld.whileLeading, run)
	n.Go(func(context.Context) {
		defer returned()
		defer cancel()
		if last != nil {
			_, _ = scheduler.Await(context.Background(), n.Exec, last.call.Done())
		}
		if ctx.Err() != nil {
			return
		}
		defer ld.a.catchPanic("WhileLeading")
		ld.a.hooks.WhileLeading(ctx, n.Caller, name, term)
	})
}

// StopLeading ends the context of WhileLeading.
func (ld *Leadership) StopLeading() {
	if run := atomics.Load(&ld.whileLeading); run != nil {
		run.stop()
	}
}

// AdoptLife stops the hook WhileLeading of the life that has ended, and starts it for the next one. It runs on the event loop.
func (ld *Leadership) AdoptLife(running bool) {
	ld.StopLeading()
	if term := ld.leads.Load(); term != 0 && running && ld.worksWhileLeading() {
		ld.startLeading(term)
	}
}

func (ld *Leadership) worksWhileLeading() bool {
	return ld.a.hooks != nil && ld.a.hooks.WhileLeading != nil && ld.a.sealed.Load() != lifecycle.EndedSeal && !ld.a.Ledger().Dormant
}

// Resign stops the effects of a member that leaves its event loop. It calls no hook.
func (ld *Leadership) Resign() {
	ld.leads.Store(0)
	ld.effects.Stop()
}

// Succeed makes the next call of WhileLeading wait for that of the group's former member on this node.
func (ld *Leadership) Succeed(former *Applier) {
	atomics.Store(&ld.whileLeading, atomics.Load(&former.Leadership.whileLeading))
}

// Leading returns the term that was passed to Lead.
func (ld *Leadership) Leading() uint64 { return ld.leads.Load() }

// tellErrands runs after entries, a load, or the beginning of a leadership. The machine's lock is free then.
func (ld *Leadership) tellErrands() {
	if ld.a.leading && ld.a.Ledger().Errands && ld.a.node.OnErrands != nil {
		ld.a.node.OnErrands(ld.a.spec.Group, ld.a.spec.Name, ld.a.spec.Type, ld.a.Ledger().Urgent)
	}
}

// tellUsed runs on the apply worker, or while machineMu is held.
func (ld *Leadership) tellUsed() {
	if ld.a.leading && (ld.a.state.Build.Schema() != nil || ld.a.state.Object.KeepsHistory()) {
		ld.followKeyChecks()
		ld.a.events.Used(&ld.a.state)
	}
}
