package rsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/retryable"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// An entry has all changes of an object's rows in its header, beside that of the state, so no query sees one without the other:
//
//	rows = sum(8) change*, see package rows
//
// sum is the checksum of all rows afterwards.

// A Leader is what an evaluation knows beside the state. The zero value is that of a group without other members.
type Leader struct {
	Rules   uint8  // to which the entry first raises the rules, if they are lower
	Created int64  // as in Terms
	Cut     uint64 // likewise
	Members tables.Members
	// DiskFull leaves out upkeep: there is only room for the small entries that free space.
	DiskFull bool
	Observer Observer        // may be nil
	History  *history.Policy // what the fleet says about the type, nil if nothing
	// CarriedBytes replaces maxCarriedBytes unless it is 0. Only tests set it.
	CarriedBytes int
}

// Rows returns the rows of the group's tables.
func (o *Object) Rows() rows.Reader {
	if o == nil || o.rows == nil {
		return rows.None
	}
	return o.rows
}

// Schema returns the tables of this build, nil if it declares none.
func (b *Build) Schema() *tables.Schema {
	if b.definition == nil {
		return nil
	}
	return b.definition.Tables()
}

// Tables describes the stored tables and streams, also those that this build lacks.
func (s *State) Tables() []tables.Info {
	schema := s.Build.Schema()
	if schema == nil {
		schema = new(tables.Schema)
	}
	return schema.Describe(s.Object.Rows(), s.hasEffect)
}

func (s *State) hasEffect(action, key string) bool { return s.Effects.Find(action, key) != nil }

func (s *State) keepsUp() bool {
	return s.Object != nil && s.Object.rows != nil && s.Sealed == 0 && s.Build.Schema() != nil && !s.Ledger.Dormant() && !s.Ledger.Frozen()
}

// UpkeepDue returns when the tables or the history need an entry, by the group's time. It is 0 for never, and depends on the build.
func (s *State) UpkeepDue() int64 {
	if !s.keepsUp() {
		return s.historyDue()
	}
	return Earliest(s.historyDue(), s.Build.Schema().Due(s.Object.rows, s.Time, s.hasEffect))
}

// Earliest returns the earlier of two times, of which 0 is never.
func Earliest(a, b int64) int64 {
	if a == 0 || b == 0 {
		return a + b
	}
	return min(a, b)
}

// TablesBehind reports whether the next entry would begin something that the builds have added or dropped.
func (s *State) TablesBehind(members tables.Members) bool {
	return s.keepsUp() && s.Build.Schema().Behind(s.Object.rows, members)
}

// NextDue returns when the first timer fires or the tables need an entry, 0 for never.
func (s *State) NextDue() int64 {
	if s.Ledger.Frozen() {
		return s.UpkeepDue()
	}
	return Earliest(s.Timers.Next(), s.UpkeepDue())
}

// CheckOrder returns an error if an effect is the batch of a consumer, and an older one is pending, which an ended group of the name has left.
// hasBefore is timers.Effects.HasBefore.
func CheckOrder(d typedef.Definition, e *timers.Effect, hasBefore func(*timers.Effect) bool) error {
	if IsBatch(d, e) && hasBefore(e) {
		return errors.New("it waits for an earlier batch, such as the last one of the object that had this name before")
	}
	return nil
}

// CheckUnkeyed returns an error if an effect without a key is a consumer's batch that this build would take for one of another stream.
func (s *State) CheckUnkeyed(e *timers.Effect) error {
	if s.Build.Schema() == nil {
		return nil
	}
	return s.Build.Schema().CheckUnkeyed(s.Object.Rows(), e.Action, e.Arg)
}

// IsBatch reports whether an effect is the batch of one of the build's consumers.
func IsBatch(d typedef.Definition, e *timers.Effect) bool {
	return d != nil && d.Tables() != nil && slices.ContainsFunc(d.Tables().Tables, func(t *tables.Table) bool { return slices.Contains(t.Consumers, e.Action) })
}

// queryMeta lets a query read rows. It adds them to used, unless that is nil.
func (s *State) queryMeta(meta group.Meta, from rows.Reader, used *tables.Usage) group.Meta {
	if s.Build.Schema() == nil {
		return meta
	}
	var tx *tables.Tx
	if past, is := from.(*history.Past); is {
		if tx = tables.ReadingPast(past, s.keyChecks()); used != nil {
			past.Skip = used.Skipper()
		}
	} else {
		tx = tables.Reading(from, s.keyChecks())
	}
	typedef.Attach(&meta, typedef.Command{Tables: s.metered(tx, used)})
	return meta
}

// changeRows applies the changes in the header of an entry.
func (s *State) changeRows(b, derivations []byte) error {
	if len(b) == 0 {
		return nil
	}
	if len(b) < 8 {
		return errBadBatch
	}
	o := s.Object
	if o.rows == nil {
		o.rows = new(rows.Memory)
	}
	if err := s.replayRows(b[8:], derivations); err != nil {
		return err
	}
	if o.rows.Total().Sum != binary.LittleEndian.Uint64(b) && o.incomplete == nil {
		return fmt.Errorf("the rows have another checksum than the leader's: %w", ErrDiffers)
	}
	return nil
}

