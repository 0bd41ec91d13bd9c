package codec

import (
	"encoding"
	"fmt"
	"math/big"
	"reflect"
	"strings"
	"time"
)

// layout describes how a Go type is encoded.
type layout struct {
	typ       reflect.Type
	kind      reflect.Kind
	itself    selfCoding // if it is set, kind is not used
	key, elem *layout    // of a map; elem also of a slice, an array and a pointer
	length    int        // of an array
	fields    []field    // of a struct
	byName    map[string]int
	float     bool            // a big.Float
	exported  []exportedField // of a struct that may have inherited the methods by which it encodes itself

	path    string // of the fields of a struct, see Drift
	named   bool
	dropped []string     // see Codec.Drop
	former  []formerName // see Codec.Inheriting
}

type field struct {
	name     string
	encoded  string // the name
	index    int
	layout   *layout
	omitZero bool
	// optional is for a field that a release has added to one of the library's own types. While it is empty, a value has the bytes that it had
	// before, also in AppendWhole. Its tag is `raftfleet:"optional"`, beside omitempty.
	optional bool
}

// selfCoding says how a type encodes itself.
type selfCoding uint8

const (
	asTime selfCoding = 1 + iota
	asBinary
	asText
)

// New returns the codec for a type, or an error that names the part of it that cannot be encoded. If state is true, it
// refuses types of which a decoded value may differ from the original: some replicas continue from a snapshot, and
// others do not.
func New(t reflect.Type, state bool) (*Codec, error) {
	b := builder{state: state, known: map[reflect.Type]*layout{}}
	l, err := b.layout(t, t.String())
	if err == nil {
		l.name("")
	}
	return &Codec{
		typ: t, layout: l, foreign: b.foreign, lends: b.lends, lossy: b.lossy || b.lends, flat: !b.deep, strings: l.strings(),
	}, err
}

type builder struct {
	state   bool
	known   map[reflect.Type]*layout // also unfinished ones, since types may contain themselves
	inKey   bool
	foreign bool // see Codec.Foreign
	lends   bool // see Codec.Lends
	lossy   bool // it has a field that is left out, or an interface
	deep    bool // it has a slice or a map
}

// strings counts the strings of a value, apart from those behind pointers and in slices and maps.
func (l *layout) strings() (n int) {
	switch {
	case l == nil || l.itself != 0:
	case l.kind == reflect.String:
		return 1
	case l.kind == reflect.Array:
		return l.length * l.elem.strings()
	case l.kind == reflect.Struct:
		for _, f := range l.fields {
			n += f.layout.strings()
		}
	}
	return n
}

// layout returns the layout of t. path says where t was found, for errors.
func (b *builder) layout(t reflect.Type, path string) (*layout, error) {
	if l := b.known[t]; l != nil && !b.inKey {
		return l, nil
	}
	l := &layout{typ: t, kind: t.Kind(), itself: selfCodingOf(t), float: t == reflect.TypeFor[big.Float]()}
	b.known[t] = l
	fail := func(format string, args ...any) (*layout, error) {
		return nil, fmt.Errorf("%s: %s", path, fmt.Sprintf(format, args...))
	}
	if l.itself == asTime && b.inKey && b.state {
		return fail("a time.Time in a map's key is in UTC after a snapshot, and then differs from the same time in another zone: use its UnixNano")
	}
	if l.itself != 0 {
		b.lends = b.lends || l.itself != asTime
		b.foreign = b.foreign || l.itself != asTime && !plain(t)
		if l.kind == reflect.Struct && l.itself != asTime && mayInherit(t) {
			l.exported = b.exportedFields(t, "", nil)
			b.foreign = b.foreign || len(l.exported) > 1 || t.NumField() > 1 // its form depends on whether the codec is narrow
		}
		return l, nil
	}
	b.lossy = b.lossy || l.kind == reflect.Interface
	b.deep = b.deep || l.kind == reflect.Slice || l.kind == reflect.Map
	var err error
	switch l.kind {
	case reflect.Chan, reflect.Func, reflect.UnsafePointer, reflect.Uintptr, reflect.Complex64, reflect.Complex128:
		return fail("a %s cannot be encoded: leave it out with the tag `msgpack:\"-\"`", l.kind)
	case reflect.Float32, reflect.Float64, reflect.Pointer, reflect.Interface:
		if b.inKey {
			return fail("a %s in a map's key may not be found again after decoding: use an integer or a string", l.kind)
		}
	}
	switch l.kind {
	case reflect.Interface:
		if t.NumMethod() > 0 {
			return fail("%s cannot be decoded: use a concrete type", t)
		}
		if b.state {
			return fail("a snapshot does not keep the Go type of what is in an interface: use a concrete type")
		}
	case reflect.Pointer:
		switch t.Elem().Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Map, reflect.Interface:
			if b.state && selfCodingOf(t.Elem()) == 0 {
				return fail("a pointer to nil would be nil after a snapshot: use %s", t.Elem())
			}
		}
		l.elem, err = b.layout(t.Elem(), path)
	case reflect.Slice, reflect.Array:
		if l.kind == reflect.Array {
			l.length = t.Len()
		}
		l.elem, err = b.layout(t.Elem(), path+"[]")
	case reflect.Map:
		b.inKey = true
		l.key, err = b.layout(t.Key(), path+"[key]")
		b.inKey = false
		if err == nil {
			l.elem, err = b.layout(t.Elem(), path+"[]")
		}
	case reflect.Struct:
		err = b.fields(l, t, path)
	}
	return l, err
}

