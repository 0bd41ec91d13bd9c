package rsm

import (
	"math"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// EndedSeal is the seal of a group that has ended itself. No removal has such a number, so nothing opens the group again.
const EndedSeal = math.MaxUint64

// Identity says whose state it is. It is not replicated.
type Identity struct {
	Group      ident.GroupID
	Name       string
	Created    int64 // when the group was added, in ns since 1970
	Type       group.Type
	Guard      Guard        // may be nil
	Clock      func() int64 // times the reads of rows on disk, see tables.Usage. It may be nil
	KnownRules uint8        // the newest rules that this program follows
	Loaded     bool         // the group began with the state of another one, or with one that its creator gave it
	// InFleet says that a catalog and a courier look after the group if it lingers. It is the same on all members.
	InFleet bool
}

// State is one copy of all that a group replicates. Callers only read its fields, except that a test double sets Name, Rules and Behavior. It must not be copied.
type State struct {
	Identity
	Index    uint64        // of the last applied entry
	Time     int64         // of the last batch, in ns since 1970; it never goes back
	Sealed   uint64        // number of the removal that closed the group, EndedSeal if it ended itself, 0 if it is open
	Behavior int           // see ItemBuild
	Config   *group.Config // with defaults. It is replaced, never changed
	Timers   timers.Timers
	Effects  timers.Effects
	Rules    uint8

	pristine   bool // no command has run on the machine, which is that of a new group
	rowsFollow bool // the head that was read last announces rows, and they were not read

	Ledger  *Ledger
	Cut     *Cut
	Object  *Object   // of an object
	machine *instance // of a state machine. Both are nil before Begin or Restore
	Build   Build

	begun      uint64 // index of the last entry whose commands the machine got
	sessions   *Sessions
	rehearsal  *rehearsal // of the lock, on the leader
	unreadable []string   // operations with a timer that this build cannot run
	running    command
}

// Init forgets everything. The state continues from an index and a time, and has no machine until Begin or Restore.
func (s *State) Init(id Identity, c group.Config, index uint64, now int64) {
	config := &knownConfigOf(c.WithDefaults()).config
	*s = State{Identity: id, Index: index, Time: now, Rules: FirstRules, Config: config, sessions: NewSessions(config.SessionTTL, config.MaxSessions)}
	s.sessions.tag = uint32(sessionTag(id.Group))
}

// Begin makes the state that of a new group.
func (s *State) Begin() {
	s.BeginWith(s.Type.NewMachine())
	s.pristine = true
}

// BeginWith is Begin with a machine that has a state already.
func (s *State) BeginWith(m group.Machine) {
	s.machine, s.sessions.first = s.Build.adopt(m), FirstSession(s.Group)
}

// Ready reports whether there is a machine or an object.
func (s *State) Ready() bool { return s.machine != nil || s.Object != nil }

// Drop gives up the machine or the object.
func (s *State) Drop() { s.machine, s.Object = nil, nil }

// IsObject reports whether the group's entries hold results.
func (s *State) IsObject() bool { return s.Object != nil }

// Pristine reports whether the group is new, and has never run a command as a state machine. After a Restore, it is true only for a type of objects.
func (s *State) Pristine() bool { return s.pristine }

// awaitsFirstCommand reports whether a restored state machine is certainly a new group that should become an object. The time alone does not
// tell, because it stays while the leader's clock is behind. But each command leaves a session, which cannot expire until the time moves.
func (s *State) awaitsFirstCommand() bool {
	if s.Loaded || s.Time != s.Created || s.Build.definition == nil {
		return false
	}
	wanted, _ := s.Build.definition.Object()
	return wanted && s.sessions.count == 0 && s.Ledger == nil
}

// Machine returns the machine of a state machine, nil for an object.
func (s *State) Machine() group.Machine {
	if s.machine == nil {
		return nil
	}
	return s.machine.Machine
}

// BetweenEntries is false while the state contains a part of the entry after Index, as it does for a Consumer.
func (s *State) BetweenEntries() bool { return s.Index >= s.begun }

// SealedError returns why a closed group refuses a call.
func (s *State) SealedError() error {
	if s.Sealed == EndedSeal {
		return ErrEnded
	}
	return ErrRemoved
}

// Meta returns what the commands of the entry at an index get, while it is applied.
func (s *State) Meta(index uint64) group.Meta {
	return group.Meta{Group: s.Group, Name: s.Name, Index: index, Time: timeOf(s.Time), Behavior: s.Behavior, Rules: int(s.Rules)}
}

func timeOf(ns int64) time.Time { return time.Unix(0, ns).UTC() }

// Query answers from the state. rules is the newest version that the reader of the answer knows.
func (s *State) Query(query []byte, rules int) ([]byte, error) {
	return s.QueryMetered(query, rules, nil)
}

// QueryMetered is Query, and adds the rows that the query reads to used, unless that is nil.
func (s *State) QueryMetered(query []byte, rules int, used *tables.Usage) ([]byte, error) {
	meta := s.Meta(max(s.Index, s.begun))
	meta.Rules = rules
	if query, at := typedef.CutAsOf(query); at != 0 {
		return s.queryAsOf(meta, at, query, used)
	}
	if s.Object != nil {
		return s.queryObject(meta, query, used)
	}
	return s.machine.query(meta, query)
}
