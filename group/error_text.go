package group

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// This file finds registered errors in the text of an error, for operations that format them with %v.

// sentinelOf returns the registered error that a text stands for, or nil. One at the end of the text is preferred.
func (d *Definition[S]) sentinelOf(text string) error {
	if len(d.sentinels) == 0 {
		return nil
	}
	var earlier error
	starts, ends := partsOf(text)
	for _, e := range d.sentinels {
		cause := e.Error()
		for start := range starts {
			switch end := start + len(cause); {
			case !ends[end] || text[start:end] != cause:
			case end == len(text):
				return e
			case earlier == nil:
				earlier = e
			}
		}
	}
	return earlier
}

func endsWithCause(text, cause string) bool {
	return text == cause || strings.HasSuffix(text, ": "+cause)
}

// partsOf returns where the parts of a text start and end. A colon and a space separate two parts, unless they are in quoted text.
func partsOf(text string) (starts, ends map[int]bool) {
	starts, ends = map[int]bool{0: true}, map[int]bool{len(text): true}
	quoted := quotedSpans(text)
	for i := 0; i < len(text); i++ {
		if len(quoted) > 0 && quoted[0].open == i {
			i, quoted = quoted[0].close, quoted[1:]
		} else if strings.HasPrefix(text[i:], ": ") {
			ends[i], starts[i+2] = true, true
		}
	}
	return starts, ends
}

// A span has the positions of the two quotation marks around a text.
type span struct{ open, close int }

// shortenedBytes is a little less than the length of an error whose middle was cut out.
const shortenedBytes = 63 << 10

// quotedSpans returns what %q and %#q may have written into a text. A mark after a digit opens nothing, as in 5" disk. Nor does a mark after a
// letter, if the text would otherwise have a mark without a partner. Quoted text cannot influence either rule.
func quotedSpans(text string) []span {
	if first, last := strings.IndexAny(text, "\"`"), strings.LastIndexAny(text, "\"`"); len(text) > shortenedBytes && first < last {
		return []span{{first, last}} // the cut may have removed marks or backslashes
	}
	spans, paired := findSpans(text, unicode.IsDigit)
	if !paired {
		spans, _ = findSpans(text, func(r rune) bool { return unicode.IsDigit(r) || unicode.IsLetter(r) })
	}
	return spans
}

// findSpans pairs the quotation marks of a text. A mark opens no span if the character before it is one that ignoresAfter accepts.
func findSpans(text string, ignoresAfter func(rune) bool) (spans []span, paired bool) {
	paired = true
	for i := 0; i < len(text); i++ {
		if text[i] != '"' && text[i] != '`' {
			continue
		}
		if before, _ := utf8.DecodeLastRuneInString(text[:i]); ignoresAfter(before) {
			continue
		}
		if end := closingMark(text, i); end >= 0 {
			spans, i = append(spans, span{i, end}), end
		} else {
			paired = false
		}
	}
	return spans, paired
}

// closingMark returns the position of the mark that closes the one at open, or -1. Quoted text never has a line break.
func closingMark(text string, open int) int {
	for i := open + 1; i < len(text) && text[i] != '\n'; i++ {
		if text[i] == text[open] {
			return i
		}
		if text[i] == '\\' && text[open] == '"' {
			i++
		}
	}
	return -1
}
