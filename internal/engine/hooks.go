package engine

import (
	"fmt"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/running"
)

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
	for _, m := range h.membersWhere(func(m *member) bool { return len(m.applier.RunningHooks()) > 0 }) {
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
