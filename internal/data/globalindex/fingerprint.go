package globalindex

import (
	"crypto/sha256"
	"fmt"
	"hash/fnv"
	"reflect"
	"strings"
	"time"

	"github.com/raftfleet/raftfleet/internal/data/tables"
)

// A program that changes a key function may forget to give the index a new version, and a new object has no rows that could reveal it. So builds
// compare their functions by the keys that these return for made-up rows. Fleets store the result, so the made-up rows must never change.

const (
	samples     = 24
	sampleDepth = 4
)

var sampleTexts = [...]string{
	"ann", " Ann Lee ", "Ann.Lee+tag@Example.COM", "", "ÄÖ straße İ", "https://Example.com/a/B?c=d", "007", "one,Two;three-four_5",
	"A sentence that is long enough for a function to cut it, if it keeps only the first few dozen bytes of a text, as many of them do.",
}

// Fingerprint returns a hash of the keys of made-up rows, which keysOf gets as pointers. former is codec.Codec.Former
// of their type, so that a renamed field keeps its values.
func Fingerprint(t reflect.Type, former map[string]string, keysOf func(row any) tables.KeySet) []byte {
	return hashKeys(func(n int) tables.KeySet { return keysOf(newSample(t, former, n)) })
}

func hashKeys(keysOf func(sample int) tables.KeySet) []byte {
	sum := sha256.New()
	for n := range samples {
		func() {
			defer func() {
				if recover() != nil { // a function may rely on what the commands have checked
					fmt.Fprint(sum, "panic")
				}
			}()
			fmt.Fprintf(sum, "%x;", [][]byte(keysOf(n)))
		}()
	}
	return sum.Sum(nil)
}

// newSample returns a pointer to a made-up row.
func newSample(t reflect.Type, former map[string]string, n int) any {
	oldNames := make(map[string]string)
	for path, today := range former {
		old := lastName(path)
		if known, has := oldNames["."+today]; today != "" && old != lastName(today) && (!has || old < known) {
			oldNames["."+today] = old
		}
	}
	row := reflect.New(t)
	sampler{oldNames: oldNames, number: n}.fill(row.Elem(), "", 0)
	return row.Interface()
}

func lastName(path string) string { return path[strings.LastIndexByte(path, '.')+1:] }

// A sampler makes up one row. Each value depends only on the path of its field, so other fields can come and go.
type sampler struct {
	oldNames map[string]string // by today's path
	number   int
	today    string // the path of the field that is being filled, with a dot before each name
}

func (s sampler) fill(v reflect.Value, path string, depth int) {
	h := fnv.New32a()
	fmt.Fprintf(h, "%d %s", s.number, path)
	n := int(h.Sum32() >> 8)
	switch kind := v.Kind(); {
	case v.Type() == reflect.TypeFor[time.Time]():
		if n%5 != 0 {
			v.Set(reflect.ValueOf(time.Unix(1_700_000_000+int64(n), int64(n)).UTC()))
		}
	case kind == reflect.String:
		if text := sampleTexts[n%len(sampleTexts)]; text != "" {
			v.SetString(text + strings.Repeat(" ", n%2))
		}
	case kind == reflect.Bool:
		v.SetBool(n%2 == 0)
	case v.CanInt():
		v.SetInt(int64(n%(1+n%7*20)) - int64(n%11/10))
	case v.CanUint():
		v.SetUint(uint64(n % (1 + n%7*20)))
	case v.CanFloat():
		v.SetFloat(float64(n%1000) / 8)
	case depth < sampleDepth:
		s.fillParts(v, path, depth+1, n)
	}
}

func (s sampler) fillParts(v reflect.Value, path string, depth, n int) {
	switch t := v.Type(); t.Kind() {
	case reflect.Pointer:
		if n%4 != 0 {
			v.Set(reflect.New(t.Elem()))
			s.fill(v.Elem(), path, depth)
		}
	case reflect.Slice, reflect.Array:
		if t.Kind() == reflect.Slice {
			v.Set(reflect.MakeSlice(t, n%4, n%4))
		}
		for i := range min(v.Len(), 32) {
			s.fill(v.Index(i), fmt.Sprint(path, "#", i), depth)
		}
	case reflect.Map:
		key, value := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
		s.fill(key, path+"#key", depth)
		s.fill(value, path+"#value", depth)
		v.Set(reflect.MakeMap(t))
		v.SetMapIndex(key, value) // a single one, so the order of a loop does not matter
	case reflect.Struct:
		for f := range t.Fields() {
			name, _, _ := strings.Cut(f.Tag.Get("msgpack"), ",")
			if name == "" {
				name = f.Name
			}
			inner := s
			inner.today += "." + name
			if old, renamed := s.oldNames[inner.today]; renamed {
				name = old
			}
			if f.IsExported() && name != "-" {
				inner.fill(v.Field(f.Index[0]), path+"."+name, depth)
			}
		}
	}
}
