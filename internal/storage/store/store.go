package store

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"iter"
	"unicode/utf8"

	"github.com/raftfleet/raftfleet/internal/base/ident"
)

// Limits. Anything larger is ErrInvalid.
const (
	MaxRecordBytes     = 8 << 20  // a member's record
	MaxConfigBytes     = 4000     // a snapshot's configuration
	MaxValueBytes      = 1 << 20  // a node-wide value
	MaxKeyBytes        = 256      // its key
	MaxNameBytes       = 200      // the node's name
	MaxCheckpointBytes = 64 << 20 // the log's checkpoint
)

// inlineLimit is the largest snapshot body, in bytes, that is stored in node.db.
const inlineLimit = 64 << 10

// Identity says which node a folder belongs to. Node is created at the first start
// and never changes: a node that lost its folder is a new node. Fleet is set once,
// when the node joins a fleet. Name is for people.
type Identity struct {
	Node  ident.NodeID
	Fleet ident.FleetID
	Name  string
}

// Key names one member of one group.
type Key struct {
	Group  ident.GroupID
	Member ident.MemberID
}

func (k Key) String() string { return fmt.Sprintf("member %s of group %s", k.Member, k.Group) }

// MemberRecord is a member and the data that its owner stored. A damaged record has
// Err (ErrCorrupt) and no Record: the member exists, and must be reported as failed,
// not started or created again.
//
// Snapshot is the member's newest snapshot. Its Index is 0 if there is none, or if it
// cannot be read: SnapshotInfo says which.
type MemberRecord struct {
	Key      Key
	Record   []byte
	Snapshot Snapshot
	Err      error
}

// Clone returns a record that shares no memory with its page.
func (r MemberRecord) Clone() MemberRecord {
	r.Record, r.Snapshot.Config = bytes.Clone(r.Record), bytes.Clone(r.Snapshot.Config)
	return r
}

// Snapshot describes a snapshot's body. Config is opaque. Idle says that the member has
// nothing to do until somebody calls it, or until Due. Size is the length of the body in bytes, CRC its
// CRC-32C (Castagnoli).
//
// VoteTerm is the newest term in which the member was, and Vote the member for which it voted
// there, 0 if for none. A member without a log continues from them.
//
// Patient is not stored. It lets Commit wait up to 100 ms for other snapshots, so that all
// of them need only one transaction.
type Snapshot struct {
	Index, Term uint64
	Config      []byte
	ConfigIndex uint64
	VoteTerm    uint64
	Vote        uint64
	Idle        bool
	Due         Due
	Size        int64
	CRC         uint32
	Patient     bool
}

// Due is what a start must know of an idle member that has something to do later. A snapshot with any but the zero value cannot be read by
// release 2, and has DueBytes less room for its configuration.
type Due struct {
	Time   int64  `msgpack:"a"`           // of the group, in ns since 1970
	Timer  int64  `msgpack:"t,omitempty"` // when the first timer fires or the history is trimmed, 0 for never
	Timers uint32 `msgpack:"n,omitempty"` // how many there are
}

// DueBytes is the size of a Due in a snapshot's header.
const DueBytes = 20

// SnapshotWriter receives the body of a snapshot. It is used by one goroutine at
// a time, and ends with Commit or Abort. Abort after Commit does nothing. It keeps at
// most 64 KiB of the body in memory.
type SnapshotWriter interface {
	io.Writer

	// Commit replaces the member's snapshot. The new one is durable when Commit returns
	// nil. Commit computes Size and CRC. It returns ErrCorrupt if they are set in the
	// argument and do not match, ErrNotFound if the member has no record, and ErrStale if
	// the index or term is lower than that of the current snapshot. After ErrFull, call
	// Commit again or Abort. After any other error the writer is closed.
	Commit(Snapshot) error

	// Abort discards the snapshot.
	Abort()
}

// QueuingWriter is a SnapshotWriter whose caller need not wait for the disk, so that very many small snapshots can share a transaction.
type QueuingWriter interface {
	// CommitThen is Commit, and passes its result to done, which must not block. With a body of at most 64 KiB it returns at once. The caller
	// must limit how many are under way, and not use the writer before done is called.
	CommitThen(s Snapshot, done func(error))
}

