package httpapi

import (
	"slices"
	"testing"
)

// What counts must not depend on how the network cuts the bytes, and closing must release it.
func FuzzHeadFrames(f *testing.F) {
	const padded = "\x00\x00\x0a\x01\x2c\x00\x00\x00\x01" + "\x02\x00\x00\x00\x00\x10\x82\x95\x00\x00"
	const data = "\x00\x00\x02\x00\x01\x00\x00\x00\x01" + "\x01\x04"
	const split = "\x00\x00\x02\x01\x00\x00\x00\x00\x03" + "\x40\x01" + "\x00\x00\x03\x09\x04\x00\x00\x00\x03" + "a\x01b"
	count := func(b []byte, piece int) (*meteredConn, error) {
		c := &meteredConn{heads: new(heads)}
		c.conn, c.unserved.conn = c, c
		frames := newHeadFrames(c)
		for part := range slices.Chunk(b, piece) {
			if err := frames.read(part); err != nil {
				return c, err
			}
		}
		return c, nil
	}
	seed := []byte(padded + data + split)
	want := []int64{unservedBytes + fieldBytes + int64(len("ab")), unservedBytes + 2*fieldBytes + int64(len(":methodGETage"))}
	if c, err := count(seed, 1); err != nil || !slices.Equal(c.unserved.sizes, want) {
		f.Errorf("the heads count as %v, want %v: %v", c.unserved.sizes, want, err)
	}
	f.Add(seed, uint8(3))
	f.Fuzz(func(t *testing.T, b []byte, piece uint8) {
		b = b[:min(len(b), 4096)] // far from the limit, which would close the connection
		whole, wholeErr := count(b, 1+len(b))
		cut, cutErr := count(b, 1+int(piece))
		if !slices.Equal(whole.unserved.sizes, cut.unserved.sizes) || (wholeErr == nil) != (cutErr == nil) {
			t.Errorf("at once %v, %v; in pieces %v, %v", whole.unserved.sizes, wholeErr, cut.unserved.sizes, cutErr)
		}
		if cut.enter(headClosed); cut.heads.used() != 0 {
			t.Errorf("%d bytes count after the end", cut.heads.used())
		}
	})
}
