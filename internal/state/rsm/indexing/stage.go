package indexing

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/state/rsm/backupcut"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/stage"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// Stage keeps an object in line with its global indexes, and serves a RequestIndex. It is the trial.Indexer. In a state machine its fields are nil.
type Stage struct {
	stage.Idle
	Draft  *trial.Draft
	Backup *backupcut.Stage

	policy    *globalindex.Policy // that the object follows, nil if it has none of its own
	fleet     *globalindex.Policy // that this node knows, nil if its catalog is behind
	declared  []*globalindex.Declared
	adopted   bool // it has begun to follow another policy in this entry
	postponed bool // the object must follow a newer policy once its lock is released
}

// Open implements stage.Stage. An object that has nothing to do with indexes costs nothing more afterwards.
func (s *Stage) Open() {
	d := s.Draft
	s.declared, s.fleet = globalindex.Of(d.State.Build.Definition()), d.Leader.Indexes
	if s.fleet == nil && !d.Leader.IndexesUnknown {
		s.fleet = ownPolicy(s.declared)
	}
	s.policy, d.Inquire, d.HasKey = followed(&d.State, s.fleet), AnswerInside, hasKey
	if len(s.declared) > 0 || s.policy != nil || s.mustAdopt(s.fleet) || s.isUnsure() {
		d.Indexer, d.AwaitsCatalog = s, s.fleet == nil && s.isUnsure()
	}
	// Another object may have given up a key after the backup has read it. A new object claims its first keys in the
	// entry that adopts the policy.
	if s.policy.HasUnique() || (s.fleet.HasUnique() && s.mustAdopt(s.fleet)) {
		s.Backup.Eager = true
	}
}

var noIndexes = globalindex.NewPolicy(globalindex.Version{}, nil)

// ownPolicy returns the policy of an object that is in no fleet. Its indexes have no layouts.
func ownPolicy(declared []*globalindex.Declared) *globalindex.Policy {
	var kept []globalindex.Kept
	for _, d := range declared {
		if !d.Dropped {
			kept = append(kept, globalindex.Kept{Shape: d.Shape})
		}
	}
	if len(kept) == 0 {
		return noIndexes
	}
	return globalindex.NewPolicy(globalindex.Version{Epoch: 1}, kept)
}

// isUnsure reports whether the object may have an index that nobody will tell it about. The fleet visits all objects when it adds an index, so that leaves
// those that have begun later.
func (s *Stage) isUnsure() bool {
	state := &s.Draft.State
	if s.policy != nil {
		return false
	}
	foreign, _ := stored(state)
	return foreign != nil || s.fleet == nil && (len(s.Draft.Data()) == 0 && state.Ledger.Life() == 0 || state.Loaded && len(s.declared) > 0)
}

// mustAdopt reports whether the object must follow a policy from now on. p may be nil.
func (s *Stage) mustAdopt(p *globalindex.Policy) bool {
	switch {
	case p == nil:
		return false
	case s.policy != nil:
		return s.policy.Before(p.Version) || p.Catalog == 0 && string(p.Encoded) != string(s.policy.Encoded)
	}
	foreign, _ := stored(&s.Draft.State)
	return len(p.Indexes) > 0 || foreign != nil
}

// Begin implements stage.Stage. A lock has changes that were computed under the present policy, so that stays meanwhile.
func (s *Stage) Begin(items []protocol.Item) {
	d := s.Draft
	if d.Indexer == nil || d.State.Life.Sealed != 0 || !d.Has(feature.GlobalIndexes) {
		return
	}
	if d.State.Ledger.Locked() {
		s.postponed = s.mustAdopt(s.fleet)
		return
	}
	if len(items) > 0 && items[0].Kind == protocol.ItemEndUnused || s.Backup.Precedes(items) { // either counts only as the first thing in its entry
		if s.Backup.Eager && items[0].Kind != protocol.ItemEndUnused {
			d.PutOffTimers()
		}
		return
	}
	before := d.RequestBytes()
	s.adopt(s.fleet)
	if s.startEffect(); d.RequestBytes() != before {
		d.AppendUnasked(nil)
	}
}

// claimed returns what must be confirmed for the commands so far, or nil.
func (s *Stage) claimed() *globalindex.Claims {
	if s.policy == nil {
		return s.Draft.Claimed(globalindex.Version{})
	}
	return s.Draft.Claimed(s.policy.Version)
}

// Finish implements stage.Stage. It adds the claims to the evaluation.
func (s *Stage) Finish() error {
	s.Draft.Claims = s.claimed()
	return nil
}

// BeginTrial implements stage.Stage. An object that has no state yet follows the policy that its first entry will
// adopt. Otherwise the trial would miss duplicates among its own rows.
func (s *Stage) BeginTrial(tracked bool) {
	if d := s.Draft; tracked && s.policy == nil && len(d.Data()) == 0 && !d.State.Ledger.Locked() {
		s.adopt(s.fleet)
	}
}

// FinishTrial implements stage.Stage. It gives the claims to the leader, if that has asked for them.
func (s *Stage) FinishTrial() {
	if claims := s.Draft.Leader.Claims; claims != nil {
		*claims = s.claimed()
	}
}

