package globalindex

import (
	"bytes"
	"errors"
	"testing"

	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// A node checks a client's read, and passes on its own encoding of it. That must be the same read.
func FuzzDecodeRead(f *testing.F) {
	for _, r := range []Read{
		{Verb: Lookup, Type: "club", Shape: Shape{Name: "email", Unique: true}, Key: []byte("ann"), Skip: []string{"a"}},
		{Verb: Page, Span: &Span{Low: []byte{1}, After: &Place{Object: "a"}, Limit: 5}, Including: []string{"b"}, Prefix: "acme/"},
		{Verb: CatchUp, Span: new(Span)}, {Verb: Page}, {Verb: Describe, Fresh: true}, {Verb: 9},
	} {
		f.Add(r.Query())
	}
	f.Fuzz(func(t *testing.T, query []byte) {
		r, err := DecodeRead(query)
		if err != nil {
			if !errors.Is(err, tables.ErrInvalid) {
				t.Fatal(err)
			}
			return
		}
		again, err := DecodeRead(r.Query())
		if err != nil || !bytes.Equal(again.Query(), r.Query()) || r.Verb != Lookup && r.Verb != Describe && r.Span == nil {
			t.Fatalf("%+v becomes %+v, %v", r, again, err)
		}
	})
}

// Cursors come from the users of a program.
func FuzzResume(f *testing.F) {
	page := func(reverse bool) *Read {
		return &Read{Verb: Page, Type: "club", Span: &Span{Reverse: reverse, Limit: 1}}
	}
	cursor := page(false).Cursor(&Place{Key: []byte{0, 1}, Object: "a", Row: []byte{2}})
	for _, seed := range []string{cursor, cursor[1:], cursor + "A", "AAAAAA", "?"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, cursor string) {
		r := page(false)
		switch err := r.Resume(cursor); {
		case err != nil && (!errors.Is(err, tables.ErrInvalid) || r.Span.After != nil):
			t.Fatalf("%v, and it goes on after %v", err, r.Span.After)
		case err == nil && r.Cursor(r.Span.After) != cursor:
			t.Fatalf("it goes on after %v", r.Span.After)
		case err == nil && cursor != "" && page(true).Resume(cursor) == nil:
			t.Fatal("it serves both directions")
		}
	})
}

// The keeper changes this setting by comparing its text, and release 6 must not take it for an index.
func FuzzReadWritten(f *testing.F) {
	f.Add(Written{"1-ab", RowForm{
		Version: 3, ReadBy: 2, Former: map[string]string{"Mail": "Email", "Draft": ""},
	}}.Setting())
	f.Add(writtenFormat + "{")
	f.Fuzz(func(t *testing.T, setting string) {
		w, _ := readWritten(setting)
		records := ReadRecords(1, map[string]string{WrittenKey("club", "email"): w.Setting()})
		if again := records.Written("club", "email"); again.Setting() != w.Setting() || len(records.All) > 0 {
			t.Fatalf("%+v becomes %+v and %v", w, again, records.All)
		}
	})
}
