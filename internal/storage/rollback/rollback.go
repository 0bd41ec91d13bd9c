// Package rollback finds out whether a part of a node's data folder went back in time: node.db or the log was put back from a copy, a
// disk lost what it had synced, or bbolt fell back to its previous transaction. A member that has forgotten a vote or an entry
// must never take part again.
//
// The two parts vouch for each other, without a further sync:
//
//   - Every transaction of node.db has a number, and records how far the log was synced (store.Stamp).
//   - The log records the newest number before anything that may depend on that transaction (Guard.Vouch).
//
// So at a start, neither part may know of a later state of the other one. node.db names every snapshot file, with its checksum.
//
// If node.db is older, a member is intact if it has a log that its snapshot reaches, because that has all its votes and entries. If
// the log is older, no member is known to be intact. The engine marks the others as damaged, and the fleet rebuilds them. Both
// parts set back together look like a folder that was not used meanwhile: only other nodes can tell, see package incarnation.
package rollback

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/base/scheduler"
	"github.com/raftfleet/raftfleet/internal/storage/incarnation"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// Finding says what went back in time and is not dealt with yet. It is durable, so that a crash changes nothing.
type Finding uint8

// A greater finding includes the smaller ones.
const (
	None       Finding = iota
	Unrecorded         // the members with a record are marked. The catalog may list others here that ran before and have no record
	Database           // node.db is older than the log
	Log                // the log is damaged, is older than node.db, or is not the one that node.db describes
)

func (f Finding) String() string {
	if f == Log {
		return "the log is damaged, does not reach as far as node.db says, or begins elsewhere"
	}
	return "node.db is older than the log"
}

// findingKey is the key of the Finding in the store, one byte.
const findingKey = "setback"

// The log has these as members of group 0, which no group is. Release 2 deletes them when it starts.
var stampMember = wal.Member{ID: 1} // Term is the Count of a store.Stamp, and Vote is Guard.firstNew

// startMember is the member whose Term and Vote are the number and the value of a start of the node.
func startMember(number uint64) wal.Member { return wal.Member{ID: 2 + number%KeptStarts} }

// KeptStarts is how many of the node's last starts the log has. The last one is not enough: if it was short, other nodes ask for an
// earlier one.
const KeptStarts = 32

// skippedRounds is more than a log has synced in its life.
const skippedRounds = 1 << 40

// writeTimeout is how long a start waits for a write to the log, which does not end on a full disk.
const writeTimeout = 2 * time.Second

// ErrAlone is returned if a part of the folder went back in time, and too few other nodes are known to rebuild its members.
var ErrAlone = errors.New("the node knows fewer than two others that could rebuild its members: put back the files that belong together; " +
	"to go on with what is there, which may lack acknowledged commands, start with a new value of Restored (--restored)")

// Guard compares the parts of a folder at a start, and lets them vouch for each other from then on.
type Guard struct {
	store store.Store
	log   *wal.Log
	exec  scheduler.Exec

	finding Finding // at the start

	// No member of a group with this GroupID or a higher one has written to the log. 0 says that this is not known.
	firstNew   atomic.Uint64
	wasNewFrom uint64 // firstNew at the start

	mu      sync.Mutex    // held to write to the log
	vouched atomic.Uint64 // the newest Count that was submitted to the log
}

// Mismatch returns the function for wal.Options.OnMismatch. See Open for accept.
func Mismatch(s store.Store, accept bool) func() error {
	return func() error {
		if accept {
			return nil
		}
		return record(s, Log)
	}
}

// Damage returns the function for wal.Options.OnDamage. A log that is lost is a log that went back to its beginning. The function refuses
// if too few other nodes could rebuild the members, or if the folder counts as restored: its members would go on without their logs.
func Damage(s store.Store, accept bool) func(error) error {
	return func(cause error) error {
		if accept {
			return cause
		}
		err := record(s, Log)
		if errors.Is(err, ErrAlone) {
			return cause
		}
		return err
	}
}

// Open compares node.db and the log. Call it before anything else writes to them. If accept is true, an operator has said that the folder
// was restored, and nothing is found.
func Open(ctx context.Context, x scheduler.Exec, s store.Store, log *wal.Log, accept bool) (*Guard, error) {
	g := &Guard{store: s, log: log, exec: x}
	var err error
	if g.finding, err = recorded(s); err != nil {
		return nil, err
	}
	stamp := s.Stamp()
	vouched, ok := log.Load(stampMember)
	found := None
	switch {
	case log.Synced() < stamp.Synced, !ok && stamp.Synced > 0 && len(log.Members()) == 0 && hasMembers(s):
		found = Log
	case vouched.State.Term > stamp.Count:
		found = Database
	}
	switch {
	case accept && g.finding != None:
		g.finding, err = None, g.Set(None)
	case !accept && found > g.finding:
		g.finding, err = found, record(s, found)
	}
	if err != nil {
		return nil, err
	}
	if g.finding == Log {
		// Other nodes refuse a node whose log is shorter than they remember. This one disowns all that it had, so it may go on.
		log.SkipTo(max(stamp.Synced, log.Synced()) + skippedRounds)
		vouched.State.Vote = 0
		if err := g.write(ctx, stampMember, vouched.State); err != nil {
			return nil, fmt.Errorf("write to a log that was set back: %w", err)
		}
	}
	g.wasNewFrom = vouched.State.Vote
	g.firstNew.Store(g.wasNewFrom)
	s.StampWith(vouched.State.Term, log.Synced)
	return g, nil
}

