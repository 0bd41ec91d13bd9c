package handover

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/replica/engine/builds"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/timeline"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// A leader whose build cannot serve a call hands the group over to a voter whose build can, and the caller's node tries again there. The leader first
// runs the call, which leaves nothing behind. So calls that succeed cost nothing more.
//
// All members choose by the same rule from what the builds have published, so the next leader does not hand the same call back. Two things could still
// move a group back and forth. Calls may need different builds: then each leader keeps the group for a tenure. And what is published may not tell
// why a build fails: then a leader guesses, but only once. A leader that gets the group back prefers another voter next, since two builds may each fail
// a call for a reason of their own.

// An Offer names the voters that may serve a call. If it has none, some voters have just restarted.
type Offer struct {
	able  map[ident.NodeID]bool
	guess uint64 // identifies the cause if they are not known to be able, else 0
}

// HasVoters reports whether the offer names any voter. o may be nil.
func (o *Offer) HasVoters() bool { return o != nil && len(o.able) > 0 }

// Host is what an Advisor needs to know of the nodes, beside their builds.
type Host interface {
	DiskFull(ident.NodeID) bool
}

// An Advisor finds the offers for one member. Any goroutine may use it.
type Advisor struct {
	builds.Group
	Term uint64 // as the member has published it
	Past *Handover
	Host Host
	Exec scheduler.Exec
}

