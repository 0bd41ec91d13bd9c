package applier

import (
	"cmp"
	"fmt"
	"math"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
	"github.com/raftfleet/raftfleet/internal/state/rsm/timeline"
)

// A RowsRequest asks for the tables of a group, and for a page of one. See tables.Info.Page.
type RowsRequest struct {
	Group        ident.GroupID
	Table, After string
	Reverse      bool
	Limit        int
	State        bool // it also asks for StoredRows.State
	// Index and Key are those of tables.Search.
	Index, Key string `msgpack:",omitempty"`
}

// StoredRows answers a RowsRequest.
type StoredRows struct {
	Index  uint64
	Tables []tables.Info
	Page   []tables.StoredRow
	More   bool
	State  []byte // see object.Object.Data; only of an object that has Tables
}

// ReadRows answers a request from what the member has applied. It waits like Read.
func (a *Applier) ReadRows(r RowsRequest) (out StoredRows, err error) {
	err = a.Read(func(s *rsm.State) (err error) {
		out, err = r.read(a.spec.Name, a, s)
		return err
	})
	return out, err
}

// read answers the request from the state of the named group.
func (r RowsRequest) read(name string, a *Applier, s *rsm.State) (out StoredRows, err error) {
	switch {
	case !s.Ready():
		return out, a.Ended()
	case s.Sealed != 0: // it may be an archive, and another group may have the name
		return out, fmt.Errorf("group %q: %w", name, s.SealedError())
	case a.AwaitsRestore():
		return out, a.RestoreError()
	}
	a.ExamineTables(s, math.MaxInt64)
	if s.Ledger.Dormant() { // its history may not have taken its rows yet
		return StoredRows{Index: s.Index}, nil
	}
	if out.Index, out.Tables = s.Index, s.Tables(); r.State && len(out.Tables) > 0 {
		out.State = s.Object.Data()
	}
	for _, info := range out.Tables {
		if info.Name == r.Table {
			out.Page, out.More, err = info.Page(timeline.Shown(s.Object.Rows()), tables.Search{Index: r.Index, Key: r.Key, After: r.After, Reverse: r.Reverse, Limit: r.Limit})
		}
	}
	return out, cmp.Or(a.Unread(s), err)
}
