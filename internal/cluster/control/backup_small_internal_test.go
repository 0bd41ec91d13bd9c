package control

import (
	"reflect"
	"testing"

	"github.com/raftfleet/raftfleet/internal/base/bufpool"
	"github.com/raftfleet/raftfleet/internal/cluster/backup"
	"github.com/raftfleet/raftfleet/internal/replica/engine/applier"
)

// A follower can have an acknowledged entry without knowing that it is committed.
func TestHazard489_AnAnswerHasNoStateOfAMemberThatIsBehind(t *testing.T) {
	a := &smallAnswerer{request: &SmallRequest{Least: []uint64{5, 5, 5}}, limit: smallBytes, out: bufpool.New(100)}
	a.out.Bytes = append(a.out.Bytes, 1) // the process
	a.add(2, applier.SmallState{Index: 5, Body: []byte("current")})
	a.add(0, applier.SmallState{Index: 4, Body: []byte("behind")})
	a.add(1, applier.SmallState{Index: 4, Saved: true, Body: []byte("saved")})
	want := []backup.SmallState{
		{At: 2, Index: 5, Body: []byte("current")}, {At: 0, Body: []byte{}}, {At: 1, Body: []byte("saved")},
	}
	if _, got, err := parseSmall(a.out.Bytes, 3); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("the answer has %+v: %v", got, err)
	}
}
