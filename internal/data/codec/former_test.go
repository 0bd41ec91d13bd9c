package codec

import (
	"reflect"
	"testing"
	"time"
)

func TestAnInheritedRenameReachesEveryBuild(t *testing.T) {
	type first struct {
		Price []int
		Done  *bool
		When  time.Time `msgpack:",omitempty"`
	}
	type second struct {
		Cents []int
		Done  *bool
		When  time.Time `msgpack:",omitempty"`
	}
	type third struct {
		Amount []int
		Paid   *bool
		At     time.Time `msgpack:",omitempty"`
	}
	// build returns the codec of a result with rows, whose own codec has the renames.
	build := func(result any, renames ...string) *Codec {
		stored, _ := New(reflect.TypeOf(result).Elem().Elem(), true)
		for i := 0; i < len(renames); i += 2 {
			if err := stored.Rename(renames[i], renames[i+1]); err != nil {
				t.Fatal(err)
			}
		}
		c, _ := New(reflect.TypeOf(result).Elem(), false)
		return c.Inheriting([]*Codec{stored, stored})
	}
	at := time.Unix(1, 0).UTC()
	values := []any{
		&[]first{{[]int{1}, new(true), at}, {Price: []int{2}}},
		&[]second{{[]int{1}, new(true), at}, {Cents: []int{2}}},
		&[]third{{[]int{1}, new(true), at}, {Amount: []int{2}}},
	}
	builds := []*Codec{
		build(values[0]), build(values[1], "Price", "Cents"),
		build(values[2], "Price", "Amount", "Cents", "Amount", "Done", "Paid", "When", "At"),
	}
	for _, limit := range []int{1000, 10} {
		for w, writer := range builds {
			b, err := writer.EncodeWithin(limit, values[w])
			if err != nil {
				t.Fatal(err)
			}
			for r, reader := range builds {
				got := reflect.New(reader.Type()).Interface()
				err := reader.Decode(b, got)
				mustFail := limit == 10 && r < w
				if (err != nil) != mustFail || (err == nil && !reflect.DeepEqual(got, values[r])) {
					t.Errorf("within %d bytes, build %d reads %v of build %d, with the error %v", limit, r, got, w, err)
				}
			}
		}
	}
}

// Each level repeats all below it, so the whole repetition would have 2^100 nodes.
func TestARenamedFieldMayContainItself(t *testing.T) {
	type node struct{ Next *node }
	stored, _ := New(reflect.TypeFor[node](), true)
	if err := stored.Rename("Parent", "Next"); err != nil {
		t.Fatal(err)
	}
	plain, _ := New(reflect.TypeFor[node](), false)
	c, want, got := plain.Inheriting([]*Codec{stored}), new(node), new(node)
	for range 100 {
		want = &node{want}
	}
	b, err := c.EncodeWithin(1<<20, want)
	if err != nil || c.Decode(b, got) != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("the list does not survive: %d bytes, %v", len(b), err)
	}
}
