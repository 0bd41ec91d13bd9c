package group_test

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/codec"
)

// An object may keep a reply in its state, and release 4 must still read and write that state after a rollback.
func TestAStoredReplyWithoutAnIdentityHasTheBytesOfRelease4(t *testing.T) {
	type release4 struct {
		From        string
		Arg, Result int
		Error       string
	}
	old, _ := codec.New(reflect.TypeFor[release4](), true)
	now, _ := codec.New(reflect.TypeFor[group.Reply[int, int]](), true)
	want, _ := old.AppendWhole(nil, &release4{From: "a", Error: "no"}, nil)
	got, err := now.AppendWhole(nil, &group.Reply[int, int]{From: "a", Error: "no"}, nil)
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("%q, want %q: %v", got, want, err)
	}
	if !reflect.DeepEqual(now.OwnShapes(), old.Shapes()) {
		t.Errorf("Pin would record %v", now.OwnShapes())
	}
}
