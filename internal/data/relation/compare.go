package relation

import (
	"encoding/binary"
	"time"

	"github.com/cespare/xxhash/v2"
)

// A Comparison says how the rows of a Change relate to those that its object has. See Edit.Compare.
type Comparison struct {
	// Verdicts has one for each of the first rows. It may end early, or even be empty, so that a request does not read too much.
	Verdicts []Verdict `json:"verdicts"`
	// Keys has a hash of the key of each of those rows, with KeyHashBytes each.
	Keys []byte `json:"keys"`

	// HistoryBytes is the size of the object's history, and Growth is about the most that writing those rows would add to it.
	HistoryBytes int64 `json:"history_bytes,omitempty"`
	Growth       int64 `json:"growth,omitempty"`

	// Rewind is when the last rewind that has changed the object began.
	Rewind time.Time `json:"rewind,omitzero"`
	// LastEdit says that the object remembers the Batch under the Key, and has taken no edit with another key since. One that was created anew, or
	// restored from an earlier backup, does not remember it.
	LastEdit bool `json:"last_edit,omitempty"`

	// UniqueKeys are the keys that the rows would have after the edit, in the order of the rows. See Edit.CheckKeys.
	UniqueKeys []UniqueKey `json:"unique_keys,omitempty"`
	// KeysChecked confirms Edit.CheckKeys. The fleetctl of release 8 requires it.
	KeysChecked bool `json:"keys_checked,omitempty"`
	// NoUniqueIndex says that the table has no keys to check. No object was read, so all other fields are empty.
	NoUniqueIndex bool `json:"no_unique_index,omitempty"`
}

// A UniqueKey is the key of a row in a unique global index.
type UniqueKey struct {
	Row     int    `json:"row"` // position in the change
	Index   string `json:"index"`
	Key     string `json:"key"` // as text, with strings in quotes
	Encoded []byte `json:"-"`
	// Taken says that a stored row has the key, which may be the same row. Owner is its object, and OwnerRow is as in
	// Comparison.Keys. Both are empty if the caller may not see that object.
	Taken    bool   `json:"taken,omitempty"`
	Owner    string `json:"owner,omitempty"`
	OwnerRow []byte `json:"owner_row,omitempty"`
}

// KeyHash returns the part of Keys that belongs to a row.
func (c *Comparison) KeyHash(row int) []byte { return c.Keys[row*KeyHashBytes:][:KeyHashBytes] }

// AppendKeyHash appends one of Comparison.Keys.
func AppendKeyHash(to, key []byte) []byte {
	return binary.BigEndian.AppendUint64(to, xxhash.Sum64(key))
}

// KeyHashBytes is the size of one of Comparison.Keys.
const KeyHashBytes = 8

// A Verdict says whether a row is stored.
type Verdict byte

// The verdicts. Nodes send these numbers, so they never change.
const (
	Same    Verdict = iota // the edit would change nothing
	Differs                // the stored row has other values
	Missing                // there is no row with the key, or no object
)

// SplitSuffix is added to the Key of an edit for the second half of a change that had to be split, and again if that half is split.
const SplitSuffix = "+"
