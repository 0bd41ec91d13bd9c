package group_test

import (
	"testing"
	"time"

	. "github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/base/calloption"
)

func TestLaterOptionsCount(t *testing.T) {
	id := CommandID{1, 2}
	for _, c := range []struct {
		opts []CallOption
		want calloption.Options
	}{
		{nil, calloption.Options{}},
		{[]CallOption{nil, Local()}, calloption.Options{Read: calloption.Local}},
		{[]CallOption{Local(), Stale(time.Second)}, calloption.Options{Read: calloption.Stale, MaxStale: time.Second}},
		{[]CallOption{Stale(time.Second), AnyMember()}, calloption.Options{Read: calloption.AnyMember}},
		{[]CallOption{Stale(0)}, calloption.Options{Read: calloption.AnyMember}},
		{[]CallOption{WithCommandID(id), Local()}, calloption.Options{Read: calloption.Local, CommandID: id}},
	} {
		if got := calloption.Resolve(c.opts); got != c.want {
			t.Errorf("%+v, want %+v", got, c.want)
		}
	}
}
