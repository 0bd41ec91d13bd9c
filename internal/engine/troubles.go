package engine

import "strings"

// reportHeld records which timers wait. It runs on the leader's event loop.
func (m *member) reportHeld() {
	var waiting []string
	if t := m.applier.TimerOperations(); t != nil && m.applier.Sealed() == 0 {
		waiting = t.Waiting
	}
	if len(waiting) > 0 || m.reportedHeld {
		m.reportedHeld = len(waiting) > 0
		m.host.troubles.Set(&m.spec, TimersWait, strings.Join(waiting, ", "))
	}
}

// Troubles returns the troubles of this node's members by kind and group, at most 1000 of each kind.
func (h *Host) Troubles() []Trouble { return h.troubles.All() }
