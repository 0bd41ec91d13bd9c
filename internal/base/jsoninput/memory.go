package jsoninput

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
)

// A Meter counts the memory of one request while its JSON becomes a command, and the result becomes JSON.
type Meter interface {
	// Encoded counts an encoded argument. After an error it is not sent.
	Encoded(bytes int) error
	// Convert returns the JSON of a result, or refuses to. The results of a watch must not be changed.
	Convert(result []byte, toJSON func([]byte) ([]byte, error)) ([]byte, error)
}

type meterKey struct{}

// WithMeter returns the context of a request.
func WithMeter(ctx context.Context, m Meter) context.Context {
	return context.WithValue(ctx, meterKey{}, m)
}

// MeterOf returns the meter of a request, or one that refuses nothing.
func MeterOf(ctx context.Context) Meter {
	if m, ok := ctx.Value(meterKey{}).(Meter); ok {
		return m
	}
	return unmetered{}
}

type unmetered struct{}

func (unmetered) Encoded(int) error { return nil }
func (unmetered) Convert(result []byte, toJSON func([]byte) ([]byte, error)) ([]byte, error) {
	return toJSON(result)
}

// converting has slots of its own, so that large results keep no argument waiting.
var converting = make(chan struct{}, max(1, cap(medium)/2))

// AdmitResult is [Admit] for a result of a size that becomes JSON. It leaves half of the CPUs to others.
func AdmitResult(size int) (done func()) {
	if size <= smallBytes {
		return func() {}
	}
	converting <- struct{}{}
	return func() { <-converting }
}

const (
	// maxDecoded limits the memory of the elements, entries and targets of pointers in a decoded value. Strings come on top.
	maxDecoded = 32 << 20
	// maxDepth is that of encoding/json.
	maxDepth = 10_000
	// anyBytes is about the memory of a value in an interface.
	anyBytes = 48
)

var errTooLarge = fmt.Errorf("as Go values it needs more than %d MiB: send fewer elements", maxDecoded>>20)

// Fits returns an error if JSON would need too much memory as a t: two bytes of it can become a struct of any size. It does not check the syntax.
func Fits(b []byte, t reflect.Type) error {
	if each := largest(t); len(b) <= maxDecoded/each || Values(b) <= maxDecoded/each {
		return nil
	}
	if err := newWeigher(b).value(t, 0); errors.Is(err, errTooLarge) {
		return err
	}
	return nil
}

var largestOf atomics.Map // reflect.Type → int

// largest returns the most that one value of the JSON can add to a t. It is at least 1.
func largest(t reflect.Type) int {
	if size, ok := largestOf.Load(t); ok {
		return size.(int)
	}
	size, seen := 1, make(map[reflect.Type]bool)
	var visit func(t reflect.Type)
	visit = func(t reflect.Type) {
		if seen[t] {
			return
		}
		seen[t] = true
		switch t.Kind() {
		case reflect.Interface:
			size = max(size, 2*anyBytes)
		case reflect.Pointer, reflect.Slice, reflect.Map, reflect.Array:
			size = max(size, elementBytes(t)+targetBytes(t.Elem()), targetBytes(t))
			visit(t.Elem())
		case reflect.Struct:
			for f := range t.Fields() {
				visit(f.Type)
			}
		}
	}
	visit(t)
	largestOf.Store(t, size)
	return size
}

// elementBytes returns what one more element adds to a t.
func elementBytes(t reflect.Type) int {
	switch t.Kind() {
	case reflect.Slice:
		return int(t.Elem().Size())
	case reflect.Map:
		return int(t.Key().Size() + t.Elem().Size())
	case reflect.Interface:
		return anyBytes
	}
	return 0
}

// targetBytes returns the size of what a t points to.
func targetBytes(t reflect.Type) (size int) {
	for i := 0; t.Kind() == reflect.Pointer && i < 8; i++ { // a pointer type can point to itself
		t = t.Elem()
		size += int(t.Size())
	}
	return size
}

// weigher follows JSON and its Go type side by side.
type weigher struct {
	tokens *json.Decoder
	fields map[fieldKey]reflect.Type // what inside has returned
	bytes  int
}

func newWeigher(b []byte) *weigher {
	w := &weigher{tokens: json.NewDecoder(bytes.NewReader(b)), fields: make(map[fieldKey]reflect.Type)}
	w.tokens.UseNumber()
	return w
}

type fieldKey struct {
	of  reflect.Type
	key string
}

func (w *weigher) value(t reflect.Type, depth int) error {
	if t == nil || depth > maxDepth {
		return w.tokens.Decode(new(json.RawMessage))
	}
	token, err := w.tokens.Token()
	if token != nil {
		w.bytes += targetBytes(t)
	}
	if w.bytes > maxDecoded {
		return errTooLarge
	}
	opening, opens := token.(json.Delim)
	if !opens {
		return err
	}
	for i := 0; t.Kind() == reflect.Pointer && i < 8; i++ {
		t = t.Elem()
	}
	return eachElement(w.tokens, opening, func(_ int, key string) error {
		w.bytes += elementBytes(t)
		return w.value(w.inside(t, key), depth+1)
	})
}

func (w *weigher) inside(t reflect.Type, key string) reflect.Type {
	if t.Kind() == reflect.Interface {
		return t
	} else if t.Kind() != reflect.Struct {
		return inside(t, key)
	}
	field, known := w.fields[fieldKey{t, key}]
	if !known {
		if field = inside(t, key); len(w.fields) < 1000 {
			w.fields[fieldKey{t, key}] = field
		}
	}
	return field
}