// OfferFor returns who else may run operations that have failed here. It returns nil if the build is not the cause, or if no other one would help. If
// cause is not 0, the offer is a guess with that cause. failure is the error of a query, or nil.
func (a Advisor) OfferFor(s *rsm.State, operations []string, cause uint64, failure error) *Offer {
	own := a.OwnType(a.Spec.Type)
	if own == nil || a.Config == nil || len(operations) == 0 {
		return nil
	}
	if s.Build.Withheld() == nil && a.Published().Empty() { // no other build is known
		return nil
	}
	has, writes := own.Has(operations)
	drift := s.Object.Drift()
	old, past := errors.AsType[*timeline.OldStateError](failure)
	drifted := drift != nil && (drift.Queries != nil || writes && drift.Commands != nil)
	mismatch := past || drifted
	if has && !mismatch && !(writes && s.Build.Withheld() != nil) {
		return nil
	}
	voters, stored := a.VotersOf(a.Config, own.Name), s.Stored()
	sum := s.Object.StoredSum()
	if d := s.Build.Definition(); past && d != nil {
		stored, sum = d.Stored(old.State), 0 // commands still succeed, and each would make it a new guess
	}
	unexplained := mismatch && voters.Serves(own, stored, operations) // a field has another type, or a migration has failed
	known, guessed, awaited := map[ident.NodeID]bool{}, map[ident.NodeID]bool{}, false
	for _, v := range a.Config.Voters {
		node := ident.NodeID(v.Node)
		t, up := a.TypeOn(node, own.Name)
		awaited = awaited || a.awaits(node, t, up)
		if !up || t == nil || t.Like(own) || a.Host.DiskFull(node) {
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
		return &Offer{able: known}
	}
	if len(known) > 0 {
		guessed = known
	}
	if guess := (cause ^ uint64(sum)<<1) | 1; len(guessed) > 0 && !a.hasGuessed(guess) {
		return &Offer{able: guessed, guess: guess}
	}
	if awaited {
		return &Offer{}
	}
	return nil
}

// awaits reports whether a voter has just restarted, so that only its heartbeat or only its build has arrived. t and up
// are the results of TypeOn.
func (a Advisor) awaits(node ident.NodeID, t *appversion.Type, up bool) bool {
	if up {
		return t == nil
	}
	published, known := a.Published().Of(node)
	return known && a.Peers.Expects(node, published.Boot, a.Exec.Monotonic())
}

// OffersFor returns the offers for the items of an evaluation, by their positions. It runs on the apply worker.
func (a Advisor) OffersFor(s *rsm.State, items []protocol.Item, done *trial.Evaluation, failure error) (offers map[int]*Offer) {
	if failure != nil {
		done = &trial.Evaluation{Items: len(items)}
	} else if len(done.Runs) == 0 {
		return nil
	}
	found := make(map[string]*Offer) // many items have the same operation
	for i := range done.Items {
		err := cmp.Or(failure, done.Runs[done.Timers+i].Err)
		if !mayNeedOtherBuild(err) {
			continue
		}
		operations := protocol.Operations(&items[i], a.Spec.Name)
		key := fmt.Sprintf("%q", operations)
		o, seen := found[key]
		if !seen {
			o = a.OfferFor(s, operations, 0, nil)
			found[key] = o
		}
		if o = cmp.Or(o, a.OfferForRows(err, operations)); o != nil {
			if offers == nil {
				offers = make(map[int]*Offer)
			}
			offers[i] = o
		}
	}
	return offers
}

func mayNeedOtherBuild(err error) bool {
	return errors.Is(err, group.ErrUnknownOperation) || errors.Is(err, group.ErrStateMismatch) ||
		errors.Is(err, group.ErrIndexNotReady)
}

// OfferForTimers returns who else may run a timer that this build has refused in an evaluation, or nil. It runs on the
// apply worker.
func (a Advisor) OfferForTimers(s *rsm.State, done *trial.Evaluation) *Offer {
	if len(done.Runs) == 0 {
		return nil
	}
	for i := range done.Timers {
		run := done.Runs[i]
		if run.Timer == nil || !mayNeedOtherBuild(run.Err) {
			continue
		}
		operations := []string{run.Timer.Operation}
		if o := cmp.Or(a.OfferFor(s, operations, 0, nil), a.OfferForRows(run.Err, operations)); o.HasVoters() {
			return o
		}
	}
	return nil
}

// OfferForRows is OfferFor for an error of tables. It returns nil if that names no build that would help.
func (a Advisor) OfferForRows(err error, operations []string) *Offer {
	needs, is := errors.AsType[*tables.Elsewhere](err)
	own := a.OwnType(a.Spec.Type)
	if !is || a.Config == nil || own == nil || own.HasTableMark(needs.Table, needs.Mark) != needs.Lacks {
		return nil
	}
	able, awaited := map[ident.NodeID]bool{}, false
	for _, v := range a.Config.Voters {
		node := ident.NodeID(v.Node)
		t, up := a.TypeOn(node, own.Name)
		awaited = awaited || a.awaits(node, t, up)
		if !up || t == nil || a.Host.DiskFull(node) {
			continue
		}
		if has, _ := t.Has(operations); has && t.HasTableMark(needs.Table, "") && t.HasTableMark(needs.Table, needs.Mark) != needs.Lacks {
			able[node] = true
		}
	}
	if len(able) == 0 && !awaited {
		return nil
	}
	return &Offer{able: able}
}

// hasGuessed reports whether the group has come back after a guess, and its cause is still there.
func (a Advisor) hasGuessed(guess uint64) bool {
	past := a.Past.own()
	past.mu.Lock()
	defer past.mu.Unlock()
	return past.guess == guess && past.guessTerm != a.Term && a.Exec.Monotonic()-past.guessedAt < int64(handoverMemory)
}

// OffersForRewind returns an offer for each other voter in turn if this build cannot do a step of a rewind, and else nil. What builds publish often
// does not tell which one can, so the group goes around its voters, at most once in handoverMemory.
func (a Advisor) OffersForRewind(failure error) iter.Seq[*Offer] {
	const guess = 2 // those of OfferFor are odd
	if !errors.Is(failure, group.ErrStateMismatch) || a.Config == nil || a.OwnType(a.Spec.Type) == nil || a.hasGuessed(guess) {
		return nil
	}
	voters := a.Config.Voters
	own := slices.IndexFunc(voters, func(v consensus.Member) bool { return ident.NodeID(v.Node) == a.Here })
	return func(yield func(*Offer) bool) {
		for i := 1; i < len(voters); i++ {
			next := ident.NodeID(voters[(own+i)%len(voters)].Node)
			t, up := a.TypeOn(next, a.Spec.Type)
			able := up && t != nil && t != builds.LacksType && !a.Host.DiskFull(next)
			if able && !yield(&Offer{able: map[ident.NodeID]bool{next: true}, guess: guess}) {
				return
			}
		}
	}
}
