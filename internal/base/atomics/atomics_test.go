package atomics

import (
	"sync"
	"testing"
)

func TestPointer(t *testing.T) {
	var p Pointer[int]
	a, b := new(1), new(2)
	if Load(&p) != nil || CompareAndSwap(&p, a, b) || !CompareAndSwap(&p, nil, a) || Swap(&p, b) != a || Load(&p) != b {
		t.Fatal("a Pointer differs from an atomic.Pointer")
	}
	Store(&p, nil)
	if Load(&p) != nil {
		t.Fatal("nil was not stored")
	}
}

func TestTheFirstUsersOfAMapShareIt(t *testing.T) {
	const users = 8
	var m Map
	var running sync.WaitGroup
	for i := range users {
		running.Go(func() { m.Store(i, i) })
	}
	running.Wait()
	for i := range users {
		if value, _ := m.Load(i); value != i {
			t.Errorf("key %d has the value %v", i, value)
		}
	}
}
