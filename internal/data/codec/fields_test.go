package codec

import (
	"reflect"
	"slices"
	"testing"
)

func TestCopyFieldsIsLikeASnapshotOfTheOlderType(t *testing.T) {
	type oldItem struct{ Price int }
	type old struct {
		Total  int
		Items  []oldItem
		ByName map[string]oldItem
		Best   *oldItem
		Next   *old
	}
	type item struct{ Price, Tax int }
	type now struct {
		Extra  item // ahead of the others that have its type
		Sum    int
		Lines  []item
		ByName map[string]item
		Best   *item
		Next   *now
		Tags   map[string]bool
	}
	before, _ := New(reflect.TypeFor[old](), true)
	c, _ := New(reflect.TypeFor[now](), true)
	if c.Rename("Total", "Sum") != nil || c.Rename("Items", "Lines") != nil {
		t.Fatal("no rename")
	}
	shared := &item{1, 2}
	from := now{item{1, 2}, 7, []item{{1, 2}}, map[string]item{"a": {1, 2}}, shared, nil, map[string]bool{}}
	var got, want now
	b, _ := before.Append(nil, &old{7, []oldItem{{1}}, map[string]oldItem{"a": {1}}, &oldItem{1}, nil})
	if err := c.Decode(b, &want); err != nil {
		t.Fatal(err)
	}
	lacks, err := c.CopyFields(&got, &from, func(path string) bool { return slices.Contains(before.Fields(), path) })
	if !lacks || err != nil || !reflect.DeepEqual(got, want) || shared.Tax != 2 {
		t.Errorf("%t, %v: got %+v, want %+v; the original has %+v", lacks, err, got, want, shared)
	}
	if lacks, _ := c.CopyFields(new(now), &from, func(string) bool { return true }); lacks {
		t.Error("it lacks fields that it has")
	}
}
