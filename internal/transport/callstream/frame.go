package callstream

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// ErrMalformed is returned for bytes that are not a message.
var ErrMalformed = errors.New("not a message of the call stream: use package client, and the admin address of a node")

const (
	// fieldBytes is more than the numbers and lengths of any message take.
	fieldBytes = 4 << 10
	// readBytes is the size of a Reader's buffer. A larger frame gets its memory only as it arrives.
	readBytes = 32 << 10
)

// coder writes or reads the fields of a message, so that one list of them serves for both.
type coder struct {
	b         []byte // what was written, or is left to read
	reads     bool
	malformed bool
}

func number[T ~uint8 | ~uint16 | ~uint64 | ~int64](c *coder, v *T) {
	if !c.reads {
		c.b = binary.AppendUvarint(c.b, uint64(*v))
		return
	}
	u, n := binary.Uvarint(c.b)
	if n <= 0 || uint64(T(u)) != u {
		c.b, c.malformed = nil, true
		return
	}
	*v, c.b = T(u), c.b[n:]
}

func (c *coder) flag(v *bool) {
	var n uint8
	if *v {
		n = 1
	}
	if number(c, &n); c.reads {
		*v, c.malformed = n == 1, c.malformed || n > 1
	}
}

// bytes reads without a copy. Empty bytes are read as nil.
func (c *coder) bytes(v *[]byte) {
	n := uint64(len(*v))
	switch number(c, &n); {
	case !c.reads:
		c.b = append(c.b, *v...)
	case n > uint64(len(c.b)):
		c.b, c.malformed = nil, true
	case n > 0:
		*v, c.b = c.b[:n:n], c.b[n:]
	}
}

func (c *coder) text(v *string) {
	if !c.reads {
		c.b = append(binary.AppendUvarint(c.b, uint64(len(*v))), *v...)
		return
	}
	var b []byte
	c.bytes(&b)
	*v = string(b)
}

// list codes at most limit items.
func list[T any](c *coder, v *[]T, limit uint64, item func(*T)) {
	n := uint64(len(*v))
	if number(c, &n); c.reads && n > limit {
		c.malformed = true
	} else if c.reads && n > 0 {
		*v = make([]T, n)
	}
	for i := range *v {
		item(&(*v)[i])
	}
}

// more reports whether fields follow that earlier releases do not write.
func (c *coder) more() bool { return !c.reads || len(c.b) > 0 }

// present codes whether a part is there. If one is read, it makes room for it.
func present[T any](c *coder, part **T) bool {
	there := *part != nil
	if c.flag(&there); there && c.reads {
		*part = new(T)
	}
	return there
}

// Append appends the frame of the request.
func (r *Request) Append(dst []byte) []byte {
	c := coder{b: append(dst, 0, 0, 0, 0)}
	r.fields(&c)
	return withLength(c.b, len(dst))
}

// Append appends the frame of the answer.
func (a *Answer) Append(dst []byte) []byte {
	c := coder{b: append(dst, 0, 0, 0, 0)}
	a.fields(&c)
	return withLength(c.b, len(dst))
}

func withLength(b []byte, frame int) []byte {
	binary.LittleEndian.PutUint32(b[frame:], uint32(len(b)-frame-4))
	return b
}

// A Reader reads messages. Each has memory of its own. After an error, the stream is of no more use.
type Reader struct{ in *bufio.Reader }

// NewReader returns a Reader of a stream.
func NewReader(r io.Reader) Reader { return Reader{bufio.NewReaderSize(r, readBytes)} }

// Buffered returns how many bytes have arrived and were not read yet, and whether they include a whole message.
func (r Reader) Buffered() (bytes int, whole bool) {
	if bytes = r.in.Buffered(); bytes < 4 {
		return bytes, false
	}
	head, _ := r.in.Peek(4)
	return bytes, binary.LittleEndian.Uint32(head) <= uint32(bytes-4)
}

// Request reads a request. The error is io.EOF if the stream has ended between two messages.
func (r Reader) Request() (*Request, error) {
	c, err := r.frame(MaxRequestBytes + fieldBytes)
	if err != nil {
		return nil, err
	}
	request := new(Request)
	if request.fields(&c); c.malformed || request.Number == 0 {
		return nil, ErrMalformed
	}
	if len(c.b) > 0 { // fields of a later release, which Size does not count
		request.Body = bytes.Clone(request.Body)
	}
	return request, nil
}

// Answer is like Request.
func (r Reader) Answer() (*Answer, error) {
	c, err := r.frame(MaxAnswerBytes + fieldBytes)
	if err != nil {
		return nil, err
	}
	answer := new(Answer)
	if answer.fields(&c); c.malformed {
		return nil, ErrMalformed
	}
	return answer, nil
}

func (r Reader) frame(limit uint32) (c coder, err error) {
	head, err := r.in.Peek(4)
	if err != nil {
		if err == io.EOF && len(head) > 0 {
			err = io.ErrUnexpectedEOF
		}
		return c, err
	}
	n := binary.LittleEndian.Uint32(head)
	r.in.Discard(4)
	switch c.reads = true; {
	case n > limit:
		return c, fmt.Errorf("a frame of %d bytes is %w", n, ErrMalformed)
	case n <= readBytes:
		c.b = make([]byte, n)
		_, err = io.ReadFull(r.in, c.b)
	default:
		c.b, err = io.ReadAll(io.LimitReader(r.in, int64(n)))
	}
	if err == io.EOF || err == nil && len(c.b) < int(n) {
		err = io.ErrUnexpectedEOF
	}
	return c, err
}
