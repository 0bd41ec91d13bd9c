package model

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"time"

	"github.com/raftfleet/raftfleet/internal/testing/model/driver"
)

// This file specifies tables, indexes and streams, as the documentation of package group describes them.

// contents are the rows of an object, and all items that its streams ever had. They follow from its log, and never change, so worlds share them.
type contents struct {
	rows  []Row // by key
	items [streams][]item

	results string // of the writes that have led here
	view    string
	sum     uint32            // of the items
	next    map[int]*contents // by script
}

type item struct {
	value  string
	script int // that has appended it
}

// noContents are those of a new object.
var noContents contents

func (o *object) stored() *contents { return cmp.Or(o.contents, &noContents) }

// lives returns the contents of all groups that have had the name. The last ones are those of the present group.
func (o *object) lives() []*contents { return append(slices.Clip(o.former), o.stored()) }

// write carries out the writes of a command that succeeds.
func (m *model) write(o *object, t Schema, s *Script) {
	if !t.Table {
		return
	}
	was := cmp.Or(o.contents, m.contents[""])
	if was.next[s.ID] == nil {
		c := &contents{rows: slices.Clone(was.rows), sum: was.sum, next: make(map[int]*contents)}
		for i := range c.items {
			c.items[i] = slices.Clip(was.items[i])
		}
		for _, w := range s.Writes {
			c.results += "." + strconv.Itoa(writer{c, t, w}.carryOut())
		}
		c.view, was.next[s.ID] = viewOfTables(c.rows, [streams]int{len(c.items[appended]), len(c.items[changed])}), c
	}
	o.contents = was.next[s.ID]
	o.log += o.contents.results
	m.reached(o)
}

// A writer changes contents that no world has yet.
type writer struct {
	*contents
	schema Schema
	Write
}

// carryOut returns how many rows were stored or deleted, or the number of a new item. A range delete that leaves rows returns a negative count.
func (w writer) carryOut() (n int) {
	switch w.Verb {
	case appendItem:
		w.append(appended, w.Row.String())
		return len(w.items[appended])
	case deleteRow:
		return w.delete(w.Row.Key)
	case deleteSpan, shift:
		for _, r := range w.Span.of(w.rows) {
			switch _, found := w.find(r.Key); {
			case w.Verb == shift && n < w.Span.Limit:
				n += w.put(w.shifted(r))
			case w.Verb == shift, !found: // a multi-key index may have a deleted row again
			case n == w.Span.Limit:
				return -n
			default:
				n += w.delete(r.Key)
			}
		}
	default:
		for _, r := range w.stores() {
			n += w.put(r)
		}
	}
	return n
}

func (c *contents) find(key int) (int, bool) {
	return slices.BinarySearchFunc(c.rows, key, func(r Row, key int) int { return cmp.Compare(r.Key, key) })
}

func (r Row) collides(other Row) bool {
	return r.Code != 0 && r.Code == other.Code && r.Key != other.Key
}

func (w writer) put(r Row) int {
	switch i, found := w.find(r.Key); {
	case found && w.Verb == insert, slices.ContainsFunc(w.rows, r.collides):
		return 0
	case !found:
		w.append(changed, changeOf(nil, &r))
		w.rows = slices.Insert(w.rows, i, r)
	case !r.equal(w.rows[i]):
		w.append(changed, changeOf(&w.rows[i], &r))
		w.rows[i] = r
	}
	return 1
}

func (w writer) delete(key int) int {
	i, found := w.find(key)
	if !found {
		return 0
	}
	w.append(changed, changeOf(&w.rows[i], nil))
	w.rows = slices.Delete(w.rows, i, i+1)
	return 1
}

func (w writer) append(stream int, value string) {
	if w.schema.Streams {
		w.items[stream] = append(w.items[stream], item{value, w.Row.Script})
		w.sum = crc32.Update(w.sum, crc32.IEEETable, fmt.Append(nil, value, w.Row.Script))
	}
}

func (r Row) equal(o Row) bool {
	return r.Key == o.Key && r.Tag == o.Tag && r.Code == o.Code && r.Script == o.Script && len(r.Pad) == len(o.Pad)
}

func keyOf(r Row) int    { return r.Key }
func tagOf(r Row) int    { return r.Tag }
func codeOf(r Row) int   { return r.Code }
func hasCode(r Row) bool { return r.Code != 0 }
func hasTag(r Row) bool  { return r.Tag != 0 }
func anyRow(Row) bool    { return true }

// ordered returns what an index has. Rows with equal keys are in the order of the table.
func ordered(rows []Row, key func(Row) int, where func(Row) bool) []Row {
	rows = slices.DeleteFunc(slices.Clone(rows), func(r Row) bool { return !where(r) })
	slices.SortStableFunc(rows, func(a, b Row) int { return cmp.Compare(key(a), key(b)) })
	return rows
}

