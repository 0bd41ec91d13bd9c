package calls_test

import (
	"errors"
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/raftfleet/raftfleet/fleet/fleettest"
	"github.com/raftfleet/raftfleet/group"
)

func TestOnCommandHearsOfTheStepsThatAreCommitted(t *testing.T) {
	fleettest.Synctest(t, func(t *testing.T) {
		d := group.DefineObject("told", func() *int { return new(int) }).OnDemand(group.OnDemand{})
		add := group.Command0(d, "add", func(n *int) (int, error) { *n++; return *n, nil })
		fail := group.Command0(d, "fail", func(*int) (int, error) { return 0, errors.New("no") })
		read := group.Query0(d, "read", func(n *int) (int, error) { return *n, nil })
		var mu sync.Mutex
		told := make(map[string]int)
		node := fleettest.Start(t, 1, group.WithHooks(d, group.Hooks{OnCommand: func(name string, _ group.Meta, _, _ []byte, err error) {
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				told[name]++
			}
		}})).Node(0)
		for _, steps := range [][]group.Step{{add.On("a"), add.On("a")}, {add.On("a"), add.On("b"), add.On("c"), read.On("d")}} {
			if err := group.Transact(t.Context(), node, steps...); err != nil {
				t.Fatal(err)
			}
		}
		if err := group.Transact(t.Context(), node, add.On("a"), add.On("b"), fail.On("c")); err == nil {
			t.Fatal("the transaction has not failed")
		}
		time.Sleep(5 * time.Second)
		mu.Lock()
		defer mu.Unlock()
		if want := map[string]int{"a": 3, "b": 1, "c": 1}; !maps.Equal(told, want) {
			t.Errorf("%v, want %v", told, want)
		}
	})
}
