package functions

import (
	"errors"
	"fmt"
	"path"

	"github.com/raftfleet/raftfleet/group"
)

type state struct{ Counter int }

// A seat is a row with a unique key.
type seat struct {
	Key   key
	Round string
}

func (s seat) uniqueKey() string { return fmt.Sprint(s.Round, "/", s.Key) }

var errRefused = errors.New("the application refuses the command")

// An objectType is one of the two types of the application.
type objectType struct {
	*group.Definition[state]
	seats        *group.TableOf[key, seat]
	posts        *group.TableOf[int, post]
	write        *group.Operation[state, change, answer]
	read, survey *group.Operation0[state, answer]
}

type app struct {
	onDemand, manual *objectType
	byKey            *group.GlobalIndexOf[string, seat] // of onDemand
}

func newApp(shards int) app {
	a := app{onDemand: newType("team"), manual: newType("room")}
	a.onDemand.OnDemand(group.OnDemand{})
	a.byKey = group.GlobalIndex(a.onDemand.seats, "key", seat.uniqueKey).Unique().Shards(shards)
	return a
}

func (a app) typeOf(o object) *objectType {
	if o.manual() {
		return a.manual
	}
	return a.onDemand
}

func newType(name string) *objectType {
	d := group.DefineObject(name, func() *state { return new(state) }).Errors(errRefused)
	t := &objectType{
		Definition: d,
		seats:      group.Table(d, "seats", func(s seat) key { return s.Key }),
		posts:      group.Table(d, "posts", func(p post) int { return p.ID }),
		read:       group.Query0(d, "read", func(s *state) (answer, error) { return answer{Counter: s.Counter}, nil }),
	}
	t.write = group.CommandWithMeta(d, "write", t.apply)
	t.survey = group.Query0WithMeta(d, "survey", t.list)
	return t
}

// apply touches only what the change names, and returns as little as possible. A version number in the state or
// the answer would make all commands of an object conflict, and hide what a commit fails to validate.
func (t *objectType) apply(m group.Meta, s *state, c change) (a answer, err error) {
	for _, k := range c.Delete {
		switch found, err := t.seats.In(m).Delete(k); {
		case err != nil:
			return a, err
		case !found && c.Strict:
			return a, errRefused
		case !found:
			a.Keys = append(a.Keys, k)
		}
	}
	for _, k := range c.Insert {
		if err := t.seats.In(m).Insert(seat{k, path.Dir(m.Name)}); c.Swallow && errors.Is(err, group.ErrDuplicate) {
			a.Keys = append(a.Keys, k)
		} else if err != nil {
			return a, err
		}
	}
	if s.Counter+c.Add < 0 {
		return a, errRefused
	}
	s.Counter += c.Add
	if c.Post != 0 {
		p := post{c.Post, m.Time.UnixNano(), m.Index}
		if c.Echo {
			a.Posts = []post{p}
		}
		err = t.posts.In(m).Insert(p)
	}
	if c.End {
		group.End(m)
	}
	return a, err
}

func (t *objectType) list(m group.Meta, s *state) (answer, error) {
	a := answer{Counter: s.Counter}
	for row, err := range t.seats.In(m).All() {
		if err != nil {
			return a, err
		}
		a.Keys = append(a.Keys, row.Key)
	}
	page, err := t.posts.In(m).Page("", maxPosts)
	a.Posts = page.Rows
	return a, err
}
