package group_test

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"

	. "github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/jsonschema"
)

type ownText struct{ CommandID }

func (ownText) MarshalText() ([]byte, error) { return []byte("own"), nil }
func (*ownText) UnmarshalText([]byte) error  { return nil }

func encodedState[S any](t *testing.T, s S) []byte {
	t.Helper()
	d := Define("t", func() *S { return new(S) })
	b, err := d.EncodeState(&s)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := d.DecodeState(b); err != nil {
		t.Fatal(err)
	}
	return b
}

func TestTheTextOfACommandIDChangesNoStoredBytes(t *testing.T) {
	type numbers struct{ Session, Sequence uint64 }
	type named struct {
		CommandID numbers
		N         int
	}
	type embeds struct {
		CommandID
		N int
	}
	type embedsPointer struct {
		*CommandID
		N int
	}
	id := CommandID{1, 2}
	if got, want := encodedState(t, id), encodedState(t, numbers(id)); !bytes.Equal(got, want) {
		t.Errorf("an id is %q, want %q", got, want)
	}
	want := encodedState(t, named{numbers(id), 3})
	for _, got := range [][]byte{encodedState(t, embeds{id, 3}), encodedState(t, embedsPointer{&id, 3})} {
		if !bytes.Equal(got, want) {
			t.Errorf("a struct that embeds an id is %q, want %q", got, want)
		}
	}
	if got := encodedState(t, struct{ embeds }{embeds{id, 3}}); !bytes.Contains(got, []byte("Sequence")) {
		t.Errorf("a struct that embeds it through another is %q", got)
	}
	if got := encodedState(t, ownText{id}); !bytes.Contains(got, []byte("own")) {
		t.Errorf("a struct with methods of its own is %q", got)
	}
	if got, want := jsonschema.Of(reflect.TypeFor[CommandID]()).String(), jsonschema.Of(reflect.TypeFor[numbers]()).String(); got != want {
		t.Errorf("its JSON is described as %s, want %s", got, want)
	}
}

func TestACommandIDIsReadInTheFormsOfBothReleases(t *testing.T) {
	const text, object = "0000000000000001-00000000000000ff", `{"Session":1,"Sequence":255}`
	id := CommandID{1, 255}
	if b, err := id.MarshalText(); string(b) != text || err != nil {
		t.Errorf("its text is %q: %v", b, err)
	}
	if b, err := json.Marshal(id); string(b) != object || err != nil {
		t.Errorf("its JSON is %s: %v", b, err)
	}
	for form, want := range map[string]CommandID{`"` + text + `"`: id, object: id, `""`: {}, "null": {}} {
		var got CommandID
		if err := json.Unmarshal([]byte(form), &got); got != want || err != nil {
			t.Errorf("%s is read as %v: %v", form, got, err)
		}
	}
	if err := json.Unmarshal([]byte(`"1-2"`), &id); err == nil {
		t.Error("1-2 is an id")
	}
	var embeds struct {
		CommandID
		N int
	}
	if err := json.Unmarshal([]byte(`{"Session":1,"Sequence":2,"N":3}`), &embeds); err == nil && embeds.N != 3 {
		t.Error("a struct that embeds an id lost its own field silently")
	}
}
