package httpapi

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/raftfleet/raftfleet/internal/state/relation"
)

const (
	routeEdit = "POST /v1/data/edit"
	// maxEditBody has room for the cells of the largest edit in base 64, and for its names.
	maxEditBody = relation.MaxEditBytes/3*4 + maxListBytes
	// maxEdits is how many edits a node runs at a time.
	maxEdits = 8
	// editLogPause is for how long the log sums up the batches of an import.
	editLogPause = 10 * time.Second
)

// addEdits adds the route, if the node takes edits.
func (s *Server) addEdits(add func(route string, e endpoint) *path) {
	if sink, ok := s.node.(relation.Sink); ok {
		p := add(routeEdit, func(w http.ResponseWriter, r *http.Request) error { return s.edit(sink, w, r) })
		p.edits, p.slots = true, newRoom(maxEdits, "edits")
	}
}

func (s *Server) edit(sink relation.Sink, w http.ResponseWriter, r *http.Request) error {
	who := callerOf(r)
	if err := cmp.Or(readQuery(r).err, s.pace(who, "", false)); err != nil {
		return err
	}
	if !stayOf(r).grow(2 * int64(len(bodyOf(r)))) { // its cells, and their commands
		return NewError(KindOverloaded, "", errNoMemory)
	}
	var e relation.Edit
	if err := readJSON(r, &e); err != nil {
		return err
	}
	err := checkName("type", e.Table.Type)
	if e.Table.Source != "" {
		err = cmp.Or(err, checkName("table", e.Table.Source))
	}
	if e.Key != "" {
		err = cmp.Or(err, checkKey(e.Key))
	}
	for _, c := range e.Changes {
		err = cmp.Or(err, checkName("object", c.Object), who.Allow(c.Object, e.Table.Type))
	}
	if err != nil {
		return err
	}
	outcomes, err := sink.Edit(r.Context(), e)
	if err != nil {
		return err
	}
	if !e.DryRun && len(e.Changes) > 0 {
		s.auditEdit(r, &e, outcomes)
	}
	return writeJSON(w, outcomes)
}

const editMessage = "edited data through the admin API"

// auditEdit logs an edit of one row at once, and so the first batch of an import. The batches that follow are summed up.
func (s *Server) auditEdit(r *http.Request, e *relation.Edit, outcomes []relation.Outcome) {
	kind, counts := editKind{callerOf(r).name, e.Table.Type, e.Table.Source, e.Mode}, editCounts{}
	counts.add(e, outcomes)
	if (len(e.Changes) > 1 || e.Changes[0].Rows > 1) && s.edits.sums(s.log, kind, e, outcomes) {
		return
	}
	a := audit{message: editMessage, attrs: kind.attrs(&counts)}
	a.detail = fmt.Sprintf("%s in %s of type %s", e.Mode, cmp.Or(e.Table.Source, "the states"), e.Table.Type)
	if len(e.Changes) == 1 {
		a.group, a.attrs = e.Changes[0].Object, append(a.attrs, "group", e.Changes[0].Object)
	}
	s.audit(r, "edit", a)
}

type editKind struct {
	by, typeName, table string
	mode                relation.Mode
}

// editCounts counts rows, except for changes. The rows of a change whose outcome is unknown count as failed.
type editCounts struct{ changes, written, unchanged, failed int }

func (c *editCounts) add(e *relation.Edit, outcomes []relation.Outcome) {
	c.changes += len(outcomes)
	for i, o := range outcomes {
		if len(o.Problems) > 0 {
			c.failed += e.Changes[i].Rows
		} else {
			c.written, c.unchanged = c.written+e.Changes[i].Rows-o.Unchanged, c.unchanged+o.Unchanged
		}
	}
}

func (k editKind) attrs(c *editCounts) []any {
	return []any{"type", k.typeName, "table", k.table, "mode", string(k.mode), "changes", c.changes, "written", c.written, "unchanged", c.unchanged, "failed", c.failed}
}

// editLog has the counts that are not logged yet. The zero value is ready for use.
type editLog struct {
	mu      sync.Mutex
	pending map[editKind]*editCounts
	timer   *time.Timer
}

// sums reports whether an edit of the kind was logged lately. If so, the next flush logs this one.
func (l *editLog) sums(log *slog.Logger, kind editKind, e *relation.Edit, outcomes []relation.Outcome) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pending == nil {
		l.pending, l.timer = make(map[editKind]*editCounts), time.AfterFunc(editLogPause, func() { l.flush(log) })
	}
	counts := l.pending[kind]
	if counts == nil {
		l.pending[kind] = new(editCounts)
		return false
	}
	counts.add(e, outcomes)
	return true
}

func (l *editLog) flush(log *slog.Logger) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for kind, counts := range l.pending {
		if counts.changes > 0 {
			log.Info(editMessage, append([]any{"by", kind.by}, kind.attrs(counts)...)...)
		}
	}
	if l.pending = nil; l.timer != nil {
		l.timer.Stop()
	}
}
