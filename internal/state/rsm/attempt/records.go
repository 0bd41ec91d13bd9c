// Package attempt is the leader's side of transaction functions: it tries their calls, and repeats them when they commit. The caller's side is
// package txfunc.
//
// A call counts only if it gives the answer that the function has seen. There are two ways to know that it does. The leader can run the call again
// and compare the answers, or it can find that nothing which the call has read was changed. For the second way it keeps a record of what the calls
// have read and written. Only that works for an operation whose answer depends on the time or on random numbers.
//
// Records are in the leader's memory alone, and any of them may be lost. That can cost a retry, but never safety. A
// function whose records are lost every time cannot finish, so a leader should stay in memory while it has any.
package attempt

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/object"
	"github.com/raftfleet/raftfleet/internal/state/rsm/protocol"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

const (
	// maxRecords and maxBytes limit the records of one object. Those that would expire first make room.
	maxRecords = 1024
	maxBytes   = 32 << 20
	// KeepTime is how long a record lasts after a call, and checkTime how long at least after a check or a commit.
	KeepTime  = time.Minute
	checkTime = 100 * time.Millisecond
	// redoTime is how long after a call its recorded answers and changes can still be committed.
	redoTime = 10 * time.Second
	// maxComparisons limits the work for one entry. If its changes and the records need more, the remaining records are dropped.
	maxComparisons = 1 << 20
)

// A record has what the calls of one attempt have done in one object. It is dropped when an entry changes anything that they have read.
type record struct {
	ticket  uint64
	steps   protocol.ID // see digest
	token   string      // of the caller
	expires int64

	// The object as the calls found it.
	object  *object.Object
	data    []byte
	time    int64
	version version
	reads   trial.Reads
	pending protocol.ID // see trial.Trial.Pending

	held    trial.Held
	results [][]byte // as Repeat returns them
	bytes   int

	// The Meta.Index of its first command, or 0, and the encoded lock of the object at that moment. See isOvertaken.
	index uint64
	lock  string

	parent     uint64 // the record without the last call, which may have to run again with other verdicts
	metVerdict bool   // an answer depends on another object, and the caller does not track that
	rowsOnly   bool   // the calls do not read the state, which is known only of the queries of an index's shards
}

// version has the parts of a Meta that decide what an operation does.
type version struct {
	rules, behavior int
	indexes         string // the policy that the object follows
}

func versionOf(d *trial.Draft) version {
	return version{d.Meta.Rules, d.Meta.Behavior, string(d.State.Ledger.Get(ledger.IndexesKey))}
}

// digest identifies calls together with their answers, and continues that of earlier calls. A record serves only the caller who presents both.
func digest(earlier protocol.ID, steps typedef.Steps) protocol.ID {
	b := make([]byte, 0, 512)
	for i := range steps {
		s := &steps[i]
		b = append(append(b[:0], earlier[:]...), byte(s.Role), binfmt.ByteOf(s.Query), binfmt.ByteOf(s.Tracked))
		earlier = protocol.HashOf(binfmt.AppendBytes(binfmt.AppendBytes(binfmt.AppendStrings(b, s.Token), s.Body), s.Seen))
	}
	return earlier
}

// Records are those of one object. A nil pointer has none.
type Records struct {
	all   []*record
	count uint64
}

// Bytes returns about how much memory the records need.
func (rs *Records) Bytes() (n int) {
	if rs != nil {
		for _, r := range rs.all {
			n += r.bytes
		}
	}
	return n
}

// TimeLeft returns how long after now the last record expires, or 0 if there is none.
func (rs *Records) TimeLeft(now int64) (left time.Duration) {
	for _, r := range rs.all {
		left = max(left, time.Duration(r.expires-now))
	}
	return left
}

func (rs *Records) find(ticket uint64) *record {
	if rs != nil {
		for _, r := range rs.all {
			if r.ticket == ticket {
				return r
			}
		}
	}
	return nil
}

