package functions

import (
	"fmt"
	"slices"
	"time"
)

// A refusal is an error that tells the caller something about the state.
type refusal string

const (
	duplicate refusal = "ErrDuplicate"
	refused   refusal = "errRefused"
	noGroup   refusal = "ErrNoGroup"
)

// An answer is all that a caller learns from an operation.
type answer struct {
	Refusal refusal
	Counter int
	Owner   object
	Keys    []key // that a survey has found, or that a command has not been able to delete or insert
	Posts   []post
}

// A post has the Meta of the command that has stored it.
type post struct {
	ID    int
	Time  int64
	Index uint64
}

func (p post) String() string {
	return fmt.Sprintf("#%d(time %s, index %d)", p.ID, time.Unix(0, p.Time).UTC().Format("04:05.000000"), p.Index)
}

func (a answer) String() string {
	text := when(a.Refusal != "", " ", a.Refusal) + when(a.Counter != 0, " ", a.Counter) +
		when(a.Owner != 0, " ", a.Owner) +
		when(len(a.Keys) > 0, " ", a.Keys) + when(len(a.Posts) > 0, " ", a.Posts)
	return "=>" + text + when(text == "", " -")
}

// yes reports whether a read has found something, or a command has done all that it should.
func (a answer) yes(v verb) bool {
	if v == write {
		return a.Refusal == "" && len(a.Keys) == 0
	}
	return a.Counter > 0 || a.Owner != 0
}

// A world is the state of a round at one moment. It has no way to give a key two rows.
type world struct {
	objects [maxObjects]objectState
	owners  [maxKeys]object
}

type objectState struct {
	created bool // only for manual objects
	counter int16
	newest  uint8  // the last post whose Meta is known
	posts   uint64 // a bit for each ID
}

// maxPosts is the highest ID of a post.
const maxPosts = 63

func (w *world) keysOf(o object) (keys []key) {
	for k, owner := range w.owners {
		if owner == o {
			keys = append(keys, key(k))
		}
	}
	return keys
}

// apply runs an operation. Its answer has only the IDs of posts.
func (w *world) apply(o op) (a answer) {
	s := &w.objects[o.object]
	switch {
	case o.verb == lookUp:
		a.Owner = w.owners[o.key]
	case o.verb == create:
		s.created = true
	case o.object.manual() && !s.created:
		a.Refusal = noGroup
	case o.verb == read:
		a.Counter = int(s.counter)
	case o.verb == survey:
		a.Counter, a.Keys = int(s.counter), w.keysOf(o.object)
		for id := range maxPosts + 1 {
			if s.posts&(1<<id) != 0 {
				a.Posts = append(a.Posts, post{ID: id})
			}
		}
	default:
		before := *w
		if a = w.write(o.object, o.change); a.Refusal != "" {
			*w = before
		}
	}
	return a
}

func (w *world) write(o object, c change) (a answer) {
	for _, k := range c.Delete {
		switch {
		case w.owners[k] == o:
			w.owners[k] = 0
		case c.Strict:
			return answer{Refusal: refused}
		default:
			a.Keys = append(a.Keys, k)
		}
	}
	for _, k := range c.Insert {
		switch {
		case w.owners[k] == 0:
			w.owners[k] = o
		case !c.Swallow:
			return answer{Refusal: duplicate}
		default:
			a.Keys = append(a.Keys, k)
		}
	}
	s := &w.objects[o]
	if s.counter += int16(c.Add); s.counter < 0 {
		return answer{Refusal: refused}
	}
	if c.Post != 0 {
		s.posts |= 1 << c.Post
	}
	if c.Echo {
		a.Posts = []post{{ID: c.Post}}
	}
	if c.End {
		*s = objectState{}
		for _, k := range w.keysOf(o) {
			w.owners[k] = 0
		}
	}
	return a
}

func (a answer) matches(b answer) bool {
	return a.Refusal == b.Refusal && a.Counter == b.Counter && a.Owner == b.Owner && slices.Equal(a.Keys, b.Keys) &&
		slices.EqualFunc(a.Posts, b.Posts, func(p, q post) bool { return p.ID == q.ID })
}

func (w world) String() (text string) {
	for o := object(1); o < maxObjects; o++ {
		if s, keys := w.objects[o], w.keysOf(o); s != (objectState{}) || keys != nil {
			text += fmt.Sprintf(" %v{counter %d, keys %v%s}", o, s.counter, keys, when(s.newest != 0, ", last post #", s.newest))
		}
	}
	return text + when(text == "", " nothing")
}
