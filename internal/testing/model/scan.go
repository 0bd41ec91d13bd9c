package model

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/relation"
	"github.com/raftfleet/raftfleet/internal/state/projection"
)

// A scan is specified as a query that is no use of its group. It reads the state, the tables and the streams of one name, and the view that they give
// together must be that of one moment.

// addScans lets scans run beside some calls of a finished case.
func (g *generator) addScans(seed uint64) {
	r := rand.New(rand.NewPCG(seed, 0x7363616e))
	for _, s := range g.Steps {
		if s.Do != call || g.Compared || g.on&Scans == 0 || r.IntN(100) >= 25 {
			continue
		}
		if s.Scans, s.Name = true, pick(r, g.names...); r.IntN(2) == 0 {
			s.Name = s.Calls[0].Parts[0].Name
		}
	}
}

// scanned is what a scan has shown of a name.
type scanned struct {
	exists bool
	log    string
	rest   struct {
		Blocked bool
		Limits  map[string]int
	}
	rows  []Row
	items [streams][]Item
}

// scanOf returns the scan of a name. Both builds know its columns.
func (a *App) scanOf(n Name, byRange bool) relation.Scan {
	q, objects := relation.Scan{Partial: true}, relation.Objects{Names: []string{n.String()}}
	if byRange {
		objects = relation.Objects{From: n.String(), Through: n.String()}
	}
	for _, t := range projection.Describe(map[string]group.Type{typeName(n.kind()): a.builds[0][n.kind()]}) {
		q.Parts = append(q.Parts, relation.Part{Table: t, Objects: objects})
	}
	return q
}

func (s *scanned) add(t *relation.Table, b relation.Batch) (err error) {
	v, cells := make([]relation.Value, len(t.Columns)), b.Cells
	rowAt := func(i int) Row {
		return Row{int(v[i].Int), int(v[i+1].Int), int(v[i+2].Int), int(v[i+3].Int), v[i+4].Bytes}
	}
	addItem := func(stream int, value string) {
		s.items[stream] = append(s.items[stream], Item{Position: group.Position{Number: uint64(v[0].Int)}, Value: value})
	}
	for i := 0; i < b.Rows && err == nil; i++ {
		if cells, err = relation.ReadRow(v, cells); err != nil {
			break
		}
		switch t.Source {
		case "":
			s.exists, s.log, err = true, s.log+string(v[0].Bytes), json.Unmarshal(v[1].Bytes, &s.rest)
		case "log": // then the state has none
			s.log += string(v[0].Bytes)
		case "rows":
			s.rows = append(s.rows, rowAt(0)) // only the length of Pad counts
		case streamNames[appended]:
			addItem(appended, rowAt(2).String())
		default:
			var change [2]*Row
			for k, cell := range v[3:] {
				if cell.Class != relation.NullClass {
					err = errors.Join(err, json.Unmarshal(cell.Bytes, &change[k]))
				}
			}
			addItem(changed, changeOf(change[0], change[1]))
		}
	}
	return err
}

// scan returns the job of a scan. It does nothing in a target without nodes.
func (r *runner) scan(n Name) Job {
	return func(ctx context.Context, p Port) {
		var got scanned
		number, err := -1, errors.New("the caller has died")
		r.observe(func(now time.Duration) {
			if p.Scan != nil {
				number = r.model.begin(now, &Call{Parts: []Part{{Name: n, Scans: true}}}, 0)
			}
		})
		if number < 0 {
			return
		}
		defer r.observeScan(number, n, &got, &err)
		q := r.app.scanOf(n, number%2 == 0)
		err = p.Scan(ctx, q, func(b relation.Batch) error {
			if b.Skipped != "" {
				return errors.New(b.Skipped)
			}
			if err := got.add(&q.Parts[b.Part].Table, b); err != nil {
				got.log += fmt.Sprintf("(unreadable cells: %v)", err)
			}
			return nil
		})
	}
}

func (r *runner) observeScan(number int, n Name, got *scanned, err *error) {
	r.observe(func(now time.Duration) {
		m, outcome := &r.model, notDone
		switch m.explore(now); {
		case *err != nil && strings.Contains((*err).Error(), group.ErrStateMismatch.Error()):
			outcome = unfit
		case *err != nil:
		case !got.exists && m.types[n.kind()].Explicit:
			outcome = notFound
		case !got.exists && m.types[n.kind()].Added:
			outcome = noGroup
		default:
			outcome = succeeded(viewOf(got.log, got.rest.Blocked, got.rest.Limits["quota"]) + viewOfTables(got.rows, m.scannedItems(now, n, got)))
		}
		r.trace(now, "scan %v: %s%s", n, outcome, when(*err != nil, " (%v)", *err))
		if m.returned(now, number, outcome, false); *err == nil && len(got.rows) > 0 {
			r.report.Counts["scans with rows"]++
		}
	})
}

// scannedItems checks the streams against the log of the same scan, and returns their last numbers, which no row shows if all items are trimmed.
func (m *model) scannedItems(now time.Duration, n Name, got *scanned) (last [streams]int) {
	c := m.scannedContents(n, got)
	if c == nil { // the type has no tables, or no world has this log
		return last
	}
	for stream, kept := range got.items {
		last[stream] = len(c.items[stream])
		ends := len(kept) == 0 || kept[len(kept)-1].number() == last[stream]
		if s := (source{n, stream}); !ends || !c.has(stream, kept...) || !m.mayBeTrimmed(now, s, c, last[stream]-len(kept)) {
			m.violate("a scan shows the wrong items", "%v has %s, and the model has %s", s, brief(kept), brief(c.items[stream]))
		}
	}
	return last
}
