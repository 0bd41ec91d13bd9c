package store

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"

	"go.etcd.io/bbolt"

	"github.com/raftfleet/raftfleet/internal/storage/vfs"
)

func (d *disk) SnapshotInfo(k Key) (Snapshot, bool, error) {
	h, _, err := d.snapshot(k, false)
	if errors.Is(err, ErrNotFound) {
		return Snapshot{}, false, nil
	}
	if err != nil {
		return Snapshot{}, false, fmt.Errorf("store: the snapshot of %s: %w", k, err)
	}
	return h.Snapshot, true, nil
}

func (d *disk) OpenSnapshot(k Key) (Snapshot, io.ReadCloser, error) {
	h, body, err := d.openSnapshot(k)
	if err != nil {
		return Snapshot{}, nil, &memberError{"open the snapshot of", k, err}
	}
	return h.Snapshot, body, nil
}

func (d *disk) openSnapshot(k Key) (header, *bodyReader, error) {
	var missing uint64 // nonce of a file that was not there
	for {
		h, body, err := d.snapshot(k, true)
		if err != nil {
			return h, nil, err
		}
		if h.nonce == 0 {
			return h, newBodyReader(&h, bytes.NewBuffer(body), nil), nil
		}
		d.step("looked up")
		f, err := vfs.OpenFile(d.bodyPath(&h), os.O_RDONLY) // a newer snapshot removes it, also while it is read
		switch {
		case err == nil:
			return d.checkFile(h, f)
		case errors.Is(err, os.ErrPermission) && h.nonce != missing: // on Windows, the error for a file that is being removed
		case !errors.Is(err, os.ErrNotExist):
			return h, nil, err
		case h.nonce == missing:
			return h, nil, fmt.Errorf("%s is missing: remove this member, and it is created again from the others: %w", d.bodyPath(&h), ErrCorrupt)
		}
		missing = h.nonce // a newer snapshot may have just replaced it: look again
	}
}

// checkFile compares the header of a snapshot file with its record.
func (d *disk) checkFile(h header, f *os.File) (header, *bodyReader, error) {
	info, err := f.Stat()
	area := make([]byte, headerArea)
	if err == nil {
		_, err = io.ReadFull(f, area)
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = fmt.Errorf("%s is cut short: %w", f.Name(), ErrCorrupt)
	}
	if err == nil {
		var own header
		own, _, err = decodeHeader(area)
		switch {
		case err != nil:
			err = fmt.Errorf("%s: %w", f.Name(), err)
		case !own.equal(&h):
			err = fmt.Errorf("%s is not the file that node.db refers to: %w", f.Name(), ErrCorrupt)
		case info.Size() != headerArea+h.Size:
			err = fmt.Errorf("%s has a body of %d bytes instead of %d: %w", f.Name(), info.Size()-headerArea, h.Size, ErrCorrupt)
		}
	}
	if err != nil {
		f.Close()
		return h, nil, err
	}
	return h, newBodyReader(&h, f, f), nil
}

// snapshot reads a member's snapshot record, and on request a small body.
func (d *disk) snapshot(k Key, withBody bool) (h header, body []byte, err error) {
	err = d.view(func(tx *bbolt.Tx) error {
		b := tx.Bucket(bucketSnapshots).Get(appendKey(nil, k))
		if b == nil {
			return ErrNotFound
		}
		var n int
		h, n, err = decodeHeader(b)
		if err != nil {
			return err
		}
		if h.Key != k {
			return fmt.Errorf("the record is of %s: %w", h.Key, ErrCorrupt)
		}
		if h.nonce == 0 && int64(len(b)-n) != h.Size {
			return fmt.Errorf("a body of %d bytes instead of %d: %w", len(b)-n, h.Size, ErrCorrupt)
		}
		if withBody && h.nonce == 0 {
			body = bytes.Clone(b[n:])
		}
		return nil
	})
	return h, body, err
}

// ReadBody returns the whole body of a snapshot that was just opened.
func ReadBody(s Snapshot, body io.Reader) ([]byte, error) {
	if r, ok := body.(*bodyReader); ok {
		if own, ok := r.src.(*bytes.Buffer); ok && crc32.Checksum(own.Bytes(), castagnoli) == s.CRC {
			return own.Bytes(), nil // that is a copy already
		}
	}
	b := make([]byte, s.Size)
	_, err := io.ReadFull(body, b)
	return b, err
}

// bodyReader checks a body while it is read. It returns the last part only if the
// checksum is right, because a reader that knows the size may never read up to io.EOF.
type bodyReader struct {
	src    io.Reader
	closer io.Closer
	key    Key
	index  uint64
	left   int64
	crc    uint32
	want   uint32
	err    error
}

func newBodyReader(h *header, src io.Reader, closer io.Closer) *bodyReader {
	r := &bodyReader{
		src: src, closer: closer, left: h.Size, want: h.CRC,
		key: h.Key, index: h.Index,
	}
	r.finish()
	return r
}

func (r *bodyReader) what() string {
	return fmt.Sprintf("store: the snapshot of %s at index %d", r.key, r.index)
}

// finish checks the sum once the whole body was read.
func (r *bodyReader) finish() {
	if r.left > 0 || r.err != nil {
		return
	}
	r.err = io.EOF
	if r.crc != r.want {
		r.err = fmt.Errorf("%s has a wrong checksum: remove this member, and it is created again from the others: %w", r.what(), ErrCorrupt)
	}
}

func (r *bodyReader) Read(p []byte) (int, error) {
	if r.err != nil {
		return 0, r.err
	}
	if int64(len(p)) > r.left {
		p = p[:r.left]
	}
	n, err := r.src.Read(p)
	r.crc = crc32.Update(r.crc, castagnoli, p[:n])
	r.left -= int64(n)
	r.finish()
	switch {
	case r.err == io.EOF:
		return n, nil
	case r.err != nil:
		return 0, r.err
	case err == io.EOF:
		r.err = fmt.Errorf("%s ends %d bytes early: %w", r.what(), r.left, ErrCorrupt)
		return 0, r.err
	case err != nil:
		r.err = fmt.Errorf("%s: %w", r.what(), err)
		return n, r.err
	}
	return n, nil
}

func (r *bodyReader) Close() error {
	r.err = os.ErrClosed
	if r.closer == nil {
		return nil
	}
	closer := r.closer
	r.closer = nil
	return closer.Close()
}
