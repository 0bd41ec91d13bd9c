package calls_test

import (
	"errors"
	"testing"

	"github.com/raftfleet/raftfleet/group"
)

func TestAKeyForOneRequestRefusesAnother(t *testing.T) {
	onBothFleets(t, func(r clubRig) {
		runs := 0
		call := func(key group.StoredKey, want int, wantErr error) {
			r.Helper()
			got, err := group.AtomicallyWithKey(r.Ctx, r.Via, key, func(tx group.Caller) (int, error) {
				runs++
				_, err := r.Put.Call(r.Ctx, tx, "a", clubMember{ID: 1})
				return 193, err // its encoding has the byte that marks a request
			})
			if got != want || !errors.Is(err, wantErr) || group.OutcomeOf(err) != group.Final {
				r.Fatalf("%d, %v; want %d, %v", got, err, want, wantErr)
			}
		}
		bound, plain := r.KeyIn("a", "bound"), r.KeyIn("a", "plain")
		call(bound.For("ann", "bob"), 193, nil)
		call(plain, 193, nil)
		first := runs
		call(bound.For("ann", "bob"), 193, nil)
		call(plain, 193, nil)
		for _, other := range []group.StoredKey{bound.For("ann", "eve"), bound.For("an", "nbob"), bound.For("x").For("ann", "bob"), bound.For(), bound, plain.For("ann", "bob")} {
			call(other, 0, group.ErrKeyReused)
		}
		if runs != first {
			r.Errorf("the function ran %d more times", runs-first)
		}
	})
}
