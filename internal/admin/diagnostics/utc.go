package diagnostics

import (
	"reflect"
	"time"
)

// setUTC converts the times in a forwarded answer back to UTC, because msgpack decodes them as local times.
func setUTC(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		setUTC(v.Elem())
	case reflect.Slice:
		for i := range v.Len() {
			setUTC(v.Index(i))
		}
	case reflect.Struct:
		if !v.CanSet() {
			return
		}
		if t, ok := reflect.TypeAssert[*time.Time](v.Addr()); ok {
			*t = t.UTC()
			return
		}
		for i := range v.NumField() {
			setUTC(v.Field(i))
		}
	}
}
