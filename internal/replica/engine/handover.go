package engine

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// A leader whose build cannot serve a call hands the group over to a voter whose build can, and the caller's node tries again there. The leader first
// runs the call, which leaves nothing behind. So calls that succeed cost nothing more.
//
// All members choose by the same rule from what the builds have published, so the next leader does not hand the same call back. Two things could still
// move a group back and forth. Calls may need different builds: then each leader keeps the group for a tenure. And what is published may not tell
// why a build fails: then a leader guesses, but only once. A leader that gets the group back prefers another voter next, since two builds may each fail
// a call for a reason of their own.

const (
	// tenure is longer than the pause between two attempts of a call, so the calls for which a leader got the group arrive in it.
	tenure = 500 * time.Millisecond
	// handoverMemory is how long a member remembers that it has handed over, and its guess.
	handoverMemory = time.Minute
)

// An offer names the voters that may serve a call. If it has none, the builds of some are about to be published.
type offer struct {
	able  map[ident.NodeID]bool
	guess uint64 // identifies the cause if they are not known to be able, else 0
}

// handover moves a member's leadership to another voter.
type handover struct {
	transfer  *transferWait
	handovers atomic.Pointer[handovers] // nil in most groups; any goroutine may use it
}

// handovers is what a member remembers of its offers. Times are monotonic.
type handovers struct {
	mu           sync.Mutex
	term         uint64 // in which it has last wanted to hand over
	wantedAt, at int64  // since when it has in that term, and when it last began to
	to           ident.NodeID
	guess        uint64
	guessTerm    uint64
	guessedAt    int64
}

func (ho *handover) ownHandovers() *handovers {
	if ho.handovers.Load() == nil {
		ho.handovers.CompareAndSwap(nil, new(handovers))
	}
	return ho.handovers.Load()
}

// offerFor returns who else may run operations that have failed here. It returns nil if the build is not the cause, or if no other one would help. If
// cause is not 0, the offer is a guess with that cause. failure is the error of a query, or nil.
func (ho *handover) offerFor(m *member, s *rsm.State, operations []string, cause uint64, failure error) *offer {
	h := m.host
	own, info := h.Versions.ownType(m.spec.Type), m.info.Load()
	if own == nil || info.config == nil || len(operations) == 0 || s.Build.Withheld() == nil && h.Versions.builds().Empty() {
		return nil
	}
	has, writes := own.Has(operations)
	drift := s.Object.Drift()
	old, past := errors.AsType[*rsm.OldStateError](failure)
	mismatch := past || drift != nil && (drift.Queries != nil || writes && drift.Commands != nil)
	if has && !mismatch && !(writes && s.Build.Withheld() != nil) {
		return nil
	}
	voters, stored := h.Versions.votersOf(info.config, own.Name), s.Stored()
	sum := s.Object.StoredSum()
	if d := s.Build.Definition(); past && d != nil {
		stored, sum = d.Stored(old.State), 0 // commands still succeed, and each would make it a new guess
	}
	unexplained := mismatch && voters.Serves(own, stored, operations) // a field has another type, or a migration has failed
	known, guessed, awaited := map[ident.NodeID]bool{}, map[ident.NodeID]bool{}, false
	for _, v := range info.config.Voters {
		node := ident.NodeID(v.Node)
		t, up := h.Versions.typeOn(node, own.Name)
		if awaited = awaited || up && t == nil; !up || t == nil || t.Like(own) || h.Health.DiskFull(node) {
			continue
		}
		serves := voters.Serves(t, stored, operations)
		if has, _ := t.Has(operations); serves && !unexplained {
			known[node] = true
		} else if serves || has && !t.Schema().Complete {
			guessed[node] = true
		}
	}
	if len(known) > 0 && cause == 0 {
		return &offer{able: known}
	}
	if len(known) > 0 {
		guessed = known
	}
	if guess := (cause ^ uint64(sum)<<1) | 1; len(guessed) > 0 && !ho.hasGuessed(m, guess, info.Term) {
		return &offer{able: guessed, guess: guess}
	}
	if awaited {
		return &offer{}
	}
	return nil
}

// hasGuessed reports whether the group has come back after a guess, and its cause is still there.
func (ho *handover) hasGuessed(m *member, guess, term uint64) bool {
	past := ho.ownHandovers()
	past.mu.Lock()
	defer past.mu.Unlock()
	return past.guess == guess && past.guessTerm != term && m.host.exec.Monotonic()-past.guessedAt < int64(handoverMemory)
}

