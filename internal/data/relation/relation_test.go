package relation

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestSnake(t *testing.T) {
	for name, want := range map[string]string{
		"UserID": "user_id", "userId": "user_id", " User  Id ": "user_id", "user-id": "user_id", "HTTPServer": "http_server", "TagIDs": "tag_ids",
		"URLsByHost": "urls_by_host", "XMLAsset": "xml_asset", "Line2": "line2", "S3Key": "s3_key", "Größe": "größe", "名前": "名前", "_x_": "x", "../..": "",
	} {
		if got := Snake(name); got != want {
			t.Errorf("%q becomes %q, want %q", name, got, want)
		}
	}
}

func TestNamesThatCollideAllGetASuffix(t *testing.T) {
	tables := []Table{
		{Type: "a", Source: "b_c"}, {Type: "a_b", Source: "c"}, {Type: "sqlite", Source: "schema"}, {Type: "/"},
		{Type: "shop", Columns: []Column{{Name: "item_time", Builtin: true}, {Field: "ItemTime"}, {Field: "Object"}, {Field: "ID"}, {Field: "Id"}, {}}},
	}
	Name(tables)
	var got []string
	for _, table := range tables {
		got = append(got, table.Name)
	}
	for _, c := range tables[len(tables)-1].Columns {
		got = append(got, c.Name)
	}
	if len(slices.Compact(slices.Sorted(slices.Values(got)))) != len(got) {
		t.Errorf("two names are equal: %q", got)
	}
	for i, name := range got {
		if plain, _, suffixed := strings.Cut(name, "__"); suffixed {
			got[i] = plain + "#"
		}
	}
	if want := []string{"#", "_sqlite_schema", "a_b_c#", "a_b_c#", "shop", "item_time", "item_time_", "object_", "id#", "id#", "value"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTimesSortAsTextAndComeBack(t *testing.T) {
	day := time.Date(2026, 1, 31, 0, 0, 0, 0, time.UTC)
	before := ""
	for _, at := range []time.Time{time.Unix(-1<<40, 5), {}, day, day.Add(1), day.Add(90 * time.Millisecond), day.Add(time.Second / 2), day.Add(time.Second), time.Unix(1<<55, 7)} {
		text := string(TimeOf(at).Bytes)
		if back, err := ParseTime(text); err != nil || !back.Equal(at) || text <= before {
			t.Errorf("%s, after %s, comes back as %v, %v", text, before, back, err)
		}
		before = text
	}
}

func TestLargeIntegersSortAsText(t *testing.T) {
	if low, high := UnsignedOf(1<<63), UnsignedOf(1e19); bytes.Compare(low.Bytes, high.Bytes) >= 0 {
		t.Errorf("%s does not sort before %s", low.Bytes, high.Bytes)
	}
}

func FuzzReadRow(f *testing.F) {
	var cells []byte
	for _, v := range []Value{{}, IntegerOf(-7), RealOf(0.5), TextOf(""), BlobOf([]byte{0}), Absent} {
		cells = v.Append(cells)
	}
	f.Add(cells)
	f.Fuzz(func(t *testing.T, cells []byte) {
		row, again := make([]Value, 6), make([]Value, 6)
		if _, err := ReadRow(row, cells); err != nil {
			return
		}
		encode := func(row []Value) (b []byte) {
			for _, v := range row {
				b = v.Append(b)
			}
			return b
		}
		if rest, err := ReadRow(again, encode(row)); err != nil || len(rest) > 0 || !bytes.Equal(encode(again), encode(row)) {
			t.Errorf("%v comes back as %v, %v", row, again, err)
		}
	})
}

func FuzzQuoted(f *testing.F) {
	for _, seed := range []string{"", "a\"\\\n\x00", "\xff\xed\xb2\x80", "😀\ufffd"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		quoted := AppendQuoted(nil, text)
		if back, err := Unquote(quoted); !json.Valid(quoted) || err != nil || !bytes.Equal(back, text) {
			t.Errorf("%q becomes %s and comes back as %q, %v", text, quoted, back, err)
		}
	})
}

func FuzzMembers(f *testing.F) {
	for _, seed := range []string{`[]`, `{ }`, `[1, "a,\"]", [2,{"b":3}] ]`, `{"a:\\" : {"b":[]}, "\ud83d\ude00\t":null}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		text = bytes.TrimSpace(text)
		var list []json.RawMessage
		var object map[string]json.RawMessage
		if !json.Valid(text) || text[0] == 'n' || json.Unmarshal(text, &list) != nil && json.Unmarshal(text, &object) != nil {
			return
		}
		gotList, gotObject := []json.RawMessage{}, map[string]json.RawMessage{}
		for quoted, value := range Members(text) {
			if quoted == nil {
				gotList = append(gotList, value)
				continue
			}
			var name string
			json.Unmarshal(quoted, &name)
			if own, err := Unquote(quoted); !strings.ContainsRune(name, '\ufffd') && (err != nil || string(own) != name) {
				t.Errorf("%s is read as %q, %v", quoted, own, err)
			}
			gotObject[name] = value
		}
		if text[0] == '[' && !reflect.DeepEqual(gotList, list) || text[0] == '{' && !reflect.DeepEqual(gotObject, object) {
			t.Errorf("%s has %s %s", text, gotList, gotObject)
		}
	})
}
