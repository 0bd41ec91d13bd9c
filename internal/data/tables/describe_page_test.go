package tables

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/rows"
)

func TestPagesGoOnAfterTheTextOfAnyKey(t *testing.T) {
	type key struct {
		Name string
		N    int
		Yes  bool
		At   time.Time
	}
	format, _ := NewKeyFormat(reflect.TypeFor[key]())
	keys := []key{{}, {Name: "\x00\x01"}, {Name: `a, "b"`, N: -1}, {Name: "eve", Yes: true}, {"eve", 7, false, time.Unix(1<<40, 1)}, {Name: "hex:\xff"}}
	store := new(rows.Memory)
	for i, k := range keys {
		store.Set("t", format.Encode(&k), []byte{byte(i)})
	}
	for _, shape := range []string{format.Shape, "", "of a later release"} {
		info, after := Info{Name: "t", KeyShape: shape}, ""
		for i := range keys {
			page, more, err := info.Page(store, Search{After: after, Limit: 1})
			if err != nil || len(page) != 1 || int(page[0].Value[0]) != i || more != (i < len(keys)-1) {
				t.Fatalf("shape %q, after %s: %v, %v, %v", shape, after, page, more, err)
			}
			after = info.KeyText(page[0].Key)
		}
	}
	info := Info{Name: "t", KeyShape: format.Shape}
	if page, _, err := info.Page(store, Search{After: "eve", Limit: 9}); len(page) != 3 {
		t.Errorf("from the first part of a key: %v, %v", page, err)
	}
	for _, bad := range []string{`"eve`, `"eve"x`, "eve,", "eve, 1, maybe", "eve, 1, true, 2020-01-01T00:00:00Z, 1", "hex:x"} {
		if _, _, err := info.Page(store, Search{After: bad, Limit: 1}); !errors.Is(err, ErrInvalid) {
			t.Errorf("after %s: %v", bad, err)
		}
	}
}
