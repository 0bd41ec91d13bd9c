//go:build unix

package main

import (
	"os"
	"syscall"
)

func ownProcessGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// asUser makes a child run with this user and group id.
func asUser(id uint32) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: id, Gid: id}}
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
