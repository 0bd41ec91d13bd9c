package backupsource

import (
	"fmt"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/messages"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
)

// A vote names one lock of a participant. The same transaction can have locked it before, with another token.
type vote struct {
	coordinator, participant string
	transaction              protocol.ID
	token                    uint64
}

type lock struct {
	vote
	messages int // that it holds back
}

// work is what one group has in flight. Its votes lack the group's own name.
type work struct {
	locks    []lock
	commits  []vote
	sent     map[protocol.ID][]uint64 // the numbers of the messages that are not acknowledged, by stream
	received map[protocol.ID]uint64
}

func workOf(head *rsm.Stored) work {
	w := work{sent: make(map[protocol.ID][]uint64), received: maps.Collect(messages.Received(head.Ledger))}
	for l := range transaction.AllPrepared(head.Ledger) {
		w.locks = append(w.locks, lock{vote: vote{coordinator: l.Coordinator, transaction: l.ID, token: l.Token}})
	}
	for id := range transaction.Decisions(head.Ledger) {
		for _, p := range transaction.Participants(head.Ledger, id) {
			w.commits = append(w.commits, vote{participant: p.Name, transaction: id, token: p.Token})
		}
	}
	for p := range messages.Pairs(head.Ledger) {
		for m := range messages.Messages(head.Ledger, p.To, 0) {
			w.sent[p.ID] = append(w.sent[p.ID], m.Number)
		}
	}
	return w
}

// A moment has the work of all groups.
type moment struct {
	locks    map[string][]lock // by participant
	commits  map[vote]bool     // an abort has the token 0, which no lock has
	sent     map[protocol.ID][]uint64
	received map[protocol.ID]uint64
}

func newMoment() moment {
	return moment{make(map[string][]lock), make(map[vote]bool), make(map[protocol.ID][]uint64), make(map[protocol.ID]uint64)}
}

func (m *moment) add(name string, w work) {
	for _, l := range w.locks {
		l.participant = name
		m.locks[name] = append(m.locks[name], l)
	}
	for _, v := range w.commits {
		v.coordinator = name
		m.commits[v] = true
	}
	maps.Copy(m.sent, w.sent)
	maps.Copy(m.received, w.received)
}

// committed returns how many of a group's locks their coordinator had committed. These are always the first ones.
func (m *moment) committed(name string) (n int) {
	for locks := m.locks[name]; n < len(locks) && m.commits[locks[n].vote]; {
		n++
	}
	return n
}

// commit carries out the first n locks of a group, and returns the changes of the rows for each. It calls after, which may be nil, after each one.
func commit(head *rsm.Stored, n int, after func(i int)) (held [][]byte, err error) {
	for i, l := range slices.Collect(transaction.AllPrepared(head.Ledger)) {
		if i == n {
			break
		}
		changes, err := head.Commit(&l)
		if err != nil {
			return nil, err
		}
		if held = append(held, changes); after != nil {
			after(i)
		}
	}
	return held, nil
}

// undelivered counts the messages that were sent and not applied. A sender also keeps those whose acknowledgment is on its way.
func (m *moment) undelivered() (n int) {
	for stream, numbers := range m.sent {
		applied, _ := slices.BinarySearch(numbers, m.received[stream]+1)
		n += len(numbers) - applied
	}
	for name, locks := range m.locks {
		for _, l := range locks[:m.committed(name)] {
			n += l.messages
		}
	}
	return n
}

// notes returns what keeps the backup from showing all effects of all calls.
func (s *Source) notes() (all []string) {
	if s.unlisted {
		all = append(all, "the end of the backup is damaged or missing, so the result may lack groups")
	}
	for _, why := range s.head.Verdict.Unconfirmed {
		all = append(all, "the backup is unconfirmed, so it may have only part of a message or transaction: "+why)
	}
	if s.head.Verdict.Disturbed {
		all = append(all, "the backup was disturbed, so its groups may show different moments")
	}
	if n := s.moment.undelivered(); n > 0 {
		all = append(all, fmt.Sprintf("the result lacks the effects of messages that were not delivered yet: the backup has %d", n))
	}
	return all
}

// problem returns why a group has no known state. That is also so while it takes part in a transaction whose outcome the backup lacks.
func (s *Source) problem(name string) error {
	var l lock // all locks of a group have the same coordinator
	locks, held := s.moment.locks[name]
	if held {
		l = locks[0]
	}
	// A coordinator that a complete backup lacks has ended, and it does so only after all participants have heard its commits.
	if g := s.groups[l.coordinator]; held && (g == nil && (s.head.Partial || s.unlisted) || g != nil && g.problem != nil) {
		return fmt.Errorf("it is in a transaction whose coordinator %q is not in the backup", l.coordinator)
	}
	return s.groups[name].problem
}
