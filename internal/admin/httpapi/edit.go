package httpapi

import (
	"cmp"
	"fmt"
	"net/http"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

const (
	routeEdit = "POST /v1/data/edit"
	// maxEditBody has room for the cells of the largest edit in base 64, and for its names.
	maxEditBody = relation.MaxEditBytes/3*4 + maxListBytes
	// maxEdits is how many edits a node runs at a time.
	maxEdits = 8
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
	if !e.DryRun {
		chargeChanges(who, &e)
	}
	outcomes, err := sink.Edit(r.Context(), e)
	if err != nil {
		return err
	}
	if !e.DryRun && len(e.Changes) > 0 {
		s.auditEdit(r, &e, outcomes)
	}
	if e.CheckKeys && len(outcomes) > 0 && outcomes[0].Comparison != nil && !outcomes[0].Comparison.NoUniqueIndex {
		chargeChanges(who, &e) // like a write, it tells which keys are taken
		hideOwners(who, e.Table.Type, outcomes)
	}
	return writeJSON(w, outcomes)
}

// chargeChanges counts each change as a call, for which the caller's next requests wait.
func chargeChanges(who *caller, e *relation.Edit) {
	if limiter := who.newest().rate; limiter != nil {
		for range min(len(e.Changes), relation.MaxChanges) - 1 {
			limiter.Reserve()
		}
	}
}

// hideOwners removes the owners of keys that are beyond the caller's rights.
func hideOwners(who *caller, typeName string, compared []relation.Outcome) {
	for _, o := range compared {
		for i := range o.Comparison.UniqueKeys {
			if k := &o.Comparison.UniqueKeys[i]; k.Taken && who.Allow(k.Owner, typeName) != nil {
				k.Owner, k.OwnerRow = "", nil
			}
		}
	}
}

// auditEdit logs a request, and makes an event of it if it has only one row. The rows of a change whose outcome is unknown count as failed.
func (s *Server) auditEdit(r *http.Request, e *relation.Edit, outcomes []relation.Outcome) {
	var written, unchanged, failed int
	for i, o := range outcomes {
		if len(o.Problems) > 0 {
			failed += e.Changes[i].Rows
		} else {
			written, unchanged = written+e.Changes[i].Rows-o.Unchanged, unchanged+o.Unchanged
		}
	}
	who, first, last := callerOf(r).name, e.Changes[0].Object, e.Changes[len(e.Changes)-1].Object
	s.log.Info("edited data through the admin API", "by", who, "type", e.Table.Type, "table", e.Table.Source, "mode", string(e.Mode),
		"objects", len(e.Changes), "first", first, "last", last, "written", written, "unchanged", unchanged, "failed", failed, "from", r.RemoteAddr)
	if written+unchanged+failed == 1 {
		detail := fmt.Sprintf("%s in %s of type %s, by %s", e.Mode, cmp.Or(e.Table.Source, "the states"), e.Table.Type, who)
		if failed > 0 {
			detail += "; it has failed, or its outcome is unknown"
		}
		s.node.Note(view.Event{Kind: view.EventOperator + "edit", Group: first, Detail: detail})
	}
}
