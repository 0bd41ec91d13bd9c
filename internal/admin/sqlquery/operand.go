package sqlquery

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/admin/sqlview"
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// An operand is an expression that is simple enough for its type to be found: a literal, a column, a path into a column's JSON, or a function call.
type operand struct {
	from, to int      // its tokens
	name     int      // the position of the column's name, or -1
	path     []string // in the column's JSON; "" stands for an element of an array
	computed bool     // it is not the bare column, so SQLite converts nothing that is compared with it
	result   relation.Type
	spelling spelling // of a time
}

// literal returns the token of an operand that is a literal.
func (ts tokens) literal(o operand) (t token, is bool) {
	t = ts.at(o.from)
	return t, o.to == o.from+1 && (t.kind == stringToken || t.kind == numberToken)
}

// results has the types of functions, as far as comparisons can go wrong with them.
var results = map[string]relation.Type{
	"time": relation.Text, "timediff": relation.Text, "abs": relation.Real, "round": relation.Real, "unixepoch": relation.Real, "julianday": relation.Real,
	"count": relation.Real, "sum": relation.Real, "total": relation.Real, "avg": relation.Real, "length": relation.Real,
}

var (
	arithmetic = []string{"+", "-", "*", "/", "%", "&", "|", "<<", ">>", "~"}
	// keywords are those that an expression can follow.
	keywords = []string{"select", "distinct", "all", "from", "on", "where", "by", "having", "limit", "and", "or", "not", "is", "in", "between", "case", "when", "then", "else", "as"}
)

// expression returns the operand at a position, together with any others that operators join to it more tightly than a comparison.
func (ts tokens) expression(at int) operand {
	e := ts.operand(at)
	numeric, text := false, false
	for t := ts.at(e.to); t.is(arithmetic...) || t.is("||"); t = ts.at(e.to) {
		numeric, text = numeric || e.to > at || !t.is("+"), text || t.is("||") // a leading + changes nothing
		e = operand{from: at, to: ts.operand(e.to + 1).to, name: -1, computed: true}
	}
	if numeric && !text {
		e.result = relation.Real
	}
	return e
}

// operand returns the one that begins at a position. If there is none, it has no tokens.
func (ts tokens) operand(at int) operand {
	o := operand{from: at, to: at, name: -1}
	switch t := ts.at(at); {
	case t.kind == stringToken, t.kind == numberToken:
		o.to++
		return o
	case t.is("current_timestamp"):
		o.to, o.computed, o.result = at+1, true, relation.Time
	case t.is("current_date"):
		o.to, o.computed, o.result, o.spelling = at+1, true, relation.Time, dateOnly
	case t.is(keywords...):
	case t.is("("):
		if before := ts.at(at - 1); before.kind != wordToken || before.is(keywords...) { // otherwise these are the arguments of a call
			o.to = ts.closing(at) + 1
		}
	case t.kind == wordToken && ts.at(at+1).is("("):
		o = ts.call(at)
	case t.isName():
		for o.name = at; ts.at(o.name+1).is(".") && ts.at(o.name+2).isName(); {
			o.name += 2
		}
		o.to = o.name + 1
	}
	for ; o.to > o.from && ts.at(o.to).is("->", "->>"); o.to += 2 {
		o.path, o.computed = append(o.path, pathOf(ts.at(o.to+1))...), true
		if ts.at(o.to).is("->") && !ts.at(o.to+2).is("->", "->>") { // the result is JSON
			o.name = -1
		}
	}
	return o
}

func (ts tokens) call(at int) operand {
	end, function := ts.closing(at+1), ts[at].text
	o := operand{from: at, to: end + 1, name: -1, computed: true, result: results[function]}
	if s, isTime := ts.spellingOf(at); isTime {
		o.result, o.spelling = relation.Time, s
	}
	if !ts[at].is("min", "max", "json_extract") {
		return o
	}
	switch first := ts.operand(at + 2); {
	case function != "json_extract" && first.to == end:
		o.name, o.path, o.result, o.spelling = first.name, first.path, first.result, first.spelling
	case function == "json_extract" && first.to == end-2:
		o.name, o.path = first.name, append(first.path, pathOf(ts.at(end-1))...)
	}
	return o
}

var pathStep = regexp.MustCompile(`\."([^"]*)"|\.([^.\[]+)|\[[^\]]*\]`)

// pathOf returns the steps of what follows ->>.
func pathOf(t token) (path []string) {
	switch {
	case t.kind != stringToken:
		return []string{""}
	case !strings.HasPrefix(t.text, "$"):
		return []string{t.text}
	}
	for _, m := range pathStep.FindAllStringSubmatch(t.text, -1) {
		path = append(path, m[1]+m[2])
	}
	return path
}

// A reference is a column that a statement reads.
type reference struct{ table, column string }

