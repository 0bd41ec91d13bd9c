package oserror

import (
	"io/fs"
	"syscall"
	"testing"
)

func TestIsFindsWrappedErrorsByTheirPOSIXName(t *testing.T) {
	for _, cause := range append([]syscall.Errno{syscall.ENOSPC}, native[syscall.ENOSPC]...) {
		err := &fs.PathError{Op: "write", Path: "file", Err: cause}
		if !Is(err, syscall.EIO, syscall.ENOSPC) {
			t.Errorf("%v is not ENOSPC", err)
		}
		if Is(err, syscall.EIO) {
			t.Errorf("%v is EIO", err)
		}
	}
	if Is(nil, syscall.ENOSPC) {
		t.Error("nil is ENOSPC")
	}
}
