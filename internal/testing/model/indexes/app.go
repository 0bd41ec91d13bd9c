package indexes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

const removeAfter = 3 * time.Minute

// A build has the forms of its indexes, and 0 for one that it lacks. With codes it also has aliases and slugs.
type build struct {
	Code, Rank int
	Dropped    bool // the unique ones
	Migrations migrations
}

func (b build) unique() []index {
	if b.Code == 0 {
		return nil
	}
	return []index{{codes, b.Code}, {aliases, 1}, {slugs, 1}}
}

func (b build) indexes() []index {
	if b.Rank == 0 {
		return b.unique()
	}
	return append(b.unique(), index{ranks, b.Rank})
}

type state struct {
	Version int
	Slug    row
}

// A picture is all that an object has.
type picture struct {
	State state
	Rows  []row
}

// A change is what a command does. Its argument is only the ID.
type change struct {
	id, object int
	call       *call // nil for a timer or a message
	edits      []edit
	followUps  []*change

	swallows   bool // it goes on after ErrDuplicate
	fails      bool
	ends       bool
	byOperator bool // it is an edit or an import, and runs no command

	cause  *change       // that schedules or sends it
	after  time.Duration // 0 for a message
	began  int64         // it cannot have run before
	tried  []attempt     // in any run
	putOff bool          // its own object has refused it
}

type edit struct {
	row     row  // it deletes the slot unless it has Made
	wanders bool // each run gives it another code
}

func (c *change) String() string {
	var parts []string
	for _, e := range c.edits {
		switch {
		case e.row.Made == 0:
			parts = append(parts, fmt.Sprint("delete ", e.row.ID))
		case e.wanders:
			parts = append(parts, "with any code "+e.row.String())
		default:
			parts = append(parts, e.row.String())
		}
	}
	for _, f := range c.followUps {
		parts = append(parts, fmt.Sprintf("after %v %v", f.after, f))
	}
	for i, is := range []bool{c.swallows, c.fails, c.ends, c.byOperator} {
		if is {
			parts = append(parts, []string{"swallow", "fail", "end", "by an operator"}[i])
		}
	}
	return fmt.Sprintf("%s#%d(%s)", objectNames[c.object], c.id, strings.Join(parts, "; "))
}

// An app is what the builds on all nodes share with the model. The simulator runs one piece of work at a time, so it needs no lock.
type app struct {
	settings
	now      func() int64
	note     func(format string, args ...any)
	changes  []*change  // by ID
	versions []*version // by number; the first one is nil
	known    map[string]*version
	runs     int
}

type program struct {
	*group.Definition[state]
	*app
	build
	table   *group.TableOf[int, row]
	change  *group.Operation[state, int, int] // returns the number of its version
	look    *group.Operation0[state, picture]
	put     *group.Operation[state, row, group.None] // for copies, which have no versions
	ended   *group.Action[state, int]
	readers map[index]reader
}

var errFails = errors.New("the command fails")

func (a *app) newProgram(b build) *program {
	var how group.OnDemand
	if a.Expires {
		how.RemoveAfter = removeAfter
	}
	d := group.DefineObject(typeName, func() *state { return new(state) }).OnDemand(how).Errors(errFails)
	if a.History {
		d.KeepHistory(24 * time.Hour)
	}
	p := &program{Definition: d, app: a, build: b, table: group.Table(d, "rows", func(w row) int { return w.ID }), readers: make(map[index]reader)}
	p.change, p.look = group.CommandWithMeta(d, "change", p.apply), group.Query0WithMeta(d, "look", p.show)
	p.put = group.CommandWithMeta(d, "put", func(m group.Meta, _ *state, w row) (group.None, error) {
		return group.None{}, p.table.In(m).Put(p.stored(w))
	})
	b.Migrations.declare(p.table)
	p.ended = group.Effect(d, "ended", func(_ context.Context, _ group.Caller, _ string, number int) error { // no state is left to show this version
		a.versions[number].confirm(a.now())
		return nil
	})
	for _, x := range b.indexes() {
		if x.name == slugs {
			rowOf := func(s state) row { return s.Slug }
			of := group.GlobalStateMultiIndex(d, x.name, func(s state) []int { return x.keysOf(rowOf(s)) })
			p.readers[x] = readerOf[state]{declare(p, x, of), rowOf, 0}
		} else {
			of := group.GlobalMultiIndex(p.table, x.name, x.storedKeysOf)
			b.Migrations.declareSameKeys(of)
			p.readers[x] = readerOf[row]{declare(p, x, of), p.loaded, b.Migrations.shift()}
		}
	}
	return p
}

func declare[R any](p *program, x index, of *group.GlobalIndexOf[int, R]) *group.GlobalIndexOf[int, R] {
	of.Shards(p.Shards).Version(x.form)
	if x.name != ranks {
		of.Unique()
	}
	if x.name != ranks && p.build.Dropped {
		of.Dropped()
	}
	return of
}

