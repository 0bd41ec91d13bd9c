package tables

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// The limits. Bytes are those of the encodings.
const (
	MaxRowBytes     = 1 << 20
	MaxKeyBytes     = 1 << 10
	MaxChangedBytes = 6 << 20  // by one command
	MaxReadRows     = 100_000  // by one command or query
	MaxReadBytes    = 64 << 20 // likewise
	DefaultMaxBytes = 10 << 30
	MaxTables       = 100 // and streams, of a type
	MaxIndexes      = 16  // of a table, or consumers of a stream
	MaxFeeds        = 4   // of a table. With more, no command could delete its largest row

	MaxCountedKeys = 5_000_000 // by one command or query, apart from MaxReadRows
	// The entries of one row in one index. With more, no command could delete a row that has them in all indexes.
	MaxRowEntries    = 256
	MaxRowEntryBytes = 64 << 10
)

// Effects are the pending effects of a group. The batch of a consumer is one.
type Effects interface {
	// Argument returns that of the pending effect of an action and key, nil if there is none.
	Argument(action, key string) []byte
	// Do replaces the pending effect of an action and key.
	Do(action, key string, arg []byte) error
	CancelEffect(action, key string)
}

// An Observer hears of each change of a table's rows, and may add changes of its own to the journal. Its error undoes the change.
type Observer interface{ Changed(Change) error }

// A Change is that of one row. A row that does not exist is empty.
type Change struct {
	Table         string
	Key, Old, New []byte
	Rewinds       bool // an old row is put back, which should not fail
	Dropped       bool // the whole table is gone. This cannot fail, and has no key
}

// A Leader is what changes need.
type Leader struct {
	Journal *rows.Journal
	Members Members
	Effects Effects
	// Observer may be nil.
	Observer Observer
	Group    string
	Now      int64 // ns since 1970
	// Incarnation differs after the group has ended, or was restored or recovered.
	Incarnation uint64
	// Refused is the last error that was not the fault of a command's arguments. The command may pass on only its text.
	Refused error
	// Rejected is likewise the last ErrDuplicate or ErrLimit of a change.
	Rejected error
	// NamesStreams says that the group has left the rules of release 4, which knows a batch only by the name of its consumer, and has no salts.
	NamesStreams bool
	Keys         *KeyChecks // may be nil if there are no rows
	KeepsHistory bool
	// CarriesHistory says that the history is lost unless the entry has room for all that a command overwrites.
	CarriesHistory bool
	// EndsEffect says that the command records the result of an effect. A lack of memory does not stop it, because the
	// effect would stay in memory and run again.
	EndsEffect bool
	// Grew and Deleted say whether any change so far has enlarged the tables, or deleted rows. It may have been undone.
	Grew, Deleted bool

	firstOwn map[string]uint64 // see NewCommand
}

// NewCommand must be called before each command, or the steps of a transaction. Flush tells their items from older ones.
func (l *Leader) NewCommand() { clear(l.firstOwn) }

func (l *Leader) pending(consumer, key string) bool { return l.Effects.Argument(consumer, key) != nil }

// A Tx is the access of one command or query to the tables. It is not safe for concurrent use.
type Tx struct {
	schema *Schema
	rows   rows.Reader
	leader *Leader // nil in a query
	closed error
	keys   *KeyChecks // nil if nothing is checked
	fits   *Table     // the last one in which the check has found nothing
	past   *pastRows  // nil unless the rows are earlier ones

	usage   *Usage // nil unless it is Metered
	written int    // rows and items

	moved   *Keys // of the row that Rekey has just removed and now puts; else nil
	rewinds bool  // see PutBack

	batched int // about what the items of this command would take in the batches of their consumers
	began   int // the length of the journal
	others  int // its replaced bytes
	read    rows.Size
	counted int                    // keys, see Count
	scans   []*rows.Reader         // of the loops that read the store itself
	scratch map[*Index]rows.Reader // see entriesOf
	decoded decodedRow
}

