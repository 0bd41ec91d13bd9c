package codec

import (
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A shape describes the encoded form of one field, such as "map[string][]*struct". The fields of the struct at its end have shapes of their own.

// Shapes returns the shape of each field by its path, see Drift. That of the whole value has the path "".
func (c *Codec) Shapes() map[string]string { return c.shapes(true) }

// OwnShapes is Shapes without the optional fields of the library's types, which a program cannot change.
func (c *Codec) OwnShapes() map[string]string { return c.shapes(false) }

func (c *Codec) shapes(withOptional bool) map[string]string {
	shapes := map[string]string{}
	var walk func(path string, l *layout, around []*layout)
	walk = func(path string, l *layout, around []*layout) {
		shapes[path] = l.shape(0)
		if inside := l.structInside(0); inside != nil && !slices.Contains(around, inside) {
			for _, f := range inside.fields {
				if withOptional || !f.optional {
					walk(strings.TrimPrefix(path+"."+f.name, "."), f.layout, append(around, inside))
				}
			}
		}
	}
	walk("", c.layout, nil)
	return shapes
}

func (l *layout) shape(depth int) string {
	switch {
	case l.itself != 0:
		return [...]string{asTime: "time", asBinary: "binary", asText: "text"}[l.itself]
	case depth == 20: // a list of itself
		return "…"
	case l.kind == reflect.Pointer:
		return "*" + l.elem.shape(depth+1)
	case l.kind == reflect.Slice:
		return "[]" + l.elem.shape(depth+1)
	case l.kind == reflect.Array:
		return "[" + strconv.Itoa(l.length) + "]" + l.elem.shape(depth+1)
	case l.kind == reflect.Map:
		return "map[" + l.key.shape(depth+1) + "]" + l.elem.shape(depth+1)
	case l.kind == reflect.Int, l.kind == reflect.Uint:
		return l.kind.String() + "64"
	}
	return l.kind.String()
}

// ShapeAt returns the shape of the field into which the codec reads a stored field, also under a former name. It returns "" if there is none.
// dropped says that the field, or one around it, was declared as dropped.
func (c *Codec) ShapeAt(path string) (shape string, dropped bool) {
	l := c.layout
	for name := range strings.SplitSeq(path, ".") {
		if path == "" {
			break
		}
		inside := l.structInside(0)
		if inside == nil {
			return "", false
		}
		i, ok := inside.byName[name]
		if !ok {
			return "", slices.Contains(inside.dropped, name)
		}
		l = inside.fields[i].layout
	}
	return l.shape(0), false
}

var shapePart = regexp.MustCompile(`\[\]uint8|(u?int)(\d+)|.`)

// Reads reports whether a field with the shape now can hold all that one with the stored shape has written. Integers may become wider, and values
// may become pointers.
func Reads(now, stored string) bool {
	parts := shapePart.FindAllStringSubmatch(now, -1)
	for _, old := range shapePart.FindAllStringSubmatch(stored, -1) {
		for len(parts) > 0 && parts[0][0] == "*" && old[0] != "*" {
			parts = parts[1:]
		}
		if len(parts) == 0 {
			return false
		}
		bits, _ := strconv.Atoi(parts[0][2])
		oldBits, _ := strconv.Atoi(old[2])
		if parts[0][0] != old[0] && (old[1] == "" || parts[0][1] != old[1] || bits < oldBits) {
			return false
		}
		parts = parts[1:]
	}
	return len(parts) == 0
}
