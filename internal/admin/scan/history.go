package scan

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/fleet/view"
	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/replica/engine"
	"github.com/raftfleet/raftfleet/internal/state/projection"
	"github.com/raftfleet/raftfleet/internal/state/rsm/timeline"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// A scan can also put a question to the history of each object. The cells of each row of the answer are JSON.

const (
	// The limits of a page of changes. It ends early once it has so many bytes.
	defaultChanges, mostChanges, changesBytes = 100, 1000, 2 << 20
	// maxShownBytes limits one value in a change.
	maxShownBytes = 64 << 10
	// changeOverhead is about what a history needs for a row with a few indexes, beside the old value.
	changeOverhead = 400
	// The limits of the plan for one object.
	plannedChanges, plannedTimers, plannedPeers = 10, 100, 10_000
)

// A question asks for a page of changes or, without a filter, for the plan of a rewind to the time of the scan.
type question struct {
	Filter     *view.HistoryFilter
	FireTimers bool
	Unique     map[string][]globalindex.Shape `msgpack:",omitempty"` // the fleet's unique global indexes, by type

	edit *relation.Edit // asks for a comparison instead, and travels as request.Edit
}

// A Plan is what a rewind would do to one object.
type Plan struct {
	view.ObjectRewind
	Peers   []string // see history.Label
	Problem string
	// Keys are some of the object's shifts in a unique global index. A Plan that has them has nothing else, and the object's own one follows.
	Keys *globalindex.Shifts `json:",omitempty"`
}

// History returns a page of the changes of an object.
func (s *Scanner) History(ctx context.Context, name, typeName string, f view.HistoryFilter) (h view.History, err error) {
	if _, err := parsePosition(f.Before); err != nil || f.Limit < 0 || f.Limit > mostChanges {
		return h, fmt.Errorf("%w: give a limit of at most %d, and the cursor of an earlier page or none", group.ErrInvalidArgument, mostChanges)
	}
	if known := s.tablesOf(typeName); f.Table != "" && !slices.Contains(known, f.Table) {
		return h, fmt.Errorf("%w: type %q has no table %.100q: give one of %s", group.ErrInvalidArgument, typeName, f.Table, strings.Join(known, ", "))
	}
	q := relation.Scan{Parts: []relation.Part{statesOf(typeName, relation.Objects{Names: []string{name}})}}
	err = s.scan(ctx, q, &question{Filter: &f}, func(b relation.Batch) error {
		if b.Rows == 0 {
			return nil
		}
		return json.Unmarshal(b.Cells, &h)
	})
	if err == nil && h.Group == "" {
		err = fmt.Errorf("object %q has never been used, or is gone: %w", name, group.ErrNoHistory)
	}
	return h, err
}

// tablesOf returns what the Table of a change can be.
func (s *Scanner) tablesOf(typeName string) (names []string) {
	s.described.Do(func() { s.tables = projection.Describe(s.Types) })
	for _, t := range s.tables {
		if t.Type == typeName && t.Kind == relation.Rows {
			names = append(names, t.Source)
		}
	}
	return append(names, view.StateTable, view.TimersTable)
}

// Plans calls emit with the plan of each object that is selected. An object that cannot be read has only a Problem.
func (s *Scanner) Plans(ctx context.Context, types []string, objects relation.Objects, to time.Time, fireTimers bool, unique map[string][]globalindex.Shape, emit func(Plan)) error {
	q := relation.Scan{AsOf: to, Partial: true}
	for _, name := range types {
		q.Parts = append(q.Parts, statesOf(name, objects))
	}
	return s.scan(ctx, q, &question{FireTimers: fireTimers, Unique: unique}, func(b relation.Batch) (err error) {
		p := Plan{Problem: b.Skipped}
		if b.Rows > 0 {
			err = json.Unmarshal(b.Cells, &p)
		}
		if p.Name = b.Object; p.Name != "" {
			emit(p)
		}
		return err
	})
}

func statesOf(typeName string, objects relation.Objects) relation.Part {
	return relation.Part{Table: relation.Table{Type: typeName, Kind: relation.States}, Objects: objects}
}

