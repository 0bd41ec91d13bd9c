package past

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"
)

// The keys of picture.Part.
const partFrom, partBefore = 2, 110

func markOf(id int) string   { return fmt.Sprintf("change %04d;", id) }
func timerKey(id int) string { return fmt.Sprintf("%04d", id) }

func digest(rows []row) string {
	if len(rows) <= 8 {
		return fmt.Sprint(rows)
	}
	var sum uint64
	for _, r := range rows {
		for _, n := range [...]int{r.Key, r.Code, r.Tag, r.Value, int(r.textSum())} {
			sum = (sum ^ uint64(n)) * 0x100000001b3
		}
	}
	return fmt.Sprintf("%d rows %x", len(rows), sum)
}

// contents are all that an object has. Their maps and slices do not change.
type contents struct {
	state
	rows      map[int]row
	timers    map[int]int64 // when each is due
	recurring recurring
	log       []entry
	notes     map[int]int // the rows of the side table
	forms     form        // in which they may be stored
	life      life
	// identity tells the objects of a name apart. It is 0 while there is none.
	identity int
	left     leftLog
}

// A leftLog is the stream of the last object from which a rewind has taken the name.
type leftLog struct {
	of  int
	log []entry
}

// A life says whether an object has ended, which only the dry run of a rewind shows.
type life int

const (
	unknownLife life = iota
	living
	ended
)

func (c contents) blank() bool { return c.Trail == "" && len(c.rows) == 0 }

// shares reports whether the rows violate the index of build.Unique.
func (c contents) shares() bool { return len(c.sharing()) > 1 }

// sharing returns the keys of the rows with sharedTag.
func (c contents) sharing() (keys []int) {
	for key, r := range c.rows {
		if r.Tag == sharedTag {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

func (c contents) timerKeys() string {
	var keys []string
	for _, id := range slices.Sorted(maps.Keys(c.timers)) {
		keys = append(keys, timerKey(id))
	}
	return fmt.Sprint(keys)
}

// withRows returns the contents after the part of a change that is about rows.
func (c contents) withRows(ch change) contents {
	rows, holders := make(map[int]row), make(map[int]int)
	for key, r := range c.rows {
		if !slices.Contains(ch.Delete, key) {
			rows[key], holders[r.Code] = r, key
		}
	}
	for _, r := range ch.rows() {
		if key, taken := holders[r.Code]; taken && rows[key].Code == r.Code {
			delete(rows, key)
		}
		rows[r.Key], holders[r.Code] = r, r.Key
	}
	c.rows, c.life = rows, living
	return c
}

// after returns the contents after a command, which has appended e.
func (c contents) after(ch change, e entry) contents {
	if ch.Ends {
		return contents{life: ended}
	}
	timers := make(map[int]int64)
	maps.Copy(timers, c.timers)
	delete(timers, ch.Cancel)
	delete(timers, ch.ID)
	if ch.Timer != 0 && ch.Every == 0 {
		timers[ch.Timer] = ch.At
	}
	c.state, c.log = state{c.Cents + ch.Cents, c.Trail + markOf(ch.ID)}, append(slices.Clip(c.log), e)
	c.timers, c.recurring = timers, c.recurring.after(ch, e)
	if e.Noted {
		c.notes = withNote(c.notes, noteOf(ch.ID))
	}
	return c.withRows(ch)
}

func (c contents) picture() picture {
	all := slices.SortedFunc(maps.Values(c.rows), func(a, b row) int { return cmp.Compare(a.Key, b.Key) })
	view := func(keep func(row) bool, order func(row) int) string {
		some := slices.DeleteFunc(slices.Clone(all), func(r row) bool { return keep != nil && !keep(r) })
		slices.SortStableFunc(some, func(a, b row) int { return cmp.Compare(order(a), order(b)) })
		return digest(some)
	}
	return picture{
		state: c.state, Count: len(all), Rows: digest(all), Replayed: digest(all), Log: c.log, Notes: fmt.Sprint(c.notes),
		ByCode:  view(nil, func(r row) int { return -r.Code }),
		ByTag:   view(func(r row) bool { return r.Tag == 1 }, func(r row) int { return r.Key }),
		ByValue: view(nil, func(r row) int { return r.Value }),
		ByShare: view(nil, shareOf),
		Part:    view(func(r row) bool { return r.Key >= partFrom && r.Key < partBefore }, func(r row) int { return -r.Key }),
	}
}

// A span is the true time in which something has happened, in ns since 1970.
type span struct{ from, to int64 }

// byRewind is the cause of the versions that rewinds make.
const byRewind = "a rewind"

// A version is what an object has had from some moment on.
type version struct {
	contents
	shown picture
	cause string
	fired int  // the timer that has made it
	rang  bool // that timer recurs
	noted bool // it has written to the side table, which its contents do not show if it has also ended the object
	delta bool // it has updated a wide row
	real  span // in which callers began to see it
	timed span // in which its time must be
}

// An object is a name with all its versions, the first of which is blank.
type object struct {
	name     string
	versions []*version
	readings []*reading
	// excused is the time up to which its history may be missing.
	excused int64
	// erased is the first version that reads may show since its history was dropped.
	erased int
	// indexed has a time for which each index has answered, see indexWasReady.
	indexed map[string]int64
}

func (o *object) last() *version { return o.versions[len(o.versions)-1] }

// add appends a version. The clocks have been wrong by at most skew.
func (o *object) add(c contents, cause string, real span, skew time.Duration) place {
	if c.identity == 0 && !c.blank() {
		c.identity = len(o.versions)
	}
	timed := span{real.from - int64(skew), real.to + int64(skew)}
	delta := len(o.versions) > 0 && updatesWideRow(o.last().rows, c.rows)
	o.versions = append(o.versions, &version{contents: c, shown: c.picture(), cause: cause, delta: delta, real: real, timed: timed})
	return place{o, len(o.versions) - 1}
}

// rewound returns the contents after a rewind from the last of some versions to the first. Streams do not go back, but
// stay with their object. A timer that has fired since stays as it is. The clocks show a time within during.
func rewound(since []*version, fireTimers bool, during span) contents {
	c, now := since[0].contents, since[len(since)-1]
	c.log, c.timers, c.recurring = now.log, maps.Clone(c.timers), rewoundRecurring(since, fireTimers, during)
	if c.blank() {
		c.life = now.life
	}
	switch c.left = now.left; {
	case c.identity == now.identity:
	case len(now.log) > 0:
		c.log, c.left = nil, leftLog{now.identity, now.log}
	case c.identity == now.left.of:
		c.log, c.left = now.left.log, leftLog{}
	}
	for _, v := range since[1:] {
		if _, pending := now.timers[v.fired]; !pending && !fireTimers {
			delete(c.timers, v.fired)
		}
	}
	return c
}

// A place is one version of an object.
type place struct {
	*object
	index int
}

func (p place) version() *version { return p.versions[p.index] }

// A link says that no time shows effect without cause.
type link struct {
	cause, effect place
	broken        string // the kind of the violation
}
