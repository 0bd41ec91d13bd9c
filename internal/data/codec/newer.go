package codec

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
)

// Type returns the type whose values the codec encodes.
func (c *Codec) Type() reflect.Type { return c.typ }

// Following returns a codec for the same type that also reads its fields under the names that a newer build has given
// them. former is the result of Former in that build.
func (c *Codec) Following(former map[string]string) *Codec {
	next, _ := New(c.typ, false) // New has accepted the type before
	var walk func(path string, l *layout, around []*layout)
	walk = func(path string, l *layout, around []*layout) {
		inside := l.structInside(0)
		if inside == nil || slices.Contains(around, inside) {
			return
		}
		for i, f := range inside.fields {
			own := join(path, f.name)
			newest := cmp.Or(former[own], own)
			for stored, today := range former {
				if today == newest {
					inside.alias(stored, i)
					inside.alias(today, i)
				}
			}
			walk(own, f.layout, append(around, inside))
		}
	}
	walk("", next.layout, nil)
	return next
}

// alias makes the last name of a path stand for a field, unless the struct already uses that name.
func (l *layout) alias(path string, field int) {
	name := path[strings.LastIndexByte(path, '.')+1:]
	if _, taken := l.byName[name]; !taken {
		l.byName[name] = field
	}
}

// ReadsNewer reports whether each field can hold all that a newer version of the type writes into it. Fields that only
// one of the versions has do not count.
func (c *Codec) ReadsNewer(newer *Codec) bool {
	for path, own := range c.Shapes() {
		if shape, _ := newer.ShapeAt(path); shape != "" && !Reads(own, shape) {
			return false
		}
	}
	return true
}
