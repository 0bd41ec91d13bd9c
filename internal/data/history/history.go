// Package history keeps what the changes of an object have overwritten, in spaces of the object's own rows. So the code that replicates, stores,
// moves and backs up rows does the same for history. The leader decides what it holds. The package is pure. DESIGN.md explains the times and the limits.
//
//	history.go  the spaces, and the record that says which times can be read
//	write.go    adding changes
//	derive.go   adding changes that are too large for a log entry
//	birth.go    the creation of an object that began with a state
//	segment.go  where they are stored, and trimming them
//	version.go  what a change has overwritten in one key
//	past.go     the rows and the state as of a time
//	scan.go     ranges of those rows
//	log.go      the list of changes
package history

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/data/codec"
	"github.com/raftfleet/raftfleet/internal/data/rows"
)

// ErrUnknown is group.ErrNoHistory.
var ErrUnknown = errortable.ErrNoHistory

// The interim answers to a read of the past. The node that asked acts on them, so its caller never sees them. errors.Is also finds them in a
// group.MachineError. Their identity is derived from their text (see package errorid), so the texts must not change.
var (
	// ErrUnsettled means that something may still commit at or before the time. A request to settle that time ends this.
	ErrUnsettled = errors.New("the object has not yet settled that time")
	// ErrAbsent means that the object had no state. The catalog knows whether an earlier group of its name had.
	ErrAbsent = errors.New("the object did not exist at that time")
)

// IsInterim reports whether an error matches ErrUnsettled or ErrAbsent.
func IsInterim(err error) bool { return errors.Is(err, ErrUnsettled) || errors.Is(err, ErrAbsent) }

// The names of these spaces begin with a byte that no table has in its name.
const (
	recordSpace = "\x01r" // recordKey → a Record
	gapSpace    = "\x01g" // space → the time of its last change that has no versions

	// These name versions of what is not in a space.
	StateSpace  = "\x01s"
	EffectSpace = "\x01e"
	TimerSpace  = "\x01t"
	sizeSpace   = "\x01z" // under the name of a space, its number of rows and their bytes
)

var recordKey = []byte{1} // its format

// Owns reports whether a space belongs to the history.
func Owns(space string) bool { return strings.HasPrefix(space, "\x01") }

// Unrecorded begins the spaces whose changes get no versions, because they are derived from other rows and nobody reads their past.
const Unrecorded = "\x02"

// Records reports whether the changes of a space get versions.
func Records(space string) bool { return !Owns(space) && !strings.HasPrefix(space, Unrecorded) }

// Grows reports whether a space has the changes of the history.
func Grows(space string) bool { return Owns(space) && space != recordSpace }

// Emptied names a space without rows, which has a gap whenever another space has lost its last row.
func Emptied(space string) string { return space + "\x01" }

// Kept reports whether rows have a history.
func Kept(from rows.Reader) bool { return from.Size(recordSpace).Rows > 0 }

// The limits of a Policy.
const (
	MinKeep, MaxKeep = time.Second, 10 * 365 * 24 * time.Hour
	DefaultLimit     = 1 << 30
	MaxLimit         = 64 << 30
)

// A Policy says how much history an object keeps.
type Policy struct {
	Keep  time.Duration `msgpack:"k"`           // 0 for none
	Limit int64         `msgpack:"l,omitempty"` // in bytes, 0 for DefaultLimit
	// Epoch rises with each policy that the catalog has for a type, and is 0 in that of a build. A node that has just started may know only an older one.
	Epoch int64 `msgpack:"e,omitempty"`
}

// Check returns an error for a policy beyond the limits.
func (p Policy) Check() error {
	switch {
	case p.Keep != 0 && (p.Keep < MinKeep || p.Keep > MaxKeep):
		return fmt.Errorf("history cannot be kept for %v: give 1s to 10 years", p.Keep)
	case p.Limit < 0 || p.Limit > MaxLimit:
		return fmt.Errorf("history cannot be limited to %d bytes: give at most 64 GiB", p.Limit)
	}
	return nil
}

// MaxBytes returns the limit that is in force.
func (p Policy) MaxBytes() int64 { return cmp.Or(p.Limit, DefaultLimit) }

// Covering returns the smallest policy that keeps all that p and o keep.
func (p Policy) Covering(o Policy) Policy {
	switch {
	case o.Keep == 0:
		return p
	case p.Keep == 0 || o.MaxBytes() > p.MaxBytes():
		p.Limit = o.Limit
	}
	p.Keep = max(p.Keep, o.Keep)
	return p
}

// A Cause says why a history begins where it does. It is stored, so only append to the list.
type Cause uint8

// The causes.
const (
	TurnedOn Cause = iota
	Aged
	Restored
	Dropped
	// The following make the window shorter than its policy asks.
	Full
	NoSpace
	TooLarge // only before cluster version 6
	EndedLarge
)