func (p *program) apply(m group.Meta, s *state, id int) (int, error) {
	c := p.changes[id]
	number, err := p.versionOf(m, s)
	if err != nil {
		return 0, err
	}
	v := p.versions[number].next(c)
	for _, e := range c.edits {
		if err := p.edit(m, s, v, e); err != nil {
			return 0, err
		}
	}
	if c.fails {
		return 0, errFails
	}
	s.Version = p.numberOf(v)
	for _, f := range c.followUps {
		if err := p.followUp(m, f); err != nil {
			return 0, err
		}
	}
	if c.ends {
		group.End(m)
		return s.Version, p.ended.Do(m, strconv.Itoa(id), s.Version)
	}
	return s.Version, nil
}

func (p *program) followUp(m group.Meta, f *change) error {
	if f.after == 0 {
		return p.change.Send(m, objectNames[f.object], f.id)
	}
	return p.change.Schedule(m, strconv.Itoa(f.id), m.Time.Add(f.after), f.id)
}

func (p *program) edit(m group.Meta, s *state, v *version, e edit) (err error) {
	c, w := v.change, e.row
	if e.wanders {
		p.runs++
		w.Code = 1 + p.runs%p.Keys
	}
	var attempts []attempt
	for _, x := range p.unique() {
		a := attempt{x, c.object, w}
		if attempts = append(attempts, a); !slices.Contains(c.tried, a) {
			c.tried = append(c.tried, a)
		}
	}
	switch {
	case w.ID == 0:
		s.Slug = w
	case w.Made == 0:
		_, err = p.table.In(m).Delete(w.ID)
	default:
		err = p.table.In(m).Put(p.stored(w))
	}
	if err == nil && w.Made == 0 {
		v.rows[w.ID] = row{}
	} else if err == nil {
		v.rows[w.ID] = w
	}
	if c.cause != nil && !isAnswer(err) {
		p.note("  #%d is refused: %v", c.id, err)
		c.putOff = c.putOff || errors.Is(err, group.ErrStateMismatch) || errors.Is(err, group.ErrNoSpace)
	}
	if !c.swallows || !errors.Is(err, group.ErrDuplicate) {
		return err
	}
	var own world
	own[c.object] = v
	for _, a := range attempts {
		if blames(err, a.index) && !a.collidesIn(&own) {
			v.refused = append(v.refused, a)
		}
	}
	return nil
}

func blames(err error, x index) bool { return strings.Contains(err.Error(), strconv.Quote(x.name)) }

// numberOf gives runs with the same outcome the same number, since a transaction function compares their results.
func (a *app) numberOf(v *version) int {
	key := fmt.Sprint(v.parent, v.change.id, v, v.refused)
	if a.known[key] == nil {
		v.number, a.versions, a.known[key] = len(a.versions), append(a.versions, v), v
	}
	return a.known[key].number
}

func (p *program) show(m group.Meta, s *state) (all picture, err error) {
	all.State = *s
	if all.State.Version, err = p.versionOf(m, s); err != nil {
		return all, err
	}
	for w, err := range p.table.In(m).Before(slots).All() {
		if err != nil {
			return all, err
		}
		all.Rows = append(all.Rows, p.loaded(w))
	}
	return all, nil
}

// A hit is a row that an index has found.
type hit struct {
	object int // -1 for an unknown name
	row    row
}

// A listing asks for the rows of an index, from a key on.
type listing struct {
	From, Limit int
	Reverse     bool
	Including   []string
}

// A reader is an index over rows or states.
type reader interface {
	get(ctx context.Context, c group.Caller, key int) (hit, bool, error)
	list(ctx context.Context, c group.Caller, l listing) ([]hit, error)
	CatchUp(context.Context, group.Caller) error
}

type readerOf[R any] struct {
	*group.GlobalIndexOf[int, R]
	rowOf func(R) row
	shift int // of the stored keys
}

func (r readerOf[R]) hitOf(h group.Hit[R]) hit {
	return hit{slices.Index(objectNames[:], h.Object), r.rowOf(h.Row)}
}

func (r readerOf[R]) get(ctx context.Context, c group.Caller, key int) (hit, bool, error) {
	h, found, err := r.Get(ctx, c, key+r.shift)
	return r.hitOf(h), found, err
}

func (r readerOf[R]) list(ctx context.Context, c group.Caller, l listing) (all []hit, err error) {
	some := r.From(l.From + r.shift)
	if l.Reverse {
		some = some.Reverse()
	}
	for cursor, including := "", l.Including; ; including = nil {
		page, err := some.Including(including...).Page(ctx, c, cursor, l.Limit)
		for _, h := range page.Rows {
			all = append(all, r.hitOf(h))
		}
		if cursor = page.Next; cursor == "" || err != nil {
			return all, err
		}
	}
}
