package view

import (
	"encoding/json"
	"time"
)

// RowFilter selects a page of a table or stream.
type RowFilter struct {
	Table string // empty for no rows, and the list of all tables
	// After is the Key of a Row, which need not exist. The page begins behind it. If it has only the first parts of a key, it stands before all keys
	// that begin with these.
	After   string
	Reverse bool // from the highest key down
	Limit   int  // 0 for 100. A page ends at 1 000 rows, and at 512 KiB as they are stored
	// Index lists the rows in the order of one of the table's indexes. After must then be the Next of an earlier page.
	Index string
	// Key selects the rows that have this key, in the Index if one is named. It is written like the Key of a Row, but strings need no
	// quotes. If it has only the first parts of a key, it selects all keys that begin with them.
	Key string
}

// GroupRows has the tables and streams of a group, or a page of one. It is for people: programs should use queries.
type GroupRows struct {
	Name   string  `json:"name"`
	Type   string  `json:"type"`
	Index  uint64  `json:"index"`  // of the last log entry that the rows contain
	Tables []Table `json:"tables"` // all by name, or the one that was asked for
	Rows   []Row   `json:"rows"`
	Next   string  `json:"next,omitempty"` // RowFilter.After for the next page; empty on the last one
}

// Row is a row of a table, or an item of a stream.
type Row struct {
	Key      string          `json:"key"`                // such as `"eve", 7`. That of an item is its number
	Position string          `json:"position,omitempty"` // of an item, see group.Position
	Time     time.Time       `json:"time,omitzero"`      // when an item was appended
	Indexed  string          `json:"indexed,omitempty"`  // the row's key in RowFilter.Index
	Value    json.RawMessage `json:"value"`
	Note     string          `json:"note,omitempty"` // why Value is not in its usual form, if it is not
}

// Table describes a table or stream of one object.
type Table struct {
	Name    string `json:"name"`
	Stream  bool   `json:"stream"`
	Rows    int64  `json:"rows"`
	Bytes   int64  `json:"bytes"`             // of the encoded keys, rows and indexes
	Unknown bool   `json:"unknown,omitempty"` // the leader's build lacks it
	// Failure says why its upkeep fails, or why the leader's build cannot use it. It may quote rows, so only GroupRows has it.
	Failure   string     `json:"failure,omitempty"`
	Indexes   []Index    `json:"indexes,omitempty"`
	Last      uint64     `json:"last,omitempty"` // the number of a stream's newest item
	Consumers []Consumer `json:"consumers,omitempty"`
}

// Index describes an index of a table.
type Index struct {
	Name       string `json:"name"`
	Unique     bool   `json:"unique"`
	Built      bool   `json:"built"`
	Unknown    bool   `json:"unknown,omitempty"` // the leader's build lacks it, or has it in another form
	Entries    int64  `json:"entries"`
	Duplicates int64  `json:"duplicates,omitempty"` // rows beyond the first of their key, in a unique index
	Duplicate  string `json:"duplicate,omitempty"`  // the last such key that was found. Only GroupRows has it
}

// Consumer says how far a consumer of a stream has got. See group.Consume.
type Consumer struct {
	Name    string    `json:"name"`
	Unknown bool      `json:"unknown,omitempty"` // the leader's build lacks it
	Done    uint64    `json:"done"`              // the number of the last item that it has taken, or that was skipped
	Lag     uint64    `json:"lag"`               // how many items follow
	Since   time.Time `json:"since,omitzero"`    // when the first of these was appended
}
