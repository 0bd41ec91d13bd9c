package model

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"time"

	"github.com/raftfleet/raftfleet/group"
)

// tableSet is a Schema as one build declares it.
type tableSet struct {
	Schema
	app       *App
	rows      *group.TableOf[int, Row]
	log       *group.TableOf[bool, logRow]
	tag, code *group.IndexOf[int, Row] // nil if the build lacks it
	tagOf     func(Row) int
	labels    *group.IndexOf[int, Row] // likewise
	labelsOf  func(Row) []int
	appended  *group.StreamOf[Row]
	streams   []textStream
	inspect   func(context.Context, group.Caller, string, Probes, ...group.CallOption) (Inspection, error)
	callPeek  func(context.Context, group.Caller, string, Peek, ...group.CallOption) (Answer, error)
}

type logRow struct {
	Log   string
	Stamp string `msgpack:",omitempty"`
}

// An Item is one of either stream, with its value as text.
type Item struct {
	Position group.Position
	Time     time.Time
	Value    string
}

func (it Item) number() int    { return int(it.Position.Number) }
func (it Item) String() string { return it.Position.String() + "=" + it.Value }

// textStream hides the type of a stream's items.
type textStream struct {
	last   func(group.Meta) (group.Position, error)
	read   func(m group.Meta, after group.Position, limit int) ([]Item, error)
	follow func(ctx context.Context, c group.Caller, name string, after group.Position) iter.Seq2[Item, error]
}

func declareTables[S any](a *App, d *group.Definition[S], s Schema, upgraded bool, open func(*S) state) *tableSet {
	t := &tableSet{Schema: s, app: a, tagOf: tagOf}
	if !s.Table {
		return t
	}
	t.rows, t.log = group.Table(d, "rows", keyOf), group.Table(d, "log", func(logRow) bool { return true })
	switch {
	case upgraded && s.ChangesIndex:
		t.tagOf = func(r Row) int { return r.Tag * r.Tag }
		t.tag = group.Index(t.rows, "tag", t.tagOf).Version(2)
	case upgraded || !s.AddsIndex:
		t.tag = group.Index(t.rows, "tag", tagOf)
	}
	if upgraded || !s.AddsUnique {
		t.code = group.Index(t.rows, "code", codeOf).Unique().Where(hasCode)
	}
	t.declareLabels(upgraded)
	if s.Streams {
		t.appended = group.Stream[Row](d, streamNames[appended])
		addStream(t, t.appended, Row.String)
		addStream(t, group.Changes(d, streamNames[changed], t.rows), func(c group.Change[Row]) string { return changeOf(c.Old, c.New) })
	}
	t.inspect = group.QueryWithMeta(d, "inspect", func(m group.Meta, s *S, p Probes) (Inspection, error) { return t.inspection(m, open(s), p) }).Call
	t.callPeek = group.QueryWithMeta(d, "peek", func(m group.Meta, _ *S, p Peek) (Answer, error) { return t.peek(m, p) }).Call
	return t
}

func addStream[T any](t *tableSet, s *group.StreamOf[T], text func(T) string) {
	stream := len(t.streams)
	texts := func(items ...group.Item[T]) (all []Item) {
		for _, it := range items {
			all = append(all, Item{it.Position, it.Time, text(it.Value)})
		}
		return all
	}
	if t.KeepLast > 0 {
		s.KeepLast(t.KeepLast)
	}
	if t.KeepFor > 0 {
		s.KeepFor(t.KeepFor)
	}
	if t.Consumers {
		consumer := "export-" + streamNames[stream]
		group.Consume(s, consumer, func(ctx context.Context, _ group.Caller, name string, items []group.Item[T]) error {
			if t.app.outage.Load() {
				return errors.New("the outside world does not answer")
			}
			if group.NameOf(ctx) != name { // the model notices that the items never arrive
				return errors.New("the context has another name")
			}
			t.app.consumed(source{Name(slices.Index(Names(), name)), stream}, texts(items...))
			return nil
		})
	}
	t.streams = append(t.streams, textStream{
		last: func(m group.Meta) (group.Position, error) { return s.In(m).Last() },
		read: func(m group.Meta, after group.Position, limit int) ([]Item, error) {
			page, err := s.In(m).Read(after, limit)
			return texts(page.Items...), err
		},
		follow: func(ctx context.Context, c group.Caller, name string, after group.Position) iter.Seq2[Item, error] {
			return func(yield func(Item, error) bool) {
				s.Follow(ctx, c, name, after)(func(it group.Item[T], err error) bool { return yield(texts(it)[0], err) })
			}
		},
	})
}

