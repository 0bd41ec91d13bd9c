package sqlquery

import (
	"regexp"
	"slices"
	"strings"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

// A spelling is one of the ways in which SQL writes a time. As text, the same moment sorts first in the lower spelling.
type spelling int

const (
	dateOnly     spelling = iota - 1 // 2026-01-31
	likeColumns                      // 2026-01-31 09:30:00.5, without zeros at the end of the fraction
	milliseconds                     // 2026-01-31 09:30:00.500
)

var timeFunctions = []string{"datetime", "date", "time", "strftime", "unixepoch", "julianday", "timediff"}

var (
	digits = regexp.MustCompile(`\d`)
	// asPattern turns a format of strftime into its result, with a zero for each digit.
	asPattern = strings.NewReplacer(
		"%Y", "0000", "%m", "00", "%d", "00", "%H", "00", "%M", "00", "%S", "00", "%f", "00.000", "%F", "0000-00-00", "%T", "00:00:00", "%R", "00:00")
	patterns = map[string]spelling{"0000-00-00": dateOnly, "0000-00-00 00:00:00": likeColumns, "0000-00-00 00:00:00.000": milliseconds}
)

// spellingOf reports whether the call of a function at a position is known to return a time, and in which spelling.
func (ts tokens) spellingOf(at int) (s spelling, isTime bool) {
	switch ts[at].text {
	case "date":
		return dateOnly, true
	case "strftime":
		s, isTime = patterns[asPattern.Replace(digits.ReplaceAllString(ts.at(at+2).text, "0"))]
		return s, isTime && ts.at(at+3).is(",", ")")
	case "datetime":
		arguments := ts[at+1 : ts.closing(at+1)]
		isSubsec := func(t token) bool {
			return t.kind == stringToken && strings.HasPrefix(strings.ToLower(t.text), "subsec")
		}
		for i := 1; i < len(arguments); i++ {
			if arguments[i].is("(") {
				i = arguments.closing(i)
			} else if isSubsec(arguments[i]) {
				return milliseconds, true
			}
		}
		return likeColumns, !slices.ContainsFunc(arguments, isSubsec)
	}
	return likeColumns, false
}

// spell takes a time as a column has it. It drops no digits, so the result compares correctly with all times in this spelling.
func (s spelling) spell(v relation.Value) relation.Value {
	const midnight = "0000-00-00 00:00:00.000"
	switch text := string(v.Bytes); {
	case s == dateOnly:
		return relation.TextOf(strings.TrimSuffix(text, " 00:00:00"))
	case s == milliseconds && len(text) < len(midnight):
		return relation.TextOf(text + midnight[len(text):])
	}
	return v
}

// misjudges reports whether an operator gives the wrong result for the same moment in this spelling on its left and another on its right.
func (s spelling) misjudges(operator string, right spelling) bool {
	switch {
	case s < right:
		return operator != "<=" && operator != ">"
	case s > right:
		return operator != ">=" && operator != "<"
	}
	return false
}
