package release1

import (
	"bytes"
	"cmp"
	"encoding"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/raftfleet/raftfleet/group"
	"github.com/raftfleet/raftfleet/internal/data/codec"
)

// values decodes the arguments and states of one group. Release 1 encoded them with package msgpack: it puts the fields of embedded
// structs among the others, has shorter forms of times, and writes self-encoded text as bytes.
type values struct {
	lenient bool
	notes   []string
}

// maxNotes limits the notes of one group.
const maxNotes = 20

func (v *values) note(format string, args ...any) {
	switch text := fmt.Sprintf(format, args...); {
	case len(v.notes) < maxNotes && !slices.Contains(v.notes, text):
		v.notes = append(v.notes, text)
	case len(v.notes) == maxNotes:
		v.notes = append(v.notes, "there may be more notes")
	}
}

// decode decodes b into the zero value that to points to.
func (v *values) decode(b []byte, to any) error {
	if _, none := to.(*group.None); none && len(b) == 0 {
		return nil
	}
	if err := codec.Check(b); err != nil {
		return err
	}
	strict := msgpack.NewDecoder(bytes.NewReader(b))
	strict.DisallowUnknownFields(true)
	err := strict.Decode(to)
	if err != nil && v.lenient {
		if reflect.ValueOf(to).Elem().SetZero(); msgpack.Unmarshal(b, to) == nil {
			v.note("dropped fields that %s does not have: %v", reflect.TypeOf(to).Elem(), err)
			return nil
		}
	}
	return err
}

// invalid handles a command that the type cannot decode. Release 1 refused it too, unless the type has changed since. Only the user
// knows which is true. It returns what machine.apply returns.
func (v *values) invalid(meta group.Meta, why error) (int, error) {
	if !v.lenient {
		return 0, fmt.Errorf("%w: give the type as release 1 had it, or be lenient if that could not read this either", why)
	}
	v.note("dropped a command of entry %d: %v", meta.Index, why)
	return errorSize(why), nil
}

// splitCommand returns the name of the operation, and its argument.
func splitCommand(command []byte) (name string, argument []byte) {
	r := reader{rest: command}
	name = string(r.bytes(r.fixed(1)))
	return name, r.rest
}

// resultSize returns the size of the answer with the result that v points to.
func resultSize(v any) int {
	if _, none := v.(*group.None); none {
		return 1
	}
	var b bytes.Buffer
	enc := msgpack.NewEncoder(&b)
	enc.UseCompactInts(true)
	if err := enc.Encode(v); err != nil {
		return errorSize(err)
	}
	return 1 + b.Len()
}

func errorSize(err error) int { return 1 + len(err.Error()) }

// checkKept returns an error if today's encoding of t leaves out something that release 1 may have stored. Release 1 let a type
// encode itself with the methods of package msgpack. Today it is encoded field by field, without those that have the tag "-".
func checkKept(t reflect.Type, seen map[reflect.Type]bool) (err error) {
	if seen[t] || implements[encoding.BinaryMarshaler](t) || implements[encoding.TextMarshaler](t) {
		return nil
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Map:
		return cmp.Or(checkKept(t.Key(), seen), checkKept(t.Elem(), seen))
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return checkKept(t.Elem(), seen)
	case reflect.Struct:
		for f := range t.Fields() {
			if name, _, _ := strings.Cut(f.Tag.Get("msgpack"), ","); name != "-" {
				err = cmp.Or(err, checkKept(f.Type, seen))
			} else if implements[msgpack.CustomDecoder](t) || implements[msgpack.Unmarshaler](t) {
				return fmt.Errorf("%s decodes itself with msgpack, and its field %s would be lost: give it MarshalBinary and UnmarshalBinary too", t, f.Name)
			}
		}
	}
	return err
}

func implements[I any](t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[I]())
}
