package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/raftfleet/raftfleet/internal/base/oslimit"
	"github.com/raftfleet/raftfleet/internal/storage/vfs"
)

// lockFile holds the folder's lock. The operating system releases it when the process ends.
// The file is never removed: otherwise two processes could lock two files of the same name.
type lockFile struct{ f *os.File }

func lockFolder(dir string) (*lockFile, error) {
	path := filepath.Join(dir, lockName)
	f, err := vfs.OpenFile(path, os.O_RDWR|os.O_CREATE)
	if err != nil {
		return nil, folderError(dir, err)
	}
	err = tryLock(f)
	if errors.Is(err, errHeld) {
		holder := lockHolder(f)
		f.Close()
		return nil, fmt.Errorf("%w by %s: stop that process or use another folder", ErrLocked, holder)
	}
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("lock %s: %w: the folder must be on a file system that supports flock, such as a local one", path, err)
	}
	// The pid is only for the message above, and for fleetctl log.
	if err = f.Truncate(0); err == nil {
		_, err = f.WriteAt([]byte(strconv.Itoa(os.Getpid())+"\n"+pidNamespace()+"\n"), 0)
	}
	if err != nil && !oslimit.DiskFull(err) {
		f.Close()
		return nil, folderError(dir, err)
	}
	return &lockFile{f}, nil
}

func lockHolder(f *os.File) string {
	var b [128]byte
	n, _ := f.ReadAt(b[:], 0)
	first, rest, _ := strings.Cut(string(b[:n]), "\n")
	pid, err := strconv.Atoi(first)
	switch {
	case err != nil:
		return "another process"
	case strings.TrimSpace(rest) != pidNamespace() && rest != "":
		return fmt.Sprintf("a process in another container (pid %d there)", pid)
	case pid == os.Getpid():
		return fmt.Sprintf("this process (pid %d)", pid)
	}
	return fmt.Sprintf("the process with pid %d", pid)
}

// pidNamespace returns where the pid of this process is valid: each container has its own pids. It is empty on systems other than
// Linux.
func pidNamespace() string {
	name, _ := os.Readlink("/proc/self/ns/pid")
	return name
}

func (l *lockFile) release() error { return closeLocked(l.f) }
