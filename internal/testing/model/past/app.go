package past

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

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

// A query with this argument uses no index and no side table, so it can read times that others cannot.
const plain = "plain"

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
	Noted  bool   `msgpack:",omitempty"` // the command has written to the side table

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
	Replayed            string // from the change stream, unless a rollback has made that unreadable
	Log                 []entry

	Notes, ByMark string `msgpack:",omitempty"` // if the build has the side table
	Plain         bool   `msgpack:",omitempty"` // it has only the state, Rows and Log
}

type program struct {
	group.Type
	build
	change *group.Operation[state, change, []entry]
	look   *group.Operation[state, string, picture] // the argument is the name of an index, plain, or empty
	keyIn  func(group, key string) group.StoredKey

	log   *group.StreamOf[entry]
	side  sideTable
	table interface {
		write(group.Meta, change) error
		show(m group.Meta, index string, v *picture) error
	}
}

var errFails = errors.New("the command fails")

func newProgram(s settings, b build) *program {
	d := group.DefineObject(typeName, func() *state { return new(state) }).OnDemand(group.OnDemand{RemoveAfter: s.RemoveAfter})
	if !b.Forgets {
		d.KeepHistory(s.Keep).MaxHistoryBytes(s.MaxBytes)
	}
	if b.RefusesAsOf {
		d.RefuseAsOf()
	}
	switch b.Asks {
	case aSecond:
		d.KeepHistory(time.Second)
	case noHistory:
		d.KeepHistory(0)
	case aByte:
		d.MaxHistoryBytes(1)
	}
	if b.has(migratedState) {
		d = group.Migrate(d, 1, func(old *state) (*state, error) { return &state{old.Cents * b.scale(migratedState), old.Trail}, nil })
	}
	p := &program{Type: d, build: b, keyIn: d.KeyIn, log: group.Stream[entry](d, "log"), side: newSideTable(d, b.Side)}
	if b.has(renamedColumn) {
		p.table = newTable[renamedRow](d, s, b)
	} else {
		p.table = newTable[row](d, s, b)
	}
	p.change, p.look = group.CommandWithMeta(d, "change", p.apply), group.QueryWithMeta(d, "look", p.show)
	return p
}

func (p *program) apply(m group.Meta, s *state, c change) ([]entry, error) {
	timers, err := p.change.Timers(m)
	var keys []string
	e := entry{ID: c.ID, Noted: len(c.Put) > 0 && p.side.writable()}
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
	err = errors.Join(err, appending, p.table.write(m, c))
	if e.Noted {
		err = errors.Join(err, p.side.table.In(m).Put(noteOf(c.ID)))
	}
	s.Cents, s.Trail = s.Cents+c.Cents*p.scale(migratedState), s.Trail+markOf(c.ID)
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

func (p *program) show(m group.Meta, s *state, index string) (v picture, err error) {
	v.state, v.Plain = state{s.Cents / p.scale(migratedState), s.Trail}, index == plain
	v.Log, err = itemsOf(p.log.In(m))
	err = errors.Join(err, p.table.show(m, index, &v), p.side.show(m, index, &v))
	return v, err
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
