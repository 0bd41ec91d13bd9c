package deploys

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
)

// smallTable is the number of rows up to which a changed key must be noticed before any use.
const smallTable = 1000

// A stored is a row or an item as it was written.
type stored struct {
	row
	stage       stage
	couponMayGo bool // the builds have allowed a put to drop its Coupon
}

// shows reports whether a build of a stage may read the row so.
func (s stored) shows(got row, reader stage) bool {
	want := s.row
	if reader < addsNote {
		want.Note = 0
	}
	if reader >= dropsCoupon || s.couponMayGo && got.Coupon == 0 {
		want.Coupon = 0
	}
	return got == want
}

// written returns what a build of a stage stores in place of a row, which may be zero. It keeps the fields that it lacks.
func written(r row, writer stage, old stored, allDrop bool) stored {
	s := stored{row: r, stage: writer}
	if writer < addsNote {
		s.Note = old.Note
	}
	if writer >= dropsCoupon {
		s.Coupon, s.couponMayGo = old.Coupon, old.couponMayGo || allDrop || writer == migrates
	}
	return s
}

type item struct {
	stored
	position group.Position
	time     int64
	stream   int
	owed     bool // to the consumer
}

// A log is a stream of an object.
type log struct {
	items    []int // positions in object.items, by number
	mayTrim  int   // so many of them
	mayDrop  bool
	consumed bool // the consumer has certainly begun
}

// An object is what the specification knows of one name.
type object struct {
	name    string
	exists  bool
	rows    map[key]stored
	mayDrop bool // the table
	streams [2]log
	items   []item // of all streams, also of earlier lives
	newest  stage  // that has written anything in this life
}

func (o *object) clone(name string) *object {
	c := *o
	c.name, c.rows, c.items = name, maps.Clone(o.rows), slices.Clone(o.items)
	for i := range c.streams {
		c.streams[i].items = slices.Clone(c.streams[i].items)
	}
	return &c
}

func all(builds []build, are func(build) bool) bool {
	return !slices.ContainsFunc(builds, func(b build) bool { return !are(b) })
}

// allow notes what the builds of the nodes may remove by a time: only what each of them asks for.
func (o *object) allow(nodes []build, now time.Time) {
	o.mayDrop = o.mayDrop || all(nodes, func(b build) bool { return b.Table == dropped })
	for i := range o.streams {
		l := &o.streams[i]
		drops := all(nodes, func(b build) bool { return b.Streams[i].Is == dropped })
		l.mayDrop = l.mayDrop || drops
		if drops || all(nodes, func(b build) bool { return b.Streams[i].Is == declared && b.Streams[i].Consumer == dropped }) {
			l.consumed = false
			for _, n := range l.items {
				o.items[n].owed = false
			}
		}
		for l.mayTrim < len(l.items) && all(nodes, func(b build) bool { return b.Streams[i].trims(len(l.items)-l.mayTrim, now.Sub(o.oldestTime(l))) }) {
			l.mayTrim++
		}
	}
}

func (o *object) oldestTime(l *log) time.Time { return time.Unix(0, o.items[l.items[l.mayTrim]].time) }

func (s stream) trims(count int, age time.Duration) bool {
	return s.Is == declared && (s.KeepLast > 0 && count > s.KeepLast || s.KeepFor > 0 && age >= s.KeepFor)
}

// misfits reports whether a build can see that it gives a stored row another key.
func (o *object) misfits(b build) bool {
	for k, r := range o.rows {
		if b.Stage.reads(r.stage) && b.Key.of(r.row) != k {
			return true
		}
	}
	return false
}

// answered checks the answer of a build to a call, and follows what the call has done.
func (o *object) answered(c call, a answer, by build, nodes []build) *driver.Violation {
	for i, s := range by.Streams {
		if s.Is != declared {
			continue
		}
		if v := o.found(i, a.Streams[i]); v != nil {
			return v
		}
	}
	var v *driver.Violation
	switch {
	case a.Lacks, c.Do == send, c.Do == end, c.Do == rekey:
	case c.Do == read:
		v = o.read(c, a, by)
	case c.Do == add, c.Do == flood:
		o.appended(c, a, by, nodes)
	default:
		v = o.usedTable(c, a, by, nodes)
	}
	if !a.Lacks && (c.Do == end || c.Do == flood) {
		*o = object{name: o.name, items: o.items}
	}
	return v
}

// found checks the extent of a stream.
func (o *object) found(i int, e extent) *driver.Violation {
	l := &o.streams[i]
	if l.mayDrop && e.Last == 0 {
		*l = log{}
	}
	switch l.mayDrop = false; {
	case e.Last != uint64(len(l.items)):
		return driver.Violationf("a stream has lost or gained items", "%s of %s ends at %d, and must at %d", streamNames[i], o.name, e.Last, len(l.items))
	case e.First > uint64(l.mayTrim)+1:
		return driver.Violationf("items are trimmed that a build keeps", "%s of %s begins at %d, and may at %d", streamNames[i], o.name, e.First, l.mayTrim+1)
	}
	return nil
}

func (o *object) read(c call, a answer, by build) *driver.Violation {
	for n, got := range a.Found {
		number := int(a.Last.Number) - len(a.Found) + n + 1
		if want := o.items[o.streams[c.Stream].items[number-1]]; !want.shows(got, by.Stage) {
			return driver.Violationf("an item is wrong", "item %d of %s is %v, and was written as %v", number, o.name, got, want.row)
		}
	}
	return nil
}

