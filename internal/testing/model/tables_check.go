package model

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// This file checks what readers, followers and consumers get of streams. Worlds have no incarnations and no trimming: each would multiply them.

// The errors for a position.
const (
	trimmed Outcome = "trimmed"
	broken  Outcome = "broken"
)

func toldOfStream(err error) Outcome {
	switch {
	case errors.Is(err, group.ErrTrimmed):
		return trimmed
	case errors.Is(err, group.ErrStreamBroken):
		return broken
	}
	return told(err)
}

// sightings are what anyone has seen of a source.
type sightings struct {
	items  map[uint64][]Item // by number
	probes []group.Position

	followed bool
	last     []Item // that the follower has got, if any
	restored bool   // since it has got that
}

func (m *model) sightingsOf(s source) *sightings { return &m.sightings[s.name][s.stream] }

func (m *model) followed(n Name) bool {
	return m.sightings[n][appended].followed || m.sightings[n][changed].followed
}

// setBack notes a restore.
func (m *model) setBack() {
	for n := range m.sightings {
		m.sightings[n][appended].restored, m.sightings[n][changed].restored = true, true
	}
}

// mayRepeatChange reports whether two items of a stream can be equal. Each command writes rows of its own, but an edit
// may store a row of an earlier edit, also in the next object of the name at the same time.
func (m *model) mayRepeatChange(s source) bool {
	return s.stream == changed && slices.ContainsFunc(m.calls, func(c *Call) bool {
		if c == nil || len(c.Parts) == 0 || c.Parts[0].Name != s.name || c.Parts[0].Script == nil {
			return false
		}
		script := c.Parts[0].Script
		isOlder := func(r Row) bool { return r.Script != script.ID }
		return script.Edit != nil && slices.ContainsFunc(script.Edit.Rows, isOlder)
	})
}

// saw checks that an item keeps its position, and that no other item ever gets it.
func (m *model) saw(s source, items ...Item) {
	at := m.sightingsOf(s)
	if at.items == nil {
		at.items = make(map[uint64][]Item)
	}
	for i, it := range items {
		known := false
		for _, other := range at.items[it.Position.Number] {
			same := other.Position == it.Position
			alike := other.Value == it.Value && other.Time.Equal(it.Time)
			if known = known || same; same != alike && (same || !m.mayRepeatChange(s)) {
				m.violate("a position does not name one item", "%v has %v of %v, and had %v of %v", s, it, it.Time, other, other.Time)
			}
		}
		if !known {
			if at.items[it.Position.Number] = append(at.items[it.Position.Number], it); i == len(items)-1 && len(at.probes) < 24 {
				at.probes = append(at.probes, it.Position, group.Position{Number: it.Position.Number + 1})
			}
		}
	}
}

// inSomeLife keeps the worlds in which a group of the name has had contents that fit.
func (m *model) inSomeLife(now time.Duration, n Name, fit func(*contents) bool) bool {
	_, explained := m.keep(now, func(w *world) (bool, string) { return slices.ContainsFunc(w.groups[n].lives(), fit), "" })
	return explained
}

// consumed checks a batch: the consumer has taken the item before it.
func (r *runner) consumed(s source, items []Item) {
	r.observe(func(now time.Duration) {
		m := &r.model
		r.trace(now, "the consumer of %v gets %s", s, brief(items))
		fit := func(c *contents) bool { return c.has(s.stream, items...) && m.taken(s, c, items[0].number()-1) }
		if m.saw(s, items...); len(items) == 0 || len(items) > 1024 || !m.inSomeLife(now, s.name, fit) {
			m.violate("a consumer gets the wrong items", "%v: %s", s, brief(items))
		}
		for _, it := range items {
			if got := (receipt{s, it.number(), it.Value}); !slices.Contains(m.receipts[got], it.Position) {
				m.receipts[got] = append(m.receipts[got], it.Position)
			}
		}
	})
}

