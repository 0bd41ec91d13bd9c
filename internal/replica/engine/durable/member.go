package durable

import (
	"cmp"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/raftfleet/raftfleet/consensus"
	"github.com/raftfleet/raftfleet/internal/base/atomics"
	"github.com/raftfleet/raftfleet/internal/replica/engine/intern"
	"github.com/raftfleet/raftfleet/internal/storage/store"
)

// Member is one member's part of the disk.
type Member struct {
	disk *Disk
	spec *Spec

	tail     *[]consensus.Entry // see ReadTail
	lastVote Vote               // as in voted
	// voted is the newest vote that went to the log, and savedVote that of the newest snapshot. The log can be deleted while they are equal.
	voted, savedVote atomics.Pointer[Vote]
	mark             atomics.Pointer[StoredMark] // the newest one
	differs          atomics.Pointer[string]     // see Record.Differs
	lease            atomics.Pointer[Lease]      // see Record.Lease
	damaged          atomic.Bool                 // the snapshot is

	mu         sync.Mutex // held while the store is written for this member
	destroyed  bool       // nothing may be written any more
	storedUpTo uint64     // the store has no newer snapshot
}

var (
	noVote      Vote
	noMark      StoredMark
	sharedVotes intern.Recent[Vote]
)

// Init begins with what a record says. spec is the caller's copy of its Spec.
func (m *Member) Init(d *Disk, spec *Spec, r *Record) {
	m.disk, m.spec = d, spec
	atomics.Store(&m.differs, r.Differs)
	atomics.Store(&m.lease, r.Lease)
	atomics.Store(&m.voted, &noVote)
	atomics.Store(&m.savedVote, &noVote)
	atomics.Store(&m.mark, &noMark)
	if r.Idle != 0 {
		atomics.Store(&m.mark, &StoredMark{IdleMark{r.Idle, *cmp.Or(r.Due, new(store.Due)), r.Trouble}, true})
	}
}

// Recover completes the start of a core with what is on disk. small, which may be nil, is the newest snapshot. If unlogged is true, the member's
// log was deleted. Call it before anything is written.
func (m *Member) Recover(start *consensus.Start, small *SmallSnapshot, unlogged bool) (hasSnapshot, hasLog bool, err error) {
	s, found := store.Snapshot{}, true
	if small != nil {
		s = small.Snapshot
	} else if s, found, err = m.disk.Store.SnapshotInfo(m.spec.Key()); err != nil {
		return false, false, err
	}
	if found {
		c, err := consensus.DecodeConfiguration(s.Config)
		if err != nil {
			return false, false, fmt.Errorf("snapshot at %d: %w", s.Index, err)
		}
		start.Snapshot = consensus.SnapshotMeta{Index: s.Index, Term: s.Term, Config: c, ConfigIndex: s.ConfigIndex}
		start.State = consensus.HardState{Term: s.VoteTerm, Vote: consensus.MemberID(s.Vote), Commit: s.Index}
		start.LastIndex, m.storedUpTo = s.Index, s.Index
		atomics.Store(&m.savedVote, sharedVotes.Of(Vote{s.VoteTerm, consensus.MemberID(s.Vote)}))
		atomics.Store(&m.mark, new(NewerMark(atomics.Load(&m.mark).IdleMark, &s)))
	} else if !m.spec.Loaded { // else it has nothing until it gets a snapshot
		start.Snapshot, start.State, start.LastIndex = m.spec.InitialMeta(), consensus.HardState{Term: 1, Commit: 1}, 1
	}
	logged, ok := m.disk.Log.Load(LogKey(m.spec.Key()))
	if ok = ok && !unlogged; ok {
		start.State = consensus.HardState{Term: logged.State.Term, Vote: consensus.MemberID(logged.State.Vote), Commit: logged.State.Commit}
		start.LastIndex = logged.Last
		if logged.Base > start.Snapshot.Index {
			return false, false, fmt.Errorf("the log begins after %d and the newest snapshot is at %d: the entries between are lost: %w", logged.Base, start.Snapshot.Index, store.ErrCorrupt)
		}
	}
	m.NoteVote(start.State)
	return found, ok, nil
}

