package engine

import (
	"cmp"
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/replica/engine/trouble"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// An object with failing or failed timers is unloaded like any other, and a summary of them stays in memory on all its
// members. Their idle marks have that summary too, so a start need not load them.

// A TimerTrouble is that of one object.
type TimerTrouble struct {
	Group, Type string
	timers.Trouble
}

// TimerTroubles returns those of the objects that this node answers for, by name. It loads no member.
func (h *Reports) TimerTroubles() (all []TimerTrouble) {
	v := h.members.View()
	groups, loaded := v.Troubled(), residency.Loaded[*member](v)
	v.Close()
	for _, m := range loaded {
		if m.applier.TimerTrouble() != nil {
			groups = append(groups, m.spec.Group)
		}
	}
	for _, g := range groups {
		var info Info
		var found *timers.Trouble
		var voters []consensus.Member
		if m, u := h.find(g); u != nil {
			info, found, voters = h.directory.infoOf(g, u), u.Common.TimerTrouble, u.AppendVoters(nil)
			if c := u.Common; c.LeaderBeforeStart != 0 && h.directory.health.peers.Runs(c.LeaderBeforeStart, c.LeaderBoot) {
				info.Leader = c.LeaderBeforeStart
			}
		} else if m != nil && m.published().Config != nil {
			info, found, voters = *m.published(), m.applier.TimerTrouble(), m.published().Config.Voters
		}
		serves := info.Sealed == 0 && info.Fenced == 0 && info.Failed == nil
		if found != nil && serves && h.directory.health.answersFor(info.Leader, voters) {
			all = append(all, TimerTrouble{info.Name, info.Type, *found})
		}
	}
	slices.SortFunc(all, func(a, b TimerTrouble) int { return cmp.Compare(a.Group, b.Group) })
	return all
}

// answersFor reports whether this node leads a group. An idle group elects no leader, so if it has none that is up,
// the first voter that is up answers for it.
func (h *Health) answersFor(leader ident.NodeID, voters []consensus.Member) bool {
	if t := h.peers.Tally([]consensus.Member{{Node: uint64(leader)}}); t.Up == 1 {
		return t.Here == 1
	}
	t := h.peers.Tally(voters)
	return t.Here == 1 && t.Before == 0
}

// LostTimers returns how many failed timers the objects that were led here have lost for a cause.
func (h *Reports) LostTimers(cause trouble.LossCause) int64 { return h.troubles.LostTimers(cause) }