// A decodedRow is the last row that an operation has looked up. Most commands replace that one.
type decodedRow struct {
	table    *Table
	key, row []byte
	extra    Extra
}

// Decoded says that a stored row can be read and has a key, so that Put need not decode it again.
func (tx *Tx) Decoded(t *Table, key, row []byte, extra Extra) {
	tx.decoded = decodedRow{t, key, row, extra}
}

// keysAt is Table.keysAt.
func (tx *Tx) keysAt(t *Table, key, row []byte) (Keys, error) {
	if d := &tx.decoded; d.table == t && len(t.Indexes) == 0 && d.extra.Carried == nil && d.extra.Dropped == nil && bytes.Equal(d.key, key) && bytes.Equal(d.row, row) {
		return Keys{Primary: key, Extra: d.extra}, nil
	}
	return t.keysAt(key, row)
}

// Reading returns what queries begin with, see Begin. keys may be nil if there are no rows.
func Reading(from rows.Reader, keys *KeyChecks) *Tx { return &Tx{rows: from, keys: keys} }

// Writing returns what commands begin with.
func Writing(l *Leader) *Tx { return &Tx{rows: l.Journal.Memory, leader: l, keys: l.Keys} }

// Refusing returns a Tx whose methods return an error.
func Refusing(why error) *Tx { return &Tx{closed: why} }

// Begin returns a new Tx with the access of another one, which is shared and stays as it is.
func (tx *Tx) Begin(s *Schema) *Tx {
	own := &Tx{schema: s, rows: tx.rows, leader: tx.leader, closed: tx.closed, keys: tx.keys, usage: tx.usage, past: tx.past}
	if tx.leader != nil {
		own.began, own.others = tx.leader.Journal.Len(), tx.leader.Journal.Replaced()
	}
	return own
}

// Close ends the access.
func (tx *Tx) Close() {
	if u := tx.usage; u != nil && tx.closed == nil {
		u.Read += int(tx.read.Rows) + tx.counted
		u.Written += tx.written
	}
	tx.closed = ErrOutside
}

// ErrOutside is returned for a Tx that is closed.
var ErrOutside = fmt.Errorf("%w: tables need the Meta of a command or query that runs now", ErrInvalid)

// Note returns err. It remembers a refusal, and a row that does not fit the key functions.
func (tx *Tx) Note(err error) error {
	if err == nil || tx.closed != nil {
		return err
	}
	if m, is := errors.AsType[*Misfit](err); is && tx.keys != nil {
		tx.keys.add(m)
		tx.fits = nil
	}
	if tx.leader == nil {
		return err
	}
	if errors.Is(err, ErrDuplicate) || errors.Is(err, ErrLimit) {
		tx.leader.Rejected = err
	}
	for _, refusal := range [...]error{ErrFull, ErrNoMemory, ErrNoSpace, ErrIndexNotReady, ErrMismatch} {
		if errors.Is(err, refusal) {
			tx.leader.Refused = err
		}
	}
	return err
}

// open checks that a table can be read, also through one of its indexes unless that is nil, and returns its record.
func (tx *Tx) open(t *Table, through *Index) (*record, error) {
	return tx.openIf(t, func(x *Index) bool { return x == through })
}

// openToWrite is open for a change, which needs all indexes.
func (tx *Tx) openToWrite(t *Table) (*record, error) {
	r, err := tx.openIf(t, func(*Index) bool { return true })
	if err == nil && tx.leader == nil {
		err = fmt.Errorf("table %q: %w: a query cannot change it", t.Name, ErrInvalid)
	}
	return r, err
}

func (tx *Tx) openIf(t *Table, uses func(*Index) bool) (*record, error) {
	switch {
	case tx.closed != nil:
		return nil, tx.closed
	case tx.schema == nil:
		return nil, ErrOutside
	}
	r, err := t.record(tx.rows)
	if err == nil {
		err = tx.checkKeys(t, r, uses)
	}
	return r, tx.Note(err)
}

