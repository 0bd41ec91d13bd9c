package trouble

import (
	"cmp"
	"maps"
	"slices"

	"github.com/raftfleet/raftfleet/internal/base/ident"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/state/rsm"
)

// A Finding is something about the tables of an object that an operator should know. It quotes no key and no row.
type Finding struct {
	Subject
	Group        string
	Count, Limit int64 // duplicates, items or bytes
	Since        int64 // ns since 1970: of the first item that a consumer has not taken
}

// A Subject is what the findings of many groups have in common.
type Subject struct {
	Kind        FindingKind
	Type, Table string
	Part        string // an index or a consumer
}

// FindingKind is the kind of the problem that operators see.
type FindingKind string

// The kinds. Unknown is what the object stores, and the leader's build neither has nor declares as dropped.
const (
	IndexDuplicates FindingKind = "index_duplicates"
	IndexUnknown    FindingKind = "index_unknown"
	TableFailing    FindingKind = "table_failing"
	TableUnknown    FindingKind = "table_unknown"
	TablesFull      FindingKind = "tables_full"
	ConsumerUnknown FindingKind = "consumer_unknown"
	ConsumerBehind  FindingKind = "consumer_behind"
	HistoryShort    FindingKind = "history_short" // Part has the cause, Since the beginning, and Limit the window
)

// TableBytes returns how many bytes the tables of an object have, and may have.
func TableBytes(s *rsm.State) (used, limit int64) {
	if schema := s.Build.Schema(); schema != nil {
		limit = schema.MaxBytes
	}
	return s.Object.Rows().Total().Bytes - history.Bytes(s.Object.Rows()), cmp.Or(limit, tables.DefaultMaxBytes)
}

// Examine returns the findings of a state. A consumer is behind if it has not taken an item from before a time.
func Examine(s *rsm.State, before, now int64) (all []Finding) {
	if s.Object.Rows().Total().Rows == 0 {
		return nil
	}
	add := func(kind FindingKind, table, part string, count int64) *Finding {
		all = append(all, Finding{Subject: Subject{kind, s.Type.TypeName(), table, part}, Group: s.Name, Count: count})
		return &all[len(all)-1]
	}
	if r := s.Object.History(); r != nil && r.Shortened(now) {
		f := add(HistoryShort, "", r.Cause.String(), 0)
		f.Since, f.Limit = r.Since, int64(r.Policy.Keep)
	}
	if s.Ledger.Dormant() {
		return all
	}
	if used, limit := TableBytes(s); s.Build.Schema() != nil && used >= limit-limit/10 {
		add(TablesFull, "", "", used).Limit = limit
	}
	schema := cmp.Or(s.Build.Schema(), new(tables.Schema))
	for _, info := range s.Tables() {
		t := schema.Table(info.Name)
		if t == nil {
			if !slices.Contains(schema.Dropped, info.Name) {
				add(TableUnknown, info.Name, "", info.Rows)
			}
			continue
		}
		if info.Failure != "" {
			add(TableFailing, t.Name, "", 0)
		}
		for _, x := range info.Indexes {
			// The next use of the object drops an index, or gives it the form of this build.
			known := slices.Contains(t.Dropped, x.Name) || slices.ContainsFunc(t.Indexes, func(own *tables.Index) bool { return own.Name == x.Name })
			if x.Declared && x.Duplicates > 0 {
				add(IndexDuplicates, t.Name, x.Name, x.Duplicates)
			} else if x.Enforced && !known {
				add(IndexUnknown, t.Name, x.Name, 0)
			}
		}
		for _, c := range info.Consumers {
			if c.Declared && c.Lag > 0 && c.Since < before {
				add(ConsumerBehind, t.Name, c.Name, int64(c.Lag)).Since = c.Since
			} else if !c.Declared && !slices.Contains(t.Dropped, c.Name) {
				add(ConsumerUnknown, t.Name, c.Name, int64(c.Lag))
			}
		}
	}
	return all
}

// SetFindings replaces those of a group.
func (t *Table) SetFindings(g ident.GroupID, all []Finding) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if delete(t.findings, g); len(all) == 0 || len(t.findings) == maxTroubles {
		return
	}
	if t.findings == nil {
		t.findings = make(map[ident.GroupID][]Finding)
	}
	t.findings[g] = all
}

// Findings returns those of at most 1000 groups. The caller must not change the lists.
func (t *Table) Findings() map[ident.GroupID][]Finding {
	t.mu.Lock()
	defer t.mu.Unlock()
	return maps.Clone(t.findings)
}
