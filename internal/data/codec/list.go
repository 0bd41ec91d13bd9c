package codec

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"iter"
	"reflect"

	"github.com/raftfleet/raftfleet/internal/base/atomics"
)

// WriteList writes a head and then n values. Use it for the snapshot of a state that is a tree: the values are encoded one
// after another, so neither the list nor its encoding is in memory. The head and each value have their length before them.
func WriteList[H, T any](w io.Writer, head *H, n int, all iter.Seq[*T]) error {
	heads, values, err := listCodecs[H, T]()
	if err != nil {
		return err
	}
	var out, value []byte
	write := func(c *Codec, v any) (err error) {
		if value, err = c.Append(value[:0], v); err != nil {
			return err
		}
		out = append(binary.AppendUvarint(out, uint64(len(value))), value...)
		if len(out) >= pieceBytes {
			_, err = w.Write(out)
			out = out[:0]
		}
		return err
	}
	if err := write(heads, head); err != nil {
		return err
	}
	out = binary.AppendUvarint(out, uint64(n))
	for v := range all {
		if err := write(values, v); err != nil {
			return err
		}
	}
	_, err = w.Write(out)
	return err
}

// ReadList reads what WriteList wrote, up to the end of r. It calls add with each value, until add returns an error.
func ReadList[H, T any](r io.Reader, head *H, add func(*T) error) error {
	heads, values, err := listCodecs[H, T]()
	if err != nil {
		return err
	}
	b := bufio.NewReader(r)
	var buffer bytes.Buffer
	read := func(c *Codec, v any) error {
		size, err := binary.ReadUvarint(b)
		if err != nil {
			return err
		}
		buffer.Reset()
		if _, err := io.CopyN(&buffer, b, int64(min(size, 1<<62))); err != nil {
			return err
		}
		return c.Decode(buffer.Bytes(), v)
	}
	if err := read(heads, head); err != nil {
		return fmt.Errorf("the head of a list: %w", err)
	}
	n, err := binary.ReadUvarint(b)
	if err != nil {
		return fmt.Errorf("the length of a list: %w", err)
	}
	for i := range n {
		v := new(T)
		err := read(values, v)
		if err == nil {
			err = add(v)
		}
		if err != nil {
			return fmt.Errorf("value %d of %d: %w", i, n, err)
		}
	}
	if _, err := b.ReadByte(); err != io.EOF {
		return fmt.Errorf("%w: there is more after a list of %d", ErrMalformed, n)
	}
	return nil
}

func listCodecs[H, T any]() (head, value *Codec, err error) {
	if head, err = listCodec(reflect.TypeFor[H]()); err != nil {
		return nil, nil, err
	}
	value, err = listCodec(reflect.TypeFor[T]())
	return head, value, err
}

// knownCodecs maps a reflect.Type to its *Codec. Building one takes longer than reading a short list.
var knownCodecs atomics.Map

func listCodec(t reflect.Type) (*Codec, error) {
	if c, known := knownCodecs.Load(t); known {
		return c.(*Codec), nil
	}
	c, err := New(t, true)
	if err == nil {
		knownCodecs.Store(t, c)
	}
	return c, err
}
