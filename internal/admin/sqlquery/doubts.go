package sqlquery

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// checkArithmetic looks at what the statement computes with. SQLite takes a time for its year, and cannot hold a large uint64 as a number.
func (c *checker) checkArithmetic() {
	ts := c.tokens
	for i := range ts {
		o, before := ts.operand(i), ts.at(i-1)
		if o.to == i || before.is(".") {
			continue
		}
		isArgument := before.is("(") && ts.at(i-2).is("sum", "total", "avg", "abs", "round", "mod") && ts.at(o.to).is(")", ",")
		isCast := ts.at(i-2).is("cast") && ts.at(o.to+1).is("integer", "int", "bigint", "real", "numeric")
		isSign := before.is("+") && (ts.at(i-2).is(keywords...) || ts.at(i-2).is(comparisons...) || ts.at(i-2).is("(", ",")) // it changes nothing
		hasOperator := before.is(arithmetic...) && !isSign || ts.at(o.to).is(arithmetic...)
		if !hasOperator && !isArgument && !isCast {
			continue
		}
		switch t := c.typed(o); t.typ {
		case relation.Time:
			c.warn(fmt.Sprintf("%.100s is a time, and arithmetic sees only its year: compute with unixepoch(%.100[1]s, 'subsec'), which is in seconds, "+
				"or with a modifier, as in datetime(%.100[1]s, '+1 hour')", c.textOf(o)))
		case relation.Unsigned:
			c.computedWith = append(c.computedWith, t.column)
		}
	}
}

// sawLarge takes a uint64 column in which the statement has read a number beyond int64.
func (s *statement) sawLarge(column string) {
	if i := slices.Index(s.computedWith, column); i >= 0 {
		s.computedWith = slices.Delete(s.computedWith, i, i+1)
		s.warn(fmt.Sprintf("the column %s has numbers above 9223372036854775807, and arithmetic with them gives wrong or rounded results: "+
			"find them with typeof(%[1]s) = 'text', and compute with them outside of SQL", column))
	}
}

// checkUncompared looks at the literals and times of which it is not known what they are compared with.
func (c *checker) checkUncompared() {
	ts := c.tokens
	hasTimes := ts.has("datetime", "current_timestamp") || c.readsType(relation.Time, relation.JSON, relation.List)
	hasDurations, hasUnsigned := c.readsDurations(), c.readsType(relation.Unsigned)
	callEnd := 0 // of the outermost time function so far
	for i, t := range ts {
		inCall := i < callEnd
		if !inCall && t.is(timeFunctions...) && ts.at(i+1).is("(") {
			callEnd = ts.closing(i + 1)
		}
		isTimeValue := ts.at(i-1).is("(") && ts.at(i-2).is(timeFunctions...) && !ts.at(i-2).is("strftime") ||
			ts.at(i-1).is(",") && ts.at(i-4).is("strftime", "timediff")
		switch {
		case c.compared[i], isTimeValue:
		case t.kind == wordToken && !inCall:
			c.checkUncomparedTime(ts.operand(i))
		case t.kind == numberToken && hasUnsigned && exceedsInt64(t.text):
			c.warn(fmt.Sprintf("%.100s is too large for an integer of SQLite: to compare it with a uint64, write it in quotes and with 20 decimal digits", t.text))
		case t.kind == stringToken:
			c.view.Texts.Add([]byte(t.text))
			c.doubtful = c.doubtful || digitsOnly.MatchString(t.text)
			if hasTimes && hasClock.MatchString(t.text) && !c.isPatternOfText(i) {
				c.warn(fmt.Sprintf("'%.100s' is compared as text, and times in SQL have another form: %s", t.text, timeRemedy))
			}
			if remedy := durationRemedy(t.text); remedy != "" && hasDurations && !inCall {
				c.warn(fmt.Sprintf("'%.100s' stays text here, and is not converted to a duration: %s", t.text, remedy))
			}
		}
	}
}

// checkUncomparedTime assumes that a time such as date('now') may reach each comparison of a time with something unknown.
func (c *checker) checkUncomparedTime(o operand) {
	if o.result != relation.Time || c.tokens.at(o.to).is("||") {
		return
	}
	for _, open := range c.unresolved {
		if open.time.spelling.misjudges(open.operator, o.spelling) {
			c.mismatch(open.time, o, spellingRemedy)
		}
	}
}

var hasClock = regexp.MustCompile(`^\d{4}[-/.]\d\d?[-/.]\d\d?(?:[Tt]| +\d\d?:\d\d(?::[\d.,]+)? ?(?:[ZzUG]|[-+]\d))`)

// durationRemedy returns "" unless a text is a duration with a unit.
func durationRemedy(text string) string {
	v, err := literals.Text(relation.Duration, []byte(text))
	if err != nil || v.Class != relation.IntegerClass || digitsOnly.MatchString(text) {
		return ""
	}
	return fmt.Sprintf("durations are numbers of nanoseconds, so write %d", v.Int)
}

// parseUnsigned reads a literal in decimal or hexadecimal. SQLite itself takes 0xFFFFFFFFFFFFFFFF for -1.
func parseUnsigned(literal string) (uint64, error) {
	literal = strings.ToLower(strings.ReplaceAll(literal, "_", ""))
	if hex, is := strings.CutPrefix(literal, "0x"); is {
		return strconv.ParseUint(hex, 16, 64)
	}
	return strconv.ParseUint(literal, 10, 64)
}

func exceedsInt64(literal string) bool {
	n, _ := parseUnsigned(literal) // the largest uint64 if the number is even larger
	return n>>63 == 1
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

// readsDurations also counts the JSON of a table that has durations anywhere.
func (c *checker) readsDurations() bool {
	isDuration := func(s relation.Shape) bool { return s.Meaning == relation.MeansDuration }
	for r := range c.reads {
		t := c.typeIn(r, nil)
		nested := t == relation.JSON || t == relation.List
		if t == relation.Duration || nested && slices.ContainsFunc(relation.Find(c.view.Tables, r.table).Shapes, isDuration) {
			return true
		}
	}
	return false
}