// typeIn returns the type that an operand has if its name stands for a column, or "" if that is not known.
func (s *statement) typeIn(r reference, path []string) relation.Type {
	t := relation.Find(s.view.Tables, r.table)
	switch {
	case t == nil: // a table of SQLite such as json_each, whose values can have any type
		return ""
	case t.Column(r.column) < 0: // the object
		return relation.Text
	}
	c := t.Columns[t.Column(r.column)]
	if len(path) == 0 {
		return c.Type
	}
	shape := c.Shape
	for _, step := range path {
		around := t.Shapes.At(sqlview.Unwrap(t.Shapes, shape))
		if around.Meaning == relation.MeansRawJSON {
			return relation.Any
		}
		shape = around.Elem
		if i := slices.IndexFunc(around.Fields, func(f relation.ShapeField) bool { return f.Name == step }); i >= 0 {
			shape = around.Fields[i].Shape
		}
	}
	return sqlview.TypeOf(t.Shapes, shape)
}

type typedOperand struct {
	operand
	typ     relation.Type
	certain bool
	column  string // the name of the column that has given it the type, if any
}

// maxIndirections limits how many aliases and parentheses typed looks through.
const maxIndirections = 8

// typed finds the type of an operand. If that is not certain, it guesses from where the value seems to come from.
func (c *checker) typed(o operand) typedOperand {
	found, from := typedOperand{operand: o}, o
	for step := range maxIndirections {
		t, certain := c.typeOf(from)
		if t != "" && (step == 0 || t == relation.Time || t == relation.Duration || t == relation.Unsigned || certain && from.name < 0) {
			found.typ, found.certain, found.spelling, found.column = t, certain && step == 0, from.spelling, c.tokens.at(from.name).text
		}
		next, has := c.sourceOf(from)
		if certain || !has {
			break
		}
		from, found.computed = next, found.computed || next.computed
	}
	return found
}

// sourceOf returns the operand that an alias stands for, or the one whose value a subquery, parentheses or a function such as coalesce pass on.
func (c *checker) sourceOf(o operand) (source operand, has bool) {
	ts, at := c.tokens, o.from+1
	switch {
	case len(o.path) > 0:
		return o, false
	case o.name >= 0:
		source, has = c.aliases[ts[o.name].text]
		return source, has
	case ts.at(at).is("(") && ts.at(o.from).is("coalesce", "ifnull", "nullif", "min", "max", "lag", "lead", "first_value", "last_value"):
		at++
	case !ts.at(o.from).is("("):
		return o, false
	case ts.at(at).is("select"):
		at++
	case !ts.at(ts.operand(at).to).is(")"): // a row value, or more than one operand
		return o, false
	}
	source = ts.operand(at)
	return source, source.to > at && ts.at(source.to).is(")", ",", "from") && ts.closing(o.from+slices.IndexFunc(ts[o.from:], isOpening)) == o.to-1
}

func isOpening(t token) bool { return t.is("(") }

// aliases returns the expressions that the statement gives a name, whatever their scope.
func (ts tokens) aliases() map[string]operand {
	all := make(map[string]operand)
	for i := range ts {
		if !ts.at(i-1).is("select", "distinct", ",") {
			continue
		}
		e := ts.expression(i)
		name := e.to
		if ts.at(name).is("over") && ts.at(name+1).is("(") {
			name = ts.closing(name+1) + 1
		}
		if ts.at(name).is("as") {
			name++
		}
		if e.to > i && ts.at(name).isName() {
			all[ts[name].text] = e
		}
	}
	return all
}

// maxProbes limits how often a statement is prepared to resolve its names.
const maxProbes = 200

// typeOf returns the type of an operand, or "". Unless it is certain, it is that of some column with the operand's name.
func (c *checker) typeOf(o operand) (t relation.Type, certain bool) {
	if o.name < 0 {
		return o.result, o.result != ""
	}
	var candidates []reference
	for _, r := range slices.SortedFunc(maps.Keys(c.reads), func(a, b reference) int { return strings.Compare(a.table, b.table) }) {
		if r.column == c.tokens[o.name].text {
			candidates = append(candidates, r)
		}
	}
	if len(candidates) == 0 {
		return "", false
	}
	if r, has := c.resolved[o.name]; has {
		return c.typeIn(r, o.path), true
	}
	// SQLite reports each column that it resolves a name to. So the name stands for the column that is reported less often without it.
	first := o.name
	for c.tokens.at(first - 1).is(".") {
		first -= 2
	}
	if c.probes++; c.probes <= maxProbes {
		without, err := c.readsOf(c.sql[:c.tokens.at(first).from] + " NULL " + c.sql[c.tokens[o.name].to:])
		for _, r := range candidates {
			if err == nil && without[r] < c.reads[r] {
				c.resolved[o.name] = r
				return c.typeIn(r, o.path), true
			}
		}
	}
	for _, r := range candidates {
		if t = c.typeIn(r, o.path); t != relation.Text {
			break
		}
	}
	return t, false
}

// readsOf prepares a statement, and counts how often it refers to each column.
func (c *checker) readsOf(sql string) (map[reference]int, error) {
	reads := make(map[reference]int)
	c.counted = reads
	defer func() { c.counted = nil }()
	stmt, _, err := c.conn.Prepare(sql)
	if err != nil {
		return nil, err
	}
	return reads, stmt.Close()
}
