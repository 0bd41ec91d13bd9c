package sqlquery

import (
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/raftfleet/raftfleet/internal/admin/tabular"
	"github.com/raftfleet/raftfleet/internal/state/relation"
)

// SQLite compares values of different types, and times in different spellings, without an error and with a result that looks plausible. A checker
// converts each literal to the type of what it is compared with. It converts only where it is certain of that type, and warns elsewhere.
type checker struct {
	*statement
	conn *sqlite3.Conn
	sql  string

	reads    map[reference]int
	probes   int
	replaced map[int]string // by the position of a literal
	compared map[int]bool   // the literals whose other operand has a known type
	// doubtful says that a uint64 column may be compared with text in a way that only the affinity of an INTEGER column would convert.
	doubtful bool
}

// check returns the text of a valid statement with its literals converted.
func (s *statement) check(conn *sqlite3.Conn, sql string) (converted string, doubtful bool, err error) {
	c := &checker{statement: s, conn: conn, sql: sql, replaced: make(map[int]string), compared: make(map[int]bool)}
	if c.reads, err = c.readsOf(sql); err != nil {
		return "", false, err
	}
	for i := range c.tokens {
		if !bindsTighter(c.tokens.at(i - 1)) {
			c.comparisonAt(i)
		}
	}
	c.checkOtherLiterals()
	var b strings.Builder
	at := 0
	for _, i := range slices.Sorted(maps.Keys(c.replaced)) {
		b.WriteString(sql[at:c.tokens[i].from] + " " + c.replaced[i] + " ")
		at = c.tokens[i].to
	}
	return b.String() + sql[at:], c.doubtful && c.readsType(relation.Unsigned), nil
}

var comparisons = []string{"=", "==", "<>", "!=", "<", "<=", ">", ">=", "is"}

// bindsTighter reports whether the operand next to a token is only a part of what is compared.
func bindsTighter(t token) bool {
	return t.is(comparisons...) || t.is("||", "->", "->>", "*", "/", "%", "+", "-", "&", "|", "<<", ">>", "~", ".", "collate")
}

// comparisonAt checks the comparison that begins at a position, if there is one.
func (c *checker) comparisonAt(at int) {
	ts := c.tokens
	left := ts.operand(at)
	next := left.to
	if ts.at(next).is("not") {
		next++
	}
	var starts []int // of the other operands
	switch operator := ts.at(next); {
	case left.to == at:
	case operator.is(comparisons...):
		for next++; ts.at(next).is("not", "distinct", "from"); {
			next++
		}
		starts = []int{next}
	case operator.is("between"):
		starts = []int{next + 1}
		if end := ts.operand(next + 1).to; ts.at(end).is("and") {
			starts = append(starts, end+1)
		}
	case operator.is("in") && ts.at(next+1).is("("):
		for next++; len(starts) == 0 || ts.at(next).is(","); next = ts.operand(next + 1).to {
			starts = append(starts, next+1)
		}
	case operator.is("when") && ts.at(at-1).is("case"):
		t, _ := c.typeOf(left)
		c.doubtful = c.doubtful || t == relation.Unsigned
	}
	if len(starts) == 0 {
		return
	}
	l, equality := c.typed(left), !ts.at(left.to).is("<", "<=", ">", ">=") && !ts.at(next).is("between")
	for _, start := range starts {
		right := ts.operand(start)
		if right.to == start || bindsTighter(ts.at(right.to)) {
			c.doubtful = c.doubtful || l.typ == relation.Unsigned && !ts.at(start).is("-")
			continue
		}
		r := c.typed(right)
		c.compare(l, r, equality)
		c.compare(r, l, equality)
	}
}

type typedOperand struct {
	operand
	typ     relation.Type
	certain bool
}

func (c *checker) typed(o operand) typedOperand {
	t, certain := c.typeOf(o)
	return typedOperand{o, t, certain}
}

func (c *checker) textOf(o operand) string {
	return c.sql[c.tokens[o.from].from:c.tokens[min(o.to, len(c.tokens))-1].to]
}

func isNumeric(t relation.Type) bool {
	return slices.Contains([]relation.Type{relation.Integer, relation.Unsigned, relation.Real, relation.Boolean, relation.Duration}, t)
}