// follow follows a stream until the case ends. After an error for its position it begins again with the oldest item, and after others where it was.
func (r *runner) follow(s source) {
	at, begins := r.model.sightingsOf(s), false
	if r.change(func(*model) { begins, at.followed = !at.followed, true }); !begins {
		return
	}
	r.Go(func(ctx context.Context, p Port) (over bool) {
		for again := true; again; {
			var after group.Position
			again = false
			r.observe(func(time.Duration) {
				if len(at.last) > 0 {
					after = at.last[0].Position
				}
			})
			for it, err := range r.app.ops[s.name.kind()].tables.streams[s.stream].follow(ctx, p.Caller, s.name.String(), after) {
				r.observe(func(now time.Duration) {
					if err == nil {
						r.trace(now, "the follower of %v gets %v", s, it)
						r.model.followerGets(now, s, it)
					} else if why := toldOfStream(err); ctx.Err() == nil {
						r.trace(now, "the follower of %v ends: %v", s, err)
						r.model.followerEnds(now, s, why)
						again, over = why == trimmed || why == broken, why == noGroup || why == notFound
					}
				})
			}
		}
		return over
	})
	r.Wait(100 * time.Millisecond)
}

func (m *model) followerGets(now time.Duration, s source, it Item) {
	at := m.sightingsOf(s)
	if m.saw(s, it); !m.inSomeLife(now, s.name, func(c *contents) bool {
		return c.has(s.stream, append(at.last, it)...) && (len(at.last) > 0 || m.mayBeTrimmed(now, s, c, it.number()-1))
	}) {
		m.violate("a follower gets the wrong item", "%v: %v after %v", s, it, at.last)
	}
	at.last, at.restored = []Item{it}, false
}

func (m *model) followerEnds(now time.Duration, s source, why Outcome) {
	at, next := m.sightingsOf(s), 1
	if len(at.last) > 0 {
		next += at.last[0].number()
	}
	if _, explained := m.keep(now, func(w *world) (bool, string) {
		switch o := &w.groups[s.name]; why {
		case trimmed:
			return slices.ContainsFunc(o.lives(), func(c *contents) bool { return m.mayBeTrimmed(now, s, c, next) }), ""
		case broken:
			return at.restored || slices.ContainsFunc(o.former, func(c *contents) bool { return c.has(s.stream, at.last...) }), ""
		case noGroup:
			return m.types[s.name.kind()].Added && len(at.last) == 0 && (!o.exists || o.ended), ""
		case notFound: // the object may have been created since. After an item, the stream is broken instead
			return m.types[s.name.kind()].Explicit && len(at.last) == 0, ""
		case unfit:
			return m.mayNotFit(w, s.name, ""), ""
		}
		return m.shaken && (why == unknown || why == notDone || why == overloaded), ""
	}); !explained {
		m.violate("a follower ends without a reason", "%v: %s after %v", s, why, at.last)
	}
	if at.followed = why != noGroup && why != notFound; why == trimmed || why == broken {
		at.last, at.restored = nil, false
	}
}

// overdueItems returns what a consumer or follower should have got during a rest.
func (m *model) overdueItems(w *world, now time.Duration, n Name) string {
	o := &w.groups[n]
	if m.owesItems(n, o.lives()...) && !m.app.outage.Load() {
		return fmt.Sprintf("a consumer of %v does not get all items", n)
	}
	for stream, items := range o.stored().items {
		s := source{n, stream}
		switch at := m.sightingsOf(s); {
		case !at.followed || m.mayNotFit(w, n, ""):
		case len(at.last) == 0 && m.mayBeTrimmed(now, s, o.stored(), len(items)):
		case len(at.last) == 0 || at.last[0].number() != len(items) || !o.stored().has(stream, at.last...):
			return fmt.Sprintf("the follower of %v stays at %v", s, at.last)
		}
	}
	return ""
}

// upkeep is what an inspection must find done.
type upkeep uint8

const (
	nothingDone upkeep = iota
	trimmingDone
	indexesDone
)

func (r *runner) inspectAll(done upkeep) {
	for n := range Name(names) {
		if t := r.model.types[n.kind()]; done == indexesDone && t.Large || done == trimmingDone && (t.KeepLast > 0 || t.KeepFor > 0) {
			r.Do(r.inspect(n, done))
		}
	}
}

