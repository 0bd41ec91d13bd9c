package main

import (
	"os"
	"syscall"
)

func ownProcessGroup() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}

// asUser keeps the user of this process, since Windows has neither root nor numbers for users.
func asUser(uint32) *syscall.SysProcAttr { return nil }

// peakMB returns 0, because Windows does not report the memory of a process with its exit status.
func peakMB(*os.ProcessState) int64 { return 0 }

func allocatedBytes(file os.FileInfo) int64 { return file.Size() }
