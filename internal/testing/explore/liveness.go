package explore

import (
	"fmt"
	"strings"

	"github.com/raftfleet/raftfleet/consensus"
)

// electionRounds is how often the election timer of each member may run out before the group must have a leader.
const electionRounds = 4

// liveness checks that a running majority elects a leader. In every state, it restarts each such majority from its disks, with
// the other members down, and runs it on a network that loses nothing. The elections have real pre-votes, whatever the scope
// says, and are not limited by its MaxTerm.
type liveness struct {
	steps     *search   // numbers and remembers the steps of these runs
	restarted []outcome // by a member's state in the main search: its state in steps after a restart
	checked   map[disks]bool
}

// disks is all that matters of a world after a restart. Most worlds share it with many others.
type disks struct {
	members   [maxMembers]uint32
	committed uint64
}

// survivors are the members that run, as bits, and the states of all in liveness.steps.
type survivors struct {
	up      uint8
	members [maxMembers]uint32
}

func newLiveness(scope Scope) *liveness {
	steps := emptySearch(Scope{Members: scope.Members, PreVote: true})
	return &liveness{steps: steps, checked: map[disks]bool{}}
}

// majoritiesElect returns a description of a majority that cannot elect a leader in a world, or "" if there is none.
func (x *search) majoritiesElect(w *world) (broken string, err error) {
	l := x.liveness
	for n := len(l.restarted); n < len(x.members); n++ {
		out, err := l.steps.do(x.members[n], crash)
		if err != nil {
			return "", err
		}
		l.restarted = append(l.restarted, out)
	}
	all := disks{committed: x.histories[w.history].committed}
	for i := range x.scope.Members {
		out := &l.restarted[w.members[i]]
		if out.broken != "" {
			return out.broken, nil
		}
		all.members[i] = out.member
	}
	if l.checked[all] {
		return "", nil
	}
	l.checked[all] = true
	for up := uint8(1); up < 1<<x.scope.Members; up++ {
		if !x.isMajority(w, up) {
			continue
		}
		if broken, err := l.elect(survivors{up, all.members}); err != nil || broken != "" {
			return broken, err
		}
	}
	return "", nil
}

// isMajority reports whether the members in up are a quorum of the committed configuration, and of a change that may still be
// committed: one that is on the disk of one of them, after all committed entries.
func (x *search) isMajority(w *world, up uint8) bool {
	h := &x.histories[w.history]
	complete := false
	for i := range x.scope.Members {
		l := &x.members[w.members[i]].durable
		if up&(1<<i) == 0 || l.sum(h.committed) != h.sums[h.committed-1] {
			continue
		}
		if !l.configAt(h.committed).voters.agree(up) || !l.inForce().voters.agree(up) {
			return false
		}
		complete = true
	}
	return complete // every quorum has a member with all committed entries
}

func (s *survivors) has(i int) bool { return s.up&(1<<i) != 0 }

// elect lets the election timers run out in turn, until a leader has committed an entry of its term.
func (l *liveness) elect(s survivors) (broken string, err error) {
	x := l.steps
	for turn := range electionRounds * x.scope.Members {
		i := turn % x.scope.Members
		if !s.has(i) {
			continue
		}
		if broken, err := l.run(&s, i, timeout); err != nil || broken != "" {
			return broken, err
		}
		for j := range x.scope.Members {
			if m := x.members[s.members[j]]; s.has(j) && m.role == consensus.Leader && m.memory.terms[m.commit-1] == m.term {
				return "", nil
			}
		}
	}
	var states []string
	for i := range x.scope.Members {
		if s.has(i) {
			states = append(states, x.members[s.members[i]].String())
		}
	}
	return fmt.Sprintf("liveness: a majority restarts and elects no leader: %s", strings.Join(states, "; ")), nil
}

// run does something to a member, and delivers all messages that follow from it, in the order in which they are sent.
func (l *liveness) run(s *survivors, i int, a action) (broken string, err error) {
	x := l.steps
	var network []uint32
	for range 1000 {
		if s.has(i) {
			out, err := x.outcomeOf(s.members[i], a)
			if err != nil || out.broken != "" {
				return out.broken, err
			}
			s.members[i] = out.member
			network = append(network, out.sent...)
		}
		if len(network) == 0 {
			return "", nil
		}
		i, a = int(x.messages[network[0]].To-1), deliver|action(network[0])
		network = network[1:]
	}
	return "liveness: a majority restarts and never stops sending messages", nil
}