// of returns all rows of the range, whatever the limit.
func (s Span) of(rows []Row) []Row {
	key := keyOf
	if s.ByTag {
		key = tagOf
	}
	within := func(k int) bool { return s.Low < k && k < s.High || !s.Open && (k == s.Low || k == s.High) }
	if s.ByLabel {
		rows = orderedByEach(rows, labelsOf, within)
	} else {
		rows = ordered(rows, key, func(r Row) bool { return within(key(r)) })
	}
	if s.Reverse {
		slices.Reverse(rows)
	}
	if s.Sieved {
		rows = slices.DeleteFunc(rows, func(r Row) bool { return !hasTag(r) })
		rows = rows[min(1, len(rows)):min(1+sievedRows, len(rows))]
	}
	return rows
}

// isLarge reports whether an index of these rows is built in the background.
func isLarge(rows []Row) bool {
	size := 0
	for _, r := range rows {
		size += len(r.Pad)
	}
	return len(rows) > 1000 || size > 1<<20
}

func changeOf(old, now *Row) string {
	return when(old != nil, "%v", old) + ">" + when(now != nil, "%v", now)
}

// viewOfTables is what answers show of the rows, and of the last numbers of the streams.
func viewOfTables(rows []Row, last [streams]int) string {
	return when(len(rows) > 0, "%s", brief(rows)) + when(last != [streams]int{}, "%v", last)
}

// brief replaces the middle of a long list with a checksum.
func brief[T any](list []T) string {
	if len(list) <= 12 {
		return fmt.Sprint(list)
	}
	return fmt.Sprintf("%v…%d in all (%08x)…%v", list[:6], len(list), crc32.ChecksumIEEE(fmt.Append(nil, list)), list[len(list)-2:])
}

// A source is one stream of a name.
type source struct {
	name   Name
	stream int
}

func (s source) String() string { return s.name.String() + "." + streamNames[s.stream] }

// A receipt says that a consumer has taken an item.
type receipt struct {
	source
	number int
	value  string
}

// has reports whether the items follow each other in a stream.
func (c *contents) has(stream int, items ...Item) bool {
	for i, it := range items {
		n := it.number()
		if n != items[0].number()+i || n < 1 || n > len(c.items[stream]) || c.items[stream][n-1].value != it.Value {
			return false
		}
	}
	return true
}

// taken reports whether no consumer waits for the item with a number, which may be 0.
func (m *model) taken(s source, c *contents, number int) bool {
	return number == 0 || !m.types[s.name.kind()].Consumers || len(m.receipts[receipt{s, number, c.items[s.stream][number-1].value}]) > 0
}

// repeatedItem counts the cases in which mayOweRepeated has let an object stay.
var repeatedItem = driver.Allowance{Reason: "an unused object may stay for an item that an earlier life has delivered too", Burst: 5, PerMille: 1}

// mayOweRepeated reports whether the receipts for the last item of a stream may all be those of former lives. A call that is repeated after its
// key has expired appends the same item again.
func (m *model) mayOweRepeated(n Name, now *contents, former []*contents) bool {
	return slices.ContainsFunc([]int{appended, changed}, func(stream int) bool {
		number := len(now.items[stream])
		if number == 0 || !m.types[n.kind()].Consumers {
			return false
		}
		value, lives := now.items[stream][number-1].value, 1
		for _, c := range former {
			if len(c.items[stream]) >= number && c.items[stream][number-1].value == value {
				lives++
			}
		}
		return len(m.receipts[receipt{source{n, stream}, number, value}]) < lives
	})
}

// owesItems reports whether a consumer has yet to take an item. That holds after End too.
func (m *model) owesItems(n Name, lives ...*contents) bool {
	return slices.ContainsFunc(lives, func(c *contents) bool {
		return !m.taken(source{n, appended}, c, len(c.items[appended])) || !m.taken(source{n, changed}, c, len(c.items[changed]))
	})
}

// mayBeTrimmed reports whether a stream may have lost its items up to a number, which may be 0.
func (m *model) mayBeTrimmed(now time.Duration, s source, c *contents, number int) bool {
	t, all := m.types[s.name.kind()], c.items[s.stream]
	if number == 0 || number > len(all) {
		return number == 0
	}
	old := t.KeepFor > 0 && m.firstCalled[all[number-1].script]+t.KeepFor <= now+m.slack
	return (old || t.KeepLast > 0 && number <= len(all)-t.KeepLast) && m.taken(s, c, number)
}

// mustBeTrimmed reports whether a stream should have lost the first of its items during a rest.
func (m *model) mustBeTrimmed(now time.Duration, t Schema, kept []Item) bool {
	age := func(i int) time.Duration { return now - kept[i].Time.Sub(m.app.start) }
	if len(kept) == 0 || t.Consumers && m.app.outage.Load() {
		return false
	}
	// An idle object that had to wait for a deploy tries again after as long as its item had been there.
	if since := now - m.deployed; age(0) > since && since < min(age(0)-since, 10*time.Minute)+time.Second {
		return false
	}
	return t.KeepFor > 0 && age(0) > t.KeepFor+patience/2 || t.KeepLast > 0 && len(kept) > t.KeepLast && age(t.KeepLast) > patience/2
}

// mayRefusePuts reports whether a command may meet a build that lacks the unique index, or may come while that is rebuilt.
func (m *model) mayRefusePuts(n Name, s *Script) bool {
	t := m.types[n.kind()]
	return t.AddsUnique && s.puts() && (m.upgraded < Nodes || m.deploying || t.Large)
}
