package model

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/errortable"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/testing/model/editing"
)

// This file has the edits and imports of operators: their cases, their specification, and how they are sent.

// An Edit is a script that runs no code of the program. It changes rows, or else the state, where it sets the log to a text with the script's ID.
type Edit struct {
	Mode   relation.Mode
	Rows   []Row // an update has only their Key, Tag and Script
	Expect *Row  // the stored row that has the edit's version
}

func (e *Edit) String() string {
	return fmt.Sprintf("edit: %s %s%s%s", e.Mode, when(e.Rows == nil, "the state"), when(e.Rows != nil, "%v", e.Rows), when(e.Expect != nil, " if it is %v", e.Expect))
}

// creates reports whether a script makes the group that it needs.
func (s *Script) creates() bool {
	return s.Edit == nil || s.Edit.Expect == nil && (s.Edit.Mode == relation.Insert || s.Edit.Mode == relation.Replace)
}

func (c *Call) edits() bool {
	return c != nil && c.Parts[0].Script != nil && c.Parts[0].Script.Edit != nil
}

// editKey begins the keys of edits.
const editKey = "import"

func editedLog(s *Script) string { return "e" + strconv.Itoa(s.ID) }

// addEdits puts edits among the calls of a finished case. Those with a key come again later, as when an import is run again.
func (g *generator) addEdits(seed uint64) {
	if g.Rand = rand.New(rand.NewPCG(seed, 0x6564697473)); g.on&Edits == 0 || g.Compared || !g.focused && seed%3 == 2 {
		return
	}
	var keyed []*Call
	steps, stored := g.Steps, make(map[Name][]Row)
	g.Steps = nil
	for _, s := range steps {
		g.Steps = append(g.Steps, s)
		n := g.name()
		if len(s.Calls) == 0 || !g.Types[n.kind()].Table || !g.has(Edits, 30) {
			continue
		}
		c := g.newEdit(n, stored)
		if len(keyed) > 0 && g.chance(40) {
			c = pick(g.Rand, keyed...)
		} else if c.Key != "" {
			keyed = append(keyed, c)
		}
		switch {
		case s.Do == restore || g.chance(30):
			s.Calls = append(slices.Clip(s.Calls), c)
		case g.on&Faults != 0 && g.chance(20):
			wide := g.newEdit(n, stored) // it needs more than a segment of the log
			for i := range wide.Parts[0].Script.Edit.Rows {
				wide.Parts[0].Script.Edit.Rows[i].Pad = make([]byte, 80<<10)
			}
			g.add(&Step{Do: FillDisks})
			g.add(&Step{Do: call, Calls: []*Call{wide}})
			g.add(&Step{Do: call, Calls: []*Call{c}})
			g.add(&Step{Do: wait, For: 15 * time.Second})
		default:
			g.add(&Step{Do: call, Calls: []*Call{c}})
		}
	}
}

// newEdit adds the rows that it stores to those that later edits may expect.
func (g *generator) newEdit(n Name, stored map[Name][]Row) *Call {
	g.scripts++
	t, e := g.Types[n.kind()], &Edit{Mode: pick(g.Rand, relation.Insert, relation.Insert, relation.Replace, relation.Replace, relation.Update, relation.Delete)}
	if t.Added { // the model has no empty groups of such a type
		e.Mode = pick(g.Rand, relation.Update, relation.Delete)
	}
	switch {
	case g.chance(20):
		if t.LogInRow {
			e.Mode = relation.Delete
		} else if g.Release5 && e.Mode == relation.Insert { // older releases do not record that a state is unset
			e.Mode = relation.Replace
		}
	case len(stored[n]) > 0 && g.chance(25):
		e.Expect = new(pick(g.Rand, stored[n]...))
		e.Rows = []Row{{Key: e.Expect.Key, Tag: g.IntN(3), Script: g.scripts}}
	default:
		for range 1 + g.IntN(3) {
			r := Row{Key: g.IntN(5) - 1, Tag: g.IntN(3), Script: g.scripts}
			if !t.AddsUnique { // else one build would take duplicates
				r.Code = g.IntN(5)
			}
			if len(stored[n]) > 0 && g.chance(30) {
				r = pick(g.Rand, stored[n]...)
			}
			e.Rows = append(e.Rows, r)
		}
	}
	stored[n] = append(stored[n], e.Rows...)
	return &Call{Parts: []Part{{Name: n, Script: &Script{ID: g.scripts, Edit: e}}}, Key: when(g.has(Keys, 70), editKey+"%d", g.scripts)}
}

