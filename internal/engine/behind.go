package engine

import "github.com/raftfleet/raftfleet/consensus"

// wakeBehind wakes some groups with members that lack entries and are back. It leaves that to the leader if there is one. Without a quorum a
// group sleeps on. That can only change with a node, and then all are looked at again.
func (h *Host) wakeBehind() {
	for _, g := range h.behind.Next(wakesPerTick*len(h.loops), h.gone) {
		if info, _ := h.Info(g); (info.Role == consensus.Leader || info.Leader == 0) && h.MayElect(g) {
			refuse := func(error) {
				if info, here := h.Info(g); here && info.Failed == nil {
					h.behind.Retry(g) // a leader that forgot them would believe that they have its whole log
				} else {
					h.behind.Set(g, nil, h.gone) // it is left to the next leader
				}
			}
			h.load(g, false, 0, func(err error) {
				if err != nil {
					refuse(err)
					return
				}
				h.onLoop(g, refuse, func(m *member) {
					m.core.Wake()
					m.core.AskForLeader()
				})
			})
		}
	}
}

// recallsBehind reports whether the next start must load a sleeping member, so that its group looks for members that lack entries. If the
// group has a leader, only the leader must.
func (m *member) recallsBehind() bool {
	info := m.info.Load()
	return (info.Role == consensus.Leader || info.Leader == 0) && m.host.behind.Of(m.spec.Group) != nil
}
