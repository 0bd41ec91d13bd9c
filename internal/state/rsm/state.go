package rsm

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/feature"
	"github.com/raftfleet/raftfleet/internal/state/rsm/attempt"
	"github.com/raftfleet/raftfleet/internal/state/rsm/backupcut"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/lifecycle"
	"github.com/raftfleet/raftfleet/internal/state/rsm/messages"
	"github.com/raftfleet/raftfleet/internal/state/rsm/object"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/rsm/schedule"
	"github.com/raftfleet/raftfleet/internal/state/rsm/session"
	"github.com/raftfleet/raftfleet/internal/state/rsm/transaction"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// State is one copy of all that a group replicates. Callers only read its fields, except that a test double sets Name, Rules and Behavior. It must not be copied.
type State struct {
	program.Identity
	lifecycle.Life
	Index    uint64        // of the last applied entry
	Time     int64         // of the last batch, in ns since 1970; it never goes back
	Behavior int           // see protocol.BuildItem
	Config   *group.Config // with defaults. It is replaced, never changed
	Timers   timers.Timers
	Effects  timers.Effects
	Rules    uint8 // the group's cluster version, see package feature

	rowsFollow bool // the head that was read last announces rows, and they were not read

	Ledger  ledger.Ledger
	Cut     *backupcut.Cut
	Object  *object.Object    // of an object
	machine *program.Instance // of a state machine. Both are nil before Begin or Restore
	Build   program.Build

	begun      uint64 // index of the last entry whose commands the machine got
	sessions   *session.Sessions
	notes      *leaderNotes // nil until one of its parts is needed
	unreadable schedule.Unreadable
	running    command
}

// leaderNotes is what a leader remembers of transactions beside the replicated state.
type leaderNotes struct {
	rehearsal transaction.Rehearsal
	attempts  attempt.Records
	triedAt   int64 // the leader's time at the last trial
	early     *trial.Early
}

func (s *State) openNotes() *leaderNotes {
	if s.notes == nil {
		s.notes = new(leaderNotes)
	}
	return s.notes
}

// attempts returns the records of transaction functions. It may be nil.
func (s *State) attempts() *attempt.Records {
	if s.notes == nil {
		return nil
	}
	return &s.notes.attempts
}

// Init forgets everything. The state continues from an index and a time, and has no machine until Begin or Restore.
func (s *State) Init(id program.Identity, c group.Config, index uint64, now int64) {
	config := &knownConfigOf(c.WithDefaults()).config
	*s = State{Identity: id, Index: index, Time: now, Rules: feature.First, Config: config, sessions: session.NewSessions(config.SessionTTL, config.MaxSessions)}
	s.sessions.BelongTo(id.Group)
}

// Begin makes the state that of a new group.
func (s *State) Begin() {
	s.BeginWith(s.Type.NewMachine())
	s.BecomeNew()
}

// BeginWith is Begin with a machine that has a state already.
func (s *State) BeginWith(m group.Machine) {
	s.machine = s.Build.Adopt(m)
	s.sessions.OfferFirst(s.Group)
}

// Ready reports whether there is a machine or an object.
func (s *State) Ready() bool { return s.machine != nil || s.Object != nil }

// Drop gives up the machine or the object.
func (s *State) Drop() { s.machine, s.Object = nil, nil }

// IsObject reports whether the group's entries hold results.
func (s *State) IsObject() bool { return s.Object != nil }

// Machine returns the machine of a state machine, nil for an object.
func (s *State) Machine() group.Machine {
	if s.machine == nil {
		return nil
	}
	return s.machine.Machine
}

// BetweenEntries is false while the state contains a part of the entry after Index, as it does for a Consumer.
func (s *State) BetweenEntries() bool { return s.Index >= s.begun }

// Meta returns what the commands of the entry at an index get, while it is applied.
func (s *State) Meta(index uint64) group.Meta {
	return group.Meta{Group: s.Group, Name: s.Name, Index: index, Time: time.Unix(0, s.Time).UTC(), Behavior: s.Behavior, Rules: int(s.Rules)}
}

// parts returns what the stages work on.
func (s *State) parts() trial.State {
	var early *trial.Early
	if s.notes != nil {
		early = s.notes.early
	}
	return trial.State{
		Identity: &s.Identity, Build: &s.Build, Life: &s.Life, Object: s.Object, Ledger: &s.Ledger,
		Timers: &s.Timers, Effects: &s.Effects, Index: s.Index, Time: s.Time, Early: early,
	}
}

// followRules puts a version of the rules in force. All members do so at the same index.
func (s *State) followRules(version uint8) error {
	if feature.Exceeds(version, s.KnownRules) {
		return fmt.Errorf("the group follows rules of version %d and this program knows %d: upgrade this node: %w", version, s.KnownRules, binfmt.ErrUnknownVersion)
	}
	rises := !feature.Lives.In(s.Rules) && feature.Lives.In(version)
	if s.Rules = max(s.Rules, version); rises && s.Ledger.Dormant() {
		s.forgetLife(new(object.Object)) // older rules have let its timers go on
	}
	s.sessions.Follow(s.Rules)
	return nil
}

// Footprint returns about how many bytes of memory the machine or the object needs, 0 if only its program knows. See codec.Codec.Footprint for
// sample.
func (s *State) Footprint(sample int) int64 {
	if s.Object == nil {
		return s.machine.Footprint(sample)
	}
	return s.Object.Footprint(sample, s.Cut.Rows()) + int64(s.attempts().Bytes())
}

// ChecksumHead returns what the members of a state machine compare besides their machines.
func (s *State) ChecksumHead() []byte {
	b := schedule.AppendChecksum(binary.LittleEndian.AppendUint64(nil, s.Sealed), &s.Timers, &s.Effects)
	if feature.MessageChecksums.In(s.Rules) {
		b = messages.AppendChecksum(binfmt.AppendNumbers(b, uint64(s.Ledger.Count(ledger.RecordKey))), &s.Ledger)
	}
	return b
}