// inspect returns the job of a query. The log in its answer says which items the streams have had at that moment.
func (r *runner) inspect(n Name, done upkeep) Job {
	return func(ctx context.Context, p Port) {
		var in Inspection
		var probes Probes
		m, number, outcome, err := &r.model, -1, unknown, errors.New("the caller has died")
		r.observe(func(now time.Duration) {
			number = m.begin(now, &Call{Parts: []Part{{Name: n}}}, 0)
			probes.After = [streams][]group.Position{m.sightings[n][appended].probes, m.sightings[n][changed].probes}
		})
		if number < 0 {
			return
		}
		defer func() {
			r.returned(number, outcome, err, false)
			r.observe(func(now time.Duration) { m.inspected(now, n, in, probes, done) })
		}()
		if in, err = r.app.ops[n.kind()].tables.inspect(ctx, p.Caller, n.String(), probes); err == nil {
			outcome = succeeded(in.View)
		} else {
			outcome = told(err)
		}
	}
}

func (m *model) inspected(now time.Duration, n Name, in Inspection, probes Probes, done upkeep) {
	if done == indexesDone && in.NotReady != "" {
		m.violate("an index is not built", "%v: %s", n, in.NotReady)
	}
	for stream, st := range in.Streams {
		s, c := source{n, stream}, m.inspectedContents(now, source{n, stream}, in)
		switch m.saw(s, st.Kept...); {
		case !c.has(stream, st.Kept...) || len(st.Kept) > 0 && st.Kept[len(st.Kept)-1].Position != st.Last:
			m.violate("a stream has the wrong items", "%v has %s up to %v, and the model has %s", s, brief(st.Kept), st.Last, brief(c.items[stream]))
			return
		case !m.mayBeTrimmed(now, s, c, st.gone()):
			m.violate("a stream is trimmed too far", "%v has lost %d of %d items", s, st.gone(), st.Last.Number)
		case done == trimmingDone && m.mustBeTrimmed(now, m.types[n.kind()].Schema, st.Kept):
			m.violate("a stream is not trimmed", "%v has %s", s, brief(st.Kept))
		}
		for i, after := range probes.After[stream] {
			if right := m.mayRead(s, c, st, after); !slices.Contains(right, st.Probed[i]) {
				m.violate("a read of a stream is wrong", "%v after %v returns %s, and the model has %v", s, after, st.Probed[i], right)
			}
		}
	}
}

// gone returns how many items are trimmed.
func (st StreamState) gone() int { return int(st.Last.Number) - len(st.Kept) }

// padding finds the size of a row's Pad in its text.
var padding = regexp.MustCompile(`\+(\d+)`)

// firstPage returns the items that a probe reads. A page has at least one item, and ends early at 512 KiB.
func firstPage(items []Item) []Item {
	items = items[:min(probeItems, len(items))]
	size := 0
	for i, it := range items {
		for _, pad := range padding.FindAllStringSubmatch(it.Value, -1) {
			n, _ := strconv.Atoi(pad[1])
			size += n
		}
		if i > 0 && size > 512<<10 {
			return items[:i]
		}
	}
	return items
}

// mayRead returns the outcomes that a probe may have.
func (m *model) mayRead(s source, c *contents, st StreamState, after group.Position) []Outcome {
	next := int(after.Number) - st.gone()
	if next > len(st.Kept) {
		return []Outcome{broken}
	}
	right := trimmed
	if next >= 0 {
		right = succeeded(brief(firstPage(st.Kept[next:])))
	}
	switch {
	case after.Incarnation == 0, after.Incarnation == st.Last.Incarnation, next > 0 && st.Kept[next-1].Position == after:
		return []Outcome{right}
	case next < 0, next == 0 && slices.ContainsFunc(m.sightingsOf(s).items[after.Number], func(it Item) bool { return it.Position == after && c.has(s.stream, it) }):
		return []Outcome{right, broken} // the item is trimmed, so its incarnation does not show
	}
	return []Outcome{broken}
}
