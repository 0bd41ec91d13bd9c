package group_test

import (
	"errors"
	"testing"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/group/grouptest"
	"github.com/raftfleet/raftfleet/internal/data/typedef"
)

func TestATypeWithHooksKeepsItsDefinition(t *testing.T) {
	d := group.DefineObject("hooked", func() *int { return new(int) }).OnDemand(group.OnDemand{}).KeepKeys(0, 1)
	add := group.Command0(d, "add", func(n *int) (int, error) { *n++; return *n, nil })
	hooked := group.WithHooks(group.WithHooks(d, group.Hooks{}), group.Hooks{})
	if typedef.Of(hooked) != typedef.Of(d) {
		t.Error("the hooks hide the definition")
	}
	f := grouptest.NewFleet(t, hooked)
	if err := group.TransactWithKey(t.Context(), f, "first", add.On("a"), add.On("b")); err != nil {
		t.Errorf("a transaction does not create the groups: %v", err)
	}
	if _, err := add.Call(t.Context(), f, "a", group.WithKey("second")); !errors.Is(err, group.ErrTooManyKeys) {
		t.Errorf("one key too many: %v", err)
	}
}