// edit applies all of an edit or nothing. A key keeps only a success.
func (m *model) edit(w *world, n Name, s *Script, at time.Duration) (outcome Outcome, answer bool) {
	o, e := &w.groups[n], s.Edit
	if m.lacksObject(w, n) && !s.creates() {
		return withoutObject(e), false
	}
	if refusal := m.obstacle(w, n, ""); refusal != "" {
		return refusal, false
	}
	change := m.editRows
	if e.Rows == nil {
		change = editState
	}
	history := o.edits + o.log + editedLog(s)
	unchanged, ok := change(o, m.types[n.kind()].Schema, s)
	if !ok {
		return rejected, false
	}
	o.exists, o.used, o.shape, o.edits = true, max(o.used, at), m.written(n, o.shape), history
	m.reached(o)
	m.commit(w, n, false)
	return succeeded(strconv.Itoa(unchanged)), true
}

// lacksObject reports whether an edit finds nothing to change.
func (m *model) lacksObject(w *world, n Name) bool { return !w.groups[n].exists || m.uncreated(w, n) }

// withoutObject returns the outcome of an edit that finds no group, and creates none.
func withoutObject(e *Edit) Outcome {
	if e.Mode == relation.Delete && e.Expect == nil {
		return succeeded(strconv.Itoa(max(1, len(e.Rows))))
	}
	return rejected
}

func editState(o *object, t Schema, s *Script) (unchanged int, ok bool) {
	next := *o
	if s.Edit.Mode != relation.Update {
		next.blocked, next.quota = false, 0
	}
	if !t.LogInRow {
		next.log = when(s.Edit.Mode != relation.Delete, "%s", editedLog(s))
	}
	next.hasState = s.Edit.Mode != relation.Delete
	if next.view() == o.view() {
		o.hasState = next.hasState
		return 1, true
	}
	if s.Edit.Mode == relation.Insert && o.hasState {
		return 0, false
	}
	*o = next
	return 0, true
}

func (m *model) editRows(o *object, t Schema, s *Script) (unchanged int, ok bool) {
	was, e := cmp.Or(o.contents, m.contents[""]), s.Edit
	c := &contents{rows: slices.Clone(was.rows), sum: was.sum, next: make(map[int]*contents)}
	for i := range c.items {
		c.items[i] = slices.Clip(was.items[i])
	}
	w := writer{c, t, Write{Verb: put, Row: Row{Script: s.ID}}}
	for _, r := range e.Rows {
		i, found := c.find(r.Key)
		if found && e.Mode == relation.Update {
			tag, script := r.Tag, r.Script
			r = c.rows[i]
			r.Tag, r.Script = tag, script
		}
		switch {
		case e.Expect != nil && (!found || !c.rows[i].equal(*e.Expect)), e.Mode == relation.Update && !found:
			return 0, false
		case e.Mode == relation.Delete:
			unchanged += 1 - w.delete(r.Key)
		case found && r.equal(c.rows[i]):
			unchanged++
		case found && e.Mode == relation.Insert, w.put(r) == 0:
			return 0, false
		}
	}
	if was.next[s.ID] == nil {
		c.view, was.next[s.ID] = viewOfTables(c.rows, [streams]int{len(c.items[appended]), len(c.items[changed])}), c
	}
	o.contents = was.next[s.ID]
	return unchanged, true
}

// mayEditEmpty reports whether an edit that creates no group may find one in which no command has succeeded.
func (m *model) mayEditEmpty(w *world, c *Call) bool {
	if !c.edits() || m.types[c.first().kind()].Explicit {
		return false
	}
	return !c.Parts[0].Script.creates() && !w.groups[c.first()].exists && m.mayBeEmpty(w, c.first())
}

// editEmpty serves such an edit.
func (m *model) editEmpty(w *world, c *Call, at time.Duration) Outcome {
	o := &w.groups[c.first()]
	o.exists = true
	outcome := m.serve(w, c, at)
	o.exists = o.edits != ""
	return outcome
}

// reached notes the contents that an object has with its log. Edits are not in the log, so there can be several.
func (m *model) reached(o *object) {
	if m.byLog == nil {
		m.byLog = map[string][]*contents{"": {&noContents}}
	}
	if !slices.Contains(m.byLog[o.log], o.stored()) {
		m.byLog[o.log] = append(m.byLog[o.log], o.stored())
	}
}

