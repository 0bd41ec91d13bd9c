package relation

import "context"

// A Sink takes changes: a fleet.
type Sink interface {
	// Edit returns an outcome for each change. After an error, any of the changes may have been applied.
	Edit(ctx context.Context, e Edit) ([]Outcome, error)
}

// Mode says what an edit does with each row.
type Mode string

// The modes. For Insert, the state of an object counts as missing while it is that of a new object. Update and Version need only the object.
const (
	// Insert adds the row. It fails if there is another row with its key, and does nothing if the same row is there.
	Insert Mode = "insert"
	// Replace stores the row, whether or not there is one with its key.
	Replace Mode = "replace"
	// Update changes the columns that are not Absent, in the row with the key that they give. It fails if there is no such row.
	Update Mode = "update"
	// Delete removes the row with the key of the given one. It gives an object the state of a new one.
	Delete Mode = "delete"
)

// The limits of an Edit. Bytes are those of cells. A change with only one row may have MaxEditBytes.
const (
	MaxChanges     = 1000
	MaxEditBytes   = 40 << 20
	MaxChangeRows  = 1000
	MaxChangeBytes = 256 << 10
)

// An Edit changes rows of one table in several objects.
type Edit struct {
	Table Table `json:"table"`
	Mode  Mode  `json:"mode"`
	// Key is an idempotency key. For 24 hours, an object remembers the last Batch that it has applied under the key, and takes that one and all lower
	// ones for repetitions. So send a batch only after all of the one before has succeeded. An object does not remember a failure.
	Key   string `json:"key,omitempty"`
	Batch uint64 `json:"batch,omitempty"`
	// DryRun only checks that each cell fits its field, and that no row is too large. It calls no object.
	DryRun bool `json:"dry_run,omitempty"`
	// Compare makes a dry run return a Comparison for each change, in place of its problems. It reads the objects, and is no use of them.
	Compare bool `json:"compare,omitempty"`
	// CheckKeys adds the keys in unique global indexes to each Comparison, and says which of them are taken.
	CheckKeys bool     `json:"check_keys,omitempty"`
	Changes   []Change `json:"changes"` // at most one for each object
}

// A Change is one command, so all its rows are applied or none. It creates a missing object, unless the mode needs a row to exist.
type Change struct {
	Object string `json:"object"`
	Rows   int    `json:"rows"`
	// Cells has all columns of the table, row by row. NULL gives a field its zero value. Except in an Update, an Absent field of a row is zero,
	// and that of a state is as in a new object.
	Cells []byte `json:"cells"`
	// Version is only for a change of one row. If it is set, the change fails unless the stored row has this Version.
	Version string `json:"version,omitempty"`
}

// An Outcome says what became of a Change.
type Outcome struct {
	Unchanged int `json:"unchanged,omitempty"` // rows that were already as they should be
	// Problems is empty if the change was applied. A dry run has one for each bad cell, and otherwise there is only the first.
	Problems []Problem `json:"problems,omitempty"`
	// Continuity is nil without a Key, for the repetition of a batch that is not the last one, and until all nodes run release 6.
	Continuity *Continuity `json:"continuity,omitempty"`
	// Comparison is only for Edit.Compare.
	Comparison *Comparison `json:"comparison,omitempty"`
}

// Continuity shows whether the object that has applied a batch is still the one that applied the earlier batches.
type Continuity struct {
	// PreviousBatch is the last Batch that it had applied under the Key before, or 0. An object that was removed or restored has forgotten batches.
	PreviousBatch uint64 `json:"previous_batch"`
	// Life changes when the object ends and begins again, which leaves its keys in place.
	Life uint64 `json:"life"`
}

// A Problem is why a change has failed.
type Problem struct {
	Row     int    `json:"row"`              // position in the change, or -1 if the problem is not one of a row
	Column  string `json:"column,omitempty"` // its name, if the problem is one of a cell
	Message string `json:"message"`
	// Split says that fewer rows may succeed: the change exceeds a limit of one command, or its Key and Batch were used for other rows.
	Split bool `json:"split,omitempty"`
	// Retry says that the same change may succeed later. It may even have been applied, so only an Edit with a Key can be repeated safely.
	Retry bool `json:"retry,omitempty"`
}
