package model

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// Schema says what the objects of a type have beside their state.
type Schema struct {
	Table     bool // with a plain, a multi-key and a unique index. All else needs it
	LogInRow  bool // so most commands leave the state as it is
	Streams   bool // one for appends, and one with the changes of the table
	Consumers bool // one for each stream
	KeepLast  int
	KeepFor   time.Duration
	Large     bool // an object is filled, so that indexes are built in the background

	// What the new build does to the indexes.
	AddsIndex, ChangesIndex, AddsUnique bool
}

// The streams of a type.
const (
	appended = iota
	changed
	streams
)

var streamNames = [streams]string{"appended", "changed"}

// A Row is one of the table.
type Row struct {
	Key    int
	Tag    int // has a plain index
	Code   int // is unique, unless it is 0
	Script int // that has stored it
	Pad    []byte
}

// A Write is one thing that a command does to the table or a stream. The log gets its result.
type Write struct {
	Verb Verb
	Row  Row
	Span Span
}

const (
	put        Verb = "put"
	insert     Verb = "insert"
	deleteRow  Verb = "delete"
	deleteSpan Verb = "delete range"
	shift      Verb = "shift" // a loop over a range stores each row under the next key
	appendItem Verb = "append"
	fillMany   Verb = "fill with many rows"
	fillWide   Verb = "fill with wide rows"
)

// A Span is the first rows of a range.
type Span struct {
	Low, High, Limit     int
	Open, ByTag, Reverse bool // an open range lacks both of its bounds
	ByLabel              bool // the multi-key index takes the place of the plain one
	Sieved               bool // of the rows with a tag, it skips one and takes sievedRows
}

const sievedRows = 3

// stores returns what a put, an insert or a fill stores.
func (w Write) stores() (all []Row) {
	count, pad := 1100, 0
	switch w.Verb {
	case put, insert:
		return []Row{w.Row}
	case fillWide:
		count, pad = 4, 400<<10
	}
	for i := range count {
		all = append(all, Row{Key: 100 + i, Tag: 10 + i%7, Code: 100 + i, Script: w.Row.Script, Pad: make([]byte, pad)})
	}
	return all
}

func (w Write) shifted(r Row) Row { return Row{Key: r.Key + 1, Tag: r.Tag, Script: w.Row.Script} }

func (s *Script) puts() bool {
	return s != nil && (s.Edit != nil || slices.ContainsFunc(s.Writes, func(w Write) bool { return w.Verb != deleteRow && w.Verb != deleteSpan && w.Verb != appendItem }))
}

func (r Row) String() string {
	return fmt.Sprintf("%d/t%d/c%d#%d%s", r.Key, r.Tag, r.Code, r.Script, when(len(r.Pad) > 0, "+%d", len(r.Pad)))
}

func (w Write) String() string {
	switch w.Verb {
	case put, insert, appendItem:
		return fmt.Sprint(w.Verb, " ", w.Row)
	case deleteRow:
		return fmt.Sprint(w.Verb, " ", w.Row.Key)
	case deleteSpan, shift:
		return fmt.Sprintf("%s %+v", w.Verb, w.Span)
	}
	return string(w.Verb)
}

func (s Schema) String() string {
	return words(", ", when(s.Table, "a table"), when(s.LogInRow, "the log in a row"), when(s.Streams, "streams"), when(s.Consumers, "consumers"),
		when(s.KeepLast > 0, "KeepLast %d", s.KeepLast), when(s.KeepFor > 0, "KeepFor %v", s.KeepFor), when(s.AddsIndex, "the new build adds the plain index"),
		when(s.ChangesIndex, "the new build changes the plain index"), when(s.AddsUnique, "the new build adds the unique index"))
}

// WithTables returns a target that has the same cases, with tables and streams added to them.
func (t Target) WithTables() Target {
	t.Name, t.Features = t.Name+"-tables", t.Features|AllTables
	return t
}

// RowsOnDisk reports whether the nodes of a seed keep even small tables on disk.
func (a *App) RowsOnDisk(seed uint64) bool {
	return seed%7 != 6 && a.hasTables
}

