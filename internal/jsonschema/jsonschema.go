// Package jsonschema describes the JSON that encoding/json writes and reads for a Go type: for people as a short text, and
// for programs as a JSON Schema.
package jsonschema

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"time"
)

// Schema describes the JSON of one Go type. Schemas of types that contain themselves contain themselves.
type Schema struct {
	text     string         // for people, if there is nothing inside
	keywords map[string]any // of the JSON Schema, likewise

	target *Schema // of a pointer

	elem   *Schema // of an array or a map
	isMap  bool
	length int // of an array of fixed length, otherwise -1

	goType reflect.Type // of a struct
	fields []field
}

type field struct {
	name     string
	schema   *Schema
	optional bool
}

// Of returns the schema of a type.
func Of(t reflect.Type) *Schema { return builder{}.of(t) }

type builder map[reflect.Type]*Schema

func leaf(text string, keywords map[string]any) *Schema {
	return &Schema{text: text, keywords: keywords}
}

func (b builder) of(t reflect.Type) *Schema {
	if s := b[t]; s != nil {
		return s
	}
	if t == reflect.TypeFor[time.Time]() {
		return leaf("RFC 3339 time", map[string]any{"type": "string", "format": "date-time"})
	}
	for _, pointer := range []reflect.Type{t, reflect.PointerTo(t)} {
		if isCommandID(t) {
			break
		}
		if pointer.Implements(reflect.TypeFor[json.Marshaler]()) {
			return leaf(t.String(), map[string]any{})
		}
		if pointer.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
			return leaf("string ("+t.String()+")", map[string]any{"type": "string"})
		}
	}
	switch t.Kind() {
	case reflect.Bool:
		return leaf("true or false", map[string]any{"type": "boolean"})
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return leaf("integer", map[string]any{"type": "integer", "format": "int64"})
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return leaf("integer >= 0", map[string]any{"type": "integer", "minimum": 0})
	case reflect.Float32, reflect.Float64:
		return leaf("number", map[string]any{"type": "number"})
	case reflect.String:
		return leaf("string", map[string]any{"type": "string"})
	case reflect.Interface:
		return leaf("anything", map[string]any{})
	case reflect.Pointer:
		return &Schema{target: b.of(t.Elem())}
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return leaf("base64 string", map[string]any{"type": "string", "contentEncoding": "base64"})
		}
	case reflect.Array, reflect.Map, reflect.Struct:
	default:
		return leaf(t.String(), map[string]any{})
	}
	s := &Schema{length: -1}
	b[t] = s
	switch t.Kind() {
	case reflect.Struct:
		s.goType, s.fields = t, b.fieldsOf(t)
		return s
	case reflect.Map:
		s.isMap = true
	case reflect.Array:
		s.length = t.Len()
	}
	s.elem = b.of(t.Elem())
	return s
}

func (b builder) fieldsOf(t reflect.Type) (fields []field) {
	for f := range t.Fields() {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		embedded := f.Type
		if embedded.Kind() == reflect.Pointer {
			embedded = embedded.Elem()
		}
		switch {
		case name == "-" && options == "":
			continue
		case f.Anonymous && name == "" && embedded.Kind() == reflect.Struct:
			fields = append(fields, b.of(embedded).fields...)
			continue
		case !f.IsExported():
			continue
		case name == "":
			name = f.Name
		}
		inner, optional := b.of(f.Type), strings.Contains(options, "omit")
		if optional && inner.target != nil {
			inner = inner.target // it is left out in place of null
		}
		fields = append(fields, field{name, inner, optional})
	}
	return fields
}

// maxDepth is how deep String looks into a type.
const maxDepth = 4

// String describes the JSON for people, for example {"key": string, "version": integer >= 0}.
func (s *Schema) String() string { return s.describe(0) }

func (s *Schema) describe(depth int) string {
	switch {
	case s.keywords != nil:
		return s.text
	case s.target != nil:
		return s.target.describe(depth)
	case depth >= maxDepth:
		return "…"
	case s.isMap:
		return "{string: " + s.elem.describe(depth+1) + ", …}"
	case s.elem != nil && s.length >= 0:
		return fmt.Sprintf("[%d × %s]", s.length, s.elem.describe(depth+1))
	case s.elem != nil:
		return "[" + s.elem.describe(depth+1) + ", …]"
	}
	var all []string
	for _, f := range s.fields {
		all = append(all, fmt.Sprintf("%q: %s", f.name, f.schema.describe(depth+1)))
	}
	return "{" + strings.Join(all, ", ") + "}"
}

// Components are the JSON Schemas of structs, which other schemas refer to, for an OpenAPI description.
type Components struct {
	Schemas map[string]any // by name, for example view.Node
	types   map[string]reflect.Type
}

// JSON returns the JSON Schema, and adds the structs in it to the components.
func (s *Schema) JSON(c *Components) map[string]any {
	switch {
	case s.keywords != nil:
		return s.keywords
	case s.target != nil:
		return map[string]any{"anyOf": []any{s.target.JSON(c), map[string]any{"type": "null"}}}
	case s.isMap:
		return map[string]any{"type": "object", "additionalProperties": s.elem.JSON(c)}
	case s.elem != nil && s.length >= 0:
		return map[string]any{"type": "array", "items": s.elem.JSON(c), "minItems": s.length, "maxItems": s.length}
	case s.elem != nil:
		return map[string]any{"type": "array", "items": s.elem.JSON(c)}
	}
	if s.goType.Name() == "" {
		return s.object(c)
	}
	return map[string]any{"$ref": "#/components/schemas/" + s.component(c)}
}

func (s *Schema) object(c *Components) map[string]any {
	properties, required := make(map[string]any), []string{}
	for _, f := range s.fields {
		properties[f.name] = f.schema.JSON(c)
		if !f.optional {
			required = append(required, f.name)
		}
	}
	return map[string]any{"type": "object", "properties": properties, "required": required}
}

// notInNames are characters in the names of generic types that the names of components must not have.
var notInNames = regexp.MustCompile(`[^a-zA-Z0-9._-]+`)

// component adds a struct to the components, and returns its name.
func (s *Schema) component(c *Components) string {
	if c.types == nil {
		c.Schemas, c.types = make(map[string]any), make(map[string]reflect.Type)
	}
	name := notInNames.ReplaceAllString(s.goType.String(), "_")
	for c.types[name] != nil && c.types[name] != s.goType { // of another package of the same name
		name += "_"
	}
	if c.types[name] != nil {
		return name
	}
	c.types[name] = s.goType // before its fields, which may contain it
	c.Schemas[name] = s.object(c)
	return name
}
