package grouptest

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// A key function is pinned by made-up rows, each encoded as an object would store it, and their keys. So later builds read these rows like old ones,
// with their renames and migrations. The lines have base64 in place of ROW and KEY:
//
//	key "posts/SHAPE" .ROW = KEY
//	index "posts/author/FORM" .ROW = KEY
//
// The keys of a multi-key index are separated by commas.

const (
	sampleRows = 4
	leftOut    = "-" // stands for the key of a row that an index leaves out
)

var pinEncoding = base64.RawStdEncoding

func keyPinName(t *tables.Table) string { return t.Name + "/" + t.KeyShape }

// indexPinName changes whenever objects build the index again.
func indexPinName(t *tables.Table, x *tables.Index) string {
	return fmt.Sprintf("%s/%s/%d %d %s %t %t", t.Name, x.Name, x.Version, t.Form.Version, x.KeyShape, x.Unique, x.Partial)
}

// keyPins returns the pins for the key functions that have none yet which this build can check.
func keyPins(s *tables.Schema, old []pin) (pins []pin) {
	for _, t := range cmp.Or(s, new(tables.Schema)).Tables {
		if t.KeysOf == nil {
			continue
		}
		for variant := range sampleRows {
			row := sampleRow(t.Form, variant)
			keys, ok := keysOf(t, row)
			add := func(owner, name string, keys ...[]byte) {
				if !slices.ContainsFunc(old, func(p pin) bool { return p.owner == owner && p.name == name && p.isReadBy(t) }) {
					pins = append(pins, pin{owner: owner, name: name, path: pinEncoding.EncodeToString(row), shape: keyText(keys...)})
				}
			}
			if !ok {
				continue
			}
			add("key", keyPinName(t), keys.Primary)
			for i, x := range t.Indexes {
				add("index", indexPinName(t, x), keys.Indexed[i]...)
			}
		}
	}
	return pins
}

func keyText(keys ...[]byte) string {
	texts := make([]string, len(keys))
	for i, key := range keys {
		texts[i] = pinEncoding.EncodeToString(key)
	}
	return cmp.Or(strings.Join(texts, ","), leftOut)
}

func (p pin) row() []byte {
	row, _ := pinEncoding.DecodeString(p.path) // what is left of a damaged line cannot be read
	return row
}

func (p pin) isReadBy(t *tables.Table) bool {
	_, ok := keysOf(t, p.row())
	return ok
}

// keysOf returns false if the program rejects a row. It may do that with a made-up one.
func keysOf(t *tables.Table, row []byte) (keys tables.Keys, ok bool) {
	defer func() { _ = recover() }()
	keys, err := t.KeysOf(row)
	return keys, err == nil
}

// checkKey is check for the pins of keyPins.
func (p pin) checkKey(s *tables.Schema) string {
	for _, t := range cmp.Or(s, new(tables.Schema)).Tables {
		i := slices.IndexFunc(t.Indexes, func(x *tables.Index) bool { return indexPinName(t, x) == p.name })
		if t.KeysOf == nil || p.owner == "key" && keyPinName(t) != p.name || p.owner == "index" && i < 0 {
			continue
		}
		keys, ok := keysOf(t, p.row())
		switch {
		case !ok:
		case p.owner == "key" && keyText(keys.Primary) != p.shape:
			return fmt.Sprintf("the key function of table %q has changed, so objects would refuse to use it: a sample row had %s. Keep the key, and add an index or another table",
				t.Name, describeChange(t.KeyShape, p.shape, keyText(keys.Primary)))
		case p.owner == "index" && keyText(keys.Indexed[i]...) != p.shape:
			return fmt.Sprintf("the function of index %q of table %q has changed: a sample row had %s. Give the index a new Version",
				t.Indexes[i].Name, t.Name, describeChange(t.Indexes[i].KeyShape, p.shape, keyText(keys.Indexed[i]...)))
		}
	}
	return ""
}

// describeChange compares two results of keyText.
func describeChange(shape, was, is string) string {
	show := func(text string) string {
		var keys []string
		for part := range strings.SplitSeq(text, ",") {
			if key, _ := pinEncoding.DecodeString(part); len(key) > 0 {
				keys = append(keys, fmt.Sprintf("the key (%.200s)", tables.ShowKey(shape, key)))
			}
		}
		return cmp.Or(strings.Join(keys, ", "), "no key")
	}
	return show(was) + " and now has " + show(is)
}

// sampleRow returns an encoded row, or nil if it cannot be made.
func sampleRow(form *tables.Form, variant int) []byte {
	row := reflect.New(form.Types[form.Version])
	(&sampler{variant: variant}).fill(row.Elem(), 0)
	b, err := form.Codecs[form.Version].AppendWhole([]byte{byte(form.Version)}, row.Interface(), nil)
	if err != nil {
		return nil
	}
	return b
}

// A sampler gives each field of a row another value. Variant 0 is the zero row. The others have what key functions tend to normalize: case, spaces,
// accents, signs, fractions and length.
type sampler struct{ variant, fields int }

func (s *sampler) fill(v reflect.Value, depth int) {
	if s.variant == 0 || depth > 6 {
		return
	}
	if v.Kind() == reflect.Struct && v.Type() != reflect.TypeFor[time.Time]() {
		for i := range v.NumField() {
			s.fill(v.Field(i), depth+1)
		}
		return
	}
	if !v.CanSet() {
		return
	}
	s.fields++
	n := int64(s.fields)
	number := [...]int64{1: n, 2: -1000*n - 7, 3: 1<<40*n + 12345*n}[s.variant]
	switch {
	case v.Kind() == reflect.Struct:
		v.Set(reflect.ValueOf(time.Date(2020+s.variant, 2, s.fields, 13, 14, 15, 123456789, time.UTC)))
	case v.Kind() == reflect.String:
		v.SetString([...]string{1: "Ab", 2: " Zoë+Tag.e\u0301@Example.COM/ß-", 3: strings.Repeat("Long_0", 12)}[s.variant] + fmt.Sprint(n) + strings.Repeat(" ", s.variant/2))
	case v.Kind() == reflect.Bool:
		v.SetBool((s.fields+1)>>(s.variant-1)&1 == 1)
	case v.CanInt():
		v.SetInt(number)
	case v.CanUint():
		v.SetUint(uint64(max(number, -number)))
	case v.CanFloat():
		v.SetFloat(float64(number) + 0.625)
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		s.fill(v.Elem(), depth+1)
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		fallthrough
	case v.Kind() == reflect.Array:
		for i := range min(v.Len(), 32) {
			s.fill(v.Index(i), depth+1)
		}
	}
}