// count counts a row that is read.
func (tx *Tx) count(row []byte) error {
	if tx.read.Rows, tx.read.Bytes = tx.read.Rows+1, tx.read.Bytes+int64(len(row)); tx.read.Rows > MaxReadRows || tx.read.Bytes > MaxReadBytes {
		return fmt.Errorf("an operation reads at most %d rows and %d MiB: read a page at a time: %w", MaxReadRows, MaxReadBytes>>20, ErrLimit)
	}
	return tx.callerLeft()
}

// countKey counts a key whose row is not read.
func (tx *Tx) countKey() error {
	if tx.counted++; tx.counted > MaxCountedKeys {
		return fmt.Errorf("an operation counts at most %d keys: narrow the range, or keep a counter: %w", MaxCountedKeys, ErrLimit)
	}
	return tx.callerLeft()
}

func (tx *Tx) callerLeft() error {
	if u := tx.usage; u != nil && u.Left != nil {
		return u.Left()
	}
	return nil
}

func (tx *Tx) changed() int { return tx.leader.Journal.Len() - tx.began }

func (tx *Tx) replaced() int { return tx.leader.Journal.Replaced() - tx.others }

// change calls f with the record of a table, once that follows this build. If f fails, panics or passes a limit, nothing is left of it.
func (tx *Tx) change(t *Table, deletes bool, f func(*record) error) (err error) {
	r, err := tx.openToWrite(t)
	if err != nil {
		return err
	}
	keep, size := tx.leader.Journal.Len(), tx.rows.Total().Bytes
	defer func() { tx.leader.Journal.RollBack(keep) }()
	if err = f(tx.adopt(t, r)); err == nil && (tx.changed() > MaxChangedBytes || tx.replaced() > MaxReadBytes) {
		err = errChangesTooMuch
	}
	if err == nil && !deletes && tx.moved == nil {
		err = tx.MayHaveGrown(size)
	}
	if err == nil {
		keep = tx.leader.Journal.Len()
		tx.written++
		tx.leader.Deleted = tx.leader.Deleted || deletes
	}
	return tx.Note(err)
}

var errChangesTooMuch = fmt.Errorf("a command changes at most %d MiB of rows and index entries, and overwrites at most %d MiB: split it: %w", MaxChangedBytes>>20, MaxReadBytes>>20, ErrLimit)

var errMemberMemory = fmt.Errorf("the tables cannot grow beyond Config.MemberMemory (--member-memory): %w", ErrNoMemory)

// MayHaveGrown returns an error if the tables have more than so many bytes now, and should not.
func (tx *Tx) MayHaveGrown(from int64) error {
	switch size, limit := tx.rows.Total().Bytes, cmp.Or(tx.schema.MaxBytes, DefaultMaxBytes); {
	case size <= from:
		return nil
	case size > limit && size-history.Bytes(tx.unnoted()) > limit:
		return fmt.Errorf("the tables would have %d bytes, and the limit is %d: %w", size-history.Bytes(tx.rows), limit, ErrFull)
	case !tx.leader.EndsEffect && tx.leader.Members.ShortOfMemory(size):
		return errMemberMemory
	case tx.leader.Members.ShortOfSpace():
		return ErrNoSpace
	}
	tx.leader.Grew = true
	return nil
}

func (tx *Tx) set(space string, key, value []byte) (old []byte) {
	tx.beforeChange()
	return tx.leader.Journal.Set(space, key, value)
}

func (tx *Tx) drop(space string) {
	if tx.rows.Size(space).Rows > 0 {
		tx.beforeChange()
		tx.leader.Journal.Drop(space)
	}
}

// beforeChange lets the loops that are open go on with the rows as they are now.
func (tx *Tx) beforeChange() {
	if tx.scratch = nil; len(tx.scans) > 0 {
		version := tx.noting(tx.leader.Journal.Version())
		for _, from := range tx.scans {
			*from = version
		}
		tx.scans = nil
	}
}