// Store is the durable data of a node. All methods may be called concurrently. It
// keeps no byte slices of the caller, and the caller may keep those that it returns, except for pages.
// Writes may also fail with ErrFull, ErrFailed or ErrClosed.
type Store interface {
	// Identity returns the identity without reading the disk.
	Identity() Identity

	// SetIdentity changes Name, and Fleet if it is zero. Any other change is ErrIdentity.
	SetIdentity(Identity) error

	// MemberPages returns all records, ordered by group and member, a few hundred at a time. A page and its bytes are valid until the next one. An error ends it.
	MemberPages() iter.Seq2[[]MemberRecord, error]

	// Member returns a member's record, or ErrNotFound.
	Member(k Key) ([]byte, error)

	// PutMember creates or replaces a member's record.
	PutMember(k Key, record []byte) error

	// AddMembers creates the records and snapshots of members in one transaction. If one of them has a record
	// already, it changes nothing and returns ErrStale.
	AddMembers([]NewMember) error

	// DeleteMember removes a member's record and snapshot, if they exist. Snapshots
	// that are still being written cannot be committed afterwards. Open ones can be
	// read to the end.
	DeleteMember(Key) error

	// CreateSnapshot starts a snapshot of a member. Only Commit looks whether that has a record.
	CreateSnapshot(Key) (SnapshotWriter, error)

	// OpenSnapshot returns the member's newest snapshot and its body, or ErrNotFound.
	// A later Commit or DeleteMember does not affect the reader. Read returns the last
	// bytes only if the whole body matches its CRC, else ErrCorrupt. So a reader that
	// got Size bytes got the right ones. The caller closes the body.
	OpenSnapshot(Key) (Snapshot, io.ReadCloser, error)

	// SnapshotInfo returns the member's newest snapshot without its body, or false if
	// there is none.
	SnapshotInfo(Key) (Snapshot, bool, error)

	// Get returns a node-wide value, or ErrNotFound.
	Get(key string) ([]byte, error)

	// Put writes a node-wide value; nil removes it.
	Put(key string, value []byte) error

	// LoadCheckpoint returns what SaveCheckpoint wrote last, or nil.
	LoadCheckpoint() ([]byte, error)

	// SaveCheckpoint stores the log's checkpoint.
	SaveCheckpoint([]byte) error

	// Stamp returns the stamp of the newest durable write, without reading the disk.
	Stamp() Stamp

	// StampWith makes all later writes leave a stamp. Their Count is greater than after, and synced returns their Synced.
	StampWith(after uint64, synced func() uint64)

	// Erase removes from the files all that was deleted or replaced before. It first waits for the snapshots that are being written, until ctx
	// ends. Then writes wait for it, and reads go on.
	Erase(ctx context.Context) error

	// Close waits for writes in progress and unlocks the folder. Open snapshots can
	// still be read; unfinished writers fail. Closing again does nothing.
	Close() error
}

// pageRecords is the length of a page of Store.MemberPages.
const pageRecords = 512

// Members returns all records of a store at once. A million of them need about 400 MB.
func Members(s Store) (all []MemberRecord, err error) {
	for page, err := range s.MemberPages() {
		if err != nil {
			return nil, err
		}
		for _, r := range page {
			all = append(all, r.Clone())
		}
	}
	return all, nil
}

func checkKey(k Key) error {
	if k.Group == 0 || k.Member == 0 {
		return fmt.Errorf("%s: neither may be zero: %w", k, ErrInvalid)
	}
	return nil
}

func checkRecord(k Key, record []byte) error {
	if err := checkKey(k); err != nil {
		return err
	}
	return checkSize("record", len(record), MaxRecordBytes)
}

func checkValue(key string, value []byte) error {
	if key == "" {
		return fmt.Errorf("an empty key: %w", ErrInvalid)
	}
	if err := checkSize("key", len(key), MaxKeyBytes); err != nil {
		return err
	}
	return checkSize("value", len(value), MaxValueBytes)
}

func checkSnapshot(s *Snapshot) error {
	if s.Index == 0 {
		return fmt.Errorf("a snapshot at index 0: %w", ErrInvalid)
	}
	if s.Due != (Due{}) {
		return checkSize("configuration", len(s.Config), MaxConfigBytes-DueBytes)
	}
	return checkSize("configuration", len(s.Config), MaxConfigBytes)
}

func checkName(name string) error {
	if !utf8.ValidString(name) {
		return fmt.Errorf("name %q is not UTF-8: %w", name, ErrInvalid)
	}
	return checkSize("name", len(name), MaxNameBytes)
}

func checkSize(what string, n, limit int) error {
	if n > limit {
		return fmt.Errorf("%s of %d bytes, at most %d are allowed: %w", what, n, limit, ErrInvalid)
	}
	return nil
}

// checkIdentity reports why a folder may not change its identity.
func checkIdentity(have, want Identity) error {
	if want.Node != have.Node {
		return fmt.Errorf("the folder belongs to node %s, not %s: use an empty folder for the other node: %w", have.Node, want.Node, ErrIdentity)
	}
	if have.Fleet != 0 && want.Fleet != have.Fleet {
		return fmt.Errorf("the folder belongs to fleet %s, not %s: use an empty folder to join another fleet: %w", have.Fleet, want.Fleet, ErrIdentity)
	}
	return checkName(want.Name)
}

// checkBody compares the size and CRC that the caller expects with those written.
func checkBody(want *Snapshot, size int64, crc uint32) error {
	if want.Size != 0 && want.Size != size {
		return fmt.Errorf("the body has %d bytes, expected %d: send it again: %w", size, want.Size, ErrCorrupt)
	}
	if want.CRC != 0 && want.CRC != crc {
		return fmt.Errorf("the body has checksum %08x, expected %08x: send it again: %w", crc, want.CRC, ErrCorrupt)
	}
	return nil
}

// checkProgress refuses a snapshot that is older than the current one. Index and term never
// decrease along a log.
func checkProgress(haveIndex, haveTerm uint64, s *Snapshot) error {
	if s.Index < haveIndex || s.Term < haveTerm {
		return fmt.Errorf("index %d, term %d is older than the present snapshot at index %d, term %d: %w", s.Index, s.Term, haveIndex, haveTerm, ErrStale)
	}
	return nil
}
