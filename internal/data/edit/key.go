package edit

import (
	"bytes"
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/relation"
)

var errNoKey = errors.New("the key of the row needs a value that is not given: give all columns of the key")

// KeyCheck returns a function that refuses a row whose cells do not give its whole key, since the edit would reach the row with a zero in that place.
// A key function is opaque, so the check looks whether sample values in the other fields change the key. It skips a row that gives the same columns as
// the row before.
func (f Form) KeyCheck(key func(reflect.Value) []byte) func(row reflect.Value, cells []relation.Value) error {
	var checked []relation.Value
	absent := func(v relation.Value) bool { return v.Class == relation.AbsentClass }
	return func(row reflect.Value, cells []relation.Value) error {
		if checked != nil && slices.EqualFunc(checked, cells, func(a, b relation.Value) bool { return absent(a) == absent(b) }) {
			return nil
		}
		checked = slices.Clone(cells)
		want, sample := key(row), reflect.New(f.Type).Elem()
		SetSample(sample, 0x0123456789abcdef, 5)
		if err := f.Set(sample, cells); err != nil || bytes.Equal(key(sample), want) {
			return err
		}
		for i, c := range f.Columns {
			embeds := func(o relation.Column) bool { return o.Promoted() && o.Path()[0] == c.Field } // a nil pointer there could make key panic
			if absent(cells[i]) && !slices.ContainsFunc(f.Columns, embeds) && f.Codec.Assign(sample, c.Field, relation.Value{}) == nil && bytes.Equal(key(sample), want) {
				return fmt.Errorf("column %d: %w", i, errNoKey)
			}
		}
		return errNoKey
	}
}

// SetSample gives v and its exported parts, down to a depth, values that trimming, rounding and the like would change. If n is 0, it does nothing.
func SetSample(v reflect.Value, n int64, depth int) {
	text := fmt.Sprintf(" Aé/bÉ %d ", n)
	switch kind := v.Kind(); {
	case depth == 0, n == 0:
	case kind == reflect.Struct && v.Type() != reflect.TypeFor[time.Time]():
		if v.CanSet() && parsesSample(v, n) {
			return
		}
		for i := range v.NumField() {
			SetSample(v.Field(i), n, depth-1)
		}
	case !v.CanSet():
	case kind == reflect.Struct:
		v.Set(reflect.ValueOf(time.Unix(0, n).UTC()))
	case v.CanInt(), v.CanUint(), v.CanFloat():
		v.Set(reflect.ValueOf(n).Convert(v.Type()))
	case kind == reflect.Bool:
		v.SetBool(true)
	case kind == reflect.String:
		v.SetString(text)
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		SetSample(v.Elem(), n, depth-1)
	case kind == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		v.SetBytes([]byte(text))
	case kind == reflect.Array && v.Type().Elem().Kind() == reflect.Uint8:
		copy(v.Bytes(), text)
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fallthrough
	case kind == reflect.Array && v.Len() > 0:
		SetSample(v.Index(0), n, depth-1)
	}
}

// parsesSample sets a value that has only a text form, such as a big number or an IP address.
func parsesSample(v reflect.Value, n int64) bool {
	parser, is := reflect.TypeAssert[encoding.TextUnmarshaler](v.Addr())
	address := fmt.Sprintf("10.0.0.%d", byte(n))
	return is && slices.ContainsFunc([]string{fmt.Sprint(n), address, address + ":80", address + "/32"}, func(text string) bool {
		return parser.UnmarshalText([]byte(text)) == nil
	})
}
