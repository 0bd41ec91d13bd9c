package records

import (
	"encoding/binary"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/replica/engine/residency"
	"github.com/raftfleet/raftfleet/internal/storage/store"
	"github.com/raftfleet/raftfleet/internal/storage/wal"
)

// An Outlook says when a group next needs a leader. A leader that has applied its whole log adds one to the messages
// that tell of the last commit. So a follower need not understand timers, effects or transactions.
type Outlook struct {
	Kind OutlookKind
	// These are set if the group is Idle. At is when it is due, in ns since 1970, or 0 for never. Mark lets a record
	// compute that time for its own build.
	At   int64
	Mark store.Due
}

// An OutlookKind is sent between nodes, so its numbers never change.
type OutlookKind uint8

const (
	Unknown     OutlookKind = iota // the message has no outlook
	Idle                           // nothing happens before a time
	Busy                           // effects or messages are pending, or timers wait for a build
	Transacting                    // a transaction is open, and perhaps effects or messages are pending
	Unusual                        // a record cannot describe the group, so its members must be loaded
)

// AppendTo encodes the outlook as the Note of a consensus.Message.
func (o Outlook) AppendTo(b []byte) []byte {
	b = append(b, byte(o.Kind))
	if o.At == 0 && o.Mark == (store.Due{}) {
		return b
	}
	b = binary.AppendVarint(binary.AppendVarint(binary.AppendVarint(b, o.At), o.Mark.Time), o.Mark.Timer)
	return binary.AppendUvarint(b, uint64(o.Mark.Timers))
}

// ReadOutlook decodes a Note. One that this program does not understand is Unusual.
func ReadOutlook(note []byte) Outlook {
	if len(note) == 0 {
		return Outlook{}
	}
	o, r := Outlook{Kind: OutlookKind(note[0])}, binfmt.Reader{Rest: note[1:]}
	if len(r.Rest) > 0 {
		o.At, o.Mark = r.Varint(), store.Due{Time: r.Varint(), Timer: r.Varint(), Timers: uint32(r.Uvarint())}
	}
	if r.Failed || len(r.Rest) > 0 || o.Work() == residency.WorkUnknown {
		return Outlook{Kind: Unusual}
	}
	return o
}

// Work returns what a record with this outlook has to do. It is WorkUnknown if the member must be loaded to know that.
func (o Outlook) Work() residency.Work {
	switch o.Kind {
	case Idle:
		return residency.NoWork
	case Busy:
		return residency.HasEffects
	case Transacting:
		return residency.HasTransaction
	}
	return residency.WorkUnknown
}

// LogMark returns what the log keeps of the outlook for the next start.
func (o Outlook) LogMark() wal.Mark {
	if o.Kind != Idle {
		return wal.Mark{}
	}
	return wal.Mark{Time: o.Mark.Time, Due: o.Mark.Timer, Timers: o.Mark.Timers, Set: true}
}
