package group

import "reflect"

// Go compiles all methods of a generic type again for each set of type arguments, in every package that can reach the
// type. So each generic type here is a shell around a core without type parameters, and only converts values. A core
// gets and returns the program's values as pointers in an any, which costs no allocation.
//
// The blank fields of a shell take no space. They keep programs from converting it to a shell with other type
// arguments, and a function type also keeps them from comparing it.
//
// Shells and cores that contain closures are marked noinline, since each inlined copy of a closure is compiled too.
// Iterators are the exception if inlining saves their callers an allocation.

// typeAt returns the type that a pointer points to. The pointer may be nil. Unlike reflect.TypeFor, it needs no code
// for each type.
func typeAt(pointer any) reflect.Type { return reflect.TypeOf(pointer).Elem() }

// newValue returns a pointer to a new zero value.
func newValue(t reflect.Type) any { return reflect.New(t).Interface() }

func setZero(pointer any) { reflect.ValueOf(pointer).Elem().SetZero() }

// valueAt returns the value that a *V points to, or the zero value for nil.
func valueAt[V any](pointer any) (value V) {
	if pointer != nil {
		value = *pointer.(*V)
	}
	return value
}

// untypedFilter returns a function that takes a *R. It returns nil if keep is nil.
//
//go:noinline
func untypedFilter[R any](keep func(R) bool) func(row any) bool {
	if keep == nil {
		return nil
	}
	return func(row any) bool { return keep(*row.(*R)) }
}
