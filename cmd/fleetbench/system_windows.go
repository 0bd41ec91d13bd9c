package main

import (
	"os"
	"syscall"
	"time"
)

func ownProcessGroup() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}

// asUser keeps the user of this process, since Windows has neither root nor numbers for users.
func asUser(uint32) *syscall.SysProcAttr { return nil }

func cpuTime() time.Duration {
	var created, ended, kernel, user syscall.Filetime
	self, err := syscall.GetCurrentProcess()
	if err != nil || syscall.GetProcessTimes(self, &created, &ended, &kernel, &user) != nil {
		return 0
	}
	ticks := func(t syscall.Filetime) int64 { return int64(t.HighDateTime)<<32 | int64(t.LowDateTime) }
	return time.Duration(ticks(kernel)+ticks(user)) * 100 * time.Nanosecond
}

// peakMB returns 0, because Windows does not report the memory of a process with its exit status.
func peakMB(*os.ProcessState) int64 { return 0 }

func allocatedBytes(file os.FileInfo) int64 { return file.Size() }
