package engine

import (
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/running"
)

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
	h.mu.RLock()
	defer h.mu.RUnlock()
	for _, m := range slices.Concat(h.removed, h.membersIf(func(m *member) bool { return len(m.applier.RunningHooks()) > 0 })) {
		for _, hook := range m.applier.RunningHooks() {
			out = append(out, fmt.Sprintf("%s of group %q", hook, m.spec.Name))
		}
	}
	return out
}

// leadingChanged calls the hooks and starts or stops the effects when this member starts or stops leading, in order with the
// entries of the log. In a closed group, nobody leads in this sense. It runs on the event loop.
func (m *member) leadingChanged() {
	term := uint64(0)
	if m.running() && m.core.Role() == consensus.Leader && !m.applier.Closed() {
		// Once an entry of its term is applied, the state has everything that was committed before.
		if applied, ok := m.core.TermOf(m.appliedAt); ok && applied == m.core.Term() {
			term = applied
		}
	}
	m.applier.Lead(term)
}
