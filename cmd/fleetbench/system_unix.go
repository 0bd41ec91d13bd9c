//go:build unix

package main

import (
	"os"
	"syscall"
	"time"
)

func ownProcessGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// asUser makes a child run with this user and group id.
func asUser(id uint32) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: id, Gid: id}}
}

func cpuTime() time.Duration {
	var r syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &r) != nil {
		return 0
	}
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}

// peakMB returns the most resident memory of a process that has ended.
func peakMB(p *os.ProcessState) int64 {
	if usage, is := p.SysUsage().(*syscall.Rusage); is {
		return int64(usage.Maxrss) >> 10
	}
	return 0
}

func allocatedBytes(file os.FileInfo) int64 {
	if s, ok := file.Sys().(*syscall.Stat_t); ok {
		return int64(s.Blocks) * 512
	}
	return file.Size()
}
