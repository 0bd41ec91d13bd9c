package past

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// A build is one version of the program.
type build struct {
	Index    bool // on Value
	Migrates bool // the stored Value is ten times as large
	Forgets  bool // it does not call KeepHistory, which must change nothing
}

func (b build) scale() int {
	if b.Migrates {
		return 10
	}
	return 1
}

type state struct {
	Cents int
	Trail string // the changes that have made it
}

// Code has a unique index, and Tag a plain one.
type row struct{ Key, Code, Tag, Value int }

// A change is the argument of a command.
type change struct {
	ID, Cents int
	Put       []row // each displaces the row that has its Code
	Delete    []int
	Fill      int // so many rows, whose codes depend on the ID

	Timer   int   // the ID of a change that a timer makes
	At      int64 // when it does
	Cancel  int
	Message int // the ID of a change that a message makes
	To      string

	Rings, Ends, Fails bool
}

// rows returns those that the change puts.
func (c change) rows() []row {
	all := slices.Clone(c.Put)
	for i := range c.Fill {
		all = append(all, row{100 + i, 100 + (i+c.ID*701)%c.Fill, (i + c.ID) % 3, c.ID})
	}
	return all
}

// An entry is an item of the stream of changes. Timers are those that its command has found.
type entry struct {
	ID     int
	Timers string
}

// A picture is what a query shows. The strings are digests of rows in the order of their source.
type picture struct {
	state
	Count                        int
	Rows, ByCode, ByTag, ByValue string
	Part                         string // a range of Rows, backward
	Replayed                     string // from the change stream
	Log                          []entry
}

type program struct {
	group.Type
	build
	change *group.Operation[state, change, []entry]
	look   *group.Operation[state, bool, picture] // the argument asks for ByValue

	table                  *group.TableOf[int, row]
	byCode, byTag, byValue *group.IndexOf[int, row]
	log                    *group.StreamOf[entry]
	changes                *group.StreamOf[group.Change[row]]
}

var errFails = errors.New("the command fails")

func newProgram(s settings, b build) *program {
	d := group.DefineObject(typeName, func() *state { return new(state) }).OnDemand(group.OnDemand{RemoveAfter: s.RemoveAfter})
	if !b.Forgets {
		d.KeepHistory(s.Keep).MaxHistoryBytes(s.MaxBytes)
	}
	p := &program{Type: d, build: b, table: group.Table(d, "rows", func(r row) int { return r.Key }), log: group.Stream[entry](d, "log")}
	if b.Migrates {
		type oldRow row
		group.MigrateRows(p.table, 1, func(r oldRow) (row, error) { return row{r.Key, r.Code, r.Tag, r.Value * b.scale()}, nil })
	}
	p.byCode = group.Index(p.table, "code", func(r row) int { return r.Code }).Unique()
	p.byTag = group.Index(p.table, "tag", func(r row) int { return r.Tag })
	if b.Index {
		p.byValue = group.Index(p.table, "value", func(r row) int { return r.Value / b.scale() })
	}
	p.changes = group.Changes(d, "changes", p.table)
	p.change, p.look = group.CommandWithMeta(d, "change", p.apply), group.QueryWithMeta(d, "look", p.show)
	return p
}

func (p *program) apply(m group.Meta, s *state, c change) ([]entry, error) {
	timers, err := p.change.Timers(m)
	var keys []string
	for _, t := range timers {
		keys = append(keys, t.Key)
	}
	slices.Sort(keys)
	_, appending := p.log.In(m).Append(entry{c.ID, fmt.Sprint(keys)})
	err = errors.Join(err, appending, p.write(m, c))
	s.Cents, s.Trail = s.Cents+c.Cents, s.Trail+markOf(c.ID)
	if c.Cancel != 0 {
		p.change.Cancel(m, timerKey(c.Cancel))
	}
	if c.Timer != 0 {
		err = errors.Join(err, p.change.Schedule(m, timerKey(c.Timer), time.Unix(0, c.At), change{ID: c.Timer, Rings: true}))
	}
	if c.Message != 0 {
		err = errors.Join(err, p.change.Send(m, c.To, change{ID: c.Message}))
	}
	if c.Ends {
		group.End(m)
	}
	if c.Fails {
		return nil, errFails
	}
	log, reading := itemsOf(p.log.In(m))
	return log, errors.Join(err, reading)
}

func (p *program) write(m group.Meta, c change) error {
	for _, key := range c.Delete {
		if _, err := p.table.In(m).Delete(key); err != nil {
			return err
		}
	}
	for _, r := range c.rows() {
		other, taken, err := p.byCode.In(m).Get(r.Code)
		if taken && other.Key != r.Key {
			_, err = p.table.In(m).Delete(other.Key)
		}
		if r.Value *= p.scale(); err == nil {
			err = p.table.In(m).Put(r)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *program) show(m group.Meta, s *state, byValue bool) (v picture, err error) {
	collect := func(from iter.Seq2[row, error]) string {
		var all []row
		for r, failure := range from {
			r.Value /= p.scale()
			all, err = append(all, r), errors.Join(err, failure)
		}
		return digest(all)
	}
	rows := p.table.In(m)
	v.Count, err = rows.Count()
	v.state, v.Rows, v.Part = *s, collect(rows.All()), collect(rows.From(partFrom).Before(partBefore).Reverse().All())
	v.ByCode, v.ByTag = collect(p.byCode.In(m).Reverse().All()), collect(p.byTag.In(m).Equal(1))
	if byValue && p.Index {
		v.ByValue = collect(p.byValue.In(m).All())
	}
	log, reading := itemsOf(p.log.In(m))
	changes, replaying := itemsOf(p.changes.In(m))
	v.Log, v.Replayed = log, replay(changes, p.scale())
	return v, errors.Join(err, reading, replaying)
}

func itemsOf[T any](s group.StreamItems[T]) (all []T, err error) {
	for after := (group.Position{}); ; {
		page, err := s.Read(after, 1000)
		if err != nil || len(page.Items) == 0 {
			return all, err
		}
		for _, item := range page.Items {
			all, after = append(all, item.Value), item.Position
		}
	}
}

// replay returns the digest of the rows that changes lead to.
func replay(changes []group.Change[row], scale int) string {
	rows := make(map[int]row)
	for i, c := range changes {
		if c.Old != nil {
			if rows[c.Old.Key] != *c.Old {
				return fmt.Sprintf("change %d has the old row %v for %v", i, *c.Old, rows[c.Old.Key])
			}
			delete(rows, c.Old.Key)
		}
		if c.New != nil {
			rows[c.New.Key] = *c.New
		}
	}
	var all []row
	for _, key := range slices.Sorted(maps.Keys(rows)) {
		r := rows[key]
		r.Value /= scale
		all = append(all, r)
	}
	return digest(all)
}
