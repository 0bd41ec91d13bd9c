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
	Unique   bool // an index that only one row with sharedTag fits into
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
type row struct {
	Key, Code, Tag, Value int
	Text                  string
}

// Rows with this tag have the same key in the index of build.Unique.
const sharedTag = 3

// The indexes that only some builds have.
const valueIndex, shareIndex = "value", "share"

func shareOf(r row) int {
	if r.Tag == sharedTag {
		return -1
	}
	return r.Key
}

// A change is the argument of a command.
type change struct {
	ID, Cents int
	Put       []row // each displaces the row that has its Code
	Delete    []int
	Fill      int // so many rows, whose codes depend on the ID

	Timer   int           // the ID of a change that a timer makes
	At      int64         // when it does
	Every   time.Duration // unless it is 0, the timer recurs, and replaces the object's other recurring one
	Cancel  int
	Stops   bool // it cancels the recurring timer
	Message int  // the ID of a change that a message makes
	To      string

	Rings, Ends, Fails bool
}

// rows returns those that the change puts.
func (c change) rows() []row {
	all := slices.Clone(c.Put)
	for i := range c.Fill {
		all = append(all, row{Key: 100 + i, Code: 100 + (i+c.ID*701)%c.Fill, Tag: (i + c.ID) % 3, Value: c.ID})
		if i%50 == 0 {
			all[len(all)-1].Text = textOf(i, c.ID, 100)
		}
	}
	return all
}

// An entry is an item of the stream of changes. It has the timers that its command has found.
type entry struct {
	ID     int
	Timers string // the keys of those that do not recur

	// These are 0 without a recurring timer.
	Time, Next int64 // of the command and of the timer
	Every      time.Duration
}

// A picture is what a query shows. The strings are digests of rows in the order of their source.
type picture struct {
	state
	Count               int
	Rows, ByCode, ByTag string
	ByValue, ByShare    string // if the query asks for it, and the build has the index
	Part                string // a range of Rows, backward
	Replayed            string // from the change stream
	Log                 []entry
}

type program struct {
	group.Type
	build
	change *group.Operation[state, change, []entry]
	look   *group.Operation[state, string, picture] // the argument is valueIndex, shareIndex or empty

	table                           *group.TableOf[int, row]
	byCode, byTag, byValue, byShare *group.IndexOf[int, row]
	log                             *group.StreamOf[entry]
	changes                         *group.StreamOf[group.Change[row]]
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
		group.MigrateRows(p.table, 1, func(r oldRow) (row, error) { return row{r.Key, r.Code, r.Tag, r.Value * b.scale(), r.Text}, nil })
	}
	p.byCode = group.Index(p.table, "code", func(r row) int { return r.Code }).Unique()
	p.byTag = group.Index(p.table, "tag", func(r row) int { return r.Tag })
	if b.Index {
		p.byValue = group.Index(p.table, valueIndex, func(r row) int { return r.Value / b.scale() })
	}
	if b.Unique {
		p.byShare = group.Index(p.table, shareIndex, shareOf).Unique()
	}
	p.changes = group.Changes(d, "changes", p.table)
	p.change, p.look = group.CommandWithMeta(d, "change", p.apply), group.QueryWithMeta(d, "look", p.show)
	return p
}

func (p *program) apply(m group.Meta, s *state, c change) ([]entry, error) {
	timers, err := p.change.Timers(m)
	var keys []string
	e := entry{ID: c.ID}
	for _, t := range timers {
		if t.Key == recurringKey {
			e.Time, e.Next, e.Every = m.Time.UnixNano(), t.At.UnixNano(), t.Every
		} else {
			keys = append(keys, t.Key)
		}
	}
	slices.Sort(keys)
	e.Timers = fmt.Sprint(keys)
	_, appending := p.log.In(m).Append(e)
	err = errors.Join(err, appending, p.write(m, c))
	s.Cents, s.Trail = s.Cents+c.Cents, s.Trail+markOf(c.ID)
	if c.Cancel != 0 {
		p.change.Cancel(m, timerKey(c.Cancel))
	}
	if c.Stops {
		p.change.Cancel(m, recurringKey)
	}
	if c.Every != 0 {
		err = errors.Join(err, p.change.ScheduleEvery(m, recurringKey, time.Unix(0, c.At), c.Every, change{ID: c.Timer, Rings: true}))
	} else if c.Timer != 0 {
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

func (p *program) show(m group.Meta, s *state, index string) (v picture, err error) {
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
	if index == valueIndex && p.Index {
		v.ByValue = collect(p.byValue.In(m).All())
	}
	if index == shareIndex && p.Unique {
		v.ByShare = collect(p.byShare.In(m).All())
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
