package codec

import "reflect"

// Footprint returns about how many bytes of memory the value that v points to needs, which may be many times its encoding. It looks at no more than
// sample elements of each slice and map, and takes the others for alike. What types that encode themselves refer to is not counted.
func (c *Codec) Footprint(v any, sample int) int64 {
	value := reflect.ValueOf(v).Elem()
	w := weigher{sample: sample, visits: 1000 * sample}
	return int64(value.Type().Size()) + w.behind(c.layout, value, 0)
}

type weigher struct {
	sample int
	visits int // how many more values it looks at: a state may contain itself
}

// behind returns the size of what v refers to.
func (w *weigher) behind(l *layout, v reflect.Value, depth int) (bytes int64) {
	if w.visits--; l.itself != 0 || depth > maxNesting || w.visits < 0 {
		return 0
	}
	switch l.kind {
	case reflect.String:
		return int64(v.Len()+7) &^ 7
	case reflect.Pointer:
		if !v.IsNil() {
			return int64(v.Type().Elem().Size()) + w.behind(l.elem, v.Elem(), depth+1)
		}
	case reflect.Struct:
		for i := range l.fields {
			bytes += w.behind(l.fields[i].layout, v.Field(l.fields[i].index), depth+1)
		}
	case reflect.Slice, reflect.Array:
		n := min(v.Len(), w.sample)
		for i := range n {
			bytes += w.behind(l.elem, v.Index(i*(v.Len()/n)), depth+1)
		}
		if bytes = bytes * int64(v.Len()) / int64(max(n, 1)); l.kind == reflect.Slice {
			bytes += int64(v.Cap()) * int64(v.Type().Elem().Size())
		}
	case reflect.Map:
		if v.Len() == 0 {
			return 0
		}
		n := int64(0)
		for it := v.MapRange(); n < int64(w.sample) && it.Next(); n++ {
			bytes += w.behind(l.key, it.Key(), depth+1) + w.behind(l.elem, it.Value(), depth+1)
		}
		// A map has at least eight slots, and they are 7/16 to 7/8 full.
		slot := int64(v.Type().Key().Size()+v.Type().Elem().Size()+7)&^7 + 1
		return 48 + max(8, int64(v.Len())*7/4)*slot + bytes*int64(v.Len())/n
	}
	return bytes
}