func (c Cause) String() string {
	return [...]string{
		TurnedOn: "it kept none before", Aged: "older changes have left the window", Restored: "it was restored or recovered then",
		Dropped: "an operator has dropped older changes", Full: "it has reached its size limit, MaxHistoryBytes", NoSpace: "a disk was short of space",
		TooLarge: "one command has overwritten more than a log entry can hold", EndedLarge: "it has ended with more rows than could be kept",
	}[min(c, EndedLarge)]
}

// An Owner is one group. A restore or recovery makes another.
type Owner struct {
	Group   uint64 `msgpack:"g"`
	Created int64  `msgpack:"c"`
}

// A Record describes the history of an object. Times are in ns since 1970.
type Record struct {
	Policy Policy `msgpack:"p"`
	Owner  Owner  `msgpack:"o"`
	// Since is the earliest time that can be read. It is 0 if the history is as old as the object.
	Since int64 `msgpack:"s,omitempty"`
	Cause Cause `msgpack:"w,omitempty"`
	// Floor is the earliest time that the next change can have.
	Floor int64  `msgpack:"f"`
	Count uint64 `msgpack:"n"` // of all changes so far

	// Segments has the oldest first. First is its slot, and Opened is when the newest began.
	Segments []Segment `msgpack:"g,omitempty"`
	First    uint8     `msgpack:"i,omitempty"`
	Opened   int64     `msgpack:"b,omitempty"`

	Ended   int64 `msgpack:"e,omitempty"` // when the object has last ended
	Burying bool  `msgpack:"u,omitempty"` // its rows are still being moved into the history

	Rewind *Rewind  `msgpack:"r,omitempty"` // the last one
	Former []Former `msgpack:"l,omitempty"` // the oldest first; only with feature.Identities
}

// A Former is an earlier object of the name. See package lifecycle.
type Former struct {
	Object uint64 `msgpack:"o"`
	Until  int64  `msgpack:"u"` // when it gave up the name
}

// A Rewind is an object's part in one.
type Rewind struct {
	Number int64 `msgpack:"n"`
	Stage  Stage `msgpack:"s"`
	To     int64 `msgpack:"t"`
	// At is the time of its changes. While the stage is Frozen, it is only the earliest that the object can accept.
	At         int64  `msgpack:"a"`
	FireTimers bool   `msgpack:"f,omitempty"`
	By         string `msgpack:"b,omitempty"`
	// Table and Cursor say how far the stage has come.
	Table   string `msgpack:"p,omitempty"`
	Cursor  []byte `msgpack:"c,omitempty"`
	Failure string `msgpack:"e,omitempty"` // of the last step
	Orphan  bool   `msgpack:"o,omitempty"` // the object was restored meanwhile, so nobody will release it
	Revives bool   `msgpack:"v,omitempty"` // the object had ended, and is woken for the rewind
}

// A Stage is a part of a Rewind. They are stored.
type Stage uint8

// The stages, in their order.
const (
	Frozen Stage = iota
	PuttingRows
	CancelingTimers
	SettingTimers
	PuttingState
	Applied
	Released
)

// Pending reports whether a rewind may still change the object. r may be nil.
func (r *Rewind) Pending() bool { return r != nil && r.Stage < Applied }

// Runs reports whether a rewind has begun to change the object, and has not finished.
func (r *Rewind) Runs() bool { return r.Pending() && r.Stage != Frozen }

var recordCodec, _ = codec.New(reflect.TypeFor[Record](), true) // it accepts this type

// Read returns the record of the history in some rows, or nil.
func Read(from rows.Source) *Record {
	return RecordIn(recordSpace, from.Get(recordSpace, recordKey))
}

// RecordIn returns nil unless a stored value is the record.
func RecordIn(space string, value []byte) *Record {
	if space != recordSpace || value == nil {
		return nil
	}
	r := new(Record)
	if recordCodec.Decode(value, r) != nil {
		return nil
	}
	return r
}

// Empty reports whether the history has no changes.
func (r *Record) Empty() bool { return len(r.Segments) == 0 }

// LastChange returns the time of the last change or, if there is none, the beginning of the history.
func (r *Record) LastChange() int64 {
	if r.Empty() {
		return r.Since
	}
	return max(r.Since, r.Segments[len(r.Segments)-1].Last)
}

// Covers returns an error if a time is before the history begins.
func (r *Record) Covers(at int64) error {
	if at < r.Since {
		return fmt.Errorf("its history begins at %s, because %v: %w", Format(r.Since), r.Cause, ErrUnknown)
	}
	return nil
}

// InWindow returns the record without the times that have left the window, and are only waiting to be trimmed.
func (r Record) InWindow(now int64) *Record {
	if begins := now - int64(r.Policy.Keep); begins > r.Since {
		r.Since, r.Cause = begins, Aged
	}
	return &r
}

// Shortened reports whether the window is shorter than its policy asks, for a lack of room.
func (r *Record) Shortened(now int64) bool {
	return r.Cause >= Full && r.Since > now-int64(r.Policy.Keep)
}

// Format returns a time as people read and type it.
func Format(at int64) string { return time.Unix(0, at).UTC().Format(time.RFC3339Nano) }
