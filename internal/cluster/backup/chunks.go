package backup

import (
	"bufio"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"iter"
	"slices"
)

// Large states are cut into chunks where their content says so, by a gear hash. So a change leaves the other chunks as they were.
// These numbers and the table are part of the format: a restore cuts the base again.
const (
	minChunk = 16 << 10
	maxChunk = 256 << 10
	cutBits  = 15
	sumBytes = sha256.Size / 2
)

var gear = func() (table [256]uint64) {
	for i := range table {
		sum := sha256.Sum256([]byte{byte(i)})
		table[i] = binary.LittleEndian.Uint64(sum[:])
	}
	return table
}()

// chunkSum identifies a chunk: the first half of its SHA-256.
type chunkSum [sumBytes]byte

// chunkSums are the sums of the chunks of a state, in order.
type chunkSums []byte

func (s chunkSums) count() int { return len(s) / sumBytes }

func (s chunkSums) all() iter.Seq[[]byte] { return slices.Chunk([]byte(s), sumBytes) }

// uses returns how often each chunk occurs.
func (s chunkSums) uses() map[chunkSum]int {
	uses := make(map[chunkSum]int)
	for sum := range s.all() {
		uses[chunkSum(sum)]++
	}
	return uses
}

// chunker cuts a stream. The end of a chunk depends only on its own bytes, so a selection of chunks is cut into the same chunks again.
type chunker struct {
	in  *bufio.Reader
	err error // that follows the buffered bytes
}

func newChunker(state io.Reader) *chunker {
	return &chunker{in: bufio.NewReaderSize(state, 2*maxChunk)}
}

func (c *chunker) reset(state io.Reader) {
	c.in.Reset(state)
	c.err = nil
}

// next returns a chunk, which is valid until the next call, or io.EOF.
func (c *chunker) next() ([]byte, chunkSum, error) {
	if c.err == nil {
		_, c.err = c.in.Peek(maxChunk)
	}
	b, _ := c.in.Peek(min(maxChunk, c.in.Buffered()))
	if len(b) == 0 || c.err != nil && c.err != io.EOF {
		return nil, chunkSum{}, c.err
	}
	var hash uint64
	for i := minChunk - 64; i < len(b); i++ { // the hash covers 64 bytes
		if hash = hash<<1 + gear[b[i]]; hash>>(64-cutBits) == 0 && i >= minChunk {
			b = b[:i+1]
		}
	}
	c.in.Discard(len(b))
	sum := sha256.Sum256(b)
	return b, chunkSum(sum[:]), nil
}

func (c *chunker) each(use func(chunk []byte, sum chunkSum) error) error {
	for {
		chunk, sum, err := c.next()
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = use(chunk, sum)
		}
		if err != nil {
			return err
		}
	}
}

// ReadBase is like ReadList, but the entries of large states also have their chunks. A backup that is based on them leaves these out.
func ReadBase(from io.Reader) (Head, []Entry, error) {
	r, err := NewReader(from)
	if err != nil {
		return Head{}, nil, err
	}
	entries, err := r.base()
	r.Head.Encrypted = isEnvelope(r.format)
	return r.Head, entries, err
}

func (r *Reader) base() ([]Entry, error) {
	for chunks := newChunker(r); ; chunks.reset(r) {
		g, err := r.Next()
		switch {
		case errors.Is(err, io.EOF):
			return r.entries, nil
		case err != nil:
			return nil, err
		case r.patch:
			continue
		}
		var sums chunkSums
		err = chunks.each(func(_ []byte, sum chunkSum) error {
			sums = append(sums, sum[:]...)
			return nil
		})
		if err == nil && r.size >= smallState {
			err = r.addSums(g.ID, sums)
		}
		if err != nil && !errors.Is(err, ErrVoid) {
			return nil, err
		}
	}
}

// writeChunks writes a group with its whole state, and keeps the sums of its chunks in the entry.
func (w *Writer) writeChunks(g Group, state io.Reader) error {
	if err := w.Begin(g); err != nil {
		return err
	}
	var sums chunkSums
	if err := newChunker(state).each(func(chunk []byte, sum chunkSum) error {
		sums = append(sums, sum[:]...)
		_, err := w.Write(chunk)
		return err
	}); err != nil {
		return errors.Join(err, w.Void())
	}
	return w.end(Entry{Group: g, Bytes: w.size, Place: Here, Sum: sumOf(w.state), sums: sums})
}

// flushChunks is after how many chunks a patch writes a block, also if none has changed. A proxy would end a silent stream.
const flushChunks = 512

// writePatch writes a group with those chunks of its state that the base lacks.
func (w *Writer) writePatch(g Group, state io.Reader, base chunkSums) error {
	if err := w.begin(groupRecord{Group: g, Patch: true}); err != nil {
		return err
	}
	e, whole, known := Entry{Group: g, Place: Patched}, sha256.New(), base.uses()
	if err := newChunker(state).each(func(chunk []byte, sum chunkSum) error {
		whole.Write(chunk)
		e.Bytes, e.sums = e.Bytes+int64(len(chunk)), append(e.sums, sum[:]...)
		if known[sum] == 0 {
			w.Write(chunk)
		}
		if e.sums.count()%flushChunks == 0 {
			w.record(kindState, nil)
			w.flush()
		}
		return w.err
	}); err != nil {
		return errors.Join(err, w.Void())
	}
	e.Sum = sumOf(whole)
	return w.end(e)
}