// compare checks whether the other operand suits one of a known type.
func (c *checker) compare(o, other typedOperand, equality bool) {
	literal, isLiteral := c.tokens.literal(other.operand)
	if !isLiteral {
		isNull := c.tokens.at(other.from).is("null")
		c.doubtful = c.doubtful || o.typ == relation.Unsigned && !isNumeric(other.typ) && !isNull
		isText := other.typ == relation.Text && other.certain
		if o.typ == relation.Time && (isNumeric(other.typ) || isText || c.formatsOtherTime(other.operand)) {
			c.mismatch(o, other.operand, timeRemedy)
		}
		return
	}
	if o.typ == "" {
		return
	}
	c.compared[other.from] = true
	converted, remedy := convert(literal, o)
	switch {
	case equality && o.typ == relation.Time && literal.kind == stringToken && partOfTime.MatchString(literal.text):
		c.mismatch(o, other.operand, "no time equals a part of one, so give a range")
	case remedy != "":
		c.mismatch(o, other.operand, remedy)
	case converted == "":
	case o.certain:
		c.replaced[other.from] = converted
	case o.typ == relation.Unsigned && !o.computed && literal.kind == stringToken:
		c.doubtful = true
	default:
		c.mismatch(o, other.operand, "write "+converted)
	}
}

func (c *checker) mismatch(o typedOperand, other operand, remedy string) {
	c.warn(fmt.Sprintf("%.100s has the type %s, so comparing it with %.100s may give a wrong result: %s", c.textOf(o.operand), o.typ, c.textOf(other), remedy))
}

func (c *checker) formatsOtherTime(o operand) bool {
	format := c.tokens.at(o.from + 2)
	return c.tokens[o.from].is("strftime") && (strings.Contains(format.text, "%s") || strings.HasSuffix(format.text, "Z") || isoFormat.MatchString(format.text))
}

const timeRemedy = "write times like '2026-01-31 09:30:00', in UTC, or pass them through datetime()"

var (
	isoFormat = regexp.MustCompile(`%[dF]T`)
	// partOfTime is a beginning of a time, which compares as its first moment does, except with =.
	partOfTime = regexp.MustCompile(`^\d{4}(-\d\d(-\d\d \d\d)?)?$`)
	hasClock   = regexp.MustCompile(`^\d{4}[-/.]\d\d?[-/.]\d\d?(?:[Tt]| +\d\d?:\d\d(?::[\d.,]+)? ?(?:[ZzUG]|[-+]\d))`)
	digitsOnly = regexp.MustCompile(`^\s*[-+]?\d+\s*$`)
)

// literals reads them as an import reads fields. A time without a zone is in UTC, like those in the columns.
var literals = tabular.Parser{Zone: time.UTC, Points: true}

// convert returns the literal to compare with an operand instead, or what the user should do. Both are empty if the literal is right as it is.
func convert(literal token, o typedOperand) (converted, remedy string) {
	if literal.kind == numberToken {
		return convertNumber(literal.text, o)
	}
	text := strings.TrimSpace(literal.text)
	v, err := literals.Text(o.typ, []byte(text))
	if err != nil && isNumeric(o.typ) && o.typ != relation.Duration {
		v, err = literals.Text(relation.Real, []byte(text))
	} else if o.typ == relation.Real && digitsOnly.MatchString(text) { // a sum of integers can have more digits than a real
		v, err = literals.Text(relation.Integer, []byte(text))
	}
	failed := err != nil || v.Class == relation.NullClass
	_, notNumber := strconv.ParseFloat(text, 64)
	switch {
	case o.typ == relation.Text, o.typ == relation.Any:
		return "", ""
	case o.typ == relation.JSON, o.typ == relation.List, o.typ == relation.RawJSON:
		if failed && len(o.path) == 0 {
			return "", "it is JSON, so read a value in it with ->>"
		}
		return "", ""
	case o.typ == relation.Blob && len(o.path) > 0:
		return "", "bytes inside JSON are in base64, and a backup also has types such as UUIDs as bytes"
	case o.typ == relation.Blob && failed:
		return "", "write bytes like x'00ff'. A backup also has types such as UUIDs as bytes"
	case o.typ == relation.Time && failed && partOfTime.MatchString(text):
		return "", ""
	case o.typ == relation.Time && failed:
		return "", timeRemedy
	case o.typ == relation.Duration && failed:
		return "", "write a number of nanoseconds, or a duration like '01:30:00' or '1h30m'"
	case failed:
		return "", "write a number"
	case isNumeric(o.typ) && o.typ != relation.Unsigned && !o.computed && notNumber == nil: // the column's affinity converts it
		return "", ""
	case v.Class == relation.TextClass && len(o.path) > 0 && o.typ == relation.Unsigned:
		return "", largeInJSON
	case v.Class == relation.TextClass && string(v.Bytes) == literal.text:
		return "", ""
	}
	return literalOf(v), ""
}