// handOver transfers the leadership, unless this member's tenure is not over. Those who need it ask again. It runs on the event loop.
func (ho *handover) handOver(m *member, o *offer) {
	if len(o.able) == 0 || !m.running() || m.fenced != 0 || m.core.Role() != consensus.Leader {
		return
	}
	past, now := ho.ownHandovers(), m.host.exec.Monotonic()
	past.mu.Lock()
	defer past.mu.Unlock()
	if transferring := m.core.TransferTarget() != 0; transferring || past.term != m.core.Term() { // a transfer that fails begins another tenure
		if past.term, past.wantedAt = m.core.Term(), now; transferring {
			return
		}
	}
	others := o.able
	if past.at != 0 && now-past.at < int64(handoverMemory) {
		if now-past.wantedAt < int64(tenure) {
			return
		}
		others = maps.Clone(o.able)
		delete(others, past.to)
	}
	if !m.transferAway(others) && !m.transferAway(o.able) {
		return
	}
	past.to = m.routes.nodeOf(m, m.core.TransferTarget())
	if past.at, past.wantedAt = now, now; o.guess != 0 {
		past.guess, past.guessTerm, past.guessedAt = o.guess, past.term, now
	}
}

func (m *member) handingOver() error {
	return fmt.Errorf("group %q: the build of its leader cannot serve this call, and another one may: %w", m.spec.Name, applier.ErrTransferring)
}

// offersFor returns the offers for the items of an evaluation, by their positions. It runs on the apply worker.
func (ho *handover) offersFor(m *member, s *rsm.State, items []rsm.Item, done *rsm.Evaluation, failure error) (offers map[int]*offer) {
	if failure != nil {
		done = &rsm.Evaluation{Items: len(items)}
	} else if len(done.Runs) == 0 {
		return nil
	}
	found := make(map[string]*offer) // many items have the same operation
	for i := range done.Items {
		err := cmp.Or(failure, done.Runs[done.Timers+i].Err)
		if !errors.Is(err, group.ErrUnknownOperation) && !errors.Is(err, group.ErrStateMismatch) && !errors.Is(err, group.ErrIndexNotReady) {
			continue
		}
		operations := rsm.Operations(&items[i], m.spec.Name)
		key := fmt.Sprintf("%q", operations)
		o, seen := found[key]
		if !seen {
			o = ho.offerFor(m, s, operations, 0, nil)
			found[key] = o
		}
		if o = cmp.Or(o, m.offerForRows(err, operations)); o != nil {
			if offers == nil {
				offers = make(map[int]*offer)
			}
			offers[i] = o
		}
	}
	return offers
}

// passRewindOn hands the group to the next voter if this build cannot do a step of a rewind. What builds publish often does not tell which one can, so
// the group goes around its voters, at most once in handoverMemory. It runs on the apply worker.
func (ho *handover) passRewindOn(m *member, failure error) {
	const guess = 2 // those of offerFor are odd
	h, info := m.host, m.info.Load()
	if !errors.Is(failure, group.ErrStateMismatch) || info.config == nil || h.Versions.ownType(m.spec.Type) == nil || ho.hasGuessed(m, guess, info.Term) {
		return
	}
	voters := info.config.Voters
	own := slices.IndexFunc(voters, func(v consensus.Member) bool { return ident.NodeID(v.Node) == h.node })
	m.whileRunning(func() {
		for i := 1; i < len(voters) && m.core.TransferTarget() == 0; i++ { // a voter may be unable to take over
			next := ident.NodeID(voters[(own+i)%len(voters)].Node)
			if t, up := h.Versions.typeOn(next, m.spec.Type); up && t != nil && t != lacksType && !h.Health.DiskFull(next) {
				ho.handOver(m, &offer{able: map[ident.NodeID]bool{next: true}, guess: guess})
			}
		}
	})
}

// passOn drops an evaluation, and refuses those of its proposals that another leader may serve. The others are evaluated again.
func (q *proposalQueue) passOn(m *member, offers map[int]*offer) {
	m.handover.handOver(m, offers[slices.Min(slices.Collect(maps.Keys(offers)))])
	kept := q.waiting[:0]
	for i, p := range q.waiting {
		if offers[i] == nil {
			kept = append(kept, p)
			continue
		}
		q.waitingBytes -= len(p.item.Body) + rsm.ItemOverhead
		p.done(nil, m.handingOver())
	}
	clear(q.waiting[len(kept):])
	q.waiting = kept
}

// elsewhereError is the error of a query that the build of another voter may answer.
type elsewhereError struct {
	error
	member *member
	offer  *offer
}

func (e *elsewhereError) Unwrap() error { return e.error }

// AnsweredElsewhere reports whether a query has failed because of this node's build, so that it is worth asking the leader.
func AnsweredElsewhere(err error) bool {
	_, is := errors.AsType[*elsewhereError](err)
	return is
}

// handOverFor takes the error of a query that was asked at the leader. It hands the group over if that may help.
func handOverFor(err error) error {
	e, is := errors.AsType[*elsewhereError](err)
	if !is {
		return err
	}
	e.member.whileRunning(func() { e.member.handover.handOver(e.member, e.offer) })
	return e.member.handingOver()
}
