// Package table has one table with each kind of index, and a stream with a consumer.
package table

import (
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/structure/testdata/state"
)

type Entry struct {
	ID   int
	Note string
}

var (
	Entries = group.Table(state.Accounts, "entries", func(e Entry) int { return e.ID })
	Local   = group.Index(Entries, "local", func(e Entry) string { return e.Note })
	Global  = group.GlobalIndex(Entries, "global", func(e Entry) string { return e.Note })
	Export  = group.Consume(group.Changes(state.Accounts, "changes", Entries), "export", nil)
)
