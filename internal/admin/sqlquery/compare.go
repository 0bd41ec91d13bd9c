package sqlquery

import (
	"cmp"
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
	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// SQLite compares values of different types, and times in different spellings, without an error and with a result that looks plausible. A checker
// converts each literal to the type of what it is compared with. It converts only where it is certain of that type, and warns elsewhere.
type checker struct {
	*statement
	conn *sqlite3.Conn
	sql  string

	reads      map[reference]int
	probes     int
	resolved   map[int]reference // by the position of a name
	aliases    map[string]operand
	replaced   map[int]string // by the position of a literal
	compared   map[int]bool   // the positions of the operands whose other operand has a known type
	unresolved []timeComparison
	// doubtful says that a uint64 column may be compared with text in a way that only the affinity of an INTEGER column would convert.
	doubtful bool
}

// A timeComparison has a time on its left, and something of an unknown type on its right.
type timeComparison struct {
	time     typedOperand
	operator string
}

// check returns the text of a valid statement with its literals converted.
func (s *statement) check(conn *sqlite3.Conn, sql string) (converted string, doubtful bool, err error) {
	c := &checker{statement: s, conn: conn, sql: sql, replaced: make(map[int]string), compared: make(map[int]bool)}
	c.resolved, c.aliases = make(map[int]reference), s.tokens.aliases()
	if c.reads, err = c.readsOf(sql); err != nil {
		return "", false, err
	}
	c.checkArithmetic()
	for i := range c.tokens {
		if !bindsTighter(c.tokens.at(i - 1)) {
			c.comparisonAt(i)
		}
	}
	c.checkUncompared()
	if s.untyped && s.view.Texts != nil && c.readsType(relation.Duration, relation.RawJSON) {
		c.warn("a UNION hides the types of the result, so durations appear as nanoseconds and raw JSON as text: " +
			"put the UNION outside of any subquery and select a plain column in each arm, or divide durations by 1e9 for PostgreSQL")
	}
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
	return t.is(comparisons...) || t.is(arithmetic...) || t.is("||", "->", "->>", ".", "collate")
}

// comparisonAt checks the comparison that begins at a position, if there is one.
func (c *checker) comparisonAt(at int) {
	ts := c.tokens
	left := ts.expression(at)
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
		if end := ts.expression(next + 1).to; ts.at(end).is("and") {
			starts = append(starts, end+1)
		}
	case operator.is("in") && ts.at(next+1).is("("):
		for next++; len(starts) == 0 || ts.at(next).is(","); next = ts.expression(next + 1).to {
			starts = append(starts, next+1)
		}
	case operator.is("when") && ts.at(at-1).is("case"):
		t, _ := c.typeOf(left)
		c.doubtful = c.doubtful || t == relation.Unsigned
	}
	if len(starts) == 0 {
		return
	}
	l := c.typed(left)
	for i, start := range starts {
		right := ts.expression(start)
		if right.to == start || bindsTighter(ts.at(right.to)) { // it goes on in a way that is not understood
			right = operand{from: start, to: right.to + 1, name: -1}
		}
		operator := "="
		if ts.at(next).is("between") {
			operator = []string{">=", "<="}[i]
		} else if t := ts.at(left.to); t.is("<", "<=", ">", ">=") {
			operator = t.text
		}
		r := c.typed(right)
		c.compare(l, operator, r)
		c.compare(r, mirrored.Replace(operator), l)
	}
}

var mirrored = strings.NewReplacer("<", ">", ">", "<")

func (c *checker) textOf(o operand) string {
	return c.sql[c.tokens[min(o.from, len(c.tokens)-1)].from:c.tokens[min(o.to, len(c.tokens))-1].to]
}

func isNumeric(t relation.Type) bool {
	return slices.Contains([]relation.Type{relation.Integer, relation.Unsigned, relation.Real, relation.Boolean, relation.Duration}, t)
}

