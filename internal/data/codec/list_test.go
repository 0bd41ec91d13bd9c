package codec

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

type listed struct {
	Name string
	Data []byte
}

func TestListsAreReadAsTheyWereWritten(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		head := rapid.Int().Draw(t, "head")
		values := rapid.SliceOf(rapid.Custom(func(t *rapid.T) *listed {
			return &listed{rapid.String().Draw(t, "name"), rapid.SliceOf(rapid.Byte()).Draw(t, "data")}
		})).Draw(t, "values")
		var b bytes.Buffer
		if err := WriteList(&b, &head, len(values), slices.Values(values)); err != nil {
			t.Fatal(err)
		}
		read := func(b []byte) (again int, all []*listed, err error) {
			err = ReadList(bytes.NewReader(b), &again, func(v *listed) error {
				all = append(all, v)
				return nil
			})
			return again, all, err
		}
		again, all, err := read(b.Bytes())
		if err != nil || again != head || !slices.EqualFunc(all, values, func(a, b *listed) bool { return a.Name == b.Name && bytes.Equal(a.Data, b.Data) }) {
			t.Fatalf("%d %v, %v; want %d %v", again, all, err, head, values)
		}
		if _, _, err := read(b.Bytes()[:rapid.IntRange(0, b.Len()-1).Draw(t, "cut")]); err == nil {
			t.Fatal("a list that is cut is accepted")
		}
		if _, _, err := read(append(b.Bytes(), 0)); !errors.Is(err, ErrMalformed) {
			t.Fatalf("a byte too many: %v", err)
		}
		refused := errors.New("refused")
		err = ReadList(bytes.NewReader(b.Bytes()), &again, func(*listed) error { return refused })
		if len(values) > 0 && !errors.Is(err, refused) {
			t.Fatalf("a value that is refused: %v", err)
		}
	})
}
