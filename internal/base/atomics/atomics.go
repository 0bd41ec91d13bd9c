// Package atomics has an atomic.Pointer and a sync.Map for the fields of types that many packages can reach.
//
// Go compiles the methods of an instantiated generic type again in every package that can reach the type, even through
// unexported fields. Each atomic.Pointer costs such a package eight functions, and a sync.Map costs it about a hundred.
// The types here behave alike, and cost those packages nothing.
package atomics

import (
	"sync"
	"sync/atomic"
)

// A Pointer is an atomic.Pointer that has functions in place of methods. Only their callers compile them.
type Pointer[T any] atomic.Pointer[T]

// Load returns the value of p.
func Load[T any](p *Pointer[T]) *T { return (*atomic.Pointer[T])(p).Load() }

// Store sets the value of p.
func Store[T any](p *Pointer[T], value *T) { (*atomic.Pointer[T])(p).Store(value) }

// Swap sets the value of p, and returns the previous one.
func Swap[T any](p *Pointer[T], value *T) *T { return (*atomic.Pointer[T])(p).Swap(value) }

// CompareAndSwap sets the value of p if it is old, and reports whether it was.
func CompareAndSwap[T any](p *Pointer[T], old, value *T) bool {
	return (*atomic.Pointer[T])(p).CompareAndSwap(old, value)
}

// A Map has the methods of a sync.Map. They are not inlined, since their callers would then compile the generic tree
// inside of it. The zero value is empty, and a Map must not be copied.
type Map struct {
	_     [0]sync.Mutex // lets go vet find copies
	inner atomic.Value
}

func open(m *Map) *sync.Map {
	if m.inner.Load() == nil {
		m.inner.CompareAndSwap(nil, new(sync.Map))
	}
	return m.inner.Load().(*sync.Map)
}

// Load returns the value of a key.
//
//go:noinline
func (m *Map) Load(key any) (value any, ok bool) { return open(m).Load(key) }

// Store sets the value of a key.
//
//go:noinline
func (m *Map) Store(key, value any) { open(m).Store(key, value) }

// LoadOrStore returns the value of a key, and sets it first if there is none.
//
//go:noinline
func (m *Map) LoadOrStore(key, value any) (actual any, loaded bool) {
	return open(m).LoadOrStore(key, value)
}

// Delete removes a key.
//
//go:noinline
func (m *Map) Delete(key any) { open(m).Delete(key) }

// Range calls f for each key, until f returns false.
//
//go:noinline
func (m *Map) Range(f func(key, value any) bool) { open(m).Range(f) }

// LoadAndDelete removes a key, and returns its value.
//
//go:noinline
func (m *Map) LoadAndDelete(key any) (value any, loaded bool) { return open(m).LoadAndDelete(key) }

// Clear removes all keys.
//
//go:noinline
func (m *Map) Clear() { open(m).Clear() }