// answer adds the answer to the cursor's question.
func (c *cursor) answer(ctx context.Context, h *timeline.History, g *target, p piece) (err error) {
	f := c.question.Filter
	a := answering{cursor: c, ctx: ctx, History: h, values: projection.NewValues(c.Types[g.Type], f != nil && f.JSONNames)}
	var answer any
	if f != nil {
		page := &view.History{Group: g.Name, Type: g.Type, KeyPrefix: f.KeyPrefix}
		answer, err = page, a.list(page, f)
	} else {
		plan := &Plan{ObjectRewind: view.ObjectRewind{Type: g.Type}}
		a.tallies = a.newTallies(g)
		answer, err = plan, a.plan(g.Name, plan)
	}
	if unread := h.Rows.Err(); unread != nil {
		return fmt.Errorf("its rows: %v: %w", unread, engine.ErrStopped)
	} else if err != nil {
		return err
	}
	if err := a.sendKeys(g, p); err != nil {
		return err
	}
	return a.send(p, answer)
}

// send adds one row to the answer.
func (a *answering) send(p piece, row any) error {
	var text bytes.Buffer
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false) // people read the values
	if err := e.Encode(row); err != nil {
		return err
	}
	c := a.cursor
	c.cells, p.Rows, p.Bytes = append(c.cells, text.Bytes()...), 1, text.Len()
	return c.add(a.ctx, p, 0)
}

// answering is the work on one object.
type answering struct {
	*timeline.History
	cursor  *cursor
	ctx     context.Context
	values  *projection.Values
	steps   int
	tallies []keyTally
}

// step counts some work, and keeps the pace of scans.
func (a *answering) step() error {
	if a.steps++; a.steps%stepRows != 0 {
		return nil
	}
	return a.cursor.add(a.ctx, piece{}, 0)
}

func parsePosition(cursor string) (p history.Position, err error) {
	if cursor != "" {
		_, err = fmt.Sscanf(cursor, "%d-%d", &p.Time, &p.Number)
	}
	return p, err
}

func (a *answering) list(page *view.History, f *view.HistoryFilter) error {
	page.Keep, page.Bytes, page.Changes = a.Policy.Keep.Seconds(), history.Bytes(a.Rows), []view.Change{}
	if r := a.InWindow(a.cursor.Router.Clock.Now().UnixNano()); a.Since != 0 || r.Since > a.Owner.Created {
		page.Since, page.Cause = time.Unix(0, r.Since).UTC(), r.Cause.String()
	}
	keep := func(c timeline.Changed) bool {
		if f.Table != "" && f.Table != tableOf(c.Space) {
			return false
		}
		return f.Key == "" || c.Key == f.Key || c.Key == strconv.Quote(f.Key) || f.KeyPrefix && c.KeyBegins(f.Key)
	}
	var from int64
	if !f.Since.IsZero() {
		from = typedef.Moment(f.Since)
	}
	before, _ := parsePosition(f.Before)
	if f.Before == "" && !f.Until.IsZero() {
		before = history.After(typedef.Moment(f.Until))
	}
	size := 0
	for c := range a.Changes(a.Rows, from, before) {
		if len(page.Changes) >= cmp.Or(f.Limit, defaultChanges) || size > changesBytes {
			page.Next = fmt.Sprintf("%d-%d", c.Time, c.Number+1)
			return nil
		}
		if err := a.step(); err != nil {
			return err
		}
		if f.Operation != "" && !slices.Contains(strings.Split(c.Operation, ", "), f.Operation) && c.Operation != "("+f.Operation+")" {
			continue
		}
		for d, err := range a.Differences(c, keep) {
			if err = cmp.Or(err, a.step()); err != nil {
				return err
			}
			change := a.show(&d)
			change.Time, change.Operation, change.Token = time.Unix(0, c.Time).UTC(), c.Operation, c.Token
			page.Changes, size = append(page.Changes, change), size+len(change.Old)+len(change.New)
		}
	}
	return nil
}

