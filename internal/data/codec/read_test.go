package codec

import (
	"io"
	"reflect"
)

// Read is Decode for the next size bytes of r. Errors of r are returned as they are.
func (c *Codec) Read(r io.Reader, size int, v any) error {
	d := decoder{r: r, left: size, unclaimed: size, narrow: c.narrow, rounds: c.rounds}
	return d.decode(c.layout, reflect.ValueOf(v).Elem())
}