func hasMembers(s store.Store) bool {
	for page, err := range s.MemberPages() {
		return err != nil || len(page) > 0
	}
	return false
}

func recorded(s store.Store) (Finding, error) {
	b, err := s.Get(findingKey)
	switch {
	case errors.Is(err, store.ErrNotFound):
		return None, nil
	case errors.Is(err, store.ErrCorrupt), err == nil && (len(b) != 1 || Finding(b[0]) > Log):
		return Log, nil
	case err != nil:
		return None, fmt.Errorf("read whether the data folder was set back: %w", err)
	}
	return Finding(b[0]), nil
}

// record makes a finding durable, unless the node could not recover from it.
func record(s store.Store, f Finding) error {
	others, err := incarnation.CountPeers(s)
	if err != nil {
		return err
	}
	if others < 2 {
		return fmt.Errorf("a part of the data folder went back in time: %v: %w: %w", f, store.ErrCorrupt, ErrAlone)
	}
	return put(s, f)
}

func put(s store.Store, f Finding) error {
	var value []byte
	if f != None {
		value = []byte{byte(f)}
	}
	if err := s.Put(findingKey, value); err != nil {
		return fmt.Errorf("record whether the data folder was set back: %w", err)
	}
	return nil
}

// Finding returns what Open found, or what an earlier process found and did not finish.
func (g *Guard) Finding() Finding { return g.finding }

// DoubtUnrecorded raises the finding to Unrecorded. Call it before any member starts.
func (g *Guard) DoubtUnrecorded() error {
	g.finding = max(g.finding, Unrecorded)
	return g.Set(g.finding)
}

// Set records how much of the finding is left.
func (g *Guard) Set(f Finding) error { return put(g.store, f) }

// Vouch submits the number of the newest transaction to the log, unless the log has it. Call it before every Submit: batches become
// durable in their order. Its errors are those of Submit.
func (g *Guard) Vouch() error {
	count := g.store.Stamp().Count
	if count <= g.vouched.Load() {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if count <= g.vouched.Load() {
		return nil
	}
	err := g.submit(stampMember, wal.State{Term: count, Vote: g.firstNew.Load()}, nil)
	if err == nil {
		g.vouched.Store(count)
	}
	return err
}

// Has notes that the node has, or is about to record, a member of a group. The first call must give the highest group that has a record.
func (g *Guard) Has(group ident.GroupID) {
	if g.finding != None && g.wasNewFrom == 0 {
		return // records may be missing
	}
	for was := g.firstNew.Load(); was <= uint64(group) && !g.firstNew.CompareAndSwap(was, uint64(group)+1); {
		was = g.firstNew.Load()
	}
}

// NeverHad reports whether the log proves that no earlier process of the node has run a member of a group.
func (g *Guard) NeverHad(group ident.GroupID) bool {
	return g.wasNewFrom != 0 && uint64(group) >= g.wasNewFrom
}

// LastStarts returns the starts of the node that the log knows, in any order. An old node.db may lack them.
func (g *Guard) LastStarts() (last []ident.Start) {
	for i := range uint64(KeptStarts) {
		if s, ok := g.log.Load(startMember(i)); ok {
			last = append(last, ident.Start{Number: s.State.Term, Value: s.State.Vote})
		}
	}
	return last
}

// Started writes a start of the node to the log. If that fails and node.db is set back later, other nodes refuse this one.
func (g *Guard) Started(ctx context.Context, s ident.Start) error {
	if err := g.Vouch(); err != nil {
		return err
	}
	return g.write(ctx, startMember(s.Number), wal.State{Term: s.Number, Vote: s.Value})
}

// write returns when a state is durable.
func (g *Guard) write(ctx context.Context, m wal.Member, state wal.State) error {
	done := make(chan error, 1)
	if err := g.submit(m, state, func(err error) { done <- err }); err != nil {
		return err
	}
	ctx, cancel := scheduler.WithTimeout(ctx, g.exec, writeTimeout)
	defer cancel()
	failed, err := scheduler.Await(ctx, g.exec, done)
	return errors.Join(failed, err)
}

// submit asks for a sync only if somebody waits.
func (g *Guard) submit(m wal.Member, state wal.State, done func(error)) error {
	b := g.log.NewBatch()
	b.Reset(m, 0, 0, state)
	err := g.log.Submit(b, done != nil, done)
	if err != nil {
		b.Discard()
	}
	return err
}