// inspectedContents returns those contents with the log of an inspection that fit it best.
func (m *model) inspectedContents(now time.Duration, s source, in Inspection) (best *contents) {
	st, best := in.Streams[s.stream], m.contents[""]
	for _, c := range m.byLog[in.Log] {
		if len(c.items[s.stream]) == int(st.Last.Number) && strings.HasSuffix(in.View, c.view) && c.has(s.stream, st.Kept...) {
			if best = c; m.mayBeTrimmed(now, s, c, st.gone()) {
				break
			}
		}
	}
	return best
}

// scannedContents is inspectedContents for a scan, or returns nil. A scan does not show how many items are trimmed, so the best contents are those
// that a world has shown to a call in flight.
func (m *model) scannedContents(n Name, got *scanned) (best *contents) {
	for _, c := range m.byLog[got.log] {
		fits := slices.EqualFunc(c.rows, got.rows, Row.equal)
		for stream, kept := range got.items {
			fits = fits && c.has(stream, kept...) && (len(kept) == 0 || kept[len(kept)-1].number() == len(c.items[stream]))
		}
		if !fits {
			best = cmp.Or(best, c)
			continue
		}
		shown := succeeded(viewOf(got.log, got.rest.Blocked, got.rest.Limits["quota"]) + c.view)
		if best = c; slices.ContainsFunc(m.worlds, func(w *world) bool {
			return slices.ContainsFunc(w.calls, func(r request) bool {
				call := m.calls[r.number]
				return r.outcome == shown && call != nil && call.Parts[0].Scans && call.first() == n
			})
		}) {
			break
		}
	}
	return best
}

// countEdit counts an edit that has returned by its outcome, and one that has succeeded by its kind and circumstances.
func (r *runner) countEdit(c *Call, outcome Outcome) {
	if !c.edits() {
		return
	}
	m, s := &r.model, c.Parts[0].Script
	r.report.Counts[class(string(outcome))]++
	for what, holds := range map[string]bool{
		string(s.Edit.Mode): true, "of a state": s.Edit.Rows == nil, "with a version": s.Edit.Expect != nil, "repeated": r.began[s.ID] > 1,
		"after a fault": m.shaken, "with an old build": m.upgraded < Nodes, "after a restore": r.restored, "on full disks": r.doing == FillDisks,
		"after an end": slices.ContainsFunc(m.worlds, func(w *world) bool { return w.groups[c.first()].ended }),
	} {
		if holds && class(string(outcome)) == "ok" {
			r.report.Counts[what]++
		}
	}
}

// edit sends an edit as a node does. It has the columns of the old build, which the new one knows too.
func (a *App) edit(ctx context.Context, p Port, c *Call) (views []string, err error) {
	n, s := c.Parts[0].Name, c.Parts[0].Script
	table := relation.Table{Type: typeName(n.kind()), Kind: relation.States}
	change := relation.Change{Object: n.String(), Rows: max(1, len(s.Edit.Rows))}
	if table.Columns, change.Cells = editing.CellsOf(oldState{Log: editedLog(s)}, "Log"); s.Edit.Rows != nil {
		table.Kind, table.Source, change.Cells = relation.Rows, "rows", nil
	}
	for _, r := range s.Edit.Rows {
		columns, cells := editing.CellsOf(r)
		if s.Edit.Mode == relation.Update {
			_, cells = editing.CellsOf(r, "Key", "Tag", "Script")
		}
		table.Columns, change.Cells = columns, append(change.Cells, cells...)
	}
	if s.Edit.Expect != nil {
		_, cells := editing.CellsOf(*s.Edit.Expect)
		change.Version = relation.Version(cells)
	}
	outcome, cause := editing.Send(ctx, cmp.Or(p.node, p.Caller), a.builds[1][n.kind()], relation.Edit{Table: table, Mode: s.Edit.Mode, Key: c.Key, Changes: []relation.Change{change}})
	if len(outcome.Problems) == 0 {
		return []string{strconv.Itoa(outcome.Unchanged)}, nil
	}
	problem := outcome.Problems[0]
	if err = errors.New(problem.Message); problem.Row >= 0 && !problem.Retry && !errortable.IsRefusal(cause) {
		return nil, failed{err, func(target error) bool { return target == errOwn }, group.Final, -1}
	}
	if cause == nil || told(cause) == unknown && !problem.Retry {
		return nil, failed{err, func(error) bool { return false }, group.Final, -1}
	}
	return nil, cause
}