func (t *tableSet) logOf(m group.Meta, st state) (logRow, error) {
	if !t.LogInRow {
		return logRow{*st.log, st.Stamp}, nil
	}
	row, _, err := t.log.In(m).Get(true)
	return row, err
}

// record carries out the writes of a script, and adds it to the log.
func (t *tableSet) record(m group.Meta, st state, s *Script, note string) error {
	row, err := t.logOf(m, st)
	if err != nil {
		return err
	}
	if row.Log = entry(row.Log, s.ID, note); s.Stamps {
		row.Stamp = t.app.newStamp(m, s)
	}
	for _, w := range s.Writes {
		n, err := t.write(m, w)
		if err != nil {
			return err
		}
		row.Log += "." + strconv.Itoa(n)
	}
	if t.LogInRow {
		return t.log.In(m).Put(row)
	}
	*st.log, st.Stamp = row.Log, row.Stamp
	return nil
}

// write returns what writer.carryOut specifies.
func (t *tableSet) write(m group.Meta, w Write) (n int, err error) {
	switch w.Verb {
	case appendItem:
		p, err := t.appended.In(m).Append(w.Row)
		return int(p.Number), err
	case deleteRow:
		found, err := t.rows.In(m).Delete(w.Row.Key)
		if found {
			n++
		}
		return n, err
	case deleteSpan:
		n, more, err := t.rangeOf(m, w.Span).DeleteFirst(w.Span.Limit)
		if more {
			n = -n
		}
		return n, err
	case shift:
		for r, err := range t.rangeOf(m, w.Span).All() {
			if err == nil {
				err = t.rows.In(m).Put(w.shifted(r))
			}
			if n++; err != nil || n == w.Span.Limit {
				return n, err
			}
		}
	default:
		for _, r := range w.stores() {
			if err := t.put(m, w.Verb, r); err == nil {
				n++
			} else if !errors.Is(err, group.ErrDuplicate) {
				return n, err
			}
		}
	}
	return n, nil
}

// put looks for a duplicate itself while the unique index need not be in force, so that the result does not depend on the build.
func (t *tableSet) put(m group.Meta, v Verb, r Row) error {
	if (v == put || v == insert) && t.AddsUnique && !t.isUnique(m) {
		if all, err := readAll(t.rows.In(m).Range); err != nil {
			return err
		} else if slices.ContainsFunc(all, r.collides) {
			return group.ErrDuplicate
		}
	}
	if v == insert {
		return t.rows.In(m).Insert(r)
	}
	return t.rows.In(m).Put(r)
}

func (t *tableSet) isUnique(m group.Meta) bool {
	if t.code == nil || t.app.mixed.Load() {
		return false
	}
	_, err := t.code.In(m).Count()
	return err == nil
}

func (t *tableSet) rangeOf(m group.Meta, s Span) group.Range[int, Row] {
	r := t.rows.In(m).Range
	if s.ByLabel {
		r = t.labels.In(m)
	} else if s.ByTag {
		r = t.tag.In(m)
	}
	if s.Reverse {
		r = r.Reverse()
	}
	if s.Open {
		r = r.After(s.Low).Before(s.High)
	} else {
		r = r.From(s.Low).Through(s.High)
	}
	if s.Sieved {
		r = r.Filter(hasTag).Skip(1).Take(sievedRows)
	}
	return r
}

