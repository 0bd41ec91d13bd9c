package relation

import "time"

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