// compare checks whether the other operand suits one of a known type. The operator is = for all that do not depend on the order.
func (c *checker) compare(o typedOperand, operator string, other typedOperand) {
	literal, isLiteral := c.tokens.literal(other.operand)
	isNumber := isLiteral && literal.kind == numberToken
	isFraction := isNumber && o.computed && !digitsOnly.MatchString(literal.text)
	if o.typ == relation.Text && (isFraction || operator != "=" && (isNumber || isNumeric(other.typ))) { // such as a json.Number
		c.mismatch(o, other.operand, fmt.Sprintf("to compare numbers, write CAST(%.100s AS NUMERIC)", c.textOf(o.operand)))
	}
	if !isLiteral {
		c.compareExpressions(o, operator, other)
		return
	}
	if o.typ == "" {
		return
	}
	c.compared[other.from] = true
	converted, remedy := convert(literal, o)
	switch {
	case operator == "=" && o.typ == relation.Time && literal.kind == stringToken && partOfTime.MatchString(literal.text):
		c.mismatch(o, other.operand, "no time equals a part of one, so give a range")
	case remedy != "":
		c.mismatch(o, other.operand, remedy)
	case converted == "":
	case o.certain:
		c.replaced[other.from] = converted
	case o.typ == relation.Time && strings.HasPrefix(converted, "'"+literal.text) && (operator == ">=" || operator == "<"): // as good as converted
	case o.typ == relation.Unsigned && !o.computed && literal.kind == stringToken:
		c.doubtful = true
	default:
		c.mismatch(o, other.operand, "write "+converted)
	}
}

func (c *checker) compareExpressions(o typedOperand, operator string, other typedOperand) {
	if c.tokens.at(other.from).is("null") {
		return
	}
	c.doubtful = c.doubtful || o.typ == relation.Unsigned && !isNumeric(other.typ)
	isText := other.typ == relation.Text && other.certain
	isFormatted := other.typ == "" && c.tokens.at(other.from).is("strftime")
	switch {
	case o.typ == relation.Duration && (isText || isFormatted || other.typ == relation.Time):
		c.mismatch(o, other.operand, "durations are numbers of nanoseconds, so write such a number, or a literal like '1h30m'")
	case o.typ != relation.Time:
	case isNumeric(other.typ), o.spelling != dateOnly && (isText || isFormatted):
		c.mismatch(o, other.operand, timeRemedy)
	case other.typ == "":
		c.unresolved = append(c.unresolved, timeComparison{o, operator})
	case other.typ == relation.Time:
		c.compared[other.from] = true
		if o.from < other.from && o.spelling.misjudges(operator, other.spelling) {
			c.mismatch(o, other.operand, spellingRemedy)
		}
	}
}

func (c *checker) mismatch(o typedOperand, other operand, remedy string) {
	c.warn(fmt.Sprintf("%.100s has the type %s, so comparing it with %.100s may give a wrong result: %s", c.textOf(o.operand), o.typ, c.textOf(other), remedy))
}

const (
	timeRemedy     = "write times like '2026-01-31 09:30:00', in UTC, or pass them through datetime()"
	spellingRemedy = "they are compared as text and spell the same moment differently, so pass both through datetime(..., 'subsec'), or both through date()"
)

var (
	// partOfTime is a beginning of a time, which compares as its first moment does, except with =.
	partOfTime = regexp.MustCompile(`^\d{4}(-\d\d(-\d\d \d\d)?)?$`)
	digitsOnly = regexp.MustCompile(`^\s*[-+]?\d+\s*$`)
)

// literals reads them as an import reads fields. A time without a zone is in UTC, like those in the columns.
var literals = tabular.Parser{Zone: time.UTC, Points: true, Unit: time.Nanosecond}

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
	if err == nil && o.typ == relation.Time && v.Class == relation.TextClass {
		v = o.spelling.spell(v)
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
		return "", cmp.Or(durationRemedy(text), "write a number")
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
	n, notUnsigned := parseUnsigned(text)
	switch {
	case o.typ == relation.Time:
		return "", "write a Unix time as datetime(" + text + ", 'unixepoch')"
	case o.typ == relation.Text && o.computed && digitsOnly.MatchString(text):
		return "'" + text + "'", ""
	case (o.typ == relation.JSON || o.typ == relation.List) && len(o.path) == 0 && o.result == "":
		return "", "it is JSON, so read a value in it with ->>"
	case o.typ != relation.Unsigned, notUnsigned != nil && f < math.MaxInt64, notUnsigned == nil && n <= math.MaxInt64:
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