// omitted reports whether the field is left out if it is zero.
func (f *field) omitted(whole bool) bool { return f.omitZero && (!whole || f.optional) }

func (b *builder) fields(l *layout, t reflect.Type, path string) error {
	l.byName = make(map[string]int, t.NumField())
	for i := range t.NumField() {
		f := t.Field(i)
		at := path + "." + f.Name
		name, option, _ := strings.Cut(f.Tag.Get("msgpack"), ",")
		embedded := f.Anonymous && f.Type.Kind() == reflect.Struct && selfCodingOf(f.Type) == 0 // its exported fields can be set
		_, taken := l.byName[name]
		switch {
		case name == "-":
			b.lossy = true
			continue
		case !f.IsExported() && !embedded:
			return fmt.Errorf("%s: an unexported field is not encoded: export it, or say that it may be lost with the tag `msgpack:\"-\"`", at)
		case option != "" && option != "omitempty":
			return fmt.Errorf("%s: the tag option %q is not known: only omitempty is", at, option)
		case name == "":
			name = f.Name
			_, taken = l.byName[name]
		}
		if taken {
			return fmt.Errorf("%s: another field is named %q too", at, name)
		}
		inner, err := b.layout(f.Type, at)
		if err != nil {
			return err
		}
		e := encoder{}
		text(&e, name)
		// What is not written is the zero value after decoding. A struct may hold a time that is zero in another zone.
		omit := option != "" && inner.kind != reflect.Struct && inner.kind != reflect.Array
		l.byName[name] = len(l.fields)
		l.fields = append(l.fields, field{name: name, encoded: string(e.b), index: i, layout: inner, omitZero: omit, optional: omit && f.Tag.Get("raftfleet") == "optional"})
	}
	return nil
}

var binaryMarshaler, textMarshaler = reflect.TypeFor[encoding.BinaryMarshaler](), reflect.TypeFor[encoding.TextMarshaler]()

func selfCodingOf(t reflect.Type) selfCoding {
	if t.Kind() == reflect.Pointer || t.Kind() == reflect.Interface {
		return 0 // the type inside may encode itself
	}
	p := reflect.PointerTo(t)
	switch {
	case t == reflect.TypeFor[time.Time]():
		return asTime
	case p.Implements(binaryMarshaler) && p.Implements(reflect.TypeFor[encoding.BinaryUnmarshaler]()):
		return asBinary
	case p.Implements(textMarshaler) && p.Implements(reflect.TypeFor[encoding.TextUnmarshaler]()) && !textIsOfCommandID(t):
		return asText
	}
	return 0
}

// plain reports whether equal values of a type that encodes itself have equal bytes: it is known, or it has nothing inside that
// can be arranged in several ways.
func plain(t reflect.Type) bool {
	switch t.PkgPath() + "." + t.Name() {
	case "math/big.Int", "net.IP", "net/netip.Addr", "net/netip.AddrPort", "net/netip.Prefix":
		return true
	}
	switch t.Kind() {
	case reflect.Array:
		return plain(t.Elem())
	case reflect.Struct:
		for i := range t.NumField() {
			if !plain(t.Field(i).Type) {
				return false
			}
		}
		return true
	case reflect.String:
		return true
	}
	return t.Kind() <= reflect.Complex128 && t.Kind() != reflect.Uintptr
}
