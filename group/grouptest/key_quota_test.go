package grouptest_test

import (
	"errors"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
)

func TestACommandWithItsOwnKeysBlocksNoOther(t *testing.T) {
	d := group.DefineObject("customer", func() *int { return new(int) }).KeepKeys(time.Hour, 1)
	count := func(n *int) (int, error) { *n++; return *n, nil }
	meter, cancel := group.Command0(d, "meter", count).KeepKeys(time.Minute, 2), group.Command0(d, "cancel", count)
	g := grouptest.New(t, d)
	expect := func(o *group.Operation0[int, int], key string, want int, failure error) {
		t.Helper()
		if got, err := o.Call(t.Context(), g, "ann", group.WithKey(key)); got != want || !errors.Is(err, failure) {
			t.Errorf("with the key %s: got %d, %v; want %d, %v", key, got, err, want, failure)
		}
	}
	expect(meter, "a", 1, nil)
	expect(meter, "b", 2, nil)
	expect(meter, "c", 0, group.ErrTooManyKeys)
	expect(meter, "a", 1, nil)
	expect(cancel, "a", 0, group.ErrKeyReused)
	expect(cancel, "x", 3, nil)
	expect(cancel, "y", 0, group.ErrTooManyKeys)
	expect(meter, "x", 0, group.ErrKeyReused)

	g.Advance(2 * time.Minute)
	expect(meter, "a", 4, nil)
	expect(cancel, "x", 3, nil)
}
