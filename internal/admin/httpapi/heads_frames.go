package httpapi

import (
	"encoding/binary"
	"errors"
	"slices"

	"golang.org/x/net/http2/hpack"
)

// Go's server holds heads of HTTP/2 that no handler sees: one that is still arriving, those that wait because the handlers of canceled requests still
// run, and those that it refuses by itself. It does not report them, so we follow the frames, and count each header block until a handler starts.

const (
	// maxStreams is how many requests a connection carries at a time. The pages of one browser share a connection.
	// Each watch or waiting call keeps a stream, and at the limit all further requests wait in the client.
	maxStreams = 256
	// mostUnserved is how many such heads the server holds at most: a head and trailers for each handler, four times as many heads and one more in its
	// queue, and the one that it has just read.
	mostUnserved = 6*maxStreams + 2
	// unservedBytes is about the memory of a request without its head, before it has a goroutine.
	unservedBytes = 8 << 10
	// hpackTableBytes is the size of the server's table for decompression.
	hpackTableBytes = 4096
)

// From RFC 9113, sections 4.1, 6 and 7.
const (
	frameHeadBytes                              = 9
	frameHeaders, frameReset, frameContinuation = 1, 3, 9
	flagEndHeaders, flagPadded, flagPriority    = 0x4, 0x8, 0x20
	priorityBytes                               = 5
	codeRefusedStream                           = 7
)

var errMalformedFrame = errors.New("a frame of HTTP/2 is shorter than its flags and padding require")

// unservedHeads is the memory of those heads on one connection. It is guarded by heads.mu. A head that the server drops silently counts until the
// connection closes. Handlers do not know their streams, so each takes the smallest head away, and the sum is never too low.
type unservedHeads struct {
	headHolder
	sizes    []int64 // ascending
	arriving int64
}

func (u *unservedHeads) add(size int64) {
	at, _ := slices.BinarySearch(u.sizes, size)
	u.sizes = slices.Insert(u.sizes, at, size)
	u.hold(u.held + size)
	if len(u.sizes) > mostUnserved {
		u.remove()
	}
}

func (u *unservedHeads) remove() {
	if len(u.sizes) > 0 {
		u.hold(u.held - u.sizes[0])
		u.sizes = slices.Delete(u.sizes, 0, 1)
	}
}

func (u *unservedHeads) setArriving(size int64) {
	u.hold(u.held - u.arriving + size)
	u.arriving = size
}

// headFrames follows the frames of a connection. One goroutine may call read while another calls write.
type headFrames struct {
	conn    *meteredConn
	in, out frameScanner
	decoder *hpack.Decoder

	size       int64 // of the fields of the arriving head
	compressed int64 // its bytes so far
	buffers    int64 // in which decoders join fields that span frames. They never shrink
	reported   int64 // as unservedHeads.arriving
}

func newHeadFrames(conn *meteredConn) *headFrames {
	f := &headFrames{conn: conn, in: frameScanner{kinds: 1<<frameHeaders | 1<<frameContinuation}, out: frameScanner{kinds: 1 << frameReset}}
	f.decoder = hpack.NewDecoder(hpackTableBytes, f.field)
	f.decoder.SetMaxStringLength(2 * maxHeadBytes) // the server gives up earlier
	return f
}

// field counts a field like headBytes.
func (f *headFrames) field(h hpack.HeaderField) {
	factor := 1
	switch h.Name {
	case ":path":
		factor = 3
	case "trailer": // each name in it becomes an entry of a map
		factor = headFactor
	}
	f.size = min(f.size+int64(fieldBytes+len(h.Name)+factor*len(h.Value)), headFactor*maxHeadBytes)
}

// read takes the next bytes from the caller, before the server gets them. After an error, the connection must end.
func (f *headFrames) read(b []byte) error {
	err := f.in.scan(b, f.fragment)
	if arriving := f.size + f.buffers + int64(cap(f.in.payload)); arriving != f.reported {
		f.reported = arriving
		f.conn.update(func() { f.conn.unserved.setArriving(arriving) })
	}
	return err
}

// fragment takes a frame with a part of a head.
func (f *headFrames) fragment(kind, flags byte, b []byte) error {
	from, to := 0, len(b)
	if kind == frameHeaders && flags&flagPadded != 0 && len(b) > 0 {
		from, to = 1, len(b)-int(b[0])
	}
	if kind == frameHeaders && flags&flagPriority != 0 {
		from += priorityBytes
	}
	if from > to {
		return errMalformedFrame
	}
	if _, err := f.decoder.Write(b[from:to]); err != nil {
		return err
	}
	f.compressed += int64(to - from)
	if kind == frameContinuation || flags&flagEndHeaders == 0 {
		f.buffers = max(f.buffers, 4*f.compressed) // ours and the server's, which grow by doubling
	}
	if flags&flagEndHeaders == 0 {
		return nil
	}
	size := f.size + unservedBytes
	f.size, f.compressed = 0, 0
	f.conn.update(func() { f.conn.unserved.add(size) })
	return f.decoder.Close()
}

// write takes the next bytes from the server. It refuses the streams that a client opens in excess before it has learned maxStreams, and keeps nothing of them.
func (f *headFrames) write(b []byte) {
	_ = f.out.scan(b, func(_, _ byte, code []byte) error { // no error comes from here
		if binary.BigEndian.Uint32(code) == codeRefusedStream {
			f.conn.update(f.conn.unserved.remove)
		}
		return nil
	})
}

// A frameScanner finds the frames of some kinds in one direction of a connection.
type frameScanner struct {
	kinds   uint16 // a bit for each
	head    [frameHeadBytes]byte
	filled  int    // bytes of head
	left    int    // bytes of the payload that have not come yet
	payload []byte // of a frame that comes in pieces
}

// scan takes the next bytes, and calls found for each wanted frame that they complete. It ends with the first error of found.
func (s *frameScanner) scan(b []byte, found func(kind, flags byte, payload []byte) error) error {
	for len(b) > 0 {
		if s.filled < frameHeadBytes {
			n := copy(s.head[s.filled:], b)
			if s.filled, b = s.filled+n, b[n:]; s.filled < frameHeadBytes {
				return nil
			}
			s.left = int(binary.BigEndian.Uint32(s.head[:]) >> 8)
		}
		kind, piece := s.head[3], b[:min(len(b), s.left)]
		s.left, b = s.left-len(piece), b[len(piece):]
		wanted := s.kinds>>kind&1 != 0
		if wanted && (s.left > 0 || len(s.payload) > 0) {
			s.payload = append(s.payload, piece...)
			piece = s.payload
		}
		if s.left > 0 {
			return nil
		}
		s.filled, s.payload = 0, nil
		if wanted {
			if err := found(kind, s.head[4], piece); err != nil {
				return err
			}
		}
	}
	return nil
}
