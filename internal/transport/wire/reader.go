package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/raftfleet/raftfleet/internal/base/bufpool"
)

const (
	minChunk = 2 << 10
	maxChunk = 128 << 10
	minRead  = 512

	// growStep limits how much larger a buffer is than the part of a large frame that has
	// arrived. A header alone must not make this node allocate the whole frame.
	growStep = maxChunk
)

// frameReader takes frames from a stream with few, large reads:
//
//	for r.fill() {
//		for r.next() {
//			use(r.kind, r.payload)
//		}
//	}
//	return r.err
//
// Payloads alias the chunk into which they were read. After a payload was returned, its chunk is
// never overwritten, so the receiver may keep the payload. But if counted is set, the receiver may only
// keep it as a user of memory.
type frameReader struct {
	kind    byte   // of the current frame
	payload []byte // of the current frame
	err     error  // why there are no more; io.EOF only between frames

	src        io.Reader
	maxPayload int             // largest payload
	chunk      []byte          // bytes that were read, with capacity for more
	pos        int             // end of the frames that next has returned
	lent       bool            // next has returned a payload of this chunk
	size       int             // of the next chunk; grows with the rate of the stream
	reuse      bool            // payloads are not used after the next fill, so chunks can be overwritten
	counted    bool            // chunks are reused when they have no users
	memory     *bufpool.Buffer // of the chunk, if counted is set
}

func newFrameReader(src io.Reader, maxPayload int) *frameReader {
	return &frameReader{src: src, maxPayload: maxPayload, size: minChunk}
}

// fill reads once, so that next can return the frames. It returns false at the end of the stream or
// after an error.
func (r *frameReader) fill() bool {
	if r.err != nil {
		return false
	}
	r.makeRoom()
	n, err := r.src.Read(r.chunk[len(r.chunk):cap(r.chunk)])
	r.chunk = r.chunk[:len(r.chunk)+n]
	if n > 0 {
		if len(r.chunk) == cap(r.chunk) && r.size < maxChunk {
			r.size *= 2
		}
		return true // the next Read returns the error again, if there was one
	}
	if err == nil {
		err = io.ErrNoProgress
	}
	if err == io.EOF && len(r.chunk) > r.pos {
		err = io.ErrUnexpectedEOF
	}
	r.err = err
	return false
}

// makeRoom makes space in the chunk for more of the next frame.
func (r *frameReader) makeRoom() {
	pending := r.chunk[r.pos:]
	if len(pending) == 0 && !r.lent && cap(r.chunk) == r.size {
		r.chunk, r.pos = r.chunk[:0], 0
		return
	}
	need := frameHead
	if len(pending) >= frameHead {
		need = frameSize(pending)
		if need-len(pending) <= cap(r.chunk)-len(r.chunk) {
			return
		}
	} else if cap(r.chunk)-len(r.chunk) >= minRead {
		return
	}
	if r.reuse && need <= cap(r.chunk) && r.size <= cap(r.chunk) {
		n := copy(r.chunk[:cap(r.chunk)], pending)
		r.chunk, r.pos = r.chunk[:n], 0
		return
	}
	size := max(r.size, min(need, 2*len(pending)+growStep))
	memory := bufpool.New(size)
	r.chunk, r.pos, r.lent = append(memory.Bytes, pending...), 0, false
	r.leave()
	r.memory = memory
}

// next moves to the next frame, and returns false if that was not read completely yet. After a bad
// frame it also returns false, and err matches ErrBadFrame.
func (r *frameReader) next() bool {
	b := r.chunk[r.pos:]
	if r.err != nil || len(b) < frameHead {
		return false
	}
	if n := binary.LittleEndian.Uint32(b); uint64(n) > uint64(r.maxPayload) {
		r.err = fmt.Errorf("%w: of %d bytes, the limit is %d", ErrBadFrame, n, r.maxPayload)
		return false
	}
	n := frameSize(b)
	if len(b) < n {
		return false
	}
	if frameSum(b[:n]) != binary.LittleEndian.Uint32(b[4:]) {
		r.err = fmt.Errorf("%w: checksum does not match", ErrBadFrame)
		return false
	}
	r.pos += n
	r.lent = r.lent || n > frameHead && !r.reuse
	r.kind, r.payload = b[8], b[frameHead:n:n]
	return true
}

// unexpected returns the error for a frame whose kind is not used in its class.
func (r *frameReader) unexpected(c Class) error {
	return fmt.Errorf("%w: of kind %d on a %v connection", ErrBadFrame, r.kind, c)
}

// shrink releases memory. It is called when the stream is idle.
func (r *frameReader) shrink() {
	r.size = minChunk
	if r.pos == len(r.chunk) && cap(r.chunk) != minChunk {
		r.chunk, r.pos, r.lent = nil, 0, false
		r.leave()
	}
}

// leave ends the use of the chunk's memory.
func (r *frameReader) leave() {
	if r.counted {
		r.memory.Release()
	}
	r.memory = nil
}

// timeoutReader reads a connection, and fails if nothing arrives for longer than silence. It
// rarely sets a new deadline, because that is slower than reading the clock.
type timeoutReader struct {
	conn    net.Conn
	silence time.Duration
	until   time.Time
	heard   func(now time.Time) error // called when something arrives, a few times within silence; nil for nothing
	heardAt time.Time
	arrived int // bytes since heard last returned
	// deadline, if set, is asked when the silence has lasted too long. The reader waits until the time that it returns.
	deadline func() time.Time
}

// renew restarts the deadline, also for a Read in progress.
func (p *timeoutReader) renew() error {
	return p.conn.SetReadDeadline(time.Now().Add(p.silence))
}

func (p *timeoutReader) Read(b []byte) (int, error) {
	now := time.Now()
	if p.until.Sub(now) < p.silence-p.silence/8 {
		p.until = now.Add(p.silence)
		if err := p.conn.SetReadDeadline(p.until); err != nil {
			return 0, err
		}
	}
	n, err := p.conn.Read(b)
	for n == 0 && errors.Is(err, os.ErrDeadlineExceeded) && p.extend() {
		n, err = p.conn.Read(b)
	}
	if err == nil && p.heard != nil {
		p.arrived += n
		if now = time.Now(); now.Sub(p.heardAt) > p.silence/8 {
			p.heardAt, err = now, p.heard(now)
			p.arrived = 0
		}
	}
	if err != nil && errors.Is(err, os.ErrDeadlineExceeded) {
		err = fmt.Errorf("%w: for %v", ErrSilent, p.silence)
	}
	return n, err
}

// extend sets a later deadline for one Read, and reports whether there is one.
func (p *timeoutReader) extend() bool {
	if p.deadline == nil {
		return false
	}
	later := p.deadline()
	p.until = time.Time{}
	return time.Now().Before(later) && p.conn.SetReadDeadline(later) == nil
}
