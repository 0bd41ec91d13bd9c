package group

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// This file finds registered errors in the text of an error, for operations that format them with %v.

// sentinelOf returns the registered error that a text stands for, or nil. One at the end of the text is preferred.
func (d *definition) sentinelOf(text string) error {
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
	spans := quotedSpans(text)
	quoted := make([]bool, len(text))
	for _, s := range append(spans, spansAfterDigits(text, spans)...) {
		for i := s.open; i <= s.close; i++ {
			quoted[i] = true
		}
	}
	for i := range len(text) {
		if !quoted[i] && strings.HasPrefix(text[i:], ": ") {
			ends[i], starts[i+2] = true, true
		}
	}
	return starts, ends
}

// A span has the positions of the two quotation marks around a text.
type span struct{ open, close int }

// shortenedBytes is a little less than the length of an error whose middle was cut out.
const shortenedBytes = 63 << 10

// quotedSpans returns what %q and %#q may have written into a text. It leaves a mark after a digit to spansAfterDigits. A mark after a
// letter opens nothing if the text would otherwise have a mark without a partner.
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

// spansAfterDigits returns what a format such as v2%q may have written, given the other spans. A mark after a digit can also mean inches, as in
// 5" disk. From the first such mark on, it is not certain which marks are partners, so each one after a digit counts and the spans may overlap.
func spansAfterDigits(text string, others []span) (spans []span) {
	opens := make(map[int]int) // the closing mark of each of the others
	for _, s := range others {
		opens[s.open] = s.close
	}
	certain := true
	for i := 0; i < len(text); i++ {
		if end, is := opens[i]; is && certain {
			i = end
			continue
		}
		if before, _ := utf8.DecodeLastRuneInString(text[:i]); text[i] != '"' && text[i] != '`' || !unicode.IsDigit(before) {
			continue
		}
		certain = false
		end := closingMark(text, i)
		after, _ := utf8.DecodeRuneInString(text[end+1:])
		opensWord := opens[end] > 0 && unicode.IsLetter(after) // as the second mark in 5" disk: in "a"
		if end >= 0 && !opensWord {
			spans = append(spans, span{i, end})
		}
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
