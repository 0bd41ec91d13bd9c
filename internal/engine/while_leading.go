package engine

import (
	"context"
	"sync"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/exec"
	"github.com/raftfleet/raftfleet/internal/rsm"
)

// leadingRun is one call of the hook WhileLeading.
type leadingRun struct {
	stop     func() // ends the hook's context; may be called more than once
	returned chan struct{}
}

func (r *leadingRun) running() bool {
	if r == nil {
		return false
	}
	select {
	case <-r.returned:
		return false
	default:
		return true
	}
}

// leadingChanged calls the hooks and starts or stops the effects when this member starts or stops leading, in order with the
// entries of the log. In a closed group, nobody leads in this sense. It runs on the event loop.
func (m *member) leadingChanged() {
	term := uint64(0)
	if m.running() && m.core.Role() == consensus.Leader && !m.applyState.closed() {
		// Once an entry of its term is applied, the state has everything that was committed before.
		if applied, ok := m.core.TermOf(m.appliedAt); ok && applied == m.core.Term() {
			term = applied
		}
	}
	was := m.leading.Swap(term)
	if was == term {
		return
	}
	if was != 0 {
		m.applyState.effects.Stop()
		m.stopLeading()
	}
	name, h := m.spec.Name, m.hooks
	m.enqueueTask(applyTask{do: func() {
		m.applyState.leading = term != 0
		m.applyState.effects.Lead((*actor)(m), term)
		if h != nil && was != 0 && h.OnDeposed != nil {
			m.callHook("OnDeposed", func() { h.OnDeposed(name, was) })
		}
		if h != nil && term != 0 && h.OnElected != nil {
			m.callHook("OnElected", func() { h.OnElected(name, term) })
		}
	}})
	if term != 0 && m.worksWhileLeading() {
		m.startLeading(term)
	}
}

// startLeading calls WhileLeading once the last call for this group has returned.
func (m *member) startLeading(term uint64) {
	h, name := m.host, m.spec.Name
	ctx, cancel := context.WithCancel(h.ctx)
	run := &leadingRun{returned: make(chan struct{})}
	run.stop = sync.OnceFunc(func() {
		cancel()
		h.exec.AfterFunc(100*h.tick, func() {
			if run.running() {
				h.log.Warn("a hook goes on although its context has ended; the next leadership here waits for it", "hook", "WhileLeading", "group", name)
			}
		})
	})
	last := m.whileLeading.Swap(run)
	h.background(func(context.Context) {
		defer close(run.returned)
		defer cancel()
		if last != nil {
			_, _ = exec.Await(context.Background(), h.exec, last.returned)
		}
		if ctx.Err() != nil {
			return
		}
		defer m.catchPanic("WhileLeading")
		m.hooks.WhileLeading(ctx, h.caller, name, term)
	})
}

func (m *member) stopLeading() {
	if run := m.whileLeading.Load(); run != nil {
		run.stop()
	}
}

// closed reports whether the group is closed from outside: it is being removed, or does not serve yet. An ended group is not:
// its effects go on.
func (a *applyState) closed() bool {
	sealed := a.sealed.Load()
	return sealed != 0 && sealed != rsm.EndedSeal
}
