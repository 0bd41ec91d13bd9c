package httpapi

import (
	"cmp"
	"encoding/json"
	"reflect"
	"unicode/utf8"
)

// encode returns the body of a request. It refuses text that is not UTF-8: encoding/json would replace it, and two names would become one.
func encode(body any) ([]byte, error) {
	if err := checkStrings(reflect.ValueOf(body)); err != nil {
		return nil, err
	}
	b, err := json.Marshal(body)
	if err != nil {
		return nil, newError(KindInvalid, "", err.Error())
	}
	return b, nil
}

// checkStrings checks all strings in a value, and the keys of its maps.
func checkStrings(v reflect.Value) (err error) {
	switch v.Kind() {
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			return notUTF8("the text", v.String())
		}
	case reflect.Pointer:
		return checkStrings(v.Elem())
	case reflect.Struct:
		for i := 0; i < v.NumField() && err == nil; i++ {
			err = checkStrings(v.Field(i))
		}
	case reflect.Slice, reflect.Map:
		if v.Type() == bytesType {
			return nil
		}
		for key, element := range v.Seq2() {
			if err := cmp.Or(checkStrings(key), checkStrings(element)); err != nil {
				return err
			}
		}
	}
	return err
}