func (a *answering) plan(object string, p *Plan) error {
	to, room := a.cursor.asOf, a.Policy.MaxBytes()*3/4
	p.Changes = []view.Change{}
	for d, problem := range a.Rewinding(to, a.cursor.question.FireTimers, a.cursor.Router.Clock.Now().UnixNano()) {
		for i := 0; problem == nil && i < len(a.tallies) && d.Differs(); i++ {
			problem = a.tallies[i].add(object, &d)
		}
		if problem != nil {
			p.Problem, a.tallies = problem.Error(), nil
			return nil
		}
		if err := a.step(); err != nil {
			return err
		}
		if d.Fired {
			if p.Fired++; len(p.FiredTimers) < plannedTimers {
				p.FiredTimers = append(p.FiredTimers, d.Key)
			}
		}
		if d.Fired = false; !d.Differs() {
			continue
		}
		if room -= int64(len(d.Old)) + changeOverhead; room < 0 {
			p.Lasting = 1
		}
		if *countOf(&p.RewindCounts, &d)++; len(p.Changes) < plannedChanges {
			p.Changes = append(p.Changes, a.show(&d))
		}
		if d.Space == history.StateSpace && a.Dormant {
			p.Revived = 1
		} else if d.Space == history.StateSpace && len(d.New) == 0 {
			p.Emptied = 1
		}
	}
	if err := a.planEffects(to, p); err != nil {
		return err
	}
	peers := make(map[string]bool)
	for c := range a.Changes(a.Rows, to+1, history.Position{}) {
		if c.Sent != 0 && c.Sent <= to {
			p.InFlight++
		}
		for _, name := range c.Peers {
			if !peers[name] && len(peers) < plannedPeers {
				peers[name], p.Peers = true, append(p.Peers, name)
			}
		}
		if err := a.step(); err != nil {
			return err
		}
	}
	return nil
}

// planEffects notes the results of effects that the object will never get.
func (a *answering) planEffects(to int64, p *Plan) error {
	if a.DetachesEffects(to) {
		p.DroppedResults = 1
	}
	for finished := range a.FinishedEffects(to) {
		if finished {
			p.UndoneResults = 1
			break
		}
		if err := a.step(); err != nil {
			return err
		}
	}
	return nil
}

func countOf(counts *view.RewindCounts, d *timeline.Difference) *int {
	switch {
	case d.Space == history.StateSpace:
		return &counts.States
	case d.Space == history.TimerSpace:
		return &counts.Timers
	case len(d.Old) == 0:
		return &counts.Inserted
	case len(d.New) == 0:
		return &counts.Deleted
	}
	return &counts.Updated
}

func tableOf(space string) string {
	switch space {
	case history.StateSpace:
		return view.StateTable
	case history.TimerSpace:
		return view.TimersTable
	}
	return space
}

func (a *answering) show(d *timeline.Difference) view.Change {
	c := view.Change{Table: tableOf(d.Space), Key: d.Key, Kind: "update"}
	switch c.Old, c.New = a.value(d.Space, d.Old, d.OldTimer), a.value(d.Space, d.New, d.NewTimer); {
	case d.Fired:
		c.Kind = "fire"
	case c.Old == nil:
		c.Kind = "insert"
	case c.New == nil:
		c.Kind = "delete"
	}
	return c
}

func (a *answering) value(space string, stored []byte, t *timers.Timer) (text json.RawMessage) {
	switch {
	case t != nil && t.Failed():
		text = fmt.Appendf(nil, `{"at":%q,"failed":true}`, history.Format(t.At))
	case t != nil && t.Every != 0:
		text = fmt.Appendf(nil, `{"at":%q,"every":%q}`, history.Format(t.At), time.Duration(t.Every))
	case t != nil:
		text = fmt.Appendf(nil, `{"at":%q}`, history.Format(t.At))
	case len(stored) == 0:
	case len(stored) > maxShownBytes:
		text = fmt.Appendf(nil, `"(%d bytes)"`, len(stored))
	case space == history.StateSpace:
		text = a.values.JSON("", stored)
	default:
		text = a.values.JSON(space, stored)
	}
	return text
}