// journal returns the rows that a trial changes. It changes the real ones, and takes that back at its end.
func (t *trial) journal() *rows.Journal {
	if t.rows == nil {
		if o := t.state.Object; o != nil && o.rows != nil {
			t.rows = &rows.Journal{Memory: o.rows}
		} else {
			t.rows = &rows.Journal{Memory: new(rows.Memory)}
		}
	}
	return t.rows
}

// changedRows returns the encoded changes since a mark.
func (t *trial) changedRows(since mark) []byte {
	if t.rows == nil {
		return nil
	}
	return t.rows.Since(since.rows)
}

// appendRows completes the header of an entry.
func (t *trial) appendRows(header []byte) []byte {
	changes := t.changedRows(mark{})
	if len(changes) == 0 {
		return header
	}
	header[0] = rowsVersion
	sizes := t.rows.Sizes()
	header = binary.LittleEndian.AppendUint64(appendNumbers(header, uint64(8+len(changes)+len(sizes))), t.rows.Total().Sum)
	header = append(append(header, changes...), sizes...)
	if !t.history.derives() {
		return header
	}
	header[0] = derivedVersion
	return appendBytes(header, derivationsFormat.Append(nil, t.history.derivations))
}

// commitRows carries out the changes that a lock has held back.
func (t *trial) commitRows(changes []byte) error { return rows.Apply(changes, t.journal()) }

// commitRows fails, since only a Lock has such a request.
func (*command) commitRows([]byte) error { return errBadBatch }

// Argument implements tables.Effects.
func (t *trial) Argument(action, key string) []byte {
	if e := t.state.Effects.Find(action, key); e != nil {
		return e.Arg
	}
	return nil
}

var olderRelease = tables.Refusing(fmt.Errorf("tables need a release after 3 on all nodes: finish the upgrade: %w", group.ErrStateMismatch))

// access returns what commands reach the tables with, nil if the build has none.
func (e *evaluator) access() *tables.Tx {
	switch {
	case e.state.Build.Schema() == nil:
		return nil
	case e.meta.Rules < TableRules:
		return olderRelease
	}
	shared := e.writing()
	if !e.holding {
		e.tables.NewCommand()
	}
	return shared
}

func (e *evaluator) writing() *tables.Tx {
	s := e.state
	if e.tables == nil {
		e.tables = &tables.Leader{Journal: e.journal(), Members: e.leader.Members, Effects: &e.trial, Group: s.Name, Now: e.now}
		e.tables.NamesStreams, e.tables.Keys, e.tables.KeepsHistory = e.meta.Rules >= StreamRules, s.keyChecks(), e.history != nil
		e.tables.CarriesHistory = e.history != nil && e.meta.Rules < DerivedRules
		e.shared = s.metered(tables.Writing(e.tables), &e.usage)
		// A command may run just before it wakes its group. Any later life than the last one will do for it.
		id := hashOf(appendNumbers(nil, uint64(s.Group), uint64(e.leader.Created), (s.Ledger.Life()+1)/2))
		e.tables.Incarnation = binary.LittleEndian.Uint64(id[:]) | 1<<63
	}
	e.tables.Refused, e.tables.Rejected = nil, nil
	return e.shared
}

// heldUp reports whether timers or upkeep wait for the transaction that holds the object. They need an entry that begins without a lock.
func (e *evaluator) heldUp() bool {
	s := e.state
	if s.Ledger.Holder() == (ID{}) {
		return false
	}
	due := s.NextDue()
	return due != 0 && due <= e.now || s.TablesBehind(e.leader.Members)
}

// keepUp begins an entry with a step of upkeep. A lock has changes that were computed from the rows as they are, so there is none meanwhile.
func (e *evaluator) keepUp(items []Item) {
	s := e.state
	if e.leader.DiskFull {
		return
	}
	if !s.keepsUp() || s.Ledger.Holder() != (ID{}) || len(items) > 0 && (items[0].Kind == ItemEndUnused || e.nextCut(&items[0]) != 0) {
		return
	}
	_ = s.before(0, upkeepOperation)
	before := e.journal().Len()
	if e.writing().Begin(s.Build.Schema()).Upkeep(s.Index); e.rows.Len() == before {
		return
	}
	if e.history != nil {
		e.history.label.Operation = OperationUpkeep
	}
	e.appendUpkeep()
}

// spareUnconsumed turns the end of an unused object into a use while a consumer lacks items. The leader's timers know only the streams of its own build.
// It does the same while the object is frozen.
func (s *State) spareUnconsumed(items []Item) []Item {
	if len(items) == 0 || items[0].Kind != ItemEndUnused || !s.Ledger.Frozen() && !tables.Unconsumed(s.Object.Rows()) {
		return items
	}
	return append([]Item{{Kind: ItemTime}}, items[1:]...)
}

// upkeepOperation is what a Guard sees, since upkeep runs the functions of indexes.
var upkeepOperation = appendStrings(nil, "upkeep of tables")

// flush is called after a command that ends the object. The last batches of its consumers may have so many bytes.
func (e *evaluator) flush(room int) error {
	if e.rows == nil && e.state.Object.Rows() == rows.None {
		return nil
	}
	err := e.writing().Begin(nil).Flush(room)
	switch {
	case !errors.Is(err, tables.ErrBehind):
		return err
	case e.meta.Rules < StreamRules: // callers go by the text
		return fmt.Errorf("%v: %w", err, group.ErrTooManyPending)
	}
	return retryable.Errorf(group.ErrTooManyPending, "%w: try again later", err)
}