// Admits implements stage.Stage.
func (s *Stage) Admits(*protocol.Item, lifecycle.Action) bool {
	return !s.postponed || s.Draft.State.Ledger.Locked()
}

func (s *Stage) view() *view {
	return &view{State: &s.Draft.State, rows: s.Draft.NotedRows(), data: s.Draft.Data()}
}

// adopt makes the object follow a policy, if that is newer.
func (s *Stage) adopt(next *globalindex.Policy) {
	if !s.mustAdopt(next) {
		return
	}
	d, old := s.Draft, s.policy
	w := d.Ledger()
	w.Set(ledger.IndexesKey, append(binary.BigEndian.AppendUint64(nil, uint64(d.State.Group)), next.Encoded...))
	s.policy, s.adopted, d.Indexer = next, true, s
	if old == nil { // its rows may come from any time
		s.drop(queueSpace)
		s.drop(passSpace)
	}
	for _, space := range d.Journal().Spaces() {
		if name, is := strings.CutPrefix(space, entryPrefix); is && !sameShape(old.Find(name), next.Find(name)) {
			s.drop(space)
		}
	}
	for i := 0; old != nil && i < len(old.Indexes); i++ {
		if was := &old.Indexes[i]; !sameShape(was, next.Find(was.Name)) {
			s.setPass(was.Name, nil)
		}
	}
	for _, x := range next.Indexes {
		was := old.Find(x.Name)
		if p, _ := s.view().pass(x.Name); was == nil || *was != x {
			s.beginPass(x, x.Unique && (p.Builds || !sameShape(was, &x)))
		}
	}
	for !d.State.InFleet && s.build("") == nil { // nobody else would ask for the steps
	}
}

func sameShape(a, b *globalindex.Kept) bool { return a != nil && b != nil && a.Shape == b.Shape }

func (s *Stage) drop(space string) {
	if j := s.Draft.Journal(); j.Size(space).Rows > 0 {
		j.Drop(space)
	}
}

// startEffect makes sure that a node sends what the indexes lack. If there is no room for the effect, a later entry starts it.
func (s *Stage) startEffect() {
	d := s.Draft
	if d.State.InFleet && hasWork(d.Journal()) && !d.State.Ledger.Dormant() && d.Argument(globalindex.Reserved, "") == nil && d.State.Effects.HasRoom() {
		s.renewEffect(false)
	}
}

// renewEffect starts the effect anew, see ReadEffect.
func (s *Stage) renewEffect(visited bool) {
	j, oldest := s.Draft.Journal(), s.Draft.Now
	for _, b := range j.Scan(queueSpace, rows.Range{}) {
		c, _ := changeFormat.Decode(b)
		oldest = min(oldest, c.Time)
		break
	}
	for _, b := range j.Scan(passSpace, rows.Range{}) {
		p, _ := passFormat.Decode(b)
		oldest = min(oldest, p.Time)
	}
	_ = s.Draft.Do(globalindex.Reserved, "", append(binary.AppendVarint(nil, oldest), binfmt.ByteOf(visited)))
}

// Serve implements stage.Server. A probe passes a lock, and a step waits for it.
func (s *Stage) Serve(c *stage.Context, r *protocol.Request) (protocol.Answer, error) {
	q, err := globalindex.InquiryFormat.Decode(r.AskIndex().Inquiry)
	switch {
	case err != nil || !c.IsObject: // no leader proposes this for a state machine
		return protocol.Answer{}, protocol.ErrBadRequest
	case !feature.GlobalIndexes.In(c.Rules):
		return protocol.Answer{}, fmt.Errorf("its leader has not heard of the upgrade yet: %w", group.ErrOverloaded)
	case q.Probe != nil:
		q.Probe.Rows = false // they would be in the log
		return protocol.Answer{Body: globalindex.ProbedFormat.Append(nil, s.view().probeWithProof(q.Probe))}, nil
	case q.Step == nil || c.Locked():
		return protocol.Answer{}, protocol.ErrBadRequest
	}
	return s.step(q.Step)
}

// step answers with the text of its failure, if it has any. What it has done until then stays.
func (s *Stage) step(step *globalindex.Step) (a protocol.Answer, err error) {
	d := s.Draft
	if len(step.Policy) > 0 {
		p, err := globalindex.ReadPolicy(step.Policy)
		if err != nil {
			return a, protocol.ErrBadRequest
		}
		s.adopt(p)
	}
	if d.State.Ledger.Dormant() || d.Ended() {
		return a, nil
	}
	if x := s.policy.Find(step.Repair); x != nil && x.Unique {
		s.beginPass(*x, true)
	}
	moved := s.forget(step.Queue) > 0
	if p := step.Pass; p != nil && s.advance(p) {
		moved = true
	}
	failure := s.build(step.For)
	if failure != nil && !errors.Is(failure, errNothingToBuild) {
		a.Body = []byte(failure.Error())
	}
	switch {
	case !hasWork(d.Journal()):
		d.CancelEffect(globalindex.Reserved, "")
	case (moved || failure == nil || s.adopted && step.Visit) && (d.Argument(globalindex.Reserved, "") != nil || d.State.Effects.HasRoom()):
		s.renewEffect(step.Visit)
	default:
		s.startEffect()
	}
	return a, nil
}
