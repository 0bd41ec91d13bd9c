// Package indexing is an object's part in its global indexes. It notes the keys that changes add and remove, collects the claims of an evaluation, and
// answers the inquiries of nodes. The design is in internal/cluster/indexes/DESIGN.md.
//
//	stored.go   what an object stores
//	stage.go    following the fleet's policy, and serving a RequestIndex
//	changes.go  what happens when a row or the state changes; migrated.go covers a deploy with a migration
//	pass.go     indexing the rows that exist
//	probe.go    which entries have rows; locks.go has those that may get one
//	audit.go    which entries the rows should have
//	batch.go    what the indexes have not got yet
package indexing

import (
	"bytes"
	"encoding/binary"
	"iter"
	"sync/atomic"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/ledger"
	"github.com/raftfleet/raftfleet/internal/state/rsm/trial"
)

// The policy is in the ledger, since it must outlast the end of the object: group(8) policy. All else is among the rows, in spaces without a history, so
// locks hold it back and an end deletes it. All of it needs feature.GlobalIndexes.
const (
	queueSpace  = history.Unrecorded + "q" // number(8) → change
	passSpace   = history.Unrecorded + "p" // name of an index → pass
	entryPrefix = history.Unrecorded + "e" // with the name of a unique index: key, row's key → length of the key
)

func entrySpace(index string) string { return entryPrefix + index }

// A change says that an entry was added or removed, and the index may not know it.
type change struct {
	Time  int64  `msgpack:"t"`
	Index string `msgpack:"i"`
	Added bool   `msgpack:"a"`
	Key   []byte `msgpack:"k"`
	Row   []byte `msgpack:"r"`
}

// A pass is a scan of all rows for one index. An index without one is complete, apart from the queue.
type pass struct {
	Began uint64 `msgpack:"b"` // the log index, which tells this pass from earlier ones
	Time  int64  `msgpack:"t"`
	// Builds says that the scan still makes the object's own entries of a unique index. Afterwards it begins again, and sends entries.
	Builds bool   `msgpack:"e"`
	From   []byte `msgpack:"f"` // the first key that it has not seen
}

var (
	changeFormat = typedef.NewFormat[change]()
	passFormat   = typedef.NewFormat[pass]()
)

// lastPolicy saves most queries the decoding, since all objects of a type store the same one.
var lastPolicy atomic.Pointer[globalindex.Policy]

// A view is an object as it is committed, or as an evaluation has it so far.
type view struct {
	*trial.State
	rows rows.Reader
	data []byte

	pending []*pendingWrite // see pendingWrites
}

// stored returns the encoded policy in the ledger. own is false if the object has none, or has got it with the state of another group.
func stored(s *trial.State) (policy []byte, own bool) {
	b := s.Ledger.Get(ledger.IndexesKey)
	if len(b) < 8 {
		return nil, false
	}
	return b[8:], ident.GroupID(binary.BigEndian.Uint64(b)) == s.Group
}

// followed returns the policy that an object has stored itself, or nil. known may be nil, and saves the decoding if it is the same.
func followed(s *trial.State, known *globalindex.Policy) *globalindex.Policy {
	b, own := stored(s)
	if !own {
		return nil
	}
	if known != nil && bytes.Equal(b, known.Encoded) {
		return known
	}
	if last := lastPolicy.Load(); last != nil && bytes.Equal(b, last.Encoded) {
		return last
	}
	p, err := globalindex.ReadPolicy(b)
	if err != nil {
		return nil // it is adopted anew, like that of another group
	}
	lastPolicy.Store(p)
	return p
}

// empty reports whether the object has no rows for an index. Those of an object that has ended may still wait for their burial.
func (v *view) empty(x globalindex.Shape) bool {
	switch {
	case v.Ledger.Dormant(), v.Ledger.IsCopy(v.Name):
		return true
	case x.Table == "":
		return len(v.data) == 0
	}
	return v.rows.Size(x.Table).Rows == 0
}

// row returns the row with a key or the state, or nil.
func (v *view) row(x globalindex.Shape, key []byte) []byte {
	if x.Table == "" {
		return v.data
	}
	return v.rows.Get(x.Table, key)
}

// scan yields the rows from a key on, or the state.
func (v *view) scan(x globalindex.Shape, from []byte) iter.Seq2[[]byte, []byte] {
	if x.Table != "" {
		return v.rows.Scan(x.Table, rows.Range{Low: from})
	}
	return func(yield func(key, row []byte) bool) {
		if len(from) == 0 && len(v.data) > 0 {
			yield(nil, v.data)
		}
	}
}

// pass returns that of an index with its encoding, which is nil if there is none.
func (v *view) pass(index string) (p pass, encoded []byte) {
	if v.rows.Size(passSpace).Rows == 0 {
		return p, nil
	}
	if encoded = v.rows.Get(passSpace, []byte(index)); encoded != nil {
		p, _ = passFormat.Decode(encoded)
	}
	return p, encoded
}

// rowsWith returns the keys of the first two rows that have a key in a unique index.
func (v *view) rowsWith(index string, key []byte) (found [][]byte) {
	for entry := range v.rows.Scan(entrySpace(index), rows.Range{}.Prefix(key)) {
		if found = append(found, entry[len(key):]); len(found) == 2 {
			break
		}
	}
	return found
}

// keysOfRow returns the keys that a row has in a unique index. It reads all entries, so it is only for a row whose keys cannot be computed.
func (v *view) keysOfRow(index string, row []byte) (keys tables.KeySet) {
	for entry, value := range v.rows.Scan(entrySpace(index), rows.Range{}) {
		if key := keyIn(entry, value); bytes.Equal(entry[len(key):], row) {
			keys = append(keys, key)
		}
	}
	return keys
}

func entryValue(key []byte) []byte { return binfmt.AppendNumbers(nil, uint64(len(key))) }

// keyIn returns the key of one of the object's own entries.
func keyIn(entry, value []byte) []byte {
	n, _ := binary.Uvarint(value)
	return entry[:min(n, uint64(len(entry)))]
}

func (v *view) declared(x globalindex.Shape) *globalindex.Declared {
	return globalindex.Find(globalindex.Of(v.Build.Definition()), x)
}

// hasWork reports whether the indexes lack something.
func hasWork(from rows.Reader) bool {
	return from.Size(queueSpace).Rows+from.Size(passSpace).Rows > 0
}

// Due reports whether an object needs an entry, because the effect that sends its changes is missing.
func Due(s *trial.State) bool {
	return hasWork(s.Object.Rows()) && s.Life.Sealed == 0 && !s.Ledger.Dormant() && s.Effects.Find(globalindex.Reserved, "") == nil && s.Effects.HasRoom()
}

// ReadEffect reads the argument of that effect: the time of the oldest change that it has to send, and whether a visitor was sending when it began.
func ReadEffect(arg []byte) (oldest time.Time, visited bool) {
	at, n := binary.Varint(arg)
	return time.Unix(0, at), n > 0 && n < len(arg) && arg[n] != 0
}
