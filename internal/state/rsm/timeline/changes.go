package timeline

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/binfmt"
	"github.com/raftfleet/raftfleet/internal/data/appversion"
	"github.com/raftfleet/raftfleet/internal/data/globalindex"
	"github.com/raftfleet/raftfleet/internal/data/history"
	"github.com/raftfleet/raftfleet/internal/data/rows"
	"github.com/raftfleet/raftfleet/internal/data/tables"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
	"github.com/raftfleet/raftfleet/internal/state/rsm/program"
	"github.com/raftfleet/raftfleet/internal/state/timers"
)

// A History is that of an object at one moment. It can be read at any pace and without a lock. Ask Rows.Err afterwards.
type History struct {
	history.Record
	Rows    *rows.Memory
	Dormant bool
	// These are for entries in global indexes. Stamp is that of the next log entry.
	IsCopy bool
	Stamp  globalindex.Stamp
	Life   uint64

	data    []byte
	timers  map[string]*timers.Timer // by the keys of their versions
	effects timers.Effects
	typ     group.Type
	schema  *tables.Schema
	misfit  *tables.Misfit
	build   typedef.Definition
	members Members
}

// Members is what a dry run needs to know about the builds of a group's members.
type Members interface {
	tables.Members
	// Withholds returns an error if this build may not replace a stored state with its own shape.
	Withholds(appversion.Stored) error
}

// Pinned returns the history, which must cover a time unless that is 0.
func (s Reader) Pinned(at int64, members Members) (*History, error) {
	r, err := s.settled(at)
	if err != nil {
		return nil, err
	}
	if at != 0 && r.Burying { // a dry run would miss the rows that are still in place
		return nil, fmt.Errorf("it has just ended, and is moving its rows into its history, which needs free disk space: %w", group.ErrOverloaded)
	}
	h := &History{
		Record: *r, Rows: s.Object.PinnedRows(), Dormant: s.Ledger.Dormant(), data: s.Object.Data(), timers: make(map[string]*timers.Timer),
		typ: s.Type, schema: cmp.Or(s.Build.Schema(), new(tables.Schema)), members: members, build: s.Build.Definition(),
	}
	h.IsCopy, h.Stamp, h.Life = s.Ledger.IsCopy(s.Name), globalindex.Stamp{Group: s.Group, Index: s.Index + 1}, globalindex.LifeOf(s.Ledger.Life())
	_, h.misfit = s.Object.KeyStatus()
	h.effects = s.Effects.Clone()
	for t := range s.Timers.Stored() {
		h.timers[string(binfmt.AppendStrings(nil, t.Operation, t.Key))] = t
	}
	return h, nil
}

// A Difference is that of one row, one timer or the state. The zero value only shows that the reader has done some work.
type Difference struct {
	Space string // the name of a table, history.StateSpace or history.TimerSpace
	Key   string // as people read it

	Old, New           []byte // empty if there is none
	OldTimer, NewTimer *timers.Timer
	Fired              bool // the timer has fired
}

// A Changed identifies a row, a timer or the state before its values are read.
type Changed struct {
	Space, Key string // as in Difference

	shape  string // empty unless it is a row
	stored []byte
}

// KeyBegins reports whether it is a row whose key begins with the parts in text. See tables.Search.
func (c Changed) KeyBegins(text string) bool {
	return c.shape != "" && tables.KeyBegins(c.shape, c.stored, text)
}

// Differences yields those of a change for which keep returns true. It leaves out indexes, streams, and tables that were dropped since.
func (h *History) Differences(c *history.Change, keep func(Changed) bool) iter.Seq2[Difference, error] {
	before, after := h.Before(h.Rows, c.Position), h.Before(h.Rows, c.Next())
	timerBefore := func(p *history.Past, key []byte) (t *timers.Timer, fired bool) {
		for v := range p.Versions(history.TimerSpace, key) {
			return timerIn(v), len(v) > 0 && v[0] == timerFired
		}
		return h.timers[string(key)], false
	}
	return func(yield func(Difference, error) bool) {
		last, shape, isTable := "", "", false
		for space, key := range c.Keys() {
			if space != last {
				last = space
				shape, isTable = tables.TableShape(before, space)
				isTable = isTable && !before.Lacks(space)
			}
			d := Difference{Space: space}
			switch {
			case space == history.TimerSpace:
				d.Key = showTimer(timerNamed(key))
			case isTable:
				d.Key = tables.ShowKey(shape, key)
			case space != history.StateSpace:
				continue
			}
			if !keep(Changed{space, d.Key, shape, key}) {
				continue
			}
			switch space {
			case history.StateSpace:
				d.Old, _ = before.State(h.data)
				d.New, _ = after.State(h.data)
			case history.TimerSpace:
				d.OldTimer, d.Fired = timerBefore(before, key)
				d.NewTimer, _ = timerBefore(after, key)
			default:
				d.Old, d.New = before.Get(space, key), after.Get(space, key)
			}
			err := cmp.Or(before.Err(), after.Err())
			if (err != nil || d.Differs() || d.Fired) && !yield(d, err) {
				return
			}
		}
	}
}

// Differs reports whether the old and the new value do.
func (d *Difference) Differs() bool {
	return !bytes.Equal(d.Old, d.New) || !sameTimer(d.OldTimer, d.NewTimer)
}

func showTimer(operation, key string) string { return fmt.Sprintf("%s %q", operation, key) }

// Rewinding yields what a rewind to a time would change, and the timers that have fired since. An error says why it cannot be done, and ends it.
// It runs code of the program.
func (h *History) Rewinding(to int64, fireTimers bool, now int64) iter.Seq2[Difference, error] {
	return func(yield func(Difference, error) bool) {
		past := h.Before(h.Rows, history.After(to))
		data, err := h.oldState(past)
		if err == nil && h.Dormant && len(data) == 0 {
			return
		}
		all, unfit := h.schema.Rewound(past, h.members)
		if err = cmp.Or(err, unfit); !yield(Difference{Space: history.StateSpace, Old: h.data, New: data}, err) || err != nil {
			return
		}
		for _, t := range all {
			for w, err := range t.Check(past, h.members) {
				var d Difference
				if err = cmp.Or(err, past.Err()); w.Changed {
					d = Difference{Space: t.Name, Key: tables.ShowKey(t.Table.KeyShape, w.Key), Old: h.Rows.Get(t.Name, w.Key), New: w.Old}
				}
				if !yield(d, err) || err != nil {
					return
				}
			}
		}
		for w := range past.Written(history.TimerSpace, rows.Range{}) {
			d := Difference{Space: history.TimerSpace, Key: showTimer(timerNamed(w.Key)), OldTimer: h.timers[string(w.Key)]}
			if d.NewTimer, d.Fired = rewoundTimer(past, w, d.OldTimer, fireTimers, now); !yield(d, nil) {
				return
			}
		}
	}
}

// oldState returns the state of the past, if this build can run commands on it.
func (h *History) oldState(past *history.Past) (data []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = program.NewPanic(nil, p)
		}
	}()
	if h.misfit != nil {
		return nil, h.misfit
	}
	if data, err = past.State(h.data); err != nil {
		return nil, err
	}
	if err := program.Load(h.typ, data).CommandsErr(); err != nil {
		return nil, fmt.Errorf("its old state: %w", err)
	}
	if err := h.members.Withholds(h.build.Stored(h.data)); err != nil && h.members.Withholds(h.build.Stored(data)) == nil {
		return nil, fmt.Errorf("its old state: %w", err) // a canary must not bring back a shape that only it can read
	}
	return data, nil
}
