package indexes

import (
	"fmt"
	"iter"
	"slices"
	"strings"
)

// A row is in slot ID of its object. Slot 0 is the state. A key of 0 is none.
type row struct {
	ID             int
	Code           int
	Alias1, Alias2 int
	Rank           int
	Made           int // the change that has put it, or 0 if the slot is empty
	Era            int // only in a stored row, see migrations
}

func (w row) String() string {
	if w.ID == 0 {
		return fmt.Sprintf("slug %d #%d", w.Code, w.Made)
	}
	return fmt.Sprintf("row %d{code %d, aliases %d %d, rank %d #%d}", w.ID, w.Code, w.Alias1, w.Alias2, w.Rank, w.Made)
}

// The names of the indexes. All but the last are unique.
const codes, aliases, slugs, ranks = "code", "alias", "slug", "rank"

// An index is one form of it. Form 2 gives two values the same key.
type index struct {
	name string
	form int
}

func (x index) String() string { return fmt.Sprintf("%s/%d", x.name, x.form) }

func (x index) keysOf(w row) []int {
	var keys []int
	switch {
	case (x.name == slugs) != (w.ID == 0):
	case x.name == aliases:
		keys = slices.Compact([]int{w.Alias1, w.Alias2})
	case x.name == ranks:
		keys = []int{w.Rank}
	default:
		keys = []int{w.Code}
	}
	for i := range keys {
		keys[i] = (keys[i] + x.form - 1) / x.form
	}
	return slices.DeleteFunc(keys, func(key int) bool { return key == 0 })
}

func (x index) has(w row, key int) bool { return slices.Contains(x.keysOf(w), key) }

// A version is what one run of a command has made of an object. The state has its number, so whoever sees an object learns which runs were committed, and in
// which order. That settles the outcomes of timers, messages, and calls whose answers were lost.
type version struct {
	number  int
	parent  *version // nil for the first one of a life
	change  *change
	rows    [slots]row
	edited  int       // the ID of the last edit of an operator that it has
	refused []attempt // the duplicates that the command has swallowed, unless the object itself explains them
	seen    int64     // when it was first known to be committed, or 0
	rerun   bool      // a restored fleet has made it for a transaction of the former one
}

func (v *version) String() string {
	if v == nil {
		return "nothing"
	}
	var rows []string
	for _, w := range v.rows {
		if w.Made != 0 {
			rows = append(rows, w.String())
		}
	}
	return fmt.Sprintf("v%d[%s]", v.number, strings.Join(rows, ", "))
}

// row returns that of a slot. v may be nil.
func (v *version) row(slot int) row {
	if v == nil {
		return row{}
	}
	return v.rows[slot]
}

// next returns a version that a change has yet to make of v, which may be nil.
func (v *version) next(c *change) *version {
	if v == nil {
		return &version{change: c}
	}
	return &version{parent: v, change: c, rows: v.rows, edited: v.edited}
}

// confirm notes that the version, which may be nil, is committed by now.
func (v *version) confirm(now int64) {
	for ; v != nil && v.seen == 0; v = v.parent {
		v.seen = now
	}
}

// follows reports whether another version is this one, or one of those from which it was made.
func (v *version) follows(other *version) bool {
	for v != nil && v != other {
		v = v.parent
	}
	return v != nil
}

// A world has the version of each object at one moment, and nil for one that does not exist.
type world [objectCount]*version

// A place is a slot of an object.
type place struct{ object, slot int }

func (w *world) all() iter.Seq2[place, row] {
	return func(yield func(place, row) bool) {
		for object, v := range w {
			for slot := range slots {
				if v.row(slot).Made != 0 && !yield(place{object, slot}, v.rows[slot]) {
					return
				}
			}
		}
	}
}

func (w *world) holders(x index, key int) (all []place) {
	for p, row := range w.all() {
		if x.has(row, key) {
			all = append(all, p)
		}
	}
	return all
}

// duplicates returns the rows that share a key which they did not have in an earlier world.
func (w *world) duplicates(x index, earlier *world) (all []place) {
	for p, row := range w.all() {
		if slices.ContainsFunc(x.keysOf(row), func(key int) bool { return !x.has(earlier[p.object].row(p.slot), key) && len(w.holders(x, key)) > 1 }) {
			all = append(all, p)
		}
	}
	return all
}

// An attempt is a row that a command has tried to put, with one of the unique indexes of its build.
type attempt struct {
	index  index
	object int
	row    row
}

// meets reports whether another row has one of its keys.
func (a attempt) meets(p place, other row) bool {
	return p != place{a.object, a.row.ID} && slices.ContainsFunc(a.index.keysOf(a.row), func(key int) bool { return a.index.has(other, key) })
}

func (a attempt) collidesIn(w *world, except ...place) bool {
	for p, row := range w.all() {
		if a.meets(p, row) && !slices.Contains(except, p) {
			return true
		}
	}
	return false
}

func (w world) String() (text string) {
	for object, v := range w {
		text += fmt.Sprintf("\n      %s has %v", objectNames[object], v)
	}
	return text
}