// Entries implements consensus.Storage.
func (m *Member) Entries(lo, hi, maxBytes uint64) ([]consensus.Entry, error) {
	if m.tail != nil {
		tail := *m.tail
		if first := tail[0].Index; lo >= first && lo < hi && hi <= first+uint64(len(tail)) {
			return tail[lo-first : hi-first], nil
		}
	}
	es, err := m.disk.Log.Entries(LogKey(m.spec.Key()), lo, hi, maxBytes)
	if err != nil {
		return nil, err
	}
	out := make([]consensus.Entry, len(es))
	for i, e := range es {
		out[i] = consensus.Entry{Index: e.Index, Term: e.Term, Kind: consensus.EntryKind(e.Kind), Data: e.Data}
	}
	return out, nil
}

// ReadTail reads the few entries in [lo, hi) once for both the core and the state of a member that is being loaded.
// Call ForgetTail before other goroutines get the member.
func (m *Member) ReadTail(lo, hi uint64) {
	if tail, _ := m.Entries(lo, hi, LongSnapshot); len(tail) > 0 { // the next read reports an error
		m.tail = &tail
	}
}

// ForgetTail frees what ReadTail has read.
func (m *Member) ForgetTail() { m.tail = nil }

// SavedConfig returns the newest configuration on disk that can be read.
func (m *Member) SavedConfig() consensus.Configuration {
	if s, found, err := m.disk.Store.SnapshotInfo(m.spec.Key()); err == nil && found {
		if newest, err := consensus.DecodeConfiguration(s.Config); err == nil {
			return newest
		}
	}
	return m.spec.InitialMeta().Config
}

// A Vote is what a member must not forget of its elections: its newest term, and the member that it voted for there, 0 for none.
type Vote struct {
	term   uint64
	member consensus.MemberID
}

// VoteOf returns the vote in a state.
func VoteOf(s consensus.HardState) Vote { return Vote{s.Term, s.Vote} }

// NoteVote keeps the vote that goes to the log, for the next snapshot.
func (m *Member) NoteVote(s consensus.HardState) {
	if v := VoteOf(s); v != m.lastVote {
		m.lastVote = v
		atomics.Store(&m.voted, sharedVotes.Of(v))
	}
}

// SaveRecord records whether the member is fenced, differs from the others or has nothing to do, and its lease, so that a restart does not change it.
func (m *Member) SaveRecord(fenced func() uint64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.destroyed {
		return ErrDestroyed
	}
	if len(m.spec.InitialVoters) == 0 {
		return fmt.Errorf("group %q: the member's record could not be read: %w", m.spec.Name, store.ErrCorrupt)
	}
	mark := atomics.Load(&m.mark)
	r := Record{Spec: *m.spec, Fenced: fenced(), Differs: m.Differs(), Idle: mark.Index, Lease: atomics.Load(&m.lease)}
	r.Trouble = mark.Trouble
	if mark.Due.Time != 0 {
		r.Due = &mark.Due
	}
	return m.disk.Save(&r)
}

// SaveIdle is SaveRecord with another mark.
func (m *Member) SaveIdle(mark IdleMark, fenced func() uint64) error {
	before := atomics.Swap(&m.mark, &StoredMark{mark, true})
	err := m.SaveRecord(fenced)
	if err != nil {
		atomics.Store(&m.mark, before)
	}
	return err
}

// Mark returns the newest mark on disk.
func (m *Member) Mark() StoredMark { return *atomics.Load(&m.mark) }

// Voted returns the newest vote that went to the log.
func (m *Member) Voted() Vote { return *atomics.Load(&m.voted) }

// SavedVote returns the vote in the newest snapshot.
func (m *Member) SavedVote() Vote { return *atomics.Load(&m.savedVote) }

// Differs returns why the member was stopped for good, or nil.
func (m *Member) Differs() *string { return atomics.Load(&m.differs) }

// SetDiffers sets that reason for the next SaveRecord.
func (m *Member) SetDiffers(why string) { atomics.Store(&m.differs, &why) }

// Destroy deletes the record, the snapshot and the rows. Later writes fail with ErrDestroyed, also after an error.
func (m *Member) Destroy() error {
	m.mu.Lock()
	m.destroyed = true
	m.mu.Unlock()
	if err := m.disk.Note(m.disk.Store.DeleteMember(m.spec.Key())); err != nil {
		return err
	}
	return m.disk.Rows.Delete(m.spec.Key())
}

// RowBytes returns the size of the member's rows on disk.
func (m *Member) RowBytes() int64 {
	own, _ := m.disk.Rows.Bytes(m.spec.Key())
	return own
}