const largeInJSON = "->> rounds numbers above 9223372036854775807, so compare the text that -> returns"

func convertNumber(text string, o typedOperand) (converted, remedy string) {
	f, _ := strconv.ParseFloat(text, 64)
	n, notUnsigned := strconv.ParseUint(text, 10, 64)
	switch {
	case o.typ == relation.Time:
		return "", "write a Unix time as datetime(" + text + ", 'unixepoch')"
	case o.typ == relation.Text && o.computed && notUnsigned == nil:
		return "'" + text + "'", ""
	case (o.typ == relation.JSON || o.typ == relation.List) && len(o.path) == 0 && o.result == "":
		return "", "it is JSON, so read a value in it with ->>"
	case o.typ != relation.Unsigned, f < math.MaxInt64, notUnsigned == nil && n <= math.MaxInt64:
		return "", ""
	case len(o.path) > 0:
		return "", largeInJSON
	case notUnsigned != nil:
		return "", "write an integer of up to 64 bits with all its digits"
	}
	return literalOf(relation.UnsignedOf(n)), ""
}

// literalOf takes a value without quotes in it.
func literalOf(v relation.Value) string {
	switch {
	case v.Class == relation.TextClass:
		return "'" + string(v.Bytes) + "'"
	case v.Class == relation.BlobClass:
		return fmt.Sprintf("x'%x'", v.Bytes)
	case math.IsInf(v.Float, 0):
		return fmt.Sprintf("%ge999", math.Copysign(9, v.Float))
	}
	return string(tabular.AppendText(nil, relation.Any, v))
}

// checkOtherLiterals looks at the literals of which it is not known what they are compared with.
func (c *checker) checkOtherLiterals() {
	ts := c.tokens
	hasTimes := ts.has("datetime", "current_timestamp") || c.readsType(relation.Time, relation.JSON, relation.List)
	for i, t := range ts {
		inTimeFunction := ts.at(i-1).is("(") && ts.at(i-2).is("datetime", "date", "time", "unixepoch", "julianday", "timediff") ||
			ts.at(i-1).is(",") && ts.at(i-4).is("strftime", "timediff")
		if c.compared[i] || inTimeFunction {
			continue
		}
		if _, err := strconv.ParseInt(t.text, 10, 64); t.kind == numberToken && err != nil && digitsOnly.MatchString(t.text) && c.readsType(relation.Unsigned) {
			c.warn(fmt.Sprintf("%.100s is too large for an integer of SQLite: to compare it with a uint64, write it in quotes and with 20 digits", t.text))
		}
		if t.kind != stringToken {
			continue
		}
		c.view.Texts.Add([]byte(t.text))
		c.doubtful = c.doubtful || digitsOnly.MatchString(t.text)
		if hasTimes && hasClock.MatchString(t.text) && !c.isPatternOfText(i) {
			c.warn(fmt.Sprintf("'%.100s' is compared as text, and times in SQL have another form: %s", t.text, timeRemedy))
		}
	}
}

// isPatternOfText reports whether the literal at a position is matched with a column of text.
func (c *checker) isPatternOfText(at int) bool {
	if !c.tokens.at(at-1).is("like", "glob") || !c.tokens.at(at-2).isName() {
		return false
	}
	t, _ := c.typeOf(c.tokens.operand(at - 2))
	return t == relation.Text
}

func (c *checker) readsType(types ...relation.Type) bool {
	for r := range c.reads {
		if slices.Contains(types, c.typeIn(r, nil)) {
			return true
		}
	}
	return false
}
