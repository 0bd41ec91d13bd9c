package view

import "encoding/json"

// The states of a [GlobalIndex].
const (
	// The fleet does not build or update it, usually because the builds of some nodes lack it.
	IndexWaiting    = "waiting"
	IndexBuilding   = "building"   // existing rows are being indexed, and reads fail
	IndexDuplicates = "duplicates" // it is unique, and several rows have the same key
	IndexReady      = "ready"
	IndexRebuilding = "rebuilding" // it serves reads while it is built again
	IndexDropping   = "dropping"
	// IndexInterrupted means that the builds of some or all nodes cannot use the index as the fleet has it. Waits says
	// why.
	IndexInterrupted = "interrupted"
)

// ProblemIndexDuplicates is the Kind of the [Problem] of a global index with duplicates. Its Thing is the type, a slash and the name.
const ProblemIndexDuplicates = "global_index_duplicates"

// ProblemIndexInterrupted is the Kind of the [Problem] of a global index that a deploy or a rollback keeps from
// serving. In a [NodeCheck], it says that more calls fail if the deploy continues with that node. Its Thing is the
// type, a slash and the name.
const ProblemIndexInterrupted = "global_index_interrupted"

// A GlobalIndex is one that the fleet has, or that the build of some node declares. It has no keys and no rows.
type GlobalIndex struct {
	Type   string `json:"type"`
	Name   string `json:"name"`
	Table  string `json:"table,omitempty"` // empty if it covers the states of the objects
	Unique bool   `json:"unique"`
	State  string `json:"state"`

	// Done and Total count the objects of a build or rebuild. Waits says why it does not go on.
	Done  int    `json:"done,omitempty"`
	Total int    `json:"total,omitempty"`
	Waits string `json:"waits,omitempty"`
	// Duplicates counts the keys that several rows have, up to 200. It can be 10 seconds old.
	Duplicates int `json:"duplicates,omitempty"`

	// These are the nodes with the type whose builds have the index in this form, in another form, or not at all. One that declares it as dropped lacks it.
	Declared  []string `json:"declared"`
	Differing []string `json:"differing"`
	Lacking   []string `json:"lacking"`

	Shards int `json:"shards"`
	// Entries and Bytes include entries whose rows have just gone. They are -1 if a shard does not answer.
	Entries int   `json:"entries"`
	Bytes   int64 `json:"bytes"`
	// Lag is how long the oldest change of the type's objects has waited, as far as they have leaders. It is 0 for a unique index.
	Lag float64 `json:"lag_seconds"`
}

// An IndexRow is a row or state with one of its keys in a global index. Keys are text for people, such as `"eve", 7`.
type IndexRow struct {
	Key    string          `json:"key"`
	Object string          `json:"object"`
	RowKey string          `json:"row_key,omitempty"` // in its table
	Value  json.RawMessage `json:"value,omitempty"`   // only a lookup has it
	Note   string          `json:"note,omitempty"`    // as in a Row
}

// IndexRows are the first rows of a lookup, or of the duplicates of an index.
type IndexRows struct {
	Rows []IndexRow `json:"rows"`
	More bool       `json:"more,omitempty"`
}

// An IndexCheck is the result of comparing a global index with its rows.
type IndexCheck struct {
	Objects int `json:"objects"`
	Keys    int `json:"keys"` // that their rows have
	Entries int `json:"entries"`
	// Removed counts the entries that had no rows. That is no fault, since reads pass over such entries.
	Removed int `json:"removed"`
	// Undecided counts the keys that were changing during each attempt to check them.
	Undecided int `json:"undecided"`

	// Missing counts the keys of rows that the index lacks, and Duplicates the unique keys that several rows have. Mismatched counts the differences
	// between the keys of rows and those that their object has recorded for a unique index, as after a key function has changed unnoticed.
	Missing    int `json:"missing"`
	Duplicates int `json:"duplicates"`
	Mismatched int `json:"mismatched"`
	// Faults has the first 100 rows with any of these.
	Faults []IndexFault `json:"faults"`
}

// OK reports whether the check has found no fault.
func (c IndexCheck) OK() bool { return c.Missing+c.Duplicates+c.Mismatched == 0 }

// An IndexFault is a row about which an index is wrong.
type IndexFault struct {
	Kind string `json:"kind"` // missing, duplicate or mismatched
	IndexRow
}
