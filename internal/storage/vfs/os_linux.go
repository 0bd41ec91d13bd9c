package vfs

import (
	"cmp"
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// datasync syncs the data, and only the metadata that is needed to read it.
func (f osFile) datasync() error {
	for {
		// A signal before anything was done is not a failure of the disk.
		switch err := unix.Fdatasync(int(f.Fd())); err {
		case nil:
			return nil
		case unix.EINTR:
		default:
			return &os.PathError{Op: "fdatasync", Path: f.Name(), Err: err}
		}
	}
}

// maxVector is how many pieces the kernel accepts in one call.
const maxVector = 1024

// WriteVec implements VectorWriter.
func (f osFile) WriteVec(pieces [][]byte, off int64) error {
	fd := int(f.Fd())
	for len(pieces) > 0 {
		n, err := unix.Pwritev(fd, pieces[:min(len(pieces), maxVector)], off)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err == nil && n == 0 {
			err = io.ErrShortWrite
		}
		if err != nil {
			return &os.PathError{Op: "pwritev", Path: f.Name(), Err: err}
		}
		off += int64(n)
		for len(pieces) > 0 && n >= len(pieces[0]) {
			n -= len(pieces[0])
			pieces = pieces[1:]
		}
		if n > 0 {
			// The rest of a piece that was written in part, without changing the caller's list.
			pieces = append([][]byte{pieces[0][n:]}, pieces[1:]...)
		}
	}
	return nil
}

// fallocate is a variable for tests.
var fallocate = unix.Fallocate

// reserve asks the file system for contiguous space. It ignores errors, because some file
// systems (ZFS, and some used for containers) refuse although there is space. Writing the zeros
// shows whether there is.
func (f osFile) reserve(from, n int64) {
	for fallocate(int(f.Fd()), 0, from, n) == unix.EINTR {
	}
}

// blockBytes returns the unit in which statfs counts blocks. Bsize is only the best size for a write, and can be far larger, as on virtiofs.
func blockBytes(s *unix.Statfs_t) int64 { return int64(cmp.Or(s.Frsize, s.Bsize)) }