// addTables gives a finished case its tables and streams.
func (g *generator) addTables(seed uint64) {
	if g.Rand = rand.New(rand.NewPCG(seed, 0x7461626c6573)); !g.focused {
		g.on |= AllTables
	}
	for i := range g.Types {
		if t := &g.Types[i]; !t.Machine {
			t.Schema = g.newSchema(t)
		}
	}
	steps, seen, upgraded := g.Steps, make(map[*Script]bool), 0
	g.Steps = nil
	fills := g.has(LargeTables, 8) || g.focused && g.on&LargeTables != 0
	for _, s := range steps {
		switch n := g.name(); {
		case s.Do != call || !g.Types[n.kind()].Table:
		case fills:
			g.fill(n)
			fills = false
		case g.Compared, len(g.Steps) > 0 && g.Steps[len(g.Steps)-1].Do == Fault:
		case g.has(Builds, 12): // a stale index takes a deploy, a rollback and another deploy
			upgraded = Nodes - upgraded
			g.add(&Step{Do: deploy, Nodes: upgraded})
		case !g.Types[n.kind()].Streams:
		case g.chance(12):
			g.add(&Step{Do: follow, Name: n, Stream: g.IntN(streams)})
		case g.chance(15):
			g.add(&Step{Do: look})
		case g.Types[n.kind()].Consumers && g.chance(12):
			g.add(&Step{Do: pick(g.Rand, outage, repair)})
		}
		for _, c := range s.Calls {
			for _, p := range c.Parts {
				g.addWrites(p.Name, p.Script, seen)
			}
		}
		g.Steps = append(g.Steps, s)
	}
}

func (g *generator) newSchema(t *Type) Schema {
	s := Schema{Table: true, LogInRow: !t.Renames && g.chance(40), Streams: g.has(Streams|Consumers, 70), AddsIndex: g.has(Builds, 50), AddsUnique: g.has(Builds, 30)}
	if s.ChangesIndex = !s.AddsIndex && g.has(Builds, 50); s.Streams {
		s.Consumers, s.KeepLast, s.KeepFor = g.has(Consumers, 60), pick(g.Rand, 0, 0, 1, 3), pick(g.Rand, 0, 0, 5*time.Second, time.Minute)
	}
	return s
}

func (g *generator) fill(n Name) {
	g.scripts++
	t, w := &g.Types[n.kind()], Write{Verb: fillMany, Row: Row{Script: g.scripts}}
	if t.Large = true; !t.Consumers && g.chance(30) { // consumers could get so far behind that End is refused
		w.Verb = fillWide
	}
	g.add(&Step{Do: call, Calls: []*Call{{Parts: []Part{{Name: n, Script: &Script{ID: g.scripts, Writes: []Write{w}}}}}}})
}

// addWrites adds to a script of a group, and to all that follow from it.
func (g *generator) addWrites(n Name, s *Script, seen map[*Script]bool) {
	if s == nil || seen[s] {
		return
	}
	seen[s] = true
	for t := g.Types[n.kind()]; t.Table && len(s.Writes) < 5 && g.chance(75); {
		w := g.write(t.Schema, s.ID)
		if s.Writes = append(s.Writes, w); g.chance(8) {
			s.Writes = append(s.Writes, w)
		}
	}
	for _, a := range s.Acts {
		switch a.Verb {
		case schedule:
			g.addWrites(n, a.Script, seen)
		case send, ask:
			g.addWrites(a.To, a.Script, seen)
			g.addWrites(n, a.Then, seen)
		}
	}
}

// write draws keys from both sides of those that a fill stores.
func (g *generator) write(s Schema, script int) Write {
	w := Write{
		Verb: pick(g.Rand, put, put, put, put, insert, deleteRow, deleteSpan, shift),
		Row:  Row{Key: pick(g.Rand, -1, 0, 1, 2, 3, 5000), Tag: g.IntN(4) - 1, Code: g.IntN(5), Script: script},
		Span: Span{Low: g.IntN(3) - 2, High: pick(g.Rand, 1, 2, 3, 5000), Limit: pick(g.Rand, 1, 2, 5, 300), Open: g.chance(50), Reverse: g.chance(40)},
	}
	if w.Span.ByTag = !s.AddsIndex && !s.ChangesIndex && g.chance(40); s.Streams && g.chance(25) {
		w.Verb = appendItem
	}
	w.Span.ByLabel, w.Span.Sieved = w.Span.ByTag && script%2 == 0, script%5 == 0
	return w
}