// valid returns the record of some steps, if these would read the same at this point of a draft.
func (rs *Records) valid(d *trial.Draft, ticket uint64, steps typedef.Steps) *record {
	if r := rs.current(d, ticket); r != nil && r.steps == digest(protocol.ID{}, steps) {
		return r
	}
	return nil
}

// current is valid for any steps.
func (rs *Records) current(d *trial.Draft, ticket uint64) *record {
	r := rs.find(ticket)
	switch {
	case r == nil, r.expires <= d.Now:
	case r.object != d.State.Object, r.version != versionOf(d), r.time > d.Now:
	case !r.rowsOnly && !bytes.Equal(r.data, d.Data()), r.pending != d.Pending(&r.reads):
	case !r.reads.Rows.MeetsAny(d.ChangedRows(trial.Mark{})):
		return r
	}
	return nil
}

// ifRecent returns a record, which may be nil, unless it is older than redoTime. Only a check can still use it then.
func (r *record) ifRecent(d *trial.Draft) *record {
	if r == nil || d.Now-r.time >= int64(redoTime) {
		return nil
	}
	return r
}

// isOvertaken reports whether the object's time and index have moved on since the recorded commands, which may have
// stored them. hold is the encoded hold whose place the commit takes. While that lasted, no command ran and the time
// stood still.
func (r *record) isOvertaken(d *trial.Draft, hold string) bool {
	stayedHeld := hold != "" && hold == r.lock
	return r.index != 0 && (d.HasRun() || r.index != d.Meta.Index && !stayedHeld)
}

// add gives a record its ticket, and keeps it. No other leader or start of this one gives the same ticket.
func (rs *Records) add(d *trial.Draft, r *record) {
	rs.count++
	id := protocol.HashOf(binfmt.AppendNumbers(nil, uint64(d.State.Group), d.State.Index, uint64(d.Now), rs.count))
	r.ticket = binary.LittleEndian.Uint64(id[:]) | 1
	rs.expire(d.Now)
	for size := rs.Bytes() + r.bytes; len(rs.all) >= maxRecords || size > maxBytes && len(rs.all) > 0; {
		first := slices.MinFunc(rs.all, func(a, b *record) int { return cmp.Compare(a.expires, b.expires) })
		size -= first.bytes
		rs.remove(first.ticket)
	}
	rs.all = append(rs.all, r)
}

func (rs *Records) remove(ticket uint64) {
	rs.all = slices.DeleteFunc(rs.all, func(r *record) bool { return r.ticket == ticket })
}

func (rs *Records) expire(now int64) {
	rs.all = slices.DeleteFunc(rs.all, func(r *record) bool { return r.expires <= now })
}

// Applied must be called for each entry that changes the object. It drops the records that have read what the entry changes.
func (rs *Records) Applied(now int64, changesState bool, changes []byte) {
	if rs == nil {
		return
	}
	if rs.expire(now); changesState {
		rs.all = slices.DeleteFunc(rs.all, func(r *record) bool { return !r.rowsOnly })
	}
	rs.all = unaffected(rs.all, changes)
}

// unaffected removes the records that have read a row which encoded changes write.
func unaffected(all []*record, changes []byte) []*record {
	if len(all) == 0 || len(changes) == 0 {
		return all
	}
	s := sieve{left: all}
	if rows.Apply(changes, &s) != nil {
		return nil
	}
	return s.left
}

// A sieve is a rows.Writer that drops the records which each change affects.
type sieve struct {
	left        []*record
	comparisons int
}

func (s *sieve) Set(space string, key, _ []byte) []byte {
	if s.comparisons += len(s.left); s.comparisons > maxComparisons && len(s.left) > 1 {
		s.left = nil
	}
	s.left = slices.DeleteFunc(s.left, func(r *record) bool { return r.reads.Rows.Meets(space, key) })
	return nil
}

func (s *sieve) Drop(space string) (undo func()) {
	s.left = slices.DeleteFunc(s.left, func(r *record) bool { return r.reads.Rows.MeetsSpace(space) })
	return nil
}
