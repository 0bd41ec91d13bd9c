package resting

import (
	"bytes"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/replica/engine/durable"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/timers"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// A FirstState is the snapshot with which all initial members of a restored group are planted. It has no seal.
type FirstState struct {
	_msgpack struct{} `msgpack:",as_array"` //lint:ignore U1000 the codec reads its tag

	Group ident.GroupID
	Body  []byte
	// Idle and Due are as in store.Snapshot. Work that is pending, such as an effect, is due at once.
	Idle bool
	Due  store.Due
}

// NewFirstState turns the state of any group into the first one of a new group. Of spec, it needs neither Member nor
// InitialVoters. It returns false if the group cannot be planted: its state is too large, lingers or is ahead
// of the clocks, or this program cannot read it.
func NewFirstState(spec *durable.Spec, typ group.Type, state []byte) (first FirstState, ok bool) {
	defer func() {
		if recover() != nil { // the member that gets this state reports the panic
			ok = false
		}
	}()
	config, err := rsm.DecodeConfig(spec.Config)
	if err != nil {
		return first, false
	}
	now := func() time.Time { return time.Unix(0, spec.Created) }
	id := program.Identity{
		Group: spec.Group, Name: spec.Name, Created: spec.Created, Loaded: true, Type: typ,
		KnownRules: feature.Newest, InFleet: true, Now: &now,
	}
	var s rsm.State
	s.Init(id, config, firstIndex, spec.Created)
	rest := bytes.NewBuffer(state)
	head, err := s.Transplant(rest, 0)
	if err != nil || len(head)+rest.Len() > store.MaxFirstBody {
		return first, false
	}
	first = FirstState{Group: spec.Group, Body: append(head, rest.Bytes()...)}
	s.Init(id, config, firstIndex, spec.Created)
	if s.Restore(bytes.NewBuffer(first.Body), firstIndex) != nil || s.Ledger.Dormant() {
		return first, false
	}
	if s.Time != spec.Created { // a later time tells its members that the group has served
		return first, false
	}
	if first.Idle = s.Config.UnloadAfter > 0 && s.Config.SleepAfter >= 0; first.Idle {
		first.Due = dueOf(&s)
	}
	return first, true
}

// firstIndex is that of a group's first snapshot, see durable.Spec.InitialMeta.
const firstIndex = 1

// dueOf returns when a group needs a leader although nobody calls it.
func dueOf(s *rsm.State) store.Due {
	due := store.Due{Time: s.Time, Timer: rsm.Earliest(s.NextDue(), s.Past().TrimDue()), Timers: uint32(s.Timers.Len())}
	if hasWork(s) {
		due.Timer = s.Time
	}
	if due.Timer == 0 && due.Timers == 0 && s.Build.RemoveAfter() == 0 {
		return store.Due{}
	}
	return due
}

// hasWork reports whether a leader has something to do or to report at once.
func hasWork(s *rsm.State) bool {
	sum, all := s.Summary(), &s.Timers
	inLedger := sum.Errands || sum.Frozen || sum.Holder != (protocol.ID{})
	timersWait := len(all.Held())+len(s.Unrunnable())+len(all.WaitingOperations()) > 0
	timersFail := all.NumFailed() > 0 || all.Trouble() != (timers.Trouble{})
	return s.Effects.Len() > 0 || inLedger || timersWait || timersFail
}

// SeedOf returns the seed of one member of a restored group.
func (n *Node) SeedOf(spec *durable.Spec, first *FirstState) *Seed {
	seed := firstSeed(spec, first.Body)
	seed.Snapshot.Idle, seed.Snapshot.Due = first.Idle, first.Due
	due, known := durable.DueOfMark(first.Due, n.Types[spec.Type].removeAfter())
	seed.Due, seed.Timers, seed.needsLoad = due, residency.CountTimers(int64(first.Due.Timers)), !first.Idle || !known
	return seed
}

// firstSeed returns a seed with the first snapshot of a group.
func firstSeed(spec *durable.Spec, body []byte) *Seed {
	meta := spec.InitialMeta()
	return &Seed{Group: spec.Group, Body: body, Snapshot: store.Snapshot{
		Index: meta.Index, Term: meta.Term, Config: meta.Config.AppendBinary(nil), ConfigIndex: meta.ConfigIndex,
		Size: int64(len(body)),
	}}
}
