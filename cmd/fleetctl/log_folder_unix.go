//go:build unix

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// folderHolder returns which process has locked a data folder, or "" if that is not known. It reads the kernel's list
// of locks, because trying the lock could make a node fail that is just starting. The list does not have locks of
// processes in other containers. For those, the fingerprint shows whether the log is being written.
func folderHolder(data string) string {
	path := filepath.Join(data, "LOCK")
	info, err := os.Stat(path)
	if err != nil {
		return ""
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return ""
	}
	holder, err := os.ReadFile(path)
	if err != nil {
		return ""
	}
	pid, _, _ := strings.Cut(string(holder), "\n")
	locks, err := os.ReadFile("/proc/locks")
	if err != nil {
		return ""
	}
	return lockHolder(string(locks), pid, uint64(stat.Ino))
}

// lockHolder finds a lock in the text of /proc/locks:
//
//	1: FLOCK  ADVISORY  WRITE 4711 08:01:131077 0 EOF
//
// The format of the device differs, so it is ignored. It is enough that the process is the one whose pid is in the file.
func lockHolder(locks, pid string, inode uint64) string {
	for line := range strings.Lines(locks) {
		f := strings.Fields(line)
		if len(f) < 6 || f[1] != "FLOCK" || f[4] != pid {
			continue
		}
		if strings.HasSuffix(f[5], fmt.Sprintf(":%d", inode)) {
			return "the process with pid " + pid
		}
	}
	return ""
}
