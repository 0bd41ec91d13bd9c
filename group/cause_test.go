package group_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	. "github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/quote"
)

// finderOf returns a function that says which registered error a caller finds in the text of an error.
func finderOf(registered ...error) func(text string) error {
	fail := failing(registered...)
	return func(text string) error { return errors.Unwrap(fail(&MachineError{Text: text})) }
}

func TestARegisteredErrorIsFoundAmongContextAndDetails(t *testing.T) {
	poor, closed := errors.New("poor"), errors.New("closed")
	reserved := errors.New(`"x" is reserved`)
	sentinelOf := finderOf(poor, closed, reserved)
	for text, want := range map[string]error{
		"poor": poor, "pay: poor": poor, "poor: need 5": poor, "pay: poor: need 5": poor, "closed: poor": poor, "too poor": nil, "poorly: need 5": nil,
		`title "poor"`: nil, `title "a: poor"`: nil, `title "a: poor: b" is odd`: nil, `title"a: poor: b"`: nil, "title `a: poor: b`": nil,
		`"a\": poor: b"`: nil, `"a": poor: "b"`: poor, `"a\\": poor: b`: poor, `"a: closed: b": poor: c`: poor, `no room for "b": "b" is full: x`: nil,
		`a 5" disk: poor: a 3" disk`: nil, `a 5" disk "a: poor: b"`: nil, `stray" mark: poor: in "a"`: poor, `stray" mark "a: poor: b"`: nil,
		`a 5" screen: poor`: poor, `a 5" screen: poor: in "a"`: poor, `"item 5": poor: "6"`: poor, `v2"a: poor: b"`: nil, `v2"a": poor: b`: poor,
		`5" screen "a" 7": poor: "`: nil, `1"a" 2"b: poor: c"`: nil, "7`a: poor: b`": nil,
		`an open " mark: poor: b`: poor, `open: "x" is reserved: twice`: reserved, `open "a: \"x\" is reserved: b"`: nil,
	} {
		if got := sentinelOf(text); got != want {
			t.Errorf("%q stands for %v, want %v", text, got, want)
		}
	}
}

// All replicas of a state machine ask this, also those of release 3.
func TestAReplyMatchesErrorsAsInRelease3(t *testing.T) {
	for text, want := range map[string]bool{"poor": true, "pay: poor": true, "poor: need 5": false, "pay: poor: need 5": false, "too poor": false} {
		if got := (Reply[int, int]{Error: text}).Is(errors.New("poor")); got != want {
			t.Errorf("%q: %t", text, got)
		}
	}
}

// Whatever a user types, it is no registered error once it is quoted, and it hides none that stands beside it.
func FuzzQuotedTextIsNoRegisteredError(f *testing.F) {
	for _, typed := range []string{"poor", "a: poor: b", `": poor: "`, `\`, "`: poor: `", "\n: poor: ", strings.Repeat(`": poor: `, 9000)} {
		f.Add(typed)
	}
	poor := errors.New("poor")
	sentinelOf := finderOf(poor)
	f.Fuzz(func(t *testing.T, typed string) {
		for _, format := range []string{"%q", "title %+q is odd", "title=%#q: odd", `5" title %q and %[1]q`, "v2%q", `5" title v2%q v3%[1]q`} {
			quoted := fmt.Sprintf(format, typed)
			if text := quote.Shorten(quoted, 64<<10); sentinelOf(text) != nil {
				t.Errorf("%.200s matches", text)
			}
			if text := quote.Shorten(quoted+": poor: need 5", 64<<10); sentinelOf(text) != poor {
				t.Errorf("%.200s does not match", text)
			}
		}
	})
}