// readAll reads a range in pages that grow.
func readAll(r group.Range[int, Row]) (all []Row, err error) {
	for page := (group.Page[Row]{}); len(all) < 10_000; {
		if page, err = r.Page(page.Next, 2+4*len(all)); err != nil {
			return nil, err
		}
		if all = append(all, page.Rows...); page.Next == "" {
			break
		}
	}
	n, err := r.Count()
	if err == nil && n != len(all) {
		err = fmt.Errorf("the pages have %d rows, and the count is %d", len(all), n)
	}
	return all, err
}

// answer is what a command or query shows of an object.
func (t *tableSet) answer(m group.Meta, st state) Answer {
	row, _ := t.logOf(m, st) // the view has the error
	return Answer{View: t.survey(m, st).View, Stamp: row.Stamp}
}

// survey reads the state, the table and its indexes. Builds differ in their indexes, so the view shows one only if it does not fit the table.
func (t *tableSet) survey(m group.Meta, st state) (in Inspection) {
	row, err := t.logOf(m, st)
	if in.Log, in.View = row.Log, viewOf(row.Log, st.Blocked, st.Limits["quota"]); !t.Table {
		return in
	}
	note := func(another error) { err = errors.Join(err, another) }
	rows, unread := readAll(t.rows.In(m).Reverse())
	slices.Reverse(rows)
	note(unread)
	compare := func(x *group.IndexOf[int, Row], deployed bool, want []Row) {
		if x == nil {
			return
		}
		if got, err := readAll(x.In(m)); errors.Is(err, group.ErrIndexNotReady) && deployed && isLarge(rows) {
			in.NotReady = err.Error()
		} else if note(err); err == nil && !slices.EqualFunc(got, want, Row.equal) {
			note(fmt.Errorf("an index has %s", brief(got)))
		} else {
			t.noteLabels(len(got), len(rows))
		}
	}
	compare(t.tag, t.AddsIndex || t.ChangesIndex, ordered(rows, t.tagOf, anyRow))
	compare(t.labels, t.AddsIndex || t.ChangesIndex, t.labeled(rows))
	compare(t.code, t.AddsUnique, ordered(rows, codeOf, hasCode))
	var last [streams]int
	for i, s := range t.streams {
		p, err := s.last(m)
		note(err)
		last[i], in.Streams = int(p.Number), append(in.Streams, StreamState{Last: p})
	}
	in.View += viewOfTables(rows, last) + when(err != nil, "(%v)", err)
	return in
}

// scrawl returns a note unless a query is kept from changing the table.
func (t *tableSet) scrawl(m group.Meta) string {
	return when(t.Table && !errors.Is(t.rows.In(m).Put(Row{Key: 9}), group.ErrInvalidArgument), "(a query has stored a row)")
}

// Probes are the positions after which an inspection reads each stream.
type Probes struct{ After [streams][]group.Position }

// An Inspection is the result of a query that also shows what depends on the time and the build.
type Inspection struct {
	View, Log string
	NotReady  string // the error of an index
	Streams   []StreamState
}

// StreamState is a stream in an Inspection.
type StreamState struct {
	Last   group.Position
	Kept   []Item
	Probed []Outcome // for each probe
}

// probeItems is how many items a probe reads.
const probeItems = 2

func (t *tableSet) inspection(m group.Meta, st state, p Probes) (Inspection, error) {
	in := t.survey(m, st)
	for i, s := range t.streams {
		state := &in.Streams[i]
		for after := (group.Position{}); ; {
			items, err := s.read(m, after, 0)
			if err != nil {
				return in, err
			} else if len(items) == 0 {
				break
			}
			state.Kept, after = append(state.Kept, items...), items[len(items)-1].Position
		}
		for _, after := range p.After[i] {
			items, err := s.read(m, after, probeItems)
			outcome := succeeded(brief(items))
			if err != nil {
				outcome = toldOfStream(err)
			}
			state.Probed = append(state.Probed, outcome)
		}
	}
	return in, nil
}
