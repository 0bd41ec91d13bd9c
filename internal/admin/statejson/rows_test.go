package statejson

import (
	"reflect"
	"strings"
	"testing"

	"github.com/raftfleet/raftfleet/internal/data/tables"
)

func TestRowsThatThisBuildCannotRead(t *testing.T) {
	form, _ := tables.NewForm("t", reflect.TypeFor[struct {
		N int `msgpack:"n"`
	}]())
	for _, c := range []struct{ stored, value, note string }{
		{"\x01\x81\xa1n\xa1x", `{"N":"x"}`, ""},
		{"\x01\x81\xa1m\x07", `{"m":7}`, "lacks the fields m"},
		{"\x02\x81\xa1n\x07", `{"n":7}`, "version 2"},
		{"\x01\x81", `"AYE="`, "base64"},
	} {
		got := Row(&tables.Info{KeyShape: "bool"}, &tables.Table{Form: form},
			tables.StoredRow{Key: []byte{1}, Value: []byte(c.stored)})
		if got.Key != "true" || string(got.Value) != c.value || !strings.Contains(got.Note, c.note) {
			t.Errorf("%q is %s: %s, %q", c.stored, got.Key, got.Value, got.Note)
		}
	}
}