func (o *object) appended(c call, a answer, by build, nodes []build) {
	l := &o.streams[c.Stream]
	l.consumed = l.consumed || by.Streams[c.Stream].Consumer == declared && all(nodes, func(b build) bool {
		return b.Streams[c.Stream].Is != declared || b.Streams[c.Stream].Consumer == declared
	})
	o.newest = max(o.newest, by.Stage)
	for n := range c.Count {
		at := group.Position{Incarnation: a.Last.Incarnation, Number: uint64(len(l.items) + 1)}
		l.items = append(l.items, len(o.items))
		o.items = append(o.items, item{written(c.item(n), by.Stage, stored{}, false), at, a.Time, c.Stream, l.consumed})
	}
}

func (o *object) usedTable(c call, a answer, by build, nodes []build) *driver.Violation {
	if o.mayDrop && a.Rows == 0 || o.rows == nil {
		o.rows = make(map[key]stored)
	}
	switch o.mayDrop = false; {
	case a.Rows != len(o.rows):
		return driver.Violationf("a table has lost or gained rows", "%s has %d rows, and must have %d", o.name, a.Rows, len(o.rows))
	case len(o.rows) <= smallTable && o.misfits(by):
		return driver.Violationf("a changed key is used", "build %d has answered in %s", a.Build, o.name)
	}
	store := func(r row) {
		k := by.Key.of(r)
		o.rows[k], o.newest = written(r, by.Stage, o.rows[k], all(nodes, func(b build) bool { return b.Stage >= dropsCoupon })), max(o.newest, by.Stage)
	}
	var want []key
	switch k := by.Key.of(c.Row); c.Do {
	case put:
		store(c.Row)
	case fill:
		for n := range c.Count {
			store(c.filler(n))
		}
	case remove:
		delete(o.rows, k)
	case get:
		if _, exists := o.rows[k]; exists {
			want = []key{k}
		}
	case byIndex:
		want = slices.DeleteFunc(o.keys(), func(k key) bool { return o.rows[k].Price%by.Modulus != c.Row.Price%by.Modulus })
		if by.indexInDoubt { // a build cannot compare its function with a row that it cannot read
			want = slices.DeleteFunc(want, func(k key) bool { return !by.Stage.reads(o.rows[k].stage) })
		}
	}
	if !slices.EqualFunc(want, a.Found, func(k key, got row) bool { return o.rows[k].shows(got, by.Stage) }) {
		return driver.Violationf("a read is wrong", "build %d has found %.300s in %s, which has %.300s", a.Build, fmt.Sprint(a.Found), o.name, fmt.Sprint(o.rows))
	}
	return nil
}

func (o *object) keys() []key {
	return slices.SortedFunc(maps.Keys(o.rows), func(a, b key) int { return cmp.Or(cmp.Compare(a.First, b.First), cmp.Compare(a.Second, b.Second)) })
}

// rekeyed follows a complete Rekey. Of two rows with one key, that with the higher price stays.
func (o *object) rekeyed(by build) {
	next := make(map[key]stored)
	for _, k := range o.keys() {
		r := o.rows[k]
		if to := by.Key.of(r.row); r.Price > next[to].Price {
			next[to] = r
		}
	}
	o.rows = next
}

// received checks what the consumer has taken from the object. It returns the oldest item of each stream that is still owed.
func (o *object) received(receipts []receipt, builds []build) (lacks [2]*item, v *driver.Violation) {
	byPrice := make(map[int]*item, len(o.items))
	for i := range o.items {
		byPrice[o.items[i].Price] = &o.items[i]
	}
	firstAt, atPosition := make(map[int]int), make(map[group.Position]int)
	for n, r := range receipts {
		if r.group != o.name {
			continue
		}
		it := byPrice[r.value.Price]
		switch other, taken := atPosition[r.position]; {
		case it == nil:
			return lacks, driver.Violationf("the consumer gets an item that nobody has appended", "%+v", r)
		case it.stream != r.stream:
			return lacks, driver.Violationf("the consumer gets an item of another stream", "%+v", r)
		case it.Note != r.value.Note || !it.shows(r.value, builds[r.build].Stage):
			return lacks, driver.Violationf("the consumer gets a part of an item", "%+v was written as %v", r, it.row)
		case taken && other != it.Price:
			return lacks, driver.Violationf("two items have the same position", "%+v and the one with the price %d", r, other)
		case !taken:
			atPosition[r.position], firstAt[it.Price] = it.Price, n
		}
	}
	var latest [2]int
	for i := range o.items {
		it := &o.items[i]
		switch at, taken := firstAt[it.Price]; {
		case !it.owed || it.A != "":
		case !taken:
			lacks[it.stream] = cmp.Or(lacks[it.stream], it)
		case lacks[it.stream] != nil:
			return lacks, driver.Violationf("the consumer has missed an item", "%s has delivered %v, and not %v before it", o.name, it.row, lacks[it.stream].row)
		case at < latest[it.stream]:
			return lacks, driver.Violationf("the consumer gets items out of order", "%s: %v", o.name, it.row)
		default:
			latest[it.stream] = at
		}
	}
	return lacks, nil
}
