package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/windows"
)

// folderHolder returns which process has locked a data folder, or "" if that is not known. It opens the lock file in a way that
// fails if another process has it open for writing. A node that is just starting waits for that moment to pass.
func folderHolder(data string) string {
	path := filepath.Join(data, "LOCK")
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return ""
	}
	h, err := windows.CreateFile(name, windows.GENERIC_READ, windows.FILE_SHARE_READ, nil, windows.OPEN_EXISTING, 0, 0)
	if err == nil {
		windows.CloseHandle(h)
	}
	if !errors.Is(err, windows.ERROR_SHARING_VIOLATION) {
		return ""
	}
	holder, _ := os.ReadFile(path)
	if pid, _, ok := strings.Cut(string(holder), "\n"); ok {
		return "the process with pid " + pid
	}
	return "another process"
}
